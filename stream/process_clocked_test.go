package stream_test

import (
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

type countdownState struct{ Left int64 }

type countdownKeys = stream.Keys[countdownState, int64]

// clockedCountdown emits the key n six times when n hours have passed, in two calls. The row -n cancels that.
type clockedCountdown struct{}

func (clockedCountdown) Full() bool                  { return false }
func (clockedCountdown) Release(countdownKeys) error { return nil }

func (clockedCountdown) Process(keys countdownKeys, _ int, rows []int64) error {
	for i, n := range rows {
		keys.Change(i).Left = 2
		if n < 0 {
			keys.Drop()
		} else {
			keys.SetExpiry(keys.Clock().Add(time.Duration(n) * time.Hour))
		}
	}
	return nil
}

func (clockedCountdown) Expire(key countdownKeys) {
	s := key.Change(0)
	s.Left--
	for range 3 {
		key.Emit(stream.KeyOf[int64](key.Scope()))
	}
	if s.Left == 0 {
		key.Drop()
	} else {
		key.SetExpiry(key.Clock())
	}
}

// Keys expire at their millisecond, also under backpressure and when they are only in the store.
func TestClockedKeysExpire(t *testing.T) {
	for _, option := range []streamtest.Option{streamtest.Room(1), streamtest.EvictAlways(), streamtest.Faults(1)} {
		h := streamtest.New(t, func(g *stream.Graph) error {
			rows := stream.Read(g, "in", gen.Sequence(0, func(i int64) int64 { return i }))
			spec := stream.KeyedSpec[countdownState, int64, int64]{Clocked: true}
			spec.New = func() stream.KeyedProcessor[countdownState, int64, int64] { return clockedCountdown{} }
			keyed := stream.KeyBy(rows, func(n int64) int64 { return max(n, -n) })
			stream.Discard(stream.ProcessKeyed("countdown", spec, keyed), "out")
			return nil
		}, nil, option)
		streamtest.PushAll(h, "in", []int64{1, 2, 3, 4, -2})
		before := 0
		for hour, want := range []int{6, 6, 12, 18} {
			h.Wait(time.Hour - time.Millisecond)
			if hour%2 == 0 {
				h.Rescale(hour + 2)
			}
			early := len(streamtest.Rows[int64](h, "countdown"))
			h.Wait(time.Millisecond)
			if got := len(streamtest.Rows[int64](h, "countdown")); early != before || got != want {
				t.Fatalf("hour %d: %d and then %d rows, want %d and %d", hour+1, early, got, before, want)
			}
			before = want
		}
		if n := h.State("countdown"); n != 0 {
			t.Errorf("%d rows of state are left", n)
		}
	}
}
