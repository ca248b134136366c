package replay

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/connectors/kafka/fetch"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
)

var (
	binary, text = column.Of(column.KindBinary), column.Of(column.KindString)

	// TopicSchema has the columns of a topic that is read without a declaration.
	TopicSchema = column.NewSchema(
		column.Col("key", binary), column.Col("value", binary), column.Col("partition", column.Of(column.KindInteger)),
		column.Col("offset", column.Of(column.KindLong)), column.Col("timestamp", column.Of(column.KindTimestamp)),
		column.Col("headers", column.ListOf(column.StructOf(column.Col("key", text), column.Col("value", binary)))))
)

// CheckNamedConnection refuses a Kafka source that has its own brokers or client properties, as a server does.
func CheckNamedConnection(c plan.Connector) error {
	for _, option := range slices.Sorted(maps.Keys(c.Options)) {
		if strings.HasPrefix(option, "properties") && option != "properties.group.id" {
			return fmt.Errorf("this server reaches Kafka only as its own connections say: remove '%s', and name a 'connection' if there are several", option)
		}
	}
	return nil
}

// ReadTopic calls each for the records that a topic has committed now.
func ReadTopic(ctx context.Context, settings map[string]string, connection, name string, each func(*kgo.Record) error) error {
	opts, err := driver.ConnectionOptions(connection, settings)
	if err != nil {
		return err
	}
	client, err := fetch.Connect(ctx, opts...)
	if err != nil {
		return fmt.Errorf("no broker of the Kafka connection %q answers: %w", connection, err)
	}
	defer client.Close()
	topic, err := fetch.Open(ctx, client, name)
	if err != nil {
		return err
	}
	spans, err := topic.Spans(ctx)
	if err != nil {
		return err
	}
	return topic.Read(ctx, fetch.ReadOptions{Spans: spans}, each)
}
