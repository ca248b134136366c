package ontime

import (
	"context"
	"sync"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// A Watch takes how late rows are that reach its sink, and how long barriers take from the
// last source to there.
type Watch struct {
	clock    clock.Clock
	from, to int64 // event times that count, in microseconds

	mu       sync.Mutex
	rows     Delays
	times    map[int64]struct{} // event times of the rows counted
	barriers Delays
	out      time.Duration  // when the last source sent its barrier; 0: none did since epoch
	epoch    dataflow.Epoch // newest that arrived
	sent     time.Duration  // when the last source sent it; 0: none did, for all had ended
}

// NewWatch returns one that counts rows of event times in [from, to).
func NewWatch(c clock.Clock, from, to time.Time) *Watch {
	return &Watch{clock: c, from: from.UnixMicro(), to: to.UnixMicro(), times: map[int64]struct{}{}}
}

// Rows returns how late the rows were, and how many event times they had.
func (w *Watch) Rows() (s Summary, times int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.rows.Summary(), len(w.times)
}

// Barriers returns how long the barriers took that arrived behind the warm-up.
func (w *Watch) Barriers() Summary {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.barriers.Summary()
}

func (w *Watch) setOut() {
	now := w.clock.Monotonic()
	w.mu.Lock()
	w.out = max(w.out, now)
	w.mu.Unlock()
}

// arrived counts a barrier at a subtask of the sink.
func (w *Watch) arrived(e dataflow.Epoch) {
	now := w.clock.Monotonic()
	w.mu.Lock()
	defer w.mu.Unlock()
	if e != w.epoch {
		w.epoch, w.sent, w.out = e, w.out, 0
	}
	if w.sent > 0 && w.clock.Now().UnixMicro() >= w.from {
		w.barriers.Add(now - w.sent)
	}
}

// take counts rows by their event times.
func (w *Watch) take(times []int64) {
	now := w.clock.Now().UnixMicro()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, at := range times {
		if at >= w.from && at < w.to {
			w.rows.Add(time.Duration(now-at) * time.Microsecond)
			w.times[at] = struct{}{}
		}
	}
}

// Sink declares the sink of w.
func (w *Watch) Sink() stream.Sink { return stream.Sink{Kind: kind, Driver: sink{w}} }

type sink struct{ w *Watch }

// Check implements spi.SinkDriver.
func (sink) Check(dataflow.Connector, map[string]string) error { return nil }

// OpenWriter implements spi.SinkDriver.
func (s sink) OpenWriter(context.Context, spi.Env, map[int][]byte) (spi.Writer, error) {
	return writer(s), nil
}

// OpenCommitter implements spi.SinkDriver.
func (sink) OpenCommitter(context.Context, spi.Env) (spi.Committer, error) { return nothing{}, nil }

type writer struct{ w *Watch }

func (writer) Start(context.Context) error { return nil }

func (s writer) Write(b spi.Batch, from int) (int, error) {
	s.w.take(b.Head().Times[from:])
	return b.Len() - from, nil
}

func (s writer) Prepare(e dataflow.Epoch, _ bool, done func(spi.Prepared, error)) {
	s.w.arrived(e)
	done(spi.Prepared{}, nil)
}

func (writer) Finished(dataflow.Epoch) {}
func (writer) Close() error            { return nil }

// nothing commits nothing.
type nothing struct{}

func (nothing) Commit(context.Context, dataflow.Epoch, []dataflow.CommitHandle) (string, error) {
	return "", nil
}
func (nothing) Check(context.Context, dataflow.Epoch) error { return nil }
func (nothing) Close() error                                { return nil }
