package connect

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/connectors/kafka/fetch"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
)

// This file is spark.read.format("kafka"). As with JDBC, the records pass through the server, so no password is in SQL
// text, and each action reads them again.

// The columns of a topic, in batch and in a stream.
const (
	kafkaColumns = "`key` BINARY, value BINARY, topic STRING, `partition` INT, `offset` BIGINT, " +
		"`timestamp` TIMESTAMP, timestampType INT"
	kafkaHeaders = "headers ARRAY<STRUCT<`key`: STRING, value: BINARY>>"
)

// Spark's JSON of offsets has these in place of a partition's first and last offset.
const earliestOffset, latestOffset = -2, -1

// kafkaClientOptions takes the options that say how to reach the brokers.
func (r *request) kafkaClientOptions(o ioOptions) ([]kgo.Opt, error) {
	if !r.server.private() {
		return nil, needsPrivate("the format kafka in batch reaches another system")
	}
	if o["kafka.bootstrap.servers"] == "" {
		return nil, wire.Errorf(wire.IllegalArgumentException, "", "set the option kafka.bootstrap.servers")
	}
	settings := map[string]string{}
	for key, value := range kafkaOptions(o) {
		if name, ok := strings.CutPrefix(key, "properties."); ok {
			settings["connections.kafka.script."+name] = value
		}
	}
	return driver.ConnectionOptions("script", settings)
}

// A topicScan has the options of a batch read.
type topicScan struct {
	client     []kgo.Opt
	topics     []string
	pattern    *regexp.Regexp // nil if topics has them
	start, end offsetBound
	allowLoss  bool
	schema     *column.Schema
}

// An offsetBound is one end of a scan. If it has neither offsets nor a time, it is that of each partition.
type offsetBound struct {
	option  string
	offsets map[string]map[int32]int64
	millis  *int64
}

func (r *request) readKafka(m *wire.DataSource, o ioOptions) (_ *frames.Source, err error) {
	s := topicScan{allowLoss: strings.EqualFold(o.take("failOnDataLoss"), "false")}
	topics, pattern := o.take("subscribe"), o.take("subscribePattern")
	if (topics == "") == (pattern == "") || m.Schema != "" {
		return nil, wire.Errorf(wire.IllegalArgumentException, "",
			"set one of the options subscribe and subscribePattern, and no schema")
	}
	s.topics = slices.Compact(slices.Sorted(strings.FieldsSeq(strings.ReplaceAll(topics, ",", " "))))
	var errs [5]error
	if pattern != "" {
		s.pattern, errs[0] = regexp.Compile("^(?:" + pattern + ")$")
	}
	s.start, errs[1] = parseOffsetBound("starting", o.take("startingOffsets"), o.take("startingTimestamp"), earliestOffset)
	s.end, errs[2] = parseOffsetBound("ending", o.take("endingOffsets"), o.take("endingTimestamp"), latestOffset)
	s.client, errs[3] = r.kafkaClientOptions(o)
	fields, withHeaders := fixedFields(kafkaColumns), false
	withHeaders, errs[4] = o.flag("includeHeaders")
	if withHeaders {
		fields = append(fields, fixedFields(kafkaHeaders)...)
	}
	if err := cmp.Or(cmp.Or(errs[:]...), o.refuseRest("reading Kafka")); err != nil {
		return nil, err
	}
	s.schema = column.NewSchema(fields...)
	return r.fetchedSource(wire.Marshal(m), fields, s.fetch)
}

// parseOffsetBound reads the two options of one end, whose names begin with prefix. marker stands for that end of a
// partition. As in Spark, a time wins over offsets, and a batch cannot start at the latest offset or end at the earliest.
func parseOffsetBound(prefix, text, time string, marker int64) (offsetBound, error) {
	b := offsetBound{option: prefix + "Offsets"}
	word := map[int64]string{earliestOffset: "earliest", latestOffset: "latest"}[marker]
	if time != "" {
		millis, err := strconv.ParseInt(time, 10, 64)
		if err != nil || millis < 0 {
			return b, wire.Errorf(wire.IllegalArgumentException, "",
				"%sTimestamp is in milliseconds since 1970, not %q", prefix, time)
		}
		b.millis = &millis
		return b, nil
	}
	if text == "" || strings.EqualFold(strings.TrimSpace(text), word) {
		return b, nil
	}
	valid := json.Unmarshal([]byte(text), &b.offsets) == nil && len(b.offsets) > 0
	for _, partitions := range b.offsets {
		for _, offset := range partitions {
			valid = valid && (offset >= 0 || offset == marker)
		}
	}
	if !valid {
		return b, wire.Errorf(wire.IllegalArgumentException, "",
			`in batch, %s is %s or offsets such as {"orders": {"0": 23, "1": %d}}, not %s`, b.option, word, marker, text)
	}
	return b, nil
}

