// Package rangecache keeps byte ranges of immutable objects on a local disk, within a fixed size.
//
// The bytes are in one file that is written as a ring, so the oldest are replaced first. The file has no name, and the
// kernel frees it however the process ends.
//
// Concurrency: a Cache is safe for concurrent use. Durability: none.
package rangecache

import (
	"errors"
	"os"
	"slices"
	"sort"
	"sync"
)

// minExtent is the room that a range takes at least. It bounds the memory of the index.
const minExtent = 4 << 10

// An extent is the bytes [from, to) of an object. at counts all bytes that were written to the ring before it.
type extent struct {
	key          string
	from, to, at int64
}

// A Cache has ranges of objects.
type Cache struct {
	file     *os.File
	capacity int64

	mu      sync.RWMutex         // also guards the contents of file
	objects map[string][]*extent // ordered by from, without overlaps
	byAge   []*extent
	head    int64 // the at of the next extent
}

// New returns a cache that uses at most capacity bytes of the file system of dir.
func New(dir string, capacity int64) (*Cache, error) {
	f, err := os.CreateTemp(dir, "weir-cache-*")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &Cache{file: f, capacity: capacity, objects: map[string][]*extent{}}, nil
}

// Close frees the disk space.
func (c *Cache) Close() error { return c.file.Close() }

// Clear empties the cache and its file.
func (c *Cache) Clear() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.objects)
	c.byAge, c.head = nil, 0
	return c.file.Truncate(0)
}

// Read fills p with the bytes of an object from off on. It calls fetch for exactly the ranges that it does not have.
// Concurrent readers may fetch the same range, so that none depends on the cancellation of another.
func (c *Cache) Read(key string, p []byte, off int64, fetch func(p []byte, off int64) error) error {
	for len(p) > 0 {
		n, cached := c.prefix(key, p, off)
		if !cached {
			if err := fetch(p[:n], off); err != nil {
				return err
			}
			c.add(key, p[:n], off)
		}
		p, off = p[n:], off+n
	}
	return nil
}

// search returns the index of the first extent that ends after off.
func search(extents []*extent, off int64) int {
	return sort.Search(len(extents), func(i int) bool { return extents[i].to > off })
}

// prefix fills the first n bytes of p, or reports that the cache lacks them.
func (c *Cache) prefix(key string, p []byte, off int64) (n int64, cached bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	extents, n := c.objects[key], int64(len(p))
	i := search(extents, off)
	if i == len(extents) {
		return n, false
	}
	e := extents[i]
	if e.from > off {
		return min(n, e.from-off), false
	}
	n = min(n, e.to-off)
	_, err := c.file.ReadAt(p[:n], e.at%c.capacity+off-e.from)
	return n, err == nil
}

func (c *Cache) add(key string, p []byte, off int64) {
	room := max(int64(len(p)), minExtent)
	if room > c.capacity {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if left := c.capacity - c.head%c.capacity; left < room {
		c.head += left // an extent does not wrap around
	}
	c.evictBefore(c.head + room - c.capacity)
	e, extents := &extent{key, off, off + int64(len(p)), c.head}, c.objects[key]
	i := search(extents, off)
	if i < len(extents) && extents[i].from < e.to {
		return // another reader was faster
	}
	if _, err := c.file.WriteAt(p, e.at%c.capacity); err != nil {
		return // a full disk costs only another fetch
	}
	c.objects[key], c.byAge, c.head = slices.Insert(extents, i, e), append(c.byAge, e), c.head+room
}

func (c *Cache) evictBefore(at int64) {
	for ; len(c.byAge) > 0 && c.byAge[0].at < at; c.byAge = c.byAge[1:] {
		e := c.byAge[0]
		extents := c.objects[e.key]
		i := search(extents, e.from)
		c.objects[e.key] = slices.Delete(extents, i, i+1)
		if len(extents) == 1 {
			delete(c.objects, e.key)
		}
	}
}
