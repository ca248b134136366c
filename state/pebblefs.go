package state

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/scratchfs"
)

// newPebbleFS returns the file system of the store's Pebble directory.
func newPebbleFS(s *Store) vfs.FS { return scratchfs.New(cancelableFS{s.fs, s}) }

// cancelableFS has the tables of a store. They can no longer be written or read once the store is closed, nor written while
// it is leaving.
type cancelableFS struct {
	vfs.FS
	store *Store
}

// A cancelableFile is written or read by a compaction, for whose end a DB waits that is closed. That learns of a write
// that failed only at the end of its file: so one that comes to nothing is told before the handover, which has no time for that.
type cancelableFile struct {
	vfs.File
	store *Store
}

func (t cancelableFile) Write(p []byte) (int, error) {
	if t.store.ctx.Err() != nil || t.store.compactionPaused.Load() {
		return 0, pebble.ErrCancelledCompaction
	}
	return t.File.Write(p)
}

func (t cancelableFile) ReadAt(p []byte, off int64) (int, error) {
	if t.store.ctx.Err() != nil {
		return 0, pebble.ErrCancelledCompaction
	}
	return t.File.ReadAt(p, off)
}

func (fs cancelableFS) wrap(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return cancelableFile{f, fs.store}, nil
}

func (fs cancelableFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return fs.wrap(fs.FS.Create(name, c))
}

func (fs cancelableFS) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	return fs.wrap(fs.FS.Open(name, o...))
}

// Unwrap lets Pebble find the file system below.
func (fs cancelableFS) Unwrap() vfs.FS { return fs.FS }
