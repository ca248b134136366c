package browse

import (
	"context"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/kafka/fetch"
)

// A small old message does not take the place of a large one that had no room, in any partition.
func TestNewestMessagesHaveNoGap(t *testing.T) {
	page, large := newMessagePage(map[int32]fetch.Span{0: {To: 5}, 1: {To: 5}}, 10, false), make([]byte, MaxPageBytes/2+1)
	page.advance(5)
	kept := tail{limit: 10}
	for _, m := range []api.Message{
		{Offset: 2, Value: large}, {Offset: 3, Value: large}, {Offset: 1}, {Partition: 1}, {Offset: 4},
	} {
		page.add(m)
		kept.add(m)
	}
	for _, m := range [][]api.Message{page.result().Messages, kept.messages} {
		if len(m) != 2 || m[0].Offset != 3 || m[1].Offset != 4 {
			t.Errorf("%d messages are kept, from offset %d", len(m), m[0].Offset)
		}
	}
}

func readerOf(records []*kgo.Record) readFunc {
	return func(_ context.Context, o fetch.ReadOptions, each func(*kgo.Record) error) (err error) {
		for _, r := range records {
			if s := o.Spans[r.Partition]; err == nil && s.From <= r.Offset && r.Offset < s.To {
				err = each(r)
			}
		}
		return err
	}
}

// Consecutive pages have each match once, in both directions. They are in the order of time if the partitions are, and
// if no search has used up its budget.
func TestPagesHaveEachMessageOnce(t *testing.T) {
	emptyPages := 0
	for seed := range uint64(400) {
		rng := rand.New(rand.NewPCG(seed, 0))
		r := api.MessagesRequest{Limit: 1 + rng.IntN(8), Search: []string{"", "äB"}[rng.IntN(2)]}
		r.Timestamp = []*int64{nil, new(int64)}[rng.IntN(2)]
		disorder, budget := []int64{1, 50}[rng.IntN(2)], []int{1, searchBytes}[rng.IntN(2)]
		spans, partitions := map[int32]fetch.Span{}, 1+rng.Int32N(3)
		var records []*kgo.Record
		var got, want []api.Message
		for at := range int64(60) {
			rec := &kgo.Record{Partition: rng.Int32N(partitions), Timestamp: time.UnixMilli(at + rng.Int64N(disorder))}
			rec.Offset = spans[rec.Partition].To + rng.Int64N(3)
			spans[rec.Partition], records = fetch.Span{To: rec.Offset + 1}, append(records, rec)
			if r.Search == "" || rng.IntN(4) == 0 {
				rec.Value = []byte("\xffÄb.")
				want = append(want, messageOf(rec))
			}
		}
		for len(spans) > 0 {
			page, err := scan(t.Context(), readerOf(records), spans, r, budget)
			rest := map[int32]fetch.Span{}
			for _, s := range page.Rest {
				rest[s.Partition] = fetch.Span{From: s.From, To: s.To}
			}
			n := len(page.Messages)
			if err != nil || maps.Equal(rest, spans) || n > r.Limit || n < r.Limit && r.Search == "" && len(rest) > 0 {
				t.Fatalf("seed %d: %d messages of %v leave %v: %v", seed, n, spans, rest, err)
			}
			if n == 0 && len(rest) > 0 {
				emptyPages++
			}
			if r.Timestamp == nil {
				got = slices.Concat(page.Messages, got)
			} else {
				got = append(got, page.Messages...)
			}
			spans = rest
		}
		if disorder > 1 || r.Search != "" && budget == 1 {
			slices.SortFunc(got, byTime)
			slices.SortFunc(want, byTime)
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d: got %v, want %v", seed, got, want)
		}
	}
	if emptyPages == 0 {
		t.Error("no search has stopped at its budget")
	}
}
