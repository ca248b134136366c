package state

import (
	"io"
	"os"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// notesFS is the file system of a Pebble directory that is never opened again: only
// tables are on disk. What Pebble notes for its next start (manifest, catalog of external
// files, options, markers) has a name and no content, so that no disk can be too full for
// it. Pebble would take that for the end of the process, with its locks held. Tables can
// no longer be written or read once the store is closed, nor written while it is leaving.
type notesFS struct {
	vfs.FS
	notes vfs.FS // in memory
	store *Store
}

func newNotesFS(s *Store) notesFS { return notesFS{s.fs, vfs.NewMem(), s} }

// of returns where a file is.
func (fs notesFS) of(name string) vfs.FS {
	if strings.HasSuffix(name, ".sst") {
		return fs.FS
	}
	return fs.notes
}

// A note forgets what is written to it.
type note struct{ vfs.File }

func (note) Write(p []byte) (int, error)            { return len(p), nil }
func (note) WriteAt(p []byte, _ int64) (int, error) { return len(p), nil }
func (note) Preallocate(int64, int64) error         { return nil }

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

func (fs notesFS) noted(name string, f vfs.File, err error) (vfs.File, error) {
	switch {
	case err != nil:
		return nil, err
	case fs.of(name) != fs.notes:
		return table{f, fs.store}, nil
	}
	return note{f}, nil
}

func (fs notesFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.of(name).Create(name, c)
	return fs.noted(name, f, err)
}

func (fs notesFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.of(name).OpenReadWrite(name, c, o...)
	return fs.noted(name, f, err)
}

func (fs notesFS) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.of(to).ReuseForWrite(from, to, c)
	return fs.noted(to, f, err)
}

func (fs notesFS) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.of(name).Open(name, o...)
	if err != nil || fs.of(name) == fs.notes {
		return f, err
	}
	return table{f, fs.store}, nil
}

// Remove leaves the tables of a closed store to Close, which knows whether there is a hurry.
func (fs notesFS) Remove(name string) error {
	if fs.of(name) != fs.notes && fs.store.ctx.Err() != nil {
		return nil
	}
	return fs.of(name).Remove(name)
}

func (fs notesFS) Link(from, to string) error             { return fs.of(to).Link(from, to) }
func (fs notesFS) Rename(from, to string) error           { return fs.of(to).Rename(from, to) }
func (fs notesFS) Stat(name string) (vfs.FileInfo, error) { return fs.of(name).Stat(name) }
func (fs notesFS) Lock(name string) (io.Closer, error)    { return fs.notes.Lock(name) }
func (fs notesFS) OpenDir(name string) (vfs.File, error)  { return fs.notes.OpenDir(name) }

func (fs notesFS) MkdirAll(dir string, perm os.FileMode) error {
	if err := fs.notes.MkdirAll(dir, perm); err != nil {
		return err
	}
	return fs.FS.MkdirAll(dir, perm)
}

func (fs notesFS) List(dir string) ([]string, error) {
	tables, err := fs.FS.List(dir)
	if err != nil {
		return nil, err
	}
	notes, err := fs.notes.List(dir)
	return slices.Concat(tables, notes), err
}

// Unwrap lets Pebble find the file system below.
func (fs notesFS) Unwrap() vfs.FS { return fs.FS }
