package stream

import (
	"context"
	"time"

	"github.com/weirstream/weir/stream/internal/kernel"
	"github.com/weirstream/weir/stream/spi"
)

// ProcessLoaded is ProcessMany for a function that needs a value from outside the job, such as a small table. Each
// subtask calls load when it starts, on another goroutine, and its rows wait until that has returned. An error then
// fails the attempt. The value is not checkpointed.
//
// Unless refresh is 0, the first row after that much processing time starts another load, during which rows get the
// old value. If it fails, the old value stays in use for another period, which counts in reloads_failed_total.
func ProcessLoaded[In, Out, T any](s Stream[In], name string, load func(context.Context) (T, error), refresh time.Duration, f func(out Emitter[Out], loaded T, rows []In) error, tags ...Use) Stream[Out] {
	return processLoaded(s, name, load, refresh, 0, f, tags)
}

// ProcessFresh is ProcessLoaded for a value that expires. Rows that come more than maxAge after the end of a load wait
// for the next one. A row starts that load after two thirds of the time, so a steady stream rarely waits. If it fails,
// the old value stays in use as in ProcessLoaded. With a maxAge of 0, the value is loaded once.
func ProcessFresh[In, Out, T any](s Stream[In], name string, load func(context.Context) (T, error), maxAge time.Duration,
	f func(out Emitter[Out], loaded T, rows []In) error, tags ...Use) Stream[Out] {
	maxAge = maxAge.Truncate(time.Microsecond)
	return processLoaded(s, name, load, maxAge-(maxAge/3).Truncate(time.Microsecond), maxAge, f, tags)
}

func processLoaded[In, Out, T any](s Stream[In], name string, load func(context.Context) (T, error), refresh, maxAge time.Duration,
	f func(out Emitter[Out], loaded T, rows []In) error, tags []Use) Stream[Out] {
	if load == nil || f == nil || refresh < 0 {
		s.g.fault("operator %q needs both of its functions, and a refresh period that is not negative", name)
	}
	bind := func(ctx context.Context) (kernel.ManyFunc, error) {
		loaded, err := load(ctx)
		return func(e *kernel.Emission, in spi.Batch, from, to int) error {
			return f(Emitter[Out]{e}, loaded, in.(*kernel.Rows[In]).Values[from:to])
		}, err
	}
	return addOp[Out](s.g, opSpec{
		name: name, typ: "process", ins: []input{s.edge.in()},
		runner: func(sides *kernel.Sides) (spi.Runner, error) {
			in, out := kernel.RowsOf[In](), kernel.RowsOf[Out]()
			return kernel.NewProcessLoaded(in, out, bind, refresh.Microseconds(), maxAge.Microseconds(), sides), nil
		},
	}, tags...)
}
