package topic

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	kafka "github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/connectors/kafka/fetch"
)

// AddConfigFlag adds --kafka-config. A command needs its own login, because a cluster does not reveal its credentials.
func AddConfigFlag(f *pflag.FlagSet, file *string) {
	f.StringVar(file, "kafka-config", "", "file with Kafka client properties, such as the login and TLS settings")
}

// ReadConfig returns the properties in the file of --kafka-config, or an empty map if the name is empty.
func ReadConfig(file string) (map[string]string, error) {
	if file == "" {
		return map[string]string{}, nil
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("--kafka-config: %w", err)
	}
	properties, err := kafka.ParseProperties(string(text))
	if err != nil {
		return nil, fmt.Errorf("--kafka-config %s: %w", file, err)
	}
	return properties, nil
}

// Connect reaches one of some brokers with the result of ReadConfig.
func Connect(ctx context.Context, brokers string, properties map[string]string, opts ...kgo.Opt) (*kgo.Client, error) {
	if len(properties) > 0 {
		login, err := kafka.FileOptions(properties)
		if err != nil {
			return nil, err
		}
		opts = append(login, opts...)
	}
	seeds := strings.Split(strings.ReplaceAll(brokers, " ", ""), ",")
	return fetch.Connect(ctx, append(opts, kgo.SeedBrokers(seeds...))...)
}