// resolve returns the offsets of the bound in a topic. A negative one stands for that end of its partition.
func (b offsetBound) resolve(r *request, client *kgo.Client, topic string, partitions []int32) (map[int32]int64, error) {
	offsets := map[int32]int64{}
	if b.millis != nil {
		found, err := kadm.NewClient(client).ListOffsetsAfterMilli(r.ctx, *b.millis, topic)
		found.Each(func(o kadm.ListedOffset) { offsets[o.Partition] = o.Offset })
		return offsets, cmp.Or(err, found.Error())
	}
	if b.offsets != nil && !slices.Equal(slices.Sorted(maps.Keys(b.offsets[topic])), partitions) {
		return nil, wire.Errorf(wire.IllegalArgumentException, "",
			"%s must have exactly the partitions %v of the topic %s", b.option, partitions, topic)
	}
	maps.Copy(offsets, b.offsets[topic])
	return offsets, nil
}

// errEnough ends a read whose reader needs no more rows.
var errEnough = errors.New("enough rows")

// fetch is the scan's fetchFunc.
func (s topicScan) fetch(r *request, yield func(*column.Batch) bool) error {
	client, err := fetch.Connect(r.ctx, s.client...)
	if err != nil {
		return fmt.Errorf("no broker of kafka.bootstrap.servers answers: %w", err)
	}
	defer client.Close()
	if s.pattern != nil {
		all, err := kadm.NewClient(client).ListTopics(r.ctx)
		if err != nil {
			return err
		}
		s.topics = slices.DeleteFunc(all.Names(), func(name string) bool { return !s.pattern.MatchString(name) })
	}
	rows := column.NewBatch(s.schema)
	for _, name := range s.topics {
		topic, spans, err := s.spans(r, client, name)
		if err == nil {
			err = topic.Read(r.ctx, fetch.ReadOptions{Spans: spans}, func(record *kgo.Record) error {
				const batchRows, batchBytes = 4096, 8 << 20
				appendRecord(rows, name, record)
				if rows.Len < batchRows && len(rows.Columns[0].Data)+len(rows.Columns[1].Data) < batchBytes {
					return nil
				}
				full := rows
				rows = column.NewBatch(s.schema)
				if !yield(full) {
					return errEnough
				}
				return nil
			})
		}
		if errors.Is(err, errEnough) {
			return nil
		} else if err != nil {
			return err
		}
	}
	yield(rows)
	return nil
}

// spans returns a topic with the offsets to read. Those that it does not have are lost data, as in Spark.
func (s topicScan) spans(r *request, client *kgo.Client, name string) (*fetch.Topic, map[int32]fetch.Span, error) {
	topic, err := fetch.Open(r.ctx, client, name)
	if err != nil {
		return nil, nil, err
	}
	spans, err := topic.Spans(r.ctx)
	partitions := slices.Sorted(maps.Keys(spans))
	starts, startErr := s.start.resolve(r, client, name, partitions)
	ends, endErr := s.end.resolve(r, client, name, partitions)
	if err := cmp.Or(err, startErr, endErr); err != nil {
		return nil, nil, err
	}
	for _, p := range partitions {
		has, wanted := spans[p], spans[p]
		if offset, ok := starts[p]; ok && offset >= 0 {
			wanted.From = offset
		}
		if offset, ok := ends[p]; ok && offset >= 0 {
			wanted.To = offset
		}
		// The offset of a time may lie in an open transaction, or in records that were written just now.
		lost := s.start.offsets != nil && (wanted.From < has.From || wanted.From > wanted.To) ||
			s.end.offsets != nil && wanted.To > has.To
		if lost {
			text := fmt.Sprintf("partition %d of the topic %s has the offsets from %d up to %d, and not those from %d up to %d",
				p, name, has.From, has.To, wanted.From, wanted.To)
			if !s.allowLoss {
				return nil, nil, errors.New(text + ": correct them, or set failOnDataLoss to false")
			}
			r.warnOnce(text)
		}
		spans[p] = fetch.Span{From: max(has.From, wanted.From), To: min(has.To, wanted.To)}
	}
	return topic, spans, nil
}

// appendRecord adds a row with kafkaColumns, and with kafkaHeaders if the batch has them.
func appendRecord(to *column.Batch, topic string, r *kgo.Record) {
	appendBytes := func(v *column.Vector, b []byte) {
		if b == nil {
			v.AppendNull()
		} else {
			v.AppendBytes(b)
		}
	}
	c := to.Columns
	appendBytes(c[0], r.Key)
	appendBytes(c[1], r.Value)
	c[2].AppendString(topic)
	c[3].AppendInt(r.Partition)
	c[4].AppendLong(r.Offset)
	c[5].AppendLong(r.Timestamp.UnixMicro())
	c[6].AppendInt(int32(r.Attrs.TimestampType()))
	to.Len++
	switch {
	case len(c) == 7:
	case len(r.Headers) == 0:
		c[7].AppendNull()
	default:
		header := c[7].Children[0]
		for _, h := range r.Headers {
			header.Children[0].AppendString(strings.ToValidUTF8(h.Key, "\ufffd"))
			appendBytes(header.Children[1], h.Value)
			header.AppendElements()
		}
		c[7].AppendElements()
	}
}
