package actors

import (
	"context"
	"slices"
	"time"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/stream/spi"
)

// This file implements subtask.Effects. A subtask's state machine does no I/O itself. It asks its actor to send rows
// and credit, write state, run an operator's asynchronous call, set a timer, or report to the worker. move.go has the
// effects of a handover.
//
// Invariants:
//   - No effect blocks. Slow work runs in the background, and its result comes back as a message to the actor.
//   - The items of a channel (batches of rows, watermarks and barriers) reach the receiver in the order of Send. They
//     are buffered during a turn, so that many items share one message.

// effects carries out the requests of a subtask's machine. Except for Prepared, its methods are called with the actor's
// mutex held.
type effects struct{ sub *subtaskActor }

var _ subtask.Effects = effects{}

// flushItems is the number of items at which a local channel is flushed before the turn ends.
const flushItems = 16

// Send buffers an item for an output channel. A local receiver gets the batch itself, without a copy.
func (e effects) Send(out int, it channel.Item) {
	sub := e.sub
	r := sub.outputs[out].remote
	if r != nil {
		sub.sendRemote(out, r, it)
		return
	}
	msg := sub.outgoing[out]
	if msg == nil {
		msg = sub.a.rt.itemsPool.Get().(*items)
		msg.in = sub.outputs[out].index
		sub.outgoing[out] = msg
		sub.unflushed = append(sub.unflushed, out)
	}
	msg.items = append(msg.items, it)
	if len(msg.items) >= flushItems {
		sub.outgoing[out] = nil
		sub.unflushed = slices.DeleteFunc(sub.unflushed, func(i int) bool { return i == out })
		sub.a.send(sub.outputs[out].local, msg)
	}
}

// Grant sends credit to the sender of an input channel, at once.
func (e effects) Grant(in int, c channel.Credit) {
	p := e.sub.inputs[in]
	if p.remote != nil {
		// Empty batches cannot go back to a remote sender. The next frames are decoded into them.
		p.remote.assembler.Reuse(c.Free)
		p.remote.link.Send(p.remote.assembler.AppendCredit(nil, p.remote.ch, e.sub.a.opts.Attempt, c))
		return
	}
	e.sub.a.send(p.local, &credit{out: p.index, Credit: c})
}

// Write writes frozen state to the store in the background.
func (e effects) Write(epoch dataflow.Epoch, seq int, frozen []spi.Frozen) {
	sub := e.sub
	sub.a.background(func(ctx context.Context) {
		store := sub.store()
		err := guard(func() error {
			_, err := store.WriteEpoch(ctx, epoch, seq, withYields(sub.a.rt.clock, frozen))
			return err
		})
		sub.a.send(sub, stateWritten{err})
	})
}

func (e effects) Acked(epoch dataflow.Epoch, part dataflow.Part, fresh []dataflow.FileRef) {
	e.sub.a.opts.Events.Acked(e.sub.id, epoch, part, fresh, e.sub.machine.Allows())
}

func (e effects) Cut(epoch dataflow.Epoch, part dataflow.Part) { e.sub.a.opts.Events.Cut(epoch, part) }

func (e effects) Declined(epoch dataflow.Epoch, err error) {
	e.sub.a.opts.Events.Declined(e.sub.id, epoch, err)
}

func (e effects) Ended(waits bool) {
	// The job's last report may be made before this turn is over, and must have the final counters.
	e.sub.collectStats()
	e.sub.a.opts.Events.Ended(e.sub.id, waits)
}

// WakeAt asks for a turn at the processing time us, in microseconds, or earlier.
func (e effects) WakeAt(us int64) {
	sub := e.sub
	c := sub.a.rt.clock
	now := c.Now().UnixMicro()
	// The timer is already set, and fires early enough.
	if sub.wakeAt > now && sub.wakeAt <= us {
		return
	}
	if us <= now {
		sub.needsTurn = true
		return
	}
	sub.wakeAt = us
	wait := time.Duration(us-now) * time.Microsecond
	if sub.timer == nil {
		sub.timer = c.AfterFunc(wait, sub.wakeUp)
	} else {
		sub.timer.Reset(wait)
	}
}

func (e effects) Prepared(op int, epoch dataflow.Epoch, p spi.Prepared, err error) {
	e.sub.a.send(e.sub, sinkPrepared{op, epoch, p, err})
}

// Call runs an operator's asynchronous call in the background. The callback then runs in the actor.
func (e effects) Call(op int, call func(ctx context.Context), callback func()) {
	sub := e.sub
	name := sub.a.opts.Topology.Chain(sub.id.Chain).Operators[op]
	outages, memory := &sub.counters[op].outages, sub.counters[op].memory
	sub.a.background(func(ctx context.Context) {
		ctx = jobmem.NewContext(spi.WithRequests(ctx, outages.report), memory)
		if err := guard(func() error { call(ctx); return nil }); err != nil {
			sub.a.send(sub, backgroundFailed{op: name, err: err})
			return
		}
		sub.a.send(sub, callReturned{op, callback})
	})
}

func (e effects) Count(op int, metric string, n int64) { e.sub.counters[op].add(metric, n) }
