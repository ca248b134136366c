package token

import "context"

// This file carries the authenticated Caller of a request in a context.Context, so that code further down knows on
// whose behalf it works. A context without a Caller stands for the process's own work.

type callerKey struct{}

// WithCaller returns a context for work that is done on somebody's behalf.
func WithCaller(ctx context.Context, who Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, who)
}

// CallerOf returns on whose behalf the work of a context is done. It returns false for the process's own work.
func CallerOf(ctx context.Context) (who Caller, ok bool) {
	who, ok = ctx.Value(callerKey{}).(Caller)
	return who, ok
}
