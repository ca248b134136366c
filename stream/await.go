package stream

import (
	"context"

	"github.com/weirstream/weir/stream/internal/kernel"
	"github.com/weirstream/weir/stream/spi"
)

// Await passes the rows on unchanged once prepare has returned. It is for what the operators behind it need, and what
// takes too long for a turn, such as loading a model. Each subtask calls prepare in the background when it starts, with
// a context that ends with the attempt. Until then its input is under backpressure. An error fails the job.
func Await[T any](s Stream[T], name string, prepare func(ctx context.Context) error) Stream[T] {
	return addOp[T](s.g, opSpec{
		name: name, typ: "await", ins: []input{s.edge.in()},
		runner: func(*kernel.Sides) (spi.Runner, error) { return kernel.NewGate(s.edge.rows, prepare), nil },
	})
}
