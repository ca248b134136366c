package state

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/scratchfs"
)

// This file has the file system that a store gives to Pebble. It lets the store abort Pebble's compactions.
//
// Closing Pebble waits for running compactions, which can take as long as rewriting all state. So once the store is
// closed, every read and write of a table fails with pebble.ErrCancelledCompaction. Writes also fail while compactions
// are paused for a handover (see Store.Hold). A compaction notices a failed write only at the end of its output file,
// so it must be aborted well before the handover closes the store. No row is lost, because a failed compaction leaves
// its input files in place.

// newPebbleFS returns the file system of the store's Pebble directory. Only tables reach the disk. Package scratchfs
// discards Pebble's manifest and options, because the database is never reopened.
func newPebbleFS(s *Store) vfs.FS { return scratchfs.New(cancelableFS{s.fs, s}) }

// cancelableFS opens and creates tables as cancelableFiles.
type cancelableFS struct {
	vfs.FS
	store *Store
}

// A cancelableFile is a table whose I/O fails when its store no longer wants compactions.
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

// Unwrap implements vfs.FS.
func (fs cancelableFS) Unwrap() vfs.FS { return fs.FS }
