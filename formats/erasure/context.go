package erasure

import "context"

// Reading is how the sources that are opened with a context treat erasures.
type Reading struct {
	// Load returns the ledger. Only sources that can be read again call it.
	Load func(context.Context) (*Ledger, error)
	// Mark, if set, is told of the erased records that the driver can decode, and the source hands them out.
	Mark func(Position)
}

type readingKey struct{}

// NewContext returns a context with which sources drop the records of erased people.
func NewContext(ctx context.Context, r Reading) context.Context {
	return context.WithValue(ctx, readingKey{}, r)
}

// FromContext returns what NewContext was given, or the zero Reading.
func FromContext(ctx context.Context) Reading {
	r, _ := ctx.Value(readingKey{}).(Reading)
	return r
}
