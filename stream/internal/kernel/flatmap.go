package kernel

import (
	"iter"
	"runtime"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// flatMap is the operator that turns each row into any number of rows.
//
// It is suspended in the middle of a row when output room runs out. For that the
// loop over the rows of a batch runs as one coroutine per Step, which yields only
// when room is gone: its cost is per batch and not per row. The coroutine ends
// with the batch, so that one is left behind only by an attempt that failed while
// it was suspended; the clean-up of the outer struct then ends it.
type flatMap struct {
	unary
	run *flatRun
}

// A flatRun is the part of a flatMap that its coroutine refers to.
type flatRun struct {
	rows func(yield func(struct{}) bool) // the coroutine
	h    spi.Host
	out  *Port
	in   spi.Batch
	room int // rows the output still takes
	at   int // next row of in to start

	next func() (struct{}, bool) // resumes the coroutine; nil when there is none
	stop func()
}

// NewFlatMap returns the operator that replaces each row by the rows of f.
func NewFlatMap[In, Out any](f func(In) iter.Seq[Out]) spi.Runner {
	run := &flatRun{out: NewPort(0, RowsOf[Out]())}
	run.rows = func(yield func(struct{}) bool) { flatten(run, f, yield) }
	return newFlatMap(RowsOf[In](), run)
}

func newFlatMap(in RowType, run *flatRun) spi.Runner {
	m := &flatMap{unary{in: in}, run}
	runtime.AddCleanup(m, func(r *flatRun) {
		if r.next != nil {
			r.stop()
		}
	}, run)
	return m
}

// Step implements spi.Runner. A row that is suspended counts as not consumed.
func (m *flatMap) Step(_ int, batch spi.Batch, from int) (int, error) {
	r := m.run
	r.h = m.H
	r.room = r.out.Room(r.h)
	if r.room == 0 {
		return 0, nil
	}
	r.in, r.at = batch, from
	if r.next == nil {
		r.next, r.stop = coroutine(r.rows)
	}
	_, suspended := r.next()
	r.out.Flush(r.h)
	if suspended {
		return r.at - from, nil
	}
	r.next, r.stop, r.in = nil, nil, nil
	return r.at - from, nil
}

// flatten is the coroutine: it yields when room is gone in the middle of a row and
// returns when it is gone between two, or when the batch is done.
func flatten[In, Out any](r *flatRun, f func(In) iter.Seq[Out], yield func(struct{}) bool) {
	var time int64
	change := dataflow.Insert
	stopped := false
	emit := func(v Out) bool { // one for all rows: a range loop would allocate one per row
		if r.room == 0 && !yield(struct{}{}) {
			stopped = true
			return false
		}
		out := r.out.rows.(*Rows[Out])
		if change != dataflow.Insert {
			out.Meta.SetChange(len(out.Values), change)
		}
		out.Add(v, time)
		r.room--
		return true
	}
	for r.room > 0 {
		in := r.in.(*Rows[In]) // a Step that resumes the coroutine may bring a copy of the batch
		if r.at >= len(in.Values) {
			return
		}
		time, change = in.Meta.Times[r.at], in.Meta.Change(r.at)
		f(in.Values[r.at])(emit)
		if stopped {
			return
		}
		r.at++
	}
}
