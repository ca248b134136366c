package connect

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/kafka/fetch"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
)

// This file is DataFrame.write.format("kafka"). All rows are computed first, so a query that fails writes nothing. As in
// Spark, there is no transaction: if the brokers fail, the records that they have taken stay.

// recordColumns has the positions of the columns that make a record, or -1. Other columns are not written.
type recordColumns struct{ key, value, topic, partition, headers int }

// recordColumnsOf finds and checks them. topic is the option, which wins over the column.
func recordColumnsOf(fields []column.Field, topic string) (c recordColumns, err error) {
	find := func(name, wanted string) int {
		at := column.FieldIndex(fields, name)
		if at < 0 || fields[at].Type.IsVoid() && name != "value" { // lit(None) is like no column
			return -1
		}
		fits := func(f column.Field) bool { return sameLayout(f.Type, fields[at].Type) }
		if !fields[at].Type.IsVoid() && !slices.ContainsFunc(fixedFields(wanted), fits) {
			err = cmp.Or(err, wire.Analysisf("", "Kafka cannot take the column %s: cast it", frames.DDL(fields[at:at+1])))
		}
		return at
	}
	const textOrBytes = "a STRING, b BINARY"
	c = recordColumns{find("key", textOrBytes), find("value", textOrBytes), -1, find("partition", "a INT"),
		find("headers", kafkaHeaders)}
	if topic == "" {
		c.topic = find("topic", "a STRING")
	}
	if c.value < 0 || topic == "" && c.topic < 0 {
		return c, wire.Analysisf("", "writing to Kafka needs a column named value, and the option or a column topic")
	}
	return c, err
}

// record returns that of a row. It shares no memory with the batch.
func (c recordColumns) record(b *column.Batch, row int, topic string) (*kgo.Record, error) {
	bytesAt := func(columns []*column.Vector, at, row int) []byte {
		if at < 0 || columns[at].Null(row) {
			return nil
		}
		return append([]byte{}, columns[at].Bytes(row)...) // not nil even if it is empty
	}
	r := &kgo.Record{Key: bytesAt(b.Columns, c.key, row), Value: bytesAt(b.Columns, c.value, row)}
	r.Topic = cmp.Or(topic, string(bytesAt(b.Columns, c.topic, row)))
	if r.Topic == "" || c.partition >= 0 && b.Columns[c.partition].Null(row) {
		return nil, wire.Errorf(wire.IllegalArgumentException, "", "a row has no topic or no partition: give each row one")
	}
	if c.partition >= 0 {
		r.Partition = b.Columns[c.partition].Ints[row]
	}
	if c.headers >= 0 && !b.Columns[c.headers].Null(row) {
		list := b.Columns[c.headers]
		for i, members := int(list.Offsets[row]), list.Children[0].Children; i < int(list.Offsets[row+1]); i++ {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(bytesAt(members, 0, i)), Value: bytesAt(members, 1, i)})
		}
	}
	return r, nil
}

func (r *request) writeKafka(rows *frames.Frame, m *wire.Write, o ioOptions) error {
	if m.Mode == wire.SaveOverwrite || m.Mode == wire.SaveIgnore {
		return wire.Analysisf("", "a topic can only be appended to: remove the mode, or make it append")
	}
	topic := o.take("topic")
	largest, _ := strconv.ParseInt(cmp.Or(o["kafka.max.request.size"], "1048576"), 10, 32) // checked with the others
	columns, err := recordColumnsOf(rows.Fields, topic)
	opts, optionsErr := r.kafkaClientOptions(o)
	if err := cmp.Or(err, optionsErr, o.refuseRest("writing to Kafka")); err != nil {
		return err
	}
	partitioner := kgo.StickyKeyPartitioner(nil) // it hashes keys as Java's client does
	if columns.partition >= 0 {
		partitioner = kgo.ManualPartitioner()
	}
	out, err := r.runFrame(rows.Query, rows.Fields)
	if err != nil {
		return err
	}
	defer out.Close()
	// The timeout is the default of Java's client.
	client, err := fetch.Connect(r.ctx, append(opts, kgo.RecordPartitioner(partitioner), kgo.AllowAutoTopicCreation(),
		kgo.ProducerBatchMaxBytes(int32(largest)), kgo.RecordDeliveryTimeout(2*time.Minute))...)
	if err != nil {
		return fmt.Errorf("no broker of kafka.bootstrap.servers answers: %w", err)
	}
	defer client.Close()
	for b, err := range out.Batches(r.ctx) {
		if err != nil {
			return err
		}
		records := make([]*kgo.Record, b.Len)
		for row := range records {
			if records[row], err = columns.record(b, row, topic); err != nil {
				return err
			}
		}
		for _, sent := range client.ProduceSync(r.ctx, records...) {
			if sent.Err != nil {
				return fmt.Errorf("the topic %s did not take a record, and keeps those that it has taken: %w", sent.Record.Topic, sent.Err)
			}
		}
	}
	return nil
}
