package stream

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/stream/spi"
)

// mostAbandoned is how many abandoned calls of an operator may still run before it starts no more.
const mostAbandoned = 10_000

// abandonedCalls has an *atomic.Int64 for each operator name. It belongs to the process, because a
// goroutine outlives the attempt and the job that started it.
var abandonedCalls sync.Map

// A deadlineGuard ends the wait for calls that ignore their context. Go cannot stop a goroutine, so such a
// call is abandoned: it runs on, and its result is discarded.
type deadlineGuard struct {
	// grace is how long a call may take to return after its context has ended. It lets a function clean
	// up, explain its error or return a fallback answer.
	grace     time.Duration
	abandoned *atomic.Int64
}

func newDeadlineGuard(operator string, timeout time.Duration) deadlineGuard {
	n, _ := abandonedCalls.LoadOrStore(operator, new(atomic.Int64))
	return deadlineGuard{grace: min(max(timeout, 250*time.Millisecond), time.Second), abandoned: n.(*atomic.Int64)}
}

var (
	errAbandoned = errors.New("the function ignores its context and was abandoned: pass ctx to the client that it calls")
	errGoexit    = errors.New("the function ended its goroutine without returning")
)

// guarded returns f(ctx, row), or errAbandoned if f is still running a grace period after ctx has ended.
// A panic of f is raised again on the caller's goroutine.
func guarded[In, Out any](ctx context.Context, g deadlineGuard, f func(context.Context, In) (Out, error), row In) (none Out, _ error) {
	if n := g.abandoned.Load(); n >= mostAbandoned {
		return none, fmt.Errorf("%d earlier calls have timed out and still not returned, so no more are started: pass ctx to the client that the function calls, and restart the process to end them", n)
	}
	var (
		out      Out
		err      = errGoexit
		panicked *spi.Panic
		settled  atomic.Bool // by the call's return or by its abandonment, whichever is first
	)
	done := make(chan struct{})
	go func() {
		defer func() {
			if p := recover(); p != nil {
				panicked = &spi.Panic{Value: p, Stack: string(debug.Stack())}
			}
			if settled.Swap(true) {
				g.abandoned.Add(-1)
			}
			close(done)
		}()
		out, err = f(ctx, row)
	}()
	select {
	case <-done:
	case <-ctx.Done():
		select {
		case <-done:
		case <-time.After(g.grace):
		}
	}
	if !settled.Swap(true) {
		g.abandoned.Add(1)
		return none, errAbandoned
	}
	if panicked != nil {
		panic(*panicked)
	}
	return out, err
}
