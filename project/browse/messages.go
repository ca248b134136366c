package browse

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/kafka/fetch"
)

// searchBytes is how much a search reads before it returns what it has. It finishes the step that passes this size.
const searchBytes = 32 << 20

// Messages returns up to r.Limit committed messages. Unless r searches, it returns at least one if there is any,
// whatever its size.
func (t *Topic) Messages(ctx context.Context, r api.MessagesRequest) (api.Messages, error) {
	spans, err := t.selectSpans(ctx, r)
	if err != nil {
		return api.Messages{}, err
	}
	if len(spans) > 1 && !r.Paged && r.Timestamp == nil && r.Search == "" && r.Rest == nil {
		all, err := newest(ctx, t.Read, spans, r.Limit)
		return api.Messages{Messages: all}, err
	}
	return scan(ctx, t.Read, spans, r, searchBytes)
}

// selectSpans returns the offsets that a request asks for.
func (t *Topic) selectSpans(ctx context.Context, r api.MessagesRequest) (map[int32]fetch.Span, error) {
	spans, err := t.Spans(ctx)
	if err = cmp.Or(err, t.checkPartition(r.Partition)); err != nil {
		return nil, err
	}
	start := func(int32) int64 { return *cmp.Or(r.Offset, new(int64)) }
	if r.Timestamp != nil && *r.Timestamp > 0 { // 0 includes the messages that have no time
		if start, err = t.OffsetsAt(ctx, *r.Timestamp); err != nil {
			return nil, err
		}
	}
	rest := map[int32]api.OffsetRange{}
	for _, part := range *cmp.Or(r.Rest, &[]api.OffsetRange{}) {
		if err := t.checkPartition(&part.Partition); err != nil {
			return nil, err
		}
		rest[part.Partition] = part
	}
	for p, s := range spans {
		if len(rest) > 0 {
			s = fetch.Span{From: max(s.From, rest[p].From), To: min(s.To, rest[p].To)}
		}
		spans[p] = fetch.Span{From: min(max(s.From, start(p)), s.To), To: s.To}
		if r.Partition != nil && p != *r.Partition {
			delete(spans, p)
		}
	}
	return spans, nil
}

// checkPartition refuses a partition that the topic lacks. p may be nil.
func (t *Topic) checkPartition(p *int32) error {
	d := t.Detail()
	if p == nil || *p >= 0 && int(*p) < len(d.Partitions) {
		return nil
	}
	return api.Errorf(api.NotFound, "there is no partition %d: topic %q has partitions 0 to %d",
		*p, d.Topic, len(d.Partitions)-1)
}

// OffsetsAt finds the first message of each partition with a time in milliseconds, or a later one. If a partition
// has none, the function returns an offset at or after its end.
func (t *Topic) OffsetsAt(ctx context.Context, millis int64) (func(partition int32) int64, error) {
	name := t.Detail().Topic
	after, err := t.adm.ListOffsetsAfterMilli(ctx, millis, name)
	if err = errors.Join(err, after.Error()); err != nil {
		return nil, fmt.Errorf("topic %q: %w", name, err)
	}
	return func(partition int32) int64 {
		if o, ok := after.Lookup(name, partition); ok && o.Offset >= 0 {
			return o.Offset
		}
		return math.MaxInt64
	}, nil
}

type readFunc func(context.Context, fetch.ReadOptions, func(*kgo.Record) error) error

// scan fills a page from one end of some spans. It reads each partition in growing steps, until one of its messages
// finds no room. Offsets cannot be counted instead, because transaction markers, aborted messages and compaction
// leave gaps.
func scan(
	ctx context.Context, read readFunc, spans map[int32]fetch.Span, r api.MessagesRequest, budget int,
) (api.Messages, error) {
	const overhead = 32 // so that empty messages use up the budget too
	page := newMessagePage(spans, r.Limit, r.Offset != nil || r.Timestamp != nil)
	search := bytes.ToLower([]byte(r.Search))
	for step := int64(r.Limit) + 1; budget > 0 || r.Search == ""; step = min(4*step, 1<<40) {
		next := page.advance(step)
		if len(next) == 0 {
			break
		}
		err := read(ctx, fetch.ReadOptions{Spans: next}, func(rec *kgo.Record) error {
			m := messageOf(rec)
			budget -= sizeOf(m) + overhead
			if r.Search == "" || contains(m, search) {
				page.add(m)
			}
			if page.forward && len(next) == 1 && page.parts[m.Partition].full {
				return ErrPageFull
			}
			return nil
		})
		if err != nil && !errors.Is(err, ErrPageFull) {
			return api.Messages{}, err
		}
	}
	result := page.result()
	if r.Partition != nil {
		result.Next = new(spans[*r.Partition].To)
		if page.forward && len(result.Rest) > 0 {
			result.Next = &result.Rest[0].From
		}
	}
	return result, nil
}

// contains reports whether a message has a text, which is in lower case.
func contains(m api.Message, text []byte) bool {
	in := func(b []byte) bool { return bytes.Contains(bytes.ToLower(b), text) }
	return in(m.Value) || in(m.Key) ||
		slices.ContainsFunc(m.Headers, func(h api.MessageHeader) bool { return in([]byte(h.Key)) || in(h.Value) })
}

// Write writes a message, and waits until the broker has acknowledged it.
func (t *Topic) Write(ctx context.Context, m api.NewMessage) (api.MessageRef, error) {
	if err := t.checkPartition(m.Partition); err != nil {
		return api.MessageRef{}, err
	}
	rec := &kgo.Record{Topic: t.Detail().Topic, Key: m.Key, Value: m.Value}
	for _, h := range m.Headers {
		rec.Headers = append(rec.Headers, kgo.RecordHeader{Key: h.Key, Value: h.Value})
	}
	const beyondAnyRequest = 16 << 20 // so that the topic's own limit decides
	opts := append(slices.Clone(t.opts), kgo.ProducerBatchMaxBytes(beyondAnyRequest), kgo.ProducerLinger(0))
	if m.Partition != nil {
		rec.Partition, opts = *m.Partition, append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	producer, err := kgo.NewClient(opts...)
	if err != nil {
		return api.MessageRef{}, err
	}
	defer producer.Close()
	done := make(chan error, 1)
	producer.Produce(ctx, rec, func(_ *kgo.Record, err error) { done <- err })
	select {
	case err = <-done:
	case <-ctx.Done(): // an idempotent producer ignores it once the record is sent
		err = ctx.Err()
	}
	if err != nil {
		return api.MessageRef{}, fmt.Errorf("topic %q has not acknowledged the message: %w", t.Detail().Topic, err)
	}
	return api.MessageRef{Partition: rec.Partition, Offset: rec.Offset}, nil
}

// messageOf copies a record, so that the message does not keep the whole fetch in memory.
func messageOf(rec *kgo.Record) api.Message {
	m := api.Message{Partition: rec.Partition, Offset: rec.Offset, Timestamp: rec.Timestamp.UnixMilli(), Key: bytes.Clone(rec.Key), Value: bytes.Clone(rec.Value)}
	for _, h := range rec.Headers {
		m.Headers = append(m.Headers, api.MessageHeader{Key: h.Key, Value: bytes.Clone(h.Value)})
	}
	return m
}

func sizeOf(m api.Message) int {
	n := len(m.Key) + len(m.Value)
	for _, h := range m.Headers {
		n += len(h.Key) + len(h.Value)
	}
	return n
}
