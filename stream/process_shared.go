package stream

import (
	"context"
	"time"

	"github.com/weirstream/weir/stream/internal/kernel"
	"github.com/weirstream/weir/stream/spi"
)

// A SharedProcessor is one subtask of ProcessShared. Only Load may run during a call of another method.
type SharedProcessor[In, Out any] interface {
	// Load is called like the function load of ProcessFresh.
	Load(context.Context) error
	// Process handles all rows, or else the first n and returns fetch. That is called on another goroutine, and the
	// remaining rows wait for it. Its error fails the attempt.
	Process(out Emitter[Out], rows []In) (n int, fetch func(context.Context) error, err error)
	// Store returns the subtask's piece of the state for a checkpoint.
	Store() []byte
	// Restore gets all pieces before the first row. Each is in own for one subtask, which must store it again unless
	// another piece supersedes it.
	Restore(own, others [][]byte) error
}

// ProcessShared is ProcessFresh with a small state that has a name of its own. It is restored from all operators that
// have had a state of that name, whatever they were called and whatever their parallelism was.
func ProcessShared[In, Out any](
	s Stream[In], name, state string, maxAge time.Duration, open func() SharedProcessor[In, Out],
) Stream[Out] {
	age := maxAge.Microseconds()
	return addOp[Out](s.g, opSpec{
		name: name, typ: "process", ins: []input{s.edge.in()}, shares: state,
		runner: func(sides *kernel.Sides) (spi.Runner, error) {
			p := open()
			f := kernel.SharedFunc{Load: p.Load, Restore: p.Restore, Store: p.Store}
			f.Process = func(e *kernel.Emission, in spi.Batch, from, to int) (int, func(context.Context) error, error) {
				return p.Process(Emitter[Out]{e}, in.(*kernel.Rows[In]).Values[from:to])
			}
			return kernel.NewProcessShared(kernel.RowsOf[In](), kernel.RowsOf[Out](), f, age-age/3, age, sides), nil
		},
	})
}
