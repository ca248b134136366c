package scratchfs

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// New returns a file system for one store, whose tables are in disk.
func New(disk vfs.FS) vfs.FS { return splitFS{disk, vfs.NewMem()} }

type splitFS struct {
	vfs.FS
	notes vfs.FS // all other files, in memory
}

// of returns where a file is.
func (fs splitFS) of(name string) vfs.FS {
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

func (fs splitFS) noted(name string, f vfs.File, err error) (vfs.File, error) {
	if err != nil || fs.of(name) != fs.notes {
		return f, err
	}
	return note{f}, nil
}

func (fs splitFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.of(name).Create(name, c)
	return fs.noted(name, f, err)
}

func (fs splitFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.of(name).OpenReadWrite(name, c, o...)
	return fs.noted(name, f, err)
}

func (fs splitFS) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.of(to).ReuseForWrite(from, to, c)
	return fs.noted(to, f, err)
}

func (fs splitFS) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	return fs.of(name).Open(name, o...)
}

func (fs splitFS) Remove(name string) error               { return fs.of(name).Remove(name) }
func (fs splitFS) Link(from, to string) error             { return fs.of(to).Link(from, to) }
func (fs splitFS) Rename(from, to string) error           { return fs.of(to).Rename(from, to) }
func (fs splitFS) Stat(name string) (vfs.FileInfo, error) { return fs.of(name).Stat(name) }
func (fs splitFS) Lock(name string) (io.Closer, error)    { return fs.notes.Lock(name) }
func (fs splitFS) OpenDir(name string) (vfs.File, error)  { return fs.notes.OpenDir(name) }

func (fs splitFS) MkdirAll(dir string, perm os.FileMode) error {
	if err := fs.notes.MkdirAll(dir, perm); err != nil {
		return err
	}
	return fs.FS.MkdirAll(dir, perm)
}

func (fs splitFS) List(dir string) ([]string, error) {
	tables, err := fs.FS.List(dir)
	if err != nil {
		return nil, err
	}
	notes, err := fs.notes.List(dir)
	return slices.Concat(tables, notes), err
}

// Unwrap lets Pebble find the file system below.
func (fs splitFS) Unwrap() vfs.FS { return fs.FS }

// QuietLog is a Pebble logger for a store that can be built again. It drops messages, and turns a fatal error into a
// panic, where Pebble's own logger would end the process.
type QuietLog struct{}

// Infof implements pebble.Logger.
func (QuietLog) Infof(string, ...any) {}

// Errorf implements pebble.Logger.
func (QuietLog) Errorf(string, ...any) {}

// Fatalf implements pebble.Logger.
func (QuietLog) Fatalf(format string, args ...any) { panic(fmt.Sprintf("pebble: "+format, args...)) }
