package subtask

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// asyncState is what an operator whose rows wait for calls has beside the others.
type asyncState struct {
	waiter     spi.Waiter    // nil for the others
	pauser     spi.Pauser    // likewise
	overtaker  spi.Overtaker // likewise
	hasResults bool          // calls came back since Returned was done
	calls      int           // that have not come back
	forwarded  int64         // watermark that the consumers know
}

// finishOpen gives an opened operator the rows that waited in a former one.
func (o *op) finishOpen() error {
	o.waiter, _ = o.cfg.Runner.(spi.Waiter)
	o.pauser, _ = o.cfg.Runner.(spi.Pauser)
	o.overtaker, _ = o.cfg.Runner.(spi.Overtaker)
	if r, ok := o.cfg.Runner.(spi.Overflower); ok {
		o.m.overflowers = append(o.m.overflowers, r)
	}
	if r, ok := o.cfg.Runner.(spi.Ticker); ok {
		o.m.processingTimers = &processingTimers{m: o.m, runner: r}
	}
	if r, ok := o.cfg.Runner.(spi.Deferrer); ok {
		o.m.deferral = deferral{head: o, runner: r}
	}
	if r, ok := o.cfg.Runner.(spi.Releaser); ok && r.Holding() { // it emits its restored state before it takes rows
		o.m.releasing, o.m.changed = o, true
	}
	if len(o.cfg.Loose) == 0 {
		return nil
	}
	if o.waiter == nil {
		return fmt.Errorf("%d rows whose calls were under way at the checkpoint have no place in it: it calls nothing any more: drain the job before it is changed like that: %w", len(o.cfg.Loose), spi.ErrStop)
	}
	return o.waiter.Resume(o.cfg.Loose)
}

// Go starts a call in the background; Machine.Returned files that it came back.
func (h host) Go(call func(ctx context.Context), back func()) {
	h.o.calls++
	h.o.m.fx.Call(h.o.i, call, back)
}

// Returned answers Effects.Call.
func (m *Machine) Returned(op int, back func()) {
	o := m.ops[op]
	was := m.enter(op)
	m.position = ""
	back()
	m.leave(was)
	o.calls--
	o.hasResults, m.hasAsyncResults = true, true
}

// emitAsyncResults lets operators send what came back, the last first. Rows that wait
// inside the chain may wait for just that, so it comes first, or in turns with other work.
func (m *Machine) emitAsyncResults() (moved bool) {
	if !m.hasAsyncResults {
		return false
	}
	m.hasAsyncResults = false
	for i := len(m.ops) - 1; i >= 0 && m.err == nil; i-- {
		o := m.ops[i]
		if !o.hasResults {
			continue
		}
		out, was := o.rowsOut, m.enter(i)
		done, err := o.waiter.Returned()
		m.leave(was)
		if err != nil {
			m.fail(i, m.codeError(err))
			return true
		}
		o.hasResults = !done
		m.hasAsyncResults = m.hasAsyncResults || !done
		o.forwardWatermark()
		moved = moved || done || o.rowsOut > out
	}
	return moved
}

// forwardWatermark lets the consumers know the watermark that has passed the operator: no row
// that waits in it may be overtaken.
func (o *op) forwardWatermark() {
	wm := min(o.reached, o.watermarkHold())
	if wm <= o.forwarded {
		return
	}
	o.forwarded = wm
	for p := range o.outs {
		for _, c := range o.outs[p].to {
			c.setWatermark(wm)
		}
	}
}

func (o *op) watermarkHold() int64 {
	if o.waiter == nil {
		return dataflow.MaxTime
	}
	return o.waiter.Holds()
}

// capacity returns how many rows the operator takes without holding up what is behind
// them.
func (o *op) capacity() int {
	if o.paused() {
		return 0
	}
	if o.waiter == nil {
		return math.MaxInt
	}
	return o.waiter.Room()
}

// inFlightRows returns the rows that wait in the operator, for a part.
func (o *op) inFlightRows() [][]byte {
	if o.waiter == nil {
		return nil
	}
	rows, err := o.waiter.Loose()
	if err != nil {
		o.m.fail(o.i, err)
	}
	return rows
}

// paused reports whether the operator is within a user call that waits for room.
func (o *op) paused() bool { return o.pauser != nil && o.pauser.Paused() }

// paused reports whether some operator is: its state cannot be frozen.
func (m *Machine) paused() bool { return slices.ContainsFunc(m.ops, (*op).paused) }

// GiveUp ends what is paused and releases memory and files. The machine is not used any more.
func (m *Machine) GiveUp() {
	for _, o := range m.ops {
		o.memory.release()
		if o.paused() {
			o.pauser.GiveUp()
		}
		if r, ok := o.cfg.Runner.(spi.Buffer); ok {
			r.Discard()
		}
	}
	if m.deferral.hasRows() {
		m.deferral.runner.DiscardDeferred()
		m.deferral = deferral{}
	}
}
