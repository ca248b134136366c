package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/people"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/connectors/builtin/registry"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/objstore/stores"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/sql"
)

// connections are the flags that say where Kafka is.
type connections struct {
	databases bool // those of PostgreSQL and MySQL may be set too
	brokers   string
	settings  []string
}

func (c *connections) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&c.brokers, "kafka", "", "bootstrap servers of the default Kafka connection (default: those of the cluster, but none with --listen)")
	f.StringArrayVar(&c.settings, "set", nil, "property of a named connection, as connections.kafka.NAME.PROPERTY=VALUE; may be repeated")
}

// external returns how a session reaches topics and files. The cluster, which may be nil, is asked only for a topic
// and only if the flags name no brokers.
func (c *connections) external(cmd *cobra.Command, cluster *people.Cluster) (sql.External, error) {
	t := target.Find(cmd, ".")
	given, hasBrokers := map[string]string{}, false
	for _, pair := range c.settings {
		key, value, ok := strings.Cut(pair, "=")
		isDatabase := strings.HasPrefix(key, "connections.postgres.") || strings.HasPrefix(key, "connections.mysql.")
		if !ok || !strings.HasPrefix(key, "connections.kafka.") && !(c.databases && isDatabase) {
			return sql.External{}, fmt.Errorf("--set %q: want connections.kafka.NAME.PROPERTY=VALUE", key)
		}
		given[key] = value
		hasBrokers = hasBrokers || strings.HasSuffix(key, ".bootstrap.servers") || strings.HasSuffix(key, ".client.properties")
	}
	if cluster != nil { // a server reads topics only if its flags say so
		c.brokers = t.BrokersFor(given)
	}
	if c.brokers != "" {
		given["connections.kafka.default.bootstrap.servers"], hasBrokers = c.brokers, true
	}
	secrets := secret.New(t.SecretsDir())
	warn := func(text string) { fmt.Fprintln(os.Stderr, "warning:", text) }
	return sql.External{Connectors: connectors(), Reveal: secrets.RevealAll, Warn: warn, Settings: func(ctx context.Context) (map[string]string, error) {
		settings, err := secrets.RevealAll(given)
		if err != nil || hasBrokers || cluster == nil {
			return settings, err
		}
		all, err := cluster.Kafka(ctx)
		if err == nil {
			maps.Copy(all, settings)
		}
		return all, err
	}}, nil
}

// connectors returns those that a statement can declare. Queries read only topics, files and tables.
func connectors() *spec.Registry { return registry.WithoutMySQLDrivers(stores.Openers()) }
