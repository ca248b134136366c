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
	// allows returns its limit in input rows of the producer, which has consumed in rows lately.
	allows(in int64) float64
	// take consumes b. owned tells that b may be kept; kept that it was.
	take(b spi.Batch, owned bool) (kept bool)
	// mark tells that event time reached wm behind all rows taken.
	mark(wm int64)
}

// op is one operator of the chain, between its parent's port and its own ports.
type op struct {
	m    *Machine
	i    int // index in m.ops and Config.Ops
	cfg  *Op
	host host
	outs []port

	waiting backlog // rows of the parent that found no room
	kept    backlog // rows for a sink that is not started

	target  int64 // watermark to reach
	reached int64 // its timers have fired
	finite  int64 // watermark to reach before the end of time
	firing  int64 // the one that Advance is told until it is done
	passed  int64 // that its rows are behind while key groups are on their way, and time stands still
	timer   int64 // NextTimer, as of the last call
	ended   bool  // End is done

	writer writerState
	memory opMemory
	waits
	inflight
	opTime

	rowsIn, rowsOut int64
	unmatched       int64 // retractions that found no row, in addition to cfg.Unmatched
}

// port is one output port.
type port struct {
	to   []consumer
	free []spi.Batch
	see  Look // nil: nobody looks
}

// backlog is rows that could not go on, in order.
type backlog struct {
	rows  []rest
	bytes int64
	sizer *channel.Sizer
	elem  reflect.Type
}

// rest is what is left of a batch.
type rest struct {
	b     spi.Batch
	from  int
	bytes int64
}

func (q *backlog) empty() bool { return len(q.rows) == 0 }

// len returns how many rows wait.
func (q *backlog) len() (n int64) {
	for _, r := range q.rows {
		n += int64(r.b.Len() - r.from)
	}
	return n
}

// add keeps rows [from, Len) of b; unless owned it copies them.
func (q *backlog) add(b spi.Batch, from int, owned bool) {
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
	q.rows = append(q.rows, rest{b, from, n})
	q.bytes += n
}

// pop drops the first batch, which is consumed, and returns it for reuse.
func (q *backlog) pop() spi.Batch {
	r := q.rows[0]
	q.rows[0] = rest{}
	q.rows = q.rows[1:]
	if len(q.rows) == 0 {
		q.rows = nil
	}
	q.bytes -= r.bytes
	return r.b
}

// errOverflow is completed by the name of the operator whose call overshot.
var errOverflow = errors.New("one call emitted more rows than fit")

// checkOverflow is called after rows were added to q. What one call may overshoot
// is bounded, but one batch of large rows is no overshoot.
func (m *Machine) checkOverflow(q *backlog, emitter int) {
	if q.bytes > m.cfg.Overflow && (len(q.rows) > 1 || q.rows[0].b.Len() > m.cfg.BatchRows) {
		m.fail(emitter, fmt.Errorf("%w: %d bytes wait where %d are allowed: emit them by FlatMap, or an actor's in Context.InPortions", errOverflow, q.bytes, m.cfg.Overflow))
	}
}

func (o *op) room(horizon int64) int {
	if !o.waiting.empty() {
		return 0
	}
	return o.bound(min(o.m.cfg.BatchRows, o.takes()), horizon)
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

func (o *op) mark(wm int64) {
	o.target = max(o.target, wm)
	if wm < dataflow.MaxTime {
		o.finite = max(o.finite, wm)
	}
}

// aim lets it reach what former subtasks had, before its first row.
func (o *op) aim() {
	if o.cfg.Target != 0 {
		o.mark(o.cfg.Target)
	}
}

// step gives rows [from, Len) of b to the operator until it takes no more, and
// returns where it stopped.
func (o *op) step(b spi.Batch, from int) int {
	was := o.m.enter(o.i)
	o.m.enterRow(b)
	start, before := from, o.processing()
	o.stepping, o.m.changed = true, true
	for from < b.Len() && o.m.err == nil {
		var n int
		var err error
		out := o.rowsOut
		if o.cfg.Writer != nil {
			n, err = o.write(b, from)
		} else if o.i == 0 && o.m.deferral.phase == deferring {
			n, err = o.m.deferral.take(b, from)
		} else {
			n, err = o.cfg.Runner.Step(o.inPort(), b, from)
		}
		if err != nil {
			if o.cfg.Writer == nil { // a writer also tells of rows before
				err = o.m.ofCode(err)
			}
			o.m.fail(o.i, err)
		}
		if n < 0 || n > b.Len()-from {
			o.m.fail(o.i, fmt.Errorf("it consumed %d of %d rows", n, b.Len()-from))
			break
		}
		from += n
		// An operator may stop within a row that emits more than there was room for.
		o.m.progress = o.m.progress || n > 0 || o.rowsOut > out
		if n == 0 || o.cfg.Writer != nil {
			break
		}
	}
	o.stepping = false
	o.m.leave(was)
	o.consumed(int64(from-start), before)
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
func (o *op) drain() (clear bool) {
	for !o.waiting.empty() && o.m.err == nil {
		r := &o.waiting.rows[0]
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

// advance moves event time towards target by one call. It reports whether target
// is reached; moved tells that the call may have done something.
func (o *op) advance() (done, moved bool) {
	if o.target <= o.reached {
		return true, false
	}
	o.m.changed = true
	if o.firing <= o.reached { // rows that overtake timers bring later watermarks
		o.firing = o.target
		if o.finite > o.reached {
			o.firing = o.finite
		}
	}
	if o.cfg.Runner != nil {
		if !o.hasRoom() {
			return false, false
		}
		was := o.m.enter(o.i)
		o.m.place = "" // timers have none
		began := o.m.switched
		done, err := o.cfg.Runner.Advance(o.firing, o.timerBudget())
		o.m.leave(was)
		o.fired(o.m.switched-began, done)
		if err != nil {
			o.m.fail(o.i, o.m.ofCode(err))
			return false, true
		}
		if !done {
			return false, true
		}
	}
	if o.firing == dataflow.MaxTime && o.holds() < dataflow.MaxTime {
		return false, false // until its calls are back
	}
	if o.firing == dataflow.MaxTime && !o.end() {
		return false, o.m.err != nil || o.hasRoom()
	}
	o.reached = o.firing
	o.tell()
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
