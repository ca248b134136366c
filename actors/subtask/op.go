package subtask

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/tally"
	"github.com/weirstream/weir/stream/spi"
)

// This file runs one operator of a subtask's chain. It passes rows and watermarks to the operator, whose output goes
// by direct calls to its consumers, as in Flink's OperatorChain. A consumer is a chained operator or an outgoing
// edge.
//
// No call blocks. Under backpressure, an operator consumes only a part of a batch, and the rest waits in a queue in
// front of it. Watermarks are processed in resumable steps too, so that a barrier can pass between two timers.
//
// Invariants:
//   - Rows reach an operator in order. While its queue is not empty, new rows go to the end of it, and the operator
//     offers its parent no room.
//   - An operator forwards a watermark only after all timers up to it have fired.
//   - A queue is bounded. A user call that emits more than Config.Overflow bytes beyond the available room fails the
//     subtask.

// A consumer takes the rows of an output port. It is a chained operator or an outgoing edge.
type consumer interface {
	// room returns how many rows it takes now. horizon is the producer's op.horizon.
	room(horizon int64) int
	// inputLimit returns its limit on rows in flight (inflight.go), converted to input rows of the producer. The
	// producer has lately consumed in rows.
	inputLimit(in int64) float64
	// take processes or queues all rows of b. It may keep b itself only if owned is true, and reports whether it did.
	take(b spi.Batch, owned bool) (kept bool)
	// setWatermark passes it a watermark, which follows all rows that it has taken.
	setWatermark(wm int64)
}

// op is one operator of the chain, between its parent's port and its own ports.
type op struct {
	m    *Machine
	i    int // index in m.ops and Config.Ops
	cfg  *Op
	host host
	outs []port

	waiting     rowQueue // rows of the parent that found no room
	standbyRows rowQueue // rows for a sink that is not started; see handover.go

	target             int64 // the newest input watermark
	reached            int64 // the watermark up to which its timers have fired
	finiteTarget       int64 // the newest input watermark below dataflow.MaxTime
	firingTo           int64 // the watermark that is passed to Advance until that is done
	inheritedWatermark int64 // reached in the previous subtask; used while key groups are in transit
	ended              bool  // End is done

	writer  writerState
	memory  opMemory
	written tally.Columns // of a sink
	asyncState
	inflight
	opTime

	rowsIn, rowsOut int64
	unmatched       int64 // retractions that found no row, in addition to cfg.Unmatched
}

// port is one output port.
type port struct {
	to   []consumer
	free []spi.Batch // empty batches for reuse
	tap  Look        // nil unless its rows are being sampled
}

// A rowQueue holds the rows that a consumer could not take yet, in order.
type rowQueue struct {
	batches []partialBatch
	bytes   int64
	sizer   *channel.Sizer
	elem    reflect.Type
}

// A partialBatch is rows [from, Len) of b.
type partialBatch struct {
	b     spi.Batch
	from  int
	bytes int64
}

func (q *rowQueue) empty() bool { return len(q.batches) == 0 }

// len returns how many rows wait.
func (q *rowQueue) len() (n int64) {
	for _, r := range q.batches {
		n += int64(r.b.Len() - r.from)
	}
	return n
}

// add queues rows [from, Len) of b. It copies them unless owned is true.
func (q *rowQueue) add(b spi.Batch, from int, owned bool) {
	if q.sizer == nil || q.elem != b.Elem() {
		q.elem = b.Elem()
		q.sizer = channel.NewSizer(q.elem)
	}
	if !owned {
		c := b.New(b.Len() - from)
		c.Append(b, from, b.Len())
		c.Head().Place = b.Head().Place
		b, from = c, 0
	}
	n := q.sizer.Bytes(b, from, b.Len())
	q.batches = append(q.batches, partialBatch{b, from, n})
	q.bytes += n
}

// pop drops the first batch, which is consumed, and returns it for reuse.
func (q *rowQueue) pop() spi.Batch {
	r := q.batches[0]
	q.batches[0] = partialBatch{}
	q.batches = q.batches[1:]
	if len(q.batches) == 0 {
		q.batches = nil
	}
	q.bytes -= r.bytes
	return r.b
}

// errOverflow is reported together with the name of the operator that emitted the rows.
var errOverflow = errors.New("one call emitted more rows than fit")

// checkOverflow is called after rows were added to q. It fails the emitting operator if q is too large. A single
// batch of normal length is allowed however large its rows are.
func (m *Machine) checkOverflow(q *rowQueue, emitter int) {
	if q.bytes > m.cfg.Overflow && (len(q.batches) > 1 || q.batches[0].b.Len() > m.cfg.BatchRows) {
		m.fail(emitter, fmt.Errorf("%w: %d bytes wait where %d are allowed: emit them by FlatMap, or an actor's in Context.InPortions", errOverflow, q.bytes, m.cfg.Overflow))
	}
}

func (o *op) room(horizon int64) int {
	if !o.waiting.empty() {
		return 0
	}
	return o.capRoom(min(o.m.cfg.BatchRows, o.capacity()), horizon)
}

