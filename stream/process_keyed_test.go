package stream_test

import (
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

type heldCount struct{ Key, Rows int }

type heldKeys = stream.Keys[heldCount, stream.Change[heldCount]]

// heldCounter counts the rows of each key, and emits the count when the key is released.
type heldCounter struct {
	most   int // keys that it holds
	before []heldCount
}

func (c *heldCounter) Process(keys heldKeys, _ int, rows []int) error {
	for i, key := range rows {
		s := keys.Change(i)
		if keys.Hold() {
			c.before = append(c.before, *s)
		}
		s.Key, s.Rows = key, s.Rows+1
		keys.SetExpiry(keys.ProcessingTime().Add(time.Hour))
	}
	return nil
}

func (c *heldCounter) Full() bool { return len(c.before) >= c.most }

func (c *heldCounter) Release(keys heldKeys) error {
	for i, before := range c.before {
		if before.Rows > 0 {
			keys.Emit(stream.Change[heldCount]{Kind: stream.Delete, Row: before})
		}
		keys.Emit(stream.Inserted(*keys.Read(i)))
	}
	c.before = nil
	return nil
}

func (*heldCounter) Expire(key heldKeys) { key.Drop() }

func heldCounts(most int) func(*stream.Graph) error {
	return func(g *stream.Graph) error {
		keys := stream.KeyBy(stream.Read(g, "keys", gen.Sequence(0, func(int64) int { return 0 })), func(key int) int { return key })
		spec := stream.KeyedSpec[heldCount, int, stream.Change[heldCount]]{
			Expires: true, New: func() stream.KeyedProcessor[heldCount, int, stream.Change[heldCount]] {
				return &heldCounter{most: most}
			},
		}
		stream.Write(stream.ProcessKeyed("counts", spec, keys), "out", delta.Table("counts", delta.Key("Key")))
		return nil
	}
}

func TestProcessKeyedEmitsAHeldKeyOnceAndExpiresIt(t *testing.T) {
	h := streamtest.New(t, heldCounts(100), nil, streamtest.EvictAlways(), streamtest.Room(1))
	h.Push("keys", 7, 8, 7, 7)
	h.Wait(40 * time.Minute)
	h.Push("keys", 8)
	h.Wait(40 * time.Minute)
	h.Push("keys", 7)
	want := []stream.Change[heldCount]{
		stream.Inserted(heldCount{7, 3}), stream.Inserted(heldCount{8, 1}),
		{Kind: stream.Delete, Row: heldCount{8, 1}}, stream.Inserted(heldCount{8, 2}),
		stream.Inserted(heldCount{7, 1}),
	}
	if got := streamtest.Rows[stream.Change[heldCount]](h, "counts"); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// A result that is still held when a barrier passes would be lost by a restore.
func TestProcessKeyedReleasesBeforeEachBarrier(t *testing.T) {
	for _, most := range []int{3, 100} {
		streamtest.Stress(t, len(slices.Collect(testenv.Seeds(24))), heldCounts(most), nil, func(h *streamtest.Harness) {
			for i := range 30 {
				h.Push("keys", i, i%4, i%7, 0)
			}
			h.Drain()
		})
	}
}
