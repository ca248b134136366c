package browse

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/kafka/fetch"
)

// newest reads at least limit messages from the end of each partition, and returns those with the latest times.
// If a partition's times are out of order, that leaves holes which no rest can describe, so pages come from scan.
func newest(ctx context.Context, read readFunc, unread map[int32]fetch.Span, limit int) ([]api.Message, error) {
	kept := tail{messages: []api.Message{}, limit: limit}
	seen := map[int32]int{}
	for step := int64(limit); len(unread) > 0; step *= 4 {
		spans := map[int32]fetch.Span{}
		for p, s := range unread {
			spans[p] = fetch.Span{From: max(s.From, s.To-step), To: s.To}
		}
		err := read(ctx, fetch.ReadOptions{Spans: spans}, func(rec *kgo.Record) error {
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
}

func (t *tail) add(m api.Message) {
	if t.dropped != nil && byTime(m, *t.dropped) < 0 {
		return
	}
	at, _ := slices.BinarySearchFunc(t.messages, m, byTime)
	t.messages, t.bytes = slices.Insert(t.messages, at, m), t.bytes+sizeOf(m)
	for len(t.messages) > t.limit || t.bytes > MaxPageBytes && len(t.messages) > 1 {
		t.dropped, t.bytes = new(t.messages[0]), t.bytes-sizeOf(t.messages[0])
		t.messages = slices.Delete(t.messages, 0, 1)
	}
}
