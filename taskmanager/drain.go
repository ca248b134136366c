package taskmanager

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file implements draining, like Flink's "stop --drain": all sources of an attempt behave as if their input had
// ended, so the job finishes normally. Every source driver is wrapped, which makes this work for any connector.
//
// Invariant: a reader never ends in the middle of a source transaction. It emits the rest of the transaction first, so
// the final checkpoint is a state that the source database really had.

// A drain is the switch that all readers of an attempt watch.
type drain struct {
	mu   sync.Mutex
	on   bool
	wake []func() // wakes the subtask of each reader, which may be waiting for input
}

// start ends every source, including those that open later. Any goroutine may call it.
func (d *drain) start() {
	d.mu.Lock()
	d.on = true
	wake := d.wake
	d.mu.Unlock()
	for _, f := range wake {
		f()
	}
}

func (d *drain) started() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.on
}

// sources wraps drivers so that their readers obey d.
func (d *drain) sources(in map[string]spi.SourceDriver) map[string]spi.SourceDriver {
	out := maps.Clone(in)
	for kind, s := range in {
		out[kind] = drainDriver{s, d}
	}
	return out
}

type drainDriver struct {
	spi.SourceDriver
	d *drain
}

func (s drainDriver) Open(ctx context.Context, env spi.Env, restored []dataflow.SplitState, gen spi.SourceRunner) (spi.Reader, error) {
	r, err := s.SourceDriver.Open(ctx, env, restored, gen)
	if err != nil {
		return nil, err
	}
	s.d.mu.Lock()
	s.d.wake = append(slices.Clip(s.d.wake), env.Wake)
	s.d.mu.Unlock()
	return drainReader{r, s.d}, nil
}

type drainReader struct {
	spi.Reader
	d *drain
}

func (r drainReader) Poll(b spi.Batch, max int, bad *[]spi.Rejected) (int, int, error) {
	if r.isDrained() {
		return 0, 0, nil
	}
	return r.Reader.Poll(b, max, bad)
}

// Unwrap lets the subtask find the optional interfaces of the reader.
func (r drainReader) Unwrap() spi.Reader { return r.Reader }

// isDrained reports whether the drain has started and the reader is between transactions.
func (r drainReader) isDrained() bool {
	if !r.d.started() {
		return false
	}
	t, ok := r.Reader.(spi.Transactor)
	return !ok || !t.Within()
}

func (r drainReader) Ended() bool { return r.isDrained() || r.Reader.Ended() }
