package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster"
)

// A Cluster has what is needed to call the REST API of a cluster.
type Cluster struct {
	Address string // of job managers, with commas between them
	Keys    cluster.KeyFiles
	Token   string // of the user
}

// Credential returns the user's token, or else the cluster secret.
func (c Cluster) Credential() (string, error) {
	if c.Token != "" {
		return c.Token, nil
	}
	keys, err := cluster.LoadKeys(cluster.KeyFiles{Secret: c.Keys.Secret})
	if err != nil {
		return "", err
	}
	return keys.Secret(), nil
}

// Client returns a client with the addresses and the TLS settings of the cluster, and the other options of o.
func (c Cluster) Client(o api.Options) (_ *api.Client, err error) {
	if o.TLS, err = cluster.UserTLS(c.Keys.CA); err != nil {
		return nil, err
	}
	o.Addresses = strings.Split(c.Address, ",")
	client, err := api.NewClient(o)
	if err != nil {
		return nil, fmt.Errorf("--job-manager: %w", err)
	}
	return client, nil
}

// UserClient returns a client that acts as the user. patience is that of api.Options.
func (c Cluster) UserClient(patience time.Duration) (*api.Client, error) {
	token, err := c.Credential()
	if err != nil {
		return nil, err
	}
	return c.Client(api.Options{Token: token, Patience: patience})
}

// cures say which flag helps if no job manager is reached.
var cures = map[api.Code]string{
	api.Unreachable:          "start a local cluster with weir dev, or choose another with --env or --job-manager",
	api.NoResponse:           "is a job manager there? --job-manager names it",
	api.NotJobManager:        "is a job manager there? --job-manager names it",
	api.NotHTTP:              "give --job-manager the address of the web console and REST API, not the one at which nodes join",
	api.TLSRequired:          "set --tls-ca or WEIR_TLS_CA",
	api.UntrustedCertificate: "give --tls-ca the ca.pem of its cluster, and --job-manager a name that it has",
}

// Connect finds a job manager that answers soon. Its error names the flag that helps.
func (t *Target) Connect(ctx context.Context, client *api.Client) error {
	err := client.Connect(ctx)
	deployed := t.Named && t.Env != "" || strings.Contains(t.Address, ",") // so weir dev is no cure
	if deployed && errors.Is(err, api.Unreachable) {
		return fmt.Errorf("%w: check that the cluster at %s has started, and that this machine can reach it", err, t.Address)
	}
	if e, ok := errors.AsType[*api.Error](err); ok && cures[e.Code] != "" {
		return fmt.Errorf("%w: %s", err, cures[e.Code])
	}
	return err
}

// Connection asks a cluster where its lake or one of its Kafka connections is.
func Connection(ctx context.Context, client *api.Client, kind, name string) (api.Connection, error) {
	answer, err := client.Connections(ctx)
	if err != nil {
		return api.Connection{}, err
	}
	for _, k := range answer.Connections {
		if k.Kind == kind && k.Name == name {
			return k, nil
		}
	}
	if kind == "kafka" && name == "default" {
		return api.Connection{}, fmt.Errorf("the cluster at %s names no Kafka: name one with --kafka", client.Address())
	}
	return api.Connection{}, fmt.Errorf("the cluster at %s has no %s named %s", client.Address(), kind, name)
}

// ask returns the cluster's default connection of a kind.
func (t *Target) ask(ctx context.Context, kind string) (api.Connection, error) {
	if err := t.Err(); err != nil {
		return api.Connection{}, err
	}
	client, err := t.UserClient(0)
	if err == nil {
		err = t.Connect(ctx, client)
	}
	if err != nil {
		return api.Connection{}, err
	}
	return Connection(ctx, client, kind, "default")
}

// Brokers returns the bootstrap servers of --kafka, or those of WEIR_KAFKA unless a cluster or an environment is named.
// It returns "" if the cluster has to be asked.
func (t *Target) Brokers() string {
	if t.flagged("kafka") || !t.Named && t.Env == "" {
		return t.given("kafka")
	}
	return ""
}

// BrokersFor is Brokers for a command with some settings. Only the flag replaces the brokers in a file of client
// properties, so that its login does not go to those of a forgotten variable.
func (t *Target) BrokersFor(settings map[string]string) string {
	if settings["connections.kafka.default.client.properties"] != "" && !t.flagged("kafka") {
		return ""
	}
	return t.Brokers()
}

// Kafka returns the bootstrap servers of the default Kafka connection.
func (t *Target) Kafka(ctx context.Context) (string, error) {
	brokers := t.Brokers()
	if err := t.check("kafka", brokers != "" || t.Named); err != nil {
		return "", err
	}
	if brokers = cmp.Or(brokers, t.dev.Kafka); brokers != "" {
		return brokers, nil
	}
	k, err := t.ask(ctx, "kafka")
	return k.Servers, err
}
