package catalog

import "context"

// An Event is a read, a change of rights or a drop. It has names, and never a value or the text of a statement.
type Event struct {
	Action   string // read, grant, revoke, owner or drop
	On       Object
	Rights   []Right  // of grant and revoke
	Grantees []string // of grant, revoke and owner; see GranteeName
	View     string   // that reads with its own grants, or ""
	Denied   bool
}

type observerKey struct{}

// WithObserver returns a context whose events go to observe, which must be safe for concurrent use, and quick for
// reads. The caller knows whose they are. A statement may report the same read several times.
func WithObserver(ctx context.Context, observe func(Event)) context.Context {
	return context.WithValue(ctx, observerKey{}, observe)
}

// Unobserved returns a context whose events go nowhere, for decisions that are not reads.
func Unobserved(ctx context.Context) context.Context { return WithObserver(ctx, func(Event) {}) }

// Observe reports an event to the observer of a context, if it has one.
func Observe(ctx context.Context, e Event) {
	if observe, ok := ctx.Value(observerKey{}).(func(Event)); ok {
		observe(e)
	}
}

// Read is Decide for a caller that is about to read an object. It reports the outcome to the observer.
func (r *Rights) Read(ctx context.Context, who Person, on Object) error {
	need := Select
	if on.Kind == KindSecret {
		need = Usage
	}
	err := r.Decide(who, on, need)
	Observe(ctx, Event{Action: "read", On: on, Denied: err != nil})
	return err
}
