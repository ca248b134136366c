// Package background runs slow work for callers that cannot wait for it: Values loads each value once, and a Pacer
// repeats work as often as its cost allows. Every repeats work at a fixed interval.
//
// Concurrency: all may be used from any goroutine, and start goroutines that end when the work does. Durability: none.
package background

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

const (
	loadsAtOnce = 4
	retryAfter  = 10 * time.Second
)

// Values caches what takes long to load. The zero value is empty.
type Values[K comparable, V any] struct {
	mu    sync.Mutex
	byKey map[K]*value[V]
	turns chan struct{} // has an element for each running load
}

type value[V any] struct {
	done  chan struct{} // closed when the fields below are set
	v     V
	err   error
	ended time.Duration
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Get returns the value of a key, or the error of ctx if that ends before the value is loaded. The load continues
// then. A load that has failed is repeated by a Get that comes retryAfter later.
func (c *Values[K, V]) Get(ctx context.Context, key K, load func() (V, error)) (v V, err error) {
	e := c.start(key, load)
	select {
	case <-e.done:
	case <-ctx.Done():
	}
	if !closed(e.done) {
		return v, ctx.Err()
	}
	return e.v, e.err
}

// Load starts to load the value of a key as Get does, and does not wait.
func (c *Values[K, V]) Load(key K, load func() (V, error)) { c.start(key, load) }

func (c *Values[K, V]) start(key K, load func() (V, error)) *value[V] {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byKey == nil {
		c.byKey, c.turns = map[K]*value[V]{}, make(chan struct{}, loadsAtOnce)
	}
	if e := c.byKey[key]; e != nil && (!closed(e.done) || e.err == nil || clock.Wall().Monotonic()-e.ended < retryAfter) {
		return e
	}
	e := &value[V]{done: make(chan struct{})}
	c.byKey[key] = e
	go func() {
		defer close(e.done)
		c.turns <- struct{}{}
		defer func() { <-c.turns }()
		e.v, e.err = load()
		e.ended = clock.Wall().Monotonic()
	}()
	return e
}

// Keep forgets the values of all other keys.
func (c *Values[K, V]) Keep(keys map[K]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.byKey, func(key K, _ *value[V]) bool { return !keys[key] })
}
