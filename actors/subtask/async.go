package subtask

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file supports operators that call external systems asynchronously (spi.Waiter), like Flink's
// AsyncWaitOperator. A call runs on another goroutine. Its callback runs on the subtask's own turn, after which the
// operator emits the results. The file also connects the other optional interfaces of an opened operator, and handles
// user calls that are paused for lack of output room.
//
// Invariants:
//   - The watermark is held back while rows wait for their calls, so that their results do not become late.
//   - A barrier does not wait for calls. Their rows are stored in the checkpoint, and resumed after a restore. If the
//     restored operator cannot take them, the restore fails instead of dropping them.
//   - State is not snapshotted while a user call is paused.

// asyncState is an operator's state for asynchronous and paused calls.
type asyncState struct {
	waiter     spi.Waiter    // the runner, if it implements this; else nil
	pauser     spi.Pauser    // likewise
	overtaker  spi.Overtaker // likewise
	hasResults bool          // calls have returned, and not all their results are emitted
	calls      int           // in flight
	forwarded  int64         // the last watermark that was passed to the consumers
}

// finishOpen is called after the runner is opened. It looks up the runner's optional interfaces, and gives it the
// restored rows whose calls were in flight.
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
	o.beginConverting()
	// An operator that already holds results emits them before it takes rows.
	if r, ok := o.cfg.Runner.(spi.Releaser); ok && r.Holding() {
		o.m.releasing, o.m.changed = o, true
	}
	if r, ok := o.cfg.Runner.(spi.Sharer); ok {
		if err := r.RestoreShared(o.cfg.OwnShared, o.cfg.OthersShared); err != nil {
			return err
		}
	}
	if len(o.cfg.Loose) == 0 {
		return nil
	}
	if o.waiter == nil {
		return fmt.Errorf("%d rows whose calls were under way at the checkpoint have no place in it: it calls nothing any more: drain the job before it is changed like that: %w", len(o.cfg.Loose), spi.ErrStop)
	}
	return o.waiter.Resume(o.cfg.Loose)
}

// Go implements spi.Host. It starts a call in the background, whose callback Machine.Returned runs.
func (h host) Go(call func(ctx context.Context), back func()) {
	h.o.calls++
	h.o.m.fx.Call(h.o.i, call, back)
}

// Returned runs the callback of an Effects.Call that has returned. The results are emitted in the next turn.
func (m *Machine) Returned(op int, back func()) {
	o := m.ops[op]
	was := m.enter(op)
	m.position = ""
	back()
	m.leave(was)
	o.calls--
	o.hasResults, m.hasAsyncResults = true, true
}

// emitAsyncResults lets operators emit the results of their calls, starting downstream, and reports whether any made
// progress. It runs even while rows are queued in the chain, because those may wait for the capacity that it frees.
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

// forwardWatermark passes the operator's watermark to its consumers, but only as far as watermarkHold allows.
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

// watermarkHold returns the highest watermark that overtakes no row in flight, or dataflow.MaxTime if there is no
// such row.
func (o *op) watermarkHold() int64 {
	if o.waiter == nil {
		return dataflow.MaxTime
	}
	return o.waiter.Holds()
}

// capacity returns how many rows the operator can accept now.
func (o *op) capacity() int {
	if o.paused() {
		return 0
	}
	if o.waiter == nil {
		return math.MaxInt
	}
	return o.waiter.Room()
}

// inFlightRows returns the encoded rows that wait in the operator, for a checkpoint.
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

// paused reports whether the operator is in the middle of a user call that waits for output room.
func (o *op) paused() bool { return o.pauser != nil && o.pauser.Paused() }

// paused reports whether any operator is paused.
func (m *Machine) paused() bool { return slices.ContainsFunc(m.ops, (*op).paused) }

// GiveUp aborts paused calls and releases memory and temporary files. The Machine must not be used afterwards.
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
