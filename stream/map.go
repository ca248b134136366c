package stream

import (
	"iter"
	"reflect"
	"time"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/internal/kernel"
	"github.com/weirstream/weir/stream/spi"
)

// Map returns the stream of f(row), with the row's event time.
func Map[In, Out any](s Stream[In], name string, f func(In) Out) Stream[Out] {
	return Stream[Out]{g: s.g, edge: s.g.addMap(s.edge, name, kernel.RowsOf[Out](), kernel.Map(f), isInserted(f))}
}

// addMap adds a Map. inserts says that its function is Inserted.
func (g *Graph) addMap(in *edge, name string, out kernel.RowType, loop kernel.Loop, inserts bool) *edge {
	e := g.addLoop(in, name, "map", out, loop)
	if inserts {
		e.produces(func() changelog { return changelog{ordered: true, complete: true, appends: true} }, false)
	}
	return e
}

func (g *Graph) addLoop(in *edge, name, typ string, out kernel.RowType, loop kernel.Loop) *edge {
	return g.addOp(&opSpec{
		name: name, typ: typ, ins: []input{in.in()},
		runner: func(*kernel.Sides) (spi.Runner, error) { return kernel.NewLoop(in.rows, out, loop), nil },
	}, out, nil)
}

// Filter returns the rows for which keep is true.
func Filter[T any](s Stream[T], name string, keep func(T) bool) Stream[T] {
	return Stream[T]{g: s.g, edge: s.g.addLoop(s.edge, name, "filter", kernel.RowsOf[T](), kernel.Filter(keep))}
}

// FlatMap returns, for each row, the rows of f(row), with the row's event time.
// The sequence is suspended when whatever reads the stream cannot take more, so
// it may be long; it runs at most once per row and try.
func FlatMap[In, Out any](s Stream[In], name string, f func(In) iter.Seq[Out]) Stream[Out] {
	return addOp[Out](s.g, opSpec{
		name: name, typ: "flatmap", ins: []input{s.edge.in()},
		runner: func(*kernel.Sides) (spi.Runner, error) { return kernel.NewFlatMap(f), nil },
	})
}

// An Emitter is where the function of Process emits to. It belongs to one call and
// must not be kept.
type Emitter[Out any] struct{ e *kernel.Emission }

// Emit sends v to the main output, with the event time of the row being handled.
func (e Emitter[Out]) Emit(v Out) { e.e.Main.Rows().(*kernel.Rows[Out]).Add(v, e.e.Sides.At) }

// Time returns the event time of the row being handled, in UTC.
func (e Emitter[Out]) Time() time.Time { return utc(e.e.Sides.At) }

// SetTime sets the event time of what is emitted from here on for the row being handled. The
// watermark does not change, so a time before the row's own may be late for whatever reads it.
func (e Emitter[Out]) SetTime(at time.Time) { e.e.Sides.At = at.UnixMicro() }

func (e Emitter[Out]) sides() *kernel.Sides { return e.e.Sides }

// Process calls f for each row; f emits any number of rows to the main output and
// to the side outputs whose tags are listed. It keeps no state: that is what
// Actors are for.
func Process[In, Out any](s Stream[In], name string, f func(out Emitter[Out], row In), tags ...Use) Stream[Out] {
	call := func(e *kernel.Emission, row unsafe.Pointer) { f(Emitter[Out]{e}, *(*In)(row)) }
	return Stream[Out]{g: s.g, edge: s.g.addProcess(s.edge, name, kernel.RowsOf[Out](), call, tags)}
}

func (g *Graph) addProcess(in *edge, name string, out kernel.RowType, f func(*kernel.Emission, unsafe.Pointer),
	tags []Use) *edge {
	e := g.addOp(&opSpec{
		name: name, typ: "process", ins: []input{in.in()},
		runner: func(sides *kernel.Sides) (spi.Runner, error) { return kernel.NewProcess(in.rows, out, f, sides), nil },
	}, out, tags)
	if op := e.op(); len(op.states) > 0 {
		g.fault("operator %q lists state %q, but Process keeps none: use Actors", name, op.states[0].Name)
	}
	return e
}

// Discard drops and counts the rows of the stream: a job must say where every
// output goes, and this says nowhere.
func Discard[T any](s Stream[T], name string) Written { return s.g.discard(s.edge, name) }

func (g *Graph) discard(in *edge, name string) Written {
	op := g.add(&opSpec{
		name: name, typ: "discard", kind: dataflow.KindOp, ins: []input{in.in()},
		runner: func(*kernel.Sides) (spi.Runner, error) { return kernel.NewDiscard(in.rows), nil },
	})
	return Written{g: g, op: op}
}

// elemOf names a row type for people.
func elemOf(t reflect.Type) string {
	if t == nil {
		return ""
	}
	return t.String()
}

// ProcessMany is Process for a function that gains from many rows at once, as one that
// computes over columns does. f gets the rows that are at hand, in order, and none twice; it
// calls out.For before it emits for a row. An error fails the job, which then tries again
// with one row at a time, so that it can name the one.
func ProcessMany[In, Out any](s Stream[In], name string, f func(out Emitter[Out], rows []In) error, tags ...Use) Stream[Out] {
	call := func(e *kernel.Emission, in spi.Batch, from, to int) error {
		return f(Emitter[Out]{e}, in.(*kernel.Rows[In]).Values[from:to])
	}
	return Stream[Out]{g: s.g, edge: s.g.addProcessMany(s.edge, name, kernel.RowsOf[Out](), call, tags)}
}

func (g *Graph) addProcessMany(in *edge, name string, out kernel.RowType, f kernel.ManyFunc, tags []Use) *edge {
	return g.addOp(&opSpec{
		name: name, typ: "process", ins: []input{in.in()},
		runner: func(sides *kernel.Sides) (spi.Runner, error) {
			return kernel.NewProcessMany(in.rows, out, f, sides), nil
		},
	}, out, tags)
}

// For gives what is emitted next the event time of row i, of those that the function of
// ProcessMany was given.
func (e Emitter[Out]) For(i int) { e.e.For(i) }

// Extend emits one row for each of the n rows from i on, of those that the function of ProcessMany was given. It
// returns them as zero values, which the caller sets before it emits anything else. That costs less than For and Emit.
func (e Emitter[Out]) Extend(i, n int) []Out {
	at := e.e.Extend(i, n)
	return e.e.Main.Rows().(*kernel.Rows[Out]).Values[at:]
}
