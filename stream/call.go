package stream

import (
	"context"
	"fmt"
	"reflect"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/internal/kernel"
	"github.com/weirstream/weir/stream/spi"
)

// A CallOption changes how Call and Lookup call.
type CallOption func(*callConfig)

type callConfig struct {
	capacity int
	timeout  time.Duration
	tries    int
	ordered  bool
	guard    deadlineGuard
}

// Capacity is the number of calls that each subtask has under way at most; 100 by
// default. Rows beyond it wait.
func Capacity(n int) CallOption { return func(c *callConfig) { c.capacity = n } }

// Timeout ends the context of a try after d; 30 seconds by default. A function that has not returned
// within a grace period of at most a second is abandoned, and the try has failed. Its goroutine runs
// on, so the operator starts no calls while 10,000 of those have not returned.
func Timeout(d time.Duration) CallOption { return func(c *callConfig) { c.timeout = d } }

// Tries is how often a call that fails is made in all; 3 by default. The next try comes
// after a tenth of a second, then after twice as long each time.
func Tries(n int) CallOption { return func(c *callConfig) { c.tries = n } }

// InOrder lets answers leave in the order of their rows. Without it one that comes
// early leaves early, but never lets event time overtake a row that still waits. The answers for
// a stream of Change always leave in order, so that a retraction follows its row.
func InOrder() CallOption { return func(c *callConfig) { c.ordered = true } }

// Call returns the stream of f(ctx, row), with the row's event time. The calls run
// beside each other and beside the operator, so that f may ask a server: a row that
// waits for its answer holds up no other. f must be safe for concurrent use.
//
// Rows whose calls are under way at a checkpoint are part of it, and are called for
// again when it is restored: answers arrive exactly once, while the server may be asked
// more than once. When the last try of a call fails, so does the job; to go on without an
// answer, return one that says so.
func Call[In, Out any](s Stream[In], name string, f func(ctx context.Context, row In) (Out, error), options ...CallOption) Stream[Out] {
	return addCalls[In, Out](s, name, "call", options, func(c callConfig) spi.Runner {
		return kernel.NewCalls(kernel.CallSpec[In, Out]{Call: retried(f, c), Capacity: c.capacity, Ordered: c.ordered})
	})
}

// addCalls adds an operator whose rows wait for calls.
func addCalls[In, Out any](s Stream[In], name, typ string, options []CallOption, runner func(callConfig) spi.Runner) Stream[Out] {
	c := callConfig{capacity: 100, timeout: 30 * time.Second, tries: 3}
	for _, o := range options {
		o(&c)
	}
	if c.capacity < 1 || c.timeout <= 0 || c.tries < 1 {
		s.g.fault("operator %q calls with capacity %d, time-out %v and %d tries: each must be positive", name, c.capacity, c.timeout, c.tries)
	}
	order := "answers as they come" // of rows under way too; the other options hold for them as for new ones
	if c.ordered {
		order = "answers in order"
	}
	c.ordered, c.guard = c.ordered || isChange[In](), newDeadlineGuard(name, c.timeout)
	return addOp[Out](s.g, opSpec{
		name: name, typ: typ, ins: []input{s.edge.in()}, bounds: order,
		states: []spi.StateType{{Name: kernel.CallState, Kind: dataflow.ListState, Value: reflect.TypeFor[In]()}},
		runner: func(*kernel.Sides) (spi.Runner, error) { return runner(c), nil },
	})
}

// firstPause is the pause before the second try of a call.
const firstPause = 100 * time.Millisecond

// retried calls f until it succeeds, for the last time when no try is left.
func retried[In, Out any](f func(context.Context, In) (Out, error), c callConfig) func(context.Context, In) (Out, error) {
	return func(ctx context.Context, row In) (out Out, err error) {
		const system = "the called service"
		pause, requests := firstPause, spi.Requests(ctx)
		for try := 1; ; try++ {
			within, cancel := context.WithTimeout(ctx, c.timeout)
			out, err = guarded(within, c.guard, f, row)
			late := within.Err() != nil && ctx.Err() == nil
			cancel()
			if err == nil || try == c.tries || ctx.Err() != nil {
				if err != nil && late {
					err = fmt.Errorf("no answer within %v: %w", c.timeout, err)
				}
				requests.Report(system, nil) // the error of a last try fails the job or rejects the row
				return out, err
			}
			requests.Report(system, err)
			select {
			case <-time.After(pause):
			case <-ctx.Done():
				return out, ctx.Err()
			}
			pause *= 2
		}
	}
}
