package objstore

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
)

// A Counter counts the HTTP requests that the cloud drivers send for one job, retries and parts of uploads included.
// It has the two classes that clouds charge for. Deletes are free, and folders and HDFS count nothing.
type Counter struct {
	Writes atomic.Int64 // PUT, POST and LIST
	Reads  atomic.Int64 // GET and HEAD
}

type counterKey struct{}

// WithCounter returns a context whose requests are counted in c. A store that is opened with it also counts there the
// requests whose own context has no counter.
func WithCounter(ctx context.Context, c *Counter) context.Context {
	return context.WithValue(ctx, counterKey{}, c)
}

// CounterOf returns the counter of a context, or nil.
func CounterOf(ctx context.Context) *Counter {
	c, _ := ctx.Value(counterKey{}).(*Counter)
	return c
}

// Counting returns openers whose stores use the counter of ctx, whichever context opens them later.
func (o Openers) Counting(ctx context.Context) Openers {
	counting, c := Openers{}, CounterOf(ctx)
	for scheme, open := range o {
		counting[scheme] = func(ctx context.Context, u *url.URL) (Store, error) { return open(WithCounter(ctx, c), u) }
	}
	return counting
}

// Count counts a request in the counter of its context, or else in fallback, which may be nil.
func Count(r *http.Request, fallback *Counter) {
	switch c := cmp.Or(CounterOf(r.Context()), fallback); {
	case c == nil || r.Method == http.MethodDelete:
	case r.Method == http.MethodHead || r.Method == http.MethodGet && !isListing(r):
		c.Reads.Add(1)
	default:
		c.Writes.Add(1)
	}
}

// isListing recognizes the listings of S3, Google Cloud Storage and Azure.
func isListing(r *http.Request) bool {
	query := r.URL.Query()
	return query.Has("list-type") || query.Has("maxResults") || query.Get("comp") == "list"
}

// Billed reports whether a location is in a kind of store that charges for requests.
func Billed(location string) bool {
	scheme, _, isURL := strings.Cut(location, "://")
	return isURL && scheme != "file" && scheme != "mem" && scheme != "hdfs"
}
