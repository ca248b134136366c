package bundle

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/weirstream/weir/internal/objstore"
)

const (
	keptUnused   = 8 // unpacked bundles that no task uses
	folderPrefix = "bundle-"
)

// A Cache keeps the unpacked bundles of one task manager.
type Cache struct {
	dir   string
	store objstore.Store
	clean sync.Once

	mu      sync.Mutex // guards the two fields below, and entry.users
	entries map[string]*entry
	unused  []string // hashes, least recently used first
}

type entry struct {
	users  int
	lock   chan struct{} // guards folder while the entry has users
	folder string        // empty until the bundle is unpacked
}

// NewCache returns a cache that unpacks bundles from a store below dir, which no other cache may use. Tasks of another
// user can read them if that user can reach dir.
func NewCache(dir string, store objstore.Store) *Cache {
	return &Cache{dir: dir, store: store, entries: map[string]*entry{}}
}

// Open returns the absolute path of a folder with the files of a bundle. Callers share the folder, and it stays at
// least until release is called.
func (c *Cache) Open(ctx context.Context, hash string) (folder string, release func(), err error) {
	if err := CheckHash(hash); err != nil {
		return "", nil, err
	}
	c.clean.Do(c.removeLeftovers)
	e := c.acquire(hash)
	select {
	case e.lock <- struct{}{}:
		if e.folder == "" || !exists(e.folder, ".") { // the system may clean its temporary folders
			e.folder, err = c.unpack(ctx, hash)
		}
		folder = e.folder
		<-e.lock
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		c.release(hash)
		return "", nil, err
	}
	return folder, sync.OnceFunc(func() { c.release(hash) }), nil
}

func (c *Cache) acquire(hash string) *entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries[hash] == nil {
		c.entries[hash] = &entry{lock: make(chan struct{}, 1)}
	}
	c.entries[hash].users++
	c.unused = slices.DeleteFunc(c.unused, func(h string) bool { return h == hash })
	return c.entries[hash]
}

func (c *Cache) release(hash string) {
	var evicted string
	c.mu.Lock()
	c.entries[hash].users--
	if c.entries[hash].users == 0 {
		c.unused = append(c.unused, hash)
	}
	if len(c.unused) > keptUnused {
		evicted = c.entries[c.unused[0]].folder
		delete(c.entries, c.unused[0])
		c.unused = c.unused[1:]
	}
	c.mu.Unlock()
	if evicted != "" {
		_ = os.RemoveAll(evicted) // the next process tries again
	}
}

func (c *Cache) removeLeftovers() {
	entries, _ := os.ReadDir(c.dir) // unpack reports a folder that is unusable
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), folderPrefix) {
			_ = os.RemoveAll(filepath.Join(c.dir, e.Name())) // it only takes space
		}
	}
}

func (c *Cache) unpack(ctx context.Context, hash string) (string, error) {
	archive, _, err := c.store.Get(ctx, Prefix+hash)
	if errors.Is(err, objstore.ErrNotFound) {
		return "", fmt.Errorf("DAG bundle %.12s is not in the checkpoint store: submit the DAG again", hash)
	}
	if err != nil {
		return "", fmt.Errorf("DAG bundle %.12s: %w", hash, err)
	}
	defer archive.Close()
	dir, err := filepath.Abs(c.dir)
	if err != nil {
		return "", err
	}
	if err := errors.Join(os.MkdirAll(dir, 0o711), os.Chmod(dir, 0o711)); err != nil {
		return "", err
	}
	folder, err := os.MkdirTemp(dir, folderPrefix+hash[:12]+"-")
	if err != nil {
		return "", err
	}
	if err := Unpack(archive, hash, folder); err != nil {
		return "", errors.Join(err, os.RemoveAll(folder))
	}
	return folder, nil
}
