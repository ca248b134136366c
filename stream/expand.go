package stream

import (
	"context"

	"github.com/weirstream/weir/stream/internal/kernel"
	"github.com/weirstream/weir/stream/spi"
)

// An Expander is the code of one subtask of Expand.
type Expander[T any] interface {
	// Expands reports whether a row stands for others. It is not called while Expand runs.
	Expands(row T) bool
	// Expand emits those rows, a batch at a time. It runs on another goroutine and may block. emit keeps the slice, and
	// waits while there is no room. An error fails the attempt.
	Expand(ctx context.Context, row T, emit func([]T) error) error
}

// Expand replaces some rows by any number of rows from outside the job, such as the name of a file by its records. They
// get the event time of the row that they replace. All other rows pass unchanged.
//
// The order of rows stays, and barriers and watermarks wait for an expansion. So the operator has no state, but one row
// should not stand for more than a few seconds of work. It needs the engine, because streamtest runs no two calls at
// once.
func Expand[T any](s Stream[T], name string, newExpander func() Expander[T]) Stream[T] {
	return addOp[T](s.g, opSpec{
		name: name, typ: "process", ins: []input{s.edge.in()},
		runner: func(*kernel.Sides) (spi.Runner, error) {
			x := newExpander()
			return kernel.NewExpand(x.Expands, func(row T) kernel.Expansion[T] { return expansionOf(x, row) }), nil
		},
	})
}

func expansionOf[T any](x Expander[T], row T) kernel.Expansion[T] {
	batches := make(chan []T, 1) // so that the next one is read while this one is processed
	produce := func(ctx context.Context) error {
		defer close(batches)
		return x.Expand(ctx, row, func(rows []T) error {
			select {
			case batches <- rows:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	}
	return kernel.Expansion[T]{Produce: produce, Receive: func() ([]T, bool) {
		rows, more := <-batches
		return rows, more
	}}
}
