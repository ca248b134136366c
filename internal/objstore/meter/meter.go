package meter

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// A Kind is the kind of a request, as S3 bills it.
type Kind string

// The kinds of requests. A copy is a Put, and each page of a listing is one List.
const (
	Get    Kind = "GET"
	Head   Kind = "HEAD"
	Put    Kind = "PUT"
	List   Kind = "LIST"
	Delete Kind = "DELETE"
)

// pageSize is the number of objects in a full page of a listing.
const pageSize = 1000

// A Request is one request that reached the store, whether it succeeded or not.
type Request struct {
	Kind  Kind
	Key   string // the prefix of a List
	Bytes int64  // of the object, read or written

	// Only Handler sets these.
	At     time.Time // when it ended
	Failed bool
}

// A Log lists requests in the order in which they ended.
type Log []Request

// Of returns the requests of the given kinds, or all if no kind is given.
func (l Log) Of(kinds ...Kind) Log {
	other := func(r Request) bool { return len(kinds) > 0 && !slices.Contains(kinds, r.Kind) }
	return slices.DeleteFunc(slices.Clone(l), other)
}

// Matching returns the requests whose key contains part.
func (l Log) Matching(part string) Log {
	return slices.DeleteFunc(slices.Clone(l), func(r Request) bool { return !strings.Contains(r.Key, part) })
}

// Count returns the number of requests of the given kinds, or of all if no kind is given.
func (l Log) Count(kinds ...Kind) int { return len(l.Of(kinds...)) }

// Bytes returns what the requests of the given kinds transferred, or what all did if no kind is given.
func (l Log) Bytes(kinds ...Kind) (n int64) {
	for _, r := range l.Of(kinds...) {
		n += r.Bytes
	}
	return n
}

// String returns one line for each request.
func (l Log) String() string {
	var b strings.Builder
	for _, r := range l {
		fmt.Fprintf(&b, "%-6s %s (%d bytes)\n", r.Kind, r.Key, r.Bytes)
	}
	return b.String()
}

// A Meter records and delays the requests of any number of stores.
type Meter struct {
	mu      sync.Mutex
	latency time.Duration
	log     Log
}

// New returns a Meter that delays each request by latency before it takes effect.
func New(latency time.Duration) *Meter { return &Meter{latency: latency} }

// SetLatency changes the delay of later requests.
func (m *Meter) SetLatency(d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.latency = d
}

// Take returns the requests since the previous call.
func (m *Meter) Take() Log {
	m.mu.Lock()
	defer m.mu.Unlock()
	log := m.log
	m.log = nil
	return log
}

// wait returns early when ctx is done, and leaves it to the store to report that.
func (m *Meter) wait(ctx context.Context) {
	m.mu.Lock()
	d := m.latency
	m.mu.Unlock()
	if d > 0 {
		_ = clock.Sleep(ctx, clock.Wall(), d)
	}
}

func (m *Meter) record(kind Kind, key string, bytes int64) {
	m.add(Request{Kind: kind, Key: key, Bytes: bytes})
}

func (m *Meter) add(r Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.log = append(m.log, r)
}
