package state

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/scratchfs"
)

// newNotesFS returns the file system of the store's Pebble directory.
func newNotesFS(s *Store) vfs.FS { return scratchfs.New(tablesFS{s.fs, s}) }

// tablesFS has the tables of a store. They can no longer be written or read once the store is closed, nor written while
// it is leaving.
type tablesFS struct {
	vfs.FS
	store *Store
}

// A table is written or read by a compaction, for whose end a DB waits that is closed. That learns of a write
// that failed only at the end of its file: so one that comes to nothing is told before the handover, which has no time for that.
type table struct {
	vfs.File
	store *Store
}

func (t table) Write(p []byte) (int, error) {
	if t.store.ctx.Err() != nil || t.store.leaving.Load() {
		return 0, pebble.ErrCancelledCompaction
	}
	return t.File.Write(p)
}

func (t table) ReadAt(p []byte, off int64) (int, error) {
	if t.store.ctx.Err() != nil {
		return 0, pebble.ErrCancelledCompaction
	}
	return t.File.ReadAt(p, off)
}

func (fs tablesFS) wrap(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return table{f, fs.store}, nil
}

func (fs tablesFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return fs.wrap(fs.FS.Create(name, c))
}

func (fs tablesFS) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	return fs.wrap(fs.FS.Open(name, o...))
}

// Unwrap lets Pebble find the file system below.
func (fs tablesFS) Unwrap() vfs.FS { return fs.FS }
