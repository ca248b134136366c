package stream_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

// Rows wait for the first load. They do not wait for a later one, and one that fails changes nothing.
func TestProcessLoaded(t *testing.T) {
	loads := int64(0)
	load := func(context.Context) (int64, error) {
		if loads++; loads == 2 {
			return 0, errors.New("unreachable")
		}
		return 100 * loads, nil
	}
	h := streamtest.New(t, func(g *stream.Graph) error {
		in := stream.Read(g, "in", gen.Sequence(0, func(i int64) int64 { return i }))
		stream.Discard(stream.ProcessLoaded(in, "sums", load, time.Minute, func(out stream.Emitter[int64], loaded int64, rows []int64) error {
			for i, n := range rows {
				out.For(i)
				out.SetTime(time.Unix(n, 0))
				out.Emit(loaded + n)
			}
			return nil
		}), "end")
		return nil
	}, nil)
	for n := range int64(6) {
		h.Push("in", n)
		h.Wait(40 * time.Second)
	}
	if got, want := streamtest.Rows[int64](h, "sums"), []int64{100, 101, 102, 103, 104, 305}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := streamtest.Times(h, "sums")[5]; got.Unix() != 5 {
		t.Errorf("the last row has the time %v, want the one that was set", got)
	}
	if got := h.Counter("sums", "reloads_failed_total"); got != 1 {
		t.Errorf("%d failed reloads were counted, want 1", got)
	}
}

// A dead letter costs neither the rows after it nor another load.
func TestProcessLoadedWithDeadLetters(t *testing.T) {
	loads := int64(0)
	load := func(context.Context) (int64, error) { loads++; return 12, nil }
	divide := func(out stream.Emitter[int64], loaded int64, rows []int64) error {
		for _, n := range rows {
			out.Emit(loaded / n)
		}
		return nil
	}
	h := streamtest.New(t, func(g *stream.Graph) error {
		stream.Discard(stream.ProcessLoaded(rowsOf[int64](g, "in"), "shares", load, 0, divide).DeadLetters(), "end")
		stream.WriteDeadLetters(g, "letters", stream.Sink{Kind: "mine"})
		return nil
	}, nil)
	h.Push("in", int64(1), int64(0), int64(2), int64(0), int64(3))
	h.Drain()
	got, letters := streamtest.Rows[int64](h, "shares"), streamtest.Rows[stream.DeadLetter](h, "letters")
	if want := []int64{12, 6, 4}; !slices.Equal(got, want) || len(letters) != 2 || loads != 1 {
		t.Errorf("got %v, %d letters and %d loads, want %v, 2 and 1", got, len(letters), loads, want)
	}
}

// After a quiet spell, rows wait for a new value. Before the value expires, they only start the load.
func TestProcessFresh(t *testing.T) {
	var price int64
	load := func(context.Context) (int64, error) { return price, nil }
	emit := func(out stream.Emitter[int64], loaded int64, _ []int64) error {
		out.Emit(loaded)
		return nil
	}
	h := streamtest.New(t, func(g *stream.Graph) error {
		in := stream.Read(g, "in", gen.Sequence(0, func(i int64) int64 { return i }))
		stream.Discard(stream.ProcessFresh(in, "fresh", load, time.Minute, emit), "end")
		stream.Discard(stream.ProcessLoaded(in, "control", load, time.Minute, emit), "end of control")
		return nil
	}, nil)
	for _, pause := range []time.Duration{time.Hour, 50 * time.Second, 20 * time.Second, 0} {
		h.Push("in", price)
		h.Wait(pause)
		price++
	}
	for name, want := range map[string][]int64{"fresh": {0, 1, 1, 2}, "control": {0, 0, 1, 1}} {
		if got := streamtest.Rows[int64](h, name); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}
