package subtask

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A consumer takes the rows of an output port: a child in the chain or an
// outgoing edge.
type consumer interface {
	// room returns how many rows it takes now. horizon is that of the producer.
	room(horizon int64) int
	// inputLimit returns its limit in input rows of the producer, which has consumed in rows lately.
	inputLimit(in int64) float64
	// take consumes b. owned tells that b may be kept; kept that it was.
	take(b spi.Batch, owned bool) (kept bool)
	// setWatermark tells that event time reached wm behind all rows taken.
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
	standbyRows rowQueue // rows for a sink that is not started

	target             int64 // watermark to reach
	reached            int64 // its timers have fired
	finiteTarget       int64 // watermark to reach before the end of time
	firingTo           int64 // the one that Advance is told until it is done
	inheritedWatermark int64 // that its rows are behind while key groups are on their way, and time stands still
	ended              bool  // End is done

	writer writerState
	memory opMemory
	asyncState
	inflight
	opTime

	rowsIn, rowsOut int64
	unmatched       int64 // retractions that found no row, in addition to cfg.Unmatched
}

// port is one output port.
type port struct {
	to   []consumer
	free []spi.Batch
	tap  Look // nil: nobody looks
}

// rowQueue is rows that could not go on, in order.
type rowQueue struct {
	batches []partialBatch
	bytes   int64
	sizer   *channel.Sizer
	elem    reflect.Type
}

// partialBatch is what is left of a batch.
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

// add keeps rows [from, Len) of b; unless owned it copies them.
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

// errOverflow is completed by the name of the operator whose call overshot.
var errOverflow = errors.New("one call emitted more rows than fit")

// checkOverflow is called after rows were added to q. What one call may overshoot
// is bounded, but one batch of large rows is no overshoot.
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

// targetRestoredWatermark lets it reach what former subtasks had, before its first row.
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
			if o.cfg.Writer == nil { // a writer also tells of rows before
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
		if n == 0 || o.cfg.Writer != nil {
			break
		}
	}
	o.stepping = false
	o.m.leave(was)
	o.recordConsumed(int64(from-start), before)
	return from
}

// inPort is the port of the rows in hand: the head may have several inputs.
func (o *op) inPort() int {
	if o.cfg.Parent < 0 {
		return o.m.port
	}
	return o.cfg.Port
}

// drain gives waiting rows to the operator. It reports whether none is left.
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

// recycle gives a consumed container back to the port it came from.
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

// advanceWatermark moves event time towards target by one call. It reports whether target
// is reached; moved tells that the call may have done something.
func (o *op) advanceWatermark() (done, moved bool) {
	if o.target <= o.reached {
		return true, false
	}
	o.m.changed = true
	if o.firingTo <= o.reached { // rows that overtake timers bring later watermarks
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
		o.m.position = "" // timers have none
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
		return false, false // until its calls are back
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
