package state

import (
	"errors"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/thin"
)

// lazyFS is a file system that syncs nothing for safety: a Pebble directory is thrown away after a crash.
// But most files go to the disk as they are written. They would else go there all at once half a minute
// later, and the rows' reads wait behind them.
type lazyFS struct {
	vfs.FS
	atEase func() bool
}

type lazyFile struct{ vfs.File }

func (lazyFile) Sync() error                { return nil }
func (lazyFile) SyncData() error            { return nil }
func (lazyFile) SyncTo(int64) (bool, error) { return false, nil }

func (fs lazyFS) lazy(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return lazyFile{f}, nil
}

// leastSynced is the size below which a file, or its end, is left to the kernel.
const leastSynced = 128 << 10

// A newFile goes to the disk as it is written, unless it is large and a checkpoint waits for it.
type newFile struct {
	lazyFile
	steps  thin.Writer
	urgent bool
	left   bool // to the kernel: it is urgent, and has more than a step
}

func (f *newFile) Write(p []byte) (int, error) { return f.steps.Write(p) }

func (f *newFile) step() error {
	f.left = f.urgent
	if f.left {
		return nil
	}
	return f.File.SyncData()
}

func (f *newFile) Close() error {
	err := f.steps.Wait()
	if err == nil && !f.left && f.steps.Gathered() >= leastSynced {
		err = f.File.SyncData()
	}
	return errors.Join(err, f.File.Close())
}

func (fs lazyFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(name, c)
	if err != nil {
		return nil, err
	}
	n := &newFile{lazyFile: lazyFile{f}, urgent: c == vfs.WriteCategoryUnspecified && !fs.atEase()} // only Pebble names categories
	n.steps = thin.Writer{To: f, Sync: n.step}
	return n, nil
}

func (fs lazyFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	return fs.lazy(fs.FS.OpenReadWrite(name, c, o...))
}

func (fs lazyFS) OpenDir(name string) (vfs.File, error) { return fs.lazy(fs.FS.OpenDir(name)) }

func (fs lazyFS) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return fs.lazy(fs.FS.ReuseForWrite(from, to, c))
}

// Unwrap lets Pebble find the file system below.
func (fs lazyFS) Unwrap() vfs.FS { return fs.FS }