func (o *op) take(b spi.Batch, owned bool) (kept bool) {
	if o.m.err != nil {
		return false
	}
	from := 0
	if o.waiting.empty() {
		from = o.step(b, 0)
		if from == b.Len() || o.m.err != nil {
			return false
		}
	}
	o.waiting.add(b, from, owned)
	o.m.checkOverflow(&o.waiting, o.cfg.Parent)
	return owned
}

func (o *op) setWatermark(wm int64) {
	o.target = max(o.target, wm)
	if wm < dataflow.MaxTime {
		o.finiteTarget = max(o.finiteTarget, wm)
	}
}

// targetRestoredWatermark makes the operator reach the highest watermark of its previous subtasks before its first
// row.
func (o *op) targetRestoredWatermark() {
	if o.cfg.Target != 0 {
		o.setWatermark(o.cfg.Target)
	}
}

// step gives rows [from, Len) of b to the operator until it takes no more, and
// returns where it stopped.
func (o *op) step(b spi.Batch, from int) int {
	was := o.m.enter(o.i)
	o.m.readPosition(b)
	start, before := from, o.processingNanos()
	o.stepping, o.m.changed = true, true
	for from < b.Len() && o.m.err == nil {
		var n int
		var err error
		out := o.rowsOut
		if o.cfg.Writer != nil {
			n, err = o.writeToSink(b, from)
		} else if o.i == 0 && o.m.deferral.phase == deferring {
			n, err = o.m.deferral.deferRows(b, from)
		} else {
			n, err = o.cfg.Runner.Step(o.inPort(), b, from)
		}
		if err != nil {
			if o.cfg.Writer == nil { // a writer's error may concern earlier rows, so it names no record
				err = o.m.codeError(err)
			}
			o.m.fail(o.i, err)
		}
		if n < 0 || n > b.Len()-from {
			o.m.fail(o.i, fmt.Errorf("it consumed %d of %d rows", n, b.Len()-from))
			break
		}
		from += n
		// An operator may stop within a row that emits more than there was room for.
		o.m.madeProgress = o.m.madeProgress || n > 0 || o.rowsOut > out
		// A writer that takes only some rows is full, so it is not asked again now.
		if n == 0 || o.cfg.Writer != nil {
			break
		}
	}
	o.stepping = false
	o.m.leave(was)
	o.recordConsumed(int64(from-start), before)
	return from
}

// inPort returns the input port of the current rows. For the head, that depends on the channel that is being read.
func (o *op) inPort() int {
	if o.cfg.Parent < 0 {
		return o.m.port
	}
	return o.cfg.Port
}

// drain gives queued rows to the operator. It reports whether none is left.
func (o *op) drain() (drained bool) {
	for !o.waiting.empty() && o.m.err == nil {
		r := &o.waiting.batches[0]
		r.from = o.step(r.b, r.from)
		if r.from < r.b.Len() {
			return false
		}
		o.recycle(o.waiting.pop())
	}
	return o.m.err == nil
}

// recycle returns a consumed batch to the port that it came from.
func (o *op) recycle(b spi.Batch) {
	if o.cfg.Parent < 0 {
		return
	}
	p := &o.m.ops[o.cfg.Parent].outs[o.cfg.ParentPort]
	if len(p.free) < 4 {
		b.Reset()
		p.free = append(p.free, b)
	}
}

// timersPerCall bounds the timers that fire in one call, so that a turn can end.
const timersPerCall = 256

// advanceWatermark makes one call that fires timers towards target. done reports that target is reached, and moved
// that the call may have made progress.
func (o *op) advanceWatermark() (done, moved bool) {
	if o.target <= o.reached {
		return true, false
	}
	o.m.changed = true
	// Advance must get the same watermark until it is done, although rows that overtake timers can raise target. The
	// last finite watermark is reached before the end of time, because timers behave differently at the end.
	if o.firingTo <= o.reached {
		o.firingTo = o.target
		if o.finiteTarget > o.reached {
			o.firingTo = o.finiteTarget
		}
	}
	if o.cfg.Runner != nil {
		if !o.hasRoom() {
			return false, false
		}
		was := o.m.enter(o.i)
		o.m.position = "" // timers have no source record
		began := o.m.switchedAt
		done, err := o.cfg.Runner.Advance(o.firingTo, o.timerBudget())
		o.m.leave(was)
		o.adaptTimerBudget(o.m.switchedAt-began, done)
		if err != nil {
			o.m.fail(o.i, o.m.codeError(err))
			return false, true
		}
		if !done {
			return false, true
		}
	}
	if o.firingTo == dataflow.MaxTime && o.watermarkHold() < dataflow.MaxTime {
		return false, false // End must wait until all asynchronous calls have returned
	}
	if o.firingTo == dataflow.MaxTime && !o.callEnd() {
		return false, o.m.err != nil || o.hasRoom()
	}
	o.reached = o.firingTo
	o.forwardWatermark()
	return o.target == o.reached, true
}

// hasRoom reports whether every connected output port takes rows.
func (o *op) hasRoom() bool {
	for p := range o.outs {
		if o.host.Room(p) == 0 {
			return false
		}
	}
	return true
}
