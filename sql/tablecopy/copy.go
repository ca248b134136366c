package tablecopy

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/jobmem"
)

// An EncodeFunc calls emit for each row of a batch that belongs in the copy, in order. emit copies its arguments.
// No key may be a proper prefix of another.
type EncodeFunc func(b *deltalake.Batch, emit func(row int, key, value []byte)) error

// Options configure a Copy. Open and Encode are required.
type Options struct {
	// Open finds the table. It is called again when the table cannot be refreshed, for example after it was replaced.
	Open    func(context.Context) (*deltalake.Table, error)
	Columns []string // that Encode gets, as far as the table has them
	Encode  EncodeFunc
	// Volatile says that Encode may give another result for the same row, so that each version is read whole.
	Volatile bool
	// Duplicate returns the error for a version in which two rows have a key. If it is nil, they may.
	Duplicate func(key string) error

	Dir        string           // where it makes its folder; "": it stays in memory
	SpillBytes int64            // from which it moves to Dir, unless Memory allows more; 64 MiB
	Memory     *jobmem.Operator // counts its memory; may be nil
}

// A Copy has the rows of the current version of a table, and of those that it is asked to hold.
type Copy struct {
	opts Options

	updating sync.Mutex // held during Update and Close; guards the next three
	table    *deltalake.Table
	lastID   fileID
	closed   bool

	// mu is held by readers. The next three, and what readers see of the store, change under both mutexes.
	mu      sync.RWMutex
	store   *store // nil before the first update and after Close
	version version
	held    map[Split]*heldVersion
}

// New returns a copy that can be read after the first Update. It does no I/O.
func New(o Options) *Copy {
	o.SpillBytes = cmp.Or(o.SpillBytes, 64<<20)
	return &Copy{opts: o, held: map[Split]*heldVersion{}}
}

var errNotOpen = errors.New("tablecopy: the copy is closed or not loaded")

// Close removes the copy. It waits for an Update, whose context should be canceled first.
func (c *Copy) Close() error {
	c.updating.Lock()
	defer c.updating.Unlock()
	c.closed = true
	return c.publish(nil, version{})
}

// publish switches readers to a version, and removes the former store if that is no longer used.
func (c *Copy) publish(s *store, v version) error {
	c.mu.Lock()
	old := c.store
	c.store, c.version = s, v
	c.mu.Unlock()
	if old == nil || old == s {
		return nil
	}
	return old.close()
}

// Read calls f with the current version, which does not change until f returns. f must not call the Copy.
func (c *Copy) Read(f func(*View) error) error {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if c.store == nil {
		return errNotOpen
	}
	return c.store.read(c.version, func(v *View) error {
		v.copy = c
		return f(v)
	})
}

// A View reads one version, on one goroutine.
type View struct {
	version version
	copy    *Copy
	store   *store
	iter    *pebble.Iterator // nil while the store is in memory
	upper   []byte
	skipped int64
}

// Version identifies the version of the table.
func (v *View) Version() deltalake.Fingerprint { return v.version.fingerprint }

// Get calls yield with the value of each row of a key, until it returns false. A value that is kept may
// keep its neighbours in memory.
func (v *View) Get(key []byte, yield func(value string) bool) error {
	if v.iter == nil {
		v.store.hashed.get(key, func(e entry) bool {
			if v.version.has(e.position) {
				return yield(e.value)
			}
			v.skipped++
			return true
		})
		return nil
	}
	v.upper = append(append(v.upper[:0], key...), 0xff) // no position begins with that byte
	v.iter.SetBounds(key, v.upper)
	for ok := v.iter.First(); ok; ok = v.iter.Next() {
		if _, at := splitKey(v.iter.Key()); !v.version.has(at) {
			v.skipped++
		} else if !yield(string(v.iter.Value())) {
			break
		}
	}
	return v.iter.Error()
}
