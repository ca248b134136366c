// Package lazyfile makes files whose bytes come from a Go function when C code of this program reads them.
//
// DuckDB's C API cannot register a file system. So a lazy file is a sparse file of the right size, and the linker sends
// the program's calls of read and pread through wrap.c, which recognizes it by its inode. Go code and other processes
// read only zeros. So would a DuckDB that read files in another way, which is why a process first has DuckDB read two
// small lazy files, and otherwise warns and downloads whole objects.
//
// The alternatives do not work:
//   - The Go module of DuckDB ships no C++ headers with which to register a file system.
//   - The extension httpfs is not in the static library, and Weir downloads no code at run time.
//   - To fill sparse files before a query, Weir would have to predict DuckDB's plan, and the query to fit the cache.
//   - A table function in Go passes values one at a time and gets no filters.
//   - Containers rarely permit FUSE.
//
// Concurrency: all functions are safe for concurrent use. Durability: none.
package lazyfile

/*
#cgo LDFLAGS: -Wl,--wrap=read -Wl,--wrap=pread
#include "wrap.h"
*/
import "C"

import (
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"unsafe"
)

type inode struct{ device, number uint64 }

// files maps inodes to open Files. It is global because the wrapped functions are.
var files sync.Map

// A File must be closed before anything else removes it, because another file may then get its inode.
type File struct {
	path  string
	inode inode
	size  int64
	read  func(p []byte, off int64) error
}

// Create makes a lazy file. read fills p, on any thread, and must not keep it. C code sees its error as EIO.
func Create(path string, size int64, read func(p []byte, off int64) error) (*File, error) {
	sparse, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, C.LAZY_MODE)
	if err != nil {
		return nil, err
	}
	var info syscall.Stat_t
	err = errors.Join(sparse.Truncate(size), syscall.Fstat(int(sparse.Fd()), &info), sparse.Close())
	if err == nil && info.Mode&0o777 != C.LAZY_MODE {
		err = errors.New("the file system of " + path + " does not keep file modes: choose another temporary folder")
	}
	if err != nil {
		return nil, errors.Join(err, os.Remove(path))
	}
	f := &File{path, inode{info.Dev, info.Ino}, size, read}
	files.Store(f.inode, f)
	return f, nil
}

// Close removes the file, which nothing may be reading.
func (f *File) Close() error {
	files.CompareAndDelete(f.inode, f)
	return os.Remove(f.path)
}

// lazyRead returns the number of bytes that it has read, LAZY_FAILED, or LAZY_UNKNOWN for an ordinary file.
//
//export lazyRead
func lazyRead(device, number uint64, to unsafe.Pointer, n, off int64) int64 {
	found, ok := files.Load(inode{device, number})
	if !ok {
		return C.LAZY_UNKNOWN
	}
	f := found.(*File)
	n = max(0, min(n, f.size-off))
	if n > 0 && f.read(unsafe.Slice((*byte)(to), n), off) != nil {
		return C.LAZY_FAILED
	}
	return n
}

// Check reports an error unless some C code sees the content of lazy files. That depends on the linker, on the
// functions that the code calls, and on the file system. It makes a lazy file, and calls verify to have it read.
func Check(path string, content []byte, verify func() error) error {
	var intercepted atomic.Bool
	f, err := Create(path, int64(len(content)), func(p []byte, off int64) error {
		intercepted.Store(true)
		copy(p, content[off:])
		return nil
	})
	if err != nil {
		return err
	}
	err = verify()
	if !intercepted.Load() {
		err = errors.New("this build does not intercept the reads of files")
	}
	return errors.Join(err, f.Close())
}
