package browse

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/kafka/fetch"
)

// Messages returns up to r.Limit committed messages. It returns at least one if there is any, whatever its size.
func (t *Topic) Messages(ctx context.Context, r api.MessagesRequest) (api.Messages, error) {
	spans, err := t.Spans(ctx)
	if err != nil {
		return api.Messages{}, err
	}
	if r.Partition == nil {
		all, err := t.newest(ctx, spans, r.Limit)
		return api.Messages{Messages: all}, err
	}
	span, ok := spans[*r.Partition]
	if !ok {
		return api.Messages{}, api.Errorf(api.NotFound, "there is no partition %d: topic %q has partitions 0 to %d", *r.Partition, t.Detail().Topic, len(spans)-1)
	}
	page := api.Messages{Messages: []api.Message{}, Next: &span.To}
	if r.Offset == nil {
		page.Messages, err = t.newest(ctx, map[int32]fetch.Span{*r.Partition: span}, r.Limit)
		return page, err
	}
	size := 0
	spans = map[int32]fetch.Span{*r.Partition: {From: max(span.From, *r.Offset), To: span.To}}
	err = t.Read(ctx, fetch.ReadOptions{Spans: spans}, func(rec *kgo.Record) error {
		m := messageOf(rec)
		if size += sizeOf(m); len(page.Messages) == r.Limit || size > MaxPageBytes && len(page.Messages) > 0 {
			page.Next = &m.Offset
			return ErrPageFull
		}
		page.Messages = append(page.Messages, m)
		return nil
	})
	if errors.Is(err, ErrPageFull) {
		err = nil
	}
	return page, err
}

// newest reads each partition backwards in growing steps, until it has seen limit messages of it. Offsets cannot be
// counted instead, because transaction markers, aborted messages and compaction leave gaps.
func (t *Topic) newest(ctx context.Context, unread map[int32]fetch.Span, limit int) ([]api.Message, error) {
	kept := tail{messages: []api.Message{}, limit: limit, byTime: len(unread) > 1}
	seen := map[int32]int{}
	for step := int64(limit); len(unread) > 0; step *= 4 {
		spans := map[int32]fetch.Span{}
		for p, s := range unread {
			spans[p] = fetch.Span{From: max(s.From, s.To-step), To: s.To}
		}
		err := t.Read(ctx, fetch.ReadOptions{Spans: spans}, func(rec *kgo.Record) error {
			seen[rec.Partition]++
			kept.add(messageOf(rec))
			return nil
		})
		if err != nil {
			return nil, err
		}
		for p, s := range spans {
			unread[p] = fetch.Span{From: unread[p].From, To: s.From}
			if s.From == unread[p].From || seen[p] >= limit {
				delete(unread, p)
			}
		}
	}
	return kept.messages, nil
}

// A tail keeps the newest of the messages that it is given in any order, as many as a page holds.
type tail struct {
	messages     []api.Message // oldest first
	dropped      *api.Message  // the newest that had no room: keeping an older one would leave a gap
	limit, bytes int
	byTime       bool
}

func (t *tail) compare(a, b api.Message) int {
	if t.byTime && a.Timestamp != b.Timestamp {
		return cmp.Compare(a.Timestamp, b.Timestamp)
	}
	return cmp.Or(cmp.Compare(a.Offset, b.Offset), cmp.Compare(a.Partition, b.Partition))
}

func (t *tail) add(m api.Message) {
	if t.dropped != nil && t.compare(m, *t.dropped) < 0 {
		return
	}
	at, _ := slices.BinarySearchFunc(t.messages, m, t.compare)
	t.messages, t.bytes = slices.Insert(t.messages, at, m), t.bytes+sizeOf(m)
	for len(t.messages) > t.limit || t.bytes > MaxPageBytes && len(t.messages) > 1 {
		t.dropped, t.bytes = new(t.messages[0]), t.bytes-sizeOf(t.messages[0])
		t.messages = slices.Delete(t.messages, 0, 1)
	}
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
