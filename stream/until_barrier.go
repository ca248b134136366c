package stream

// UntilBarrier returns a value that all keys of an actor's subtask share. It starts as the zero value, and does so again
// after each checkpoint barrier. It is not stored and not counted as state, so the operator must bound its size. An
// operator must always ask for the same type.
func UntilBarrier[S any](ctx Scope) *S {
	shared := &ctx.core().UntilBarrier
	s, ok := (*shared).(*S)
	if !ok {
		s = new(S)
		*shared = s
	}
	return s
}

// ClearActor is Clear for a key that has no timers and nothing in its state handles. It does not search them.
func (c Context[Out]) ClearActor() { c.r.ClearActor() }
