package conns

import (
	"context"
	"errors"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// recheckEvery is how often the credential of a running request is checked.
const recheckEvery = time.Second

// A withdrawnError says that a client lost its access during a request.
type withdrawnError struct{ error }

// WhileAllowed returns a context for a request. Another goroutine calls check every second, and an error cancels the
// context. A short request costs only a timer. Call end when the request is over.
func WhileAllowed(ctx context.Context, check func() error) (_ context.Context, end func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	first := clock.Wall().AfterFunc(recheckEvery, func() {
		for ended := ctx.Err(); ended == nil; ended = clock.Rest(ctx, recheckEvery) {
			if err := check(); err != nil {
				cancel(withdrawnError{err})
			}
		}
	})
	return ctx, func() {
		first.Stop()
		cancel(nil)
	}
}

// Withdrawn returns why WhileAllowed has cancelled a context or one of its parents, or nil.
func Withdrawn(ctx context.Context) error {
	cause, _ := errors.AsType[withdrawnError](context.Cause(ctx))
	return cause.error
}
