package driver

import (
	"context"
	"slices"
	"sync"

	"github.com/weirstream/weir/deltalake"
)

const (
	cachedBytes     = 128 << 10 // of one object at most
	generationBytes = 8 << 20
)

// recent has the small objects that the views of this process have written lately. Committers read them again soon, to
// merge them. Their paths contain UUIDs, and their content never changes.
var recent objectCache

// An objectCache keeps two generations of objects, and drops the older one when the newer one is full.
type objectCache struct {
	mu         sync.Mutex
	young, old map[string][]byte
	bytes      int // of young
}

func (c *objectCache) put(path string, data []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.young == nil || c.bytes > generationBytes {
		c.young, c.old, c.bytes = map[string][]byte{}, c.young, 0
	}
	c.young[path] = slices.Clone(data)
	c.bytes += len(data)
}

func (c *objectCache) get(path string) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	if data, ok := c.young[path]; ok {
		return data
	}
	return c.old[path]
}

func (c *objectCache) forget(paths []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, path := range paths {
		c.bytes -= len(c.young[path])
		delete(c.young, path)
		delete(c.old, path)
	}
}

// A cachingStore puts the data files and row ids of a view into recent, and reads them from there.
type cachingStore struct{ deltalake.Store }

func withCache(s deltalake.Store) deltalake.Store {
	if _, local := s.(*deltalake.FolderStore); local {
		return s
	}
	return cachingStore{s}
}

func isCached(path string) bool { return isOurs(path) && buildOf(path) == "" }

// Unwrap is described at deltalake.Store.
func (s cachingStore) Unwrap() deltalake.Store { return s.Store }

// Get implements deltalake.Store.
func (s cachingStore) Get(ctx context.Context, path string) ([]byte, error) {
	if data := recent.get(path); data != nil {
		return slices.Clone(data), nil
	}
	return s.Store.Get(ctx, path)
}

// GetRange implements deltalake.Store.
func (s cachingStore) GetRange(ctx context.Context, path string, off, n int64) ([]byte, error) {
	if data := recent.get(path); off >= 0 && n > 0 && off+n <= int64(len(data)) {
		return slices.Clone(data[off : off+n]), nil
	}
	return s.Store.GetRange(ctx, path, off, n)
}

// Put implements deltalake.Store.
func (s cachingStore) Put(ctx context.Context, path string, data []byte) error {
	err := s.Store.Put(ctx, path, data)
	if err == nil && len(data) <= cachedBytes && isCached(path) {
		recent.put(path, data)
	}
	return err
}

// Create implements deltalake.Store.
func (s cachingStore) Create(ctx context.Context, path string) (deltalake.ObjectWriter, error) {
	w, err := s.Store.Create(ctx, path)
	if err != nil || !isCached(path) {
		return w, err
	}
	return &cachingWriter{ObjectWriter: w, path: path}, nil
}

type cachingWriter struct {
	deltalake.ObjectWriter
	path string
	data []byte
	size int
}

func (w *cachingWriter) Write(p []byte) (int, error) {
	if w.size += len(p); w.size <= cachedBytes {
		w.data = append(w.data, p...)
	}
	return w.ObjectWriter.Write(p)
}

func (w *cachingWriter) Close() error {
	err := w.ObjectWriter.Close()
	if err == nil && w.size <= cachedBytes {
		recent.put(w.path, w.data)
	}
	return err
}
