package stream

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/weirstream/weir/stream/internal/kernel"
	"github.com/weirstream/weir/stream/spi"
)

// A Cache says how many answers of Lookup are remembered, and how long. Make one with Cached.
type Cache struct {
	keys int
	ttl  time.Duration
}

// Cached remembers the answers for so many keys in each subtask, each for ttl of processing time
// since it was asked for. Where there is no room, the key that was not used for longest goes.
func Cached(keys int, ttl time.Duration) Cache { return Cache{keys, ttl} }

// Lookup returns the stream of f(row, answer), where the answer is what fetch says of the row's key:
// a look-up join with a database or a service. fetch is called as by Call, with the same options, unless
// the cache has the answer or a call for the key is under way. Errors are not remembered; to remember that
// there is nothing for a key, return a value that says so, such as a nil pointer.
//
//	named := stream.Lookup(sales, "named", func(s Sale) int64 { return s.Customer }, customers.Get,
//		stream.Cached(100_000, 10*time.Minute), func(s Sale, c *Customer) Named { return name(s, c) })
//
// fetch and f must be safe for concurrent use, and f must not change the answer. The cache is memory,
// not state: it is empty after a restart. Each row has one result, but which depends on when it is
// asked for; JoinTable gives the same every time. With Partition by key, subtasks remember different keys.
// The counters are cache_hits_total and cache_misses_total; a row that shares a call under way is a miss.
func Lookup[In any, K comparable, V, Out any](s Stream[In], name string, key func(In) K, fetch func(ctx context.Context, key K) (V, error), cache Cache, f func(row In, answer V) Out, options ...CallOption) Stream[Out] {
	out := addCalls[In, Out](s, name, "lookup", options, func(c callConfig) spi.Runner {
		known := &answers[K, V]{Cache: cache, fetch: retried(fetch, c), of: map[K]*answer[K, V]{}}
		ask := func(ctx context.Context, row In) (out Out, err error) {
			v, err := known.ask(ctx, key(row))
			if err != nil {
				return out, err
			}
			return f(row, v), nil
		}
		return kernel.NewKnownCalls(kernel.CallSpec[In, Out]{Call: ask, Capacity: c.capacity, Ordered: c.ordered}, func(row In, now int64) (out Out, ok bool) {
			v, ok := known.get(key(row), now)
			if ok {
				out = f(row, v)
			}
			return out, ok
		})
	})
	if key == nil || fetch == nil || f == nil {
		out.Refuse(errors.New("it lacks one of its functions: pass key, fetch and f"))
	}
	if cache.keys < 1 || cache.ttl < time.Microsecond {
		out.Refuse(fmt.Errorf("it remembers %d keys for %v: give Cached 1 or more and a time above 0, or use Call, which remembers nothing", cache.keys, cache.ttl))
	}
	return out.Describe(fmt.Sprintf("%d keys for %v", cache.keys, cache.ttl))
}

// answers is the cache of one subtask. Its turn and its calls use it side by side.
type answers[K comparable, V any] struct {
	Cache
	fetch func(context.Context, K) (V, error)

	// mu guards the rest, and the answers that are not done.
	mu   sync.Mutex
	now  int64 // processing time at the last row, in microseconds
	of   map[K]*answer[K, V]
	used list.List // the answers that have come, the one that was used last first
}

// An answer is what fetch said of a key, or is going to.
type answer[K comparable, V any] struct {
	key   K
	asked int64
	done  chan struct{}
	value V
	err   error
	place *list.Element // in used; nil: it has not come
}

// get returns the answer for a key, if one is at hand.
func (c *answers[K, V]) get(key K, now int64) (v V, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = now
	for c.used.Len() > 0 && c.stale(c.oldest()) {
		c.forget(c.oldest())
	}
	if a := c.find(key); a != nil && a.place != nil {
		return a.value, true
	}
	return v, false
}

// find returns the answer for a key that is fresh or under way, nil if there is none.
func (c *answers[K, V]) find(key K) *answer[K, V] {
	a := c.of[key]
	switch {
	case a == nil || a.place == nil:
	case c.stale(a):
		c.forget(a)
		return nil
	default:
		c.used.MoveToFront(a.place)
	}
	return a
}

func (c *answers[K, V]) stale(a *answer[K, V]) bool { return c.now-a.asked >= c.ttl.Microseconds() }

func (c *answers[K, V]) oldest() *answer[K, V] { return c.used.Back().Value.(*answer[K, V]) }

func (c *answers[K, V]) forget(a *answer[K, V]) {
	c.used.Remove(a.place)
	delete(c.of, a.key)
}

var errNoAnswer = errors.New("the call for the same key of another row has panicked")

// ask returns the answer for a key: one that has come meanwhile, that of a call under way, or its own.
func (c *answers[K, V]) ask(ctx context.Context, key K) (v V, err error) {
	if same := key; same != key { // it has a NaN, and could never be found or removed
		return c.fetch(ctx, key)
	}
	c.mu.Lock()
	a := c.find(key)
	mine := a == nil
	if mine {
		a = &answer[K, V]{key: key, asked: c.now, done: make(chan struct{}), err: errNoAnswer}
		c.of[key] = a
	}
	c.mu.Unlock()
	if mine {
		defer c.keep(a)
		a.value, a.err = c.fetch(ctx, key)
		return a.value, a.err
	}
	select {
	case <-a.done:
		return a.value, a.err
	case <-ctx.Done():
		return v, ctx.Err()
	}
}

// keep remembers an answer that has come, and tells those who wait for it.
func (c *answers[K, V]) keep(a *answer[K, V]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(a.done)
	if a.err != nil {
		delete(c.of, a.key)
		return
	}
	if a.place = c.used.PushFront(a); c.used.Len() > c.keys {
		c.forget(c.oldest())
	}
}
