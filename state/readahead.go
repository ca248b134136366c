package state

import (
	"context"
	"errors"
	"reflect"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage"
)

// This file keeps Pebble from reading local epoch files as if they were in an object store. For each external file,
// Pebble buffers 8 MiB in a compaction and 1 MiB in an iterator. Both read one file of each sorted run at once, so
// those buffers grow to hundreds of MiB, outside the state budget, whenever compactions fall behind.
//
// Pebble has no option for that, so the store replaces the private field through which it opens tables.

// limitReadAhead must be called before db has any table. It fails if a new version of Pebble lacks the field.
func limitReadAhead(db *pebble.DB, files *storage) error {
	field := reflect.ValueOf(db)
	for _, name := range []string{"fileCache", "objProvider"} {
		if field.Kind() == reflect.Pointer {
			field = field.Elem().FieldByName(name)
		}
	}
	if !field.IsValid() || field.Type() != reflect.TypeFor[objstorage.Provider]() {
		return errors.New("this version of Pebble opens its tables in an unknown way: build with the one in go.mod")
	}
	p := db.ObjProvider()
	*(*objstorage.Provider)(field.Addr().UnsafePointer()) = newProvider(p, files, p.OpenForReading, p.Lookup)
	return nil
}

// A provider opens external files as externalFiles. It is generic, because the types of a file's kind and number are
// internal to Pebble, and cannot be named here.
type provider[Kind, Num any] struct {
	objstorage.Provider
	files  *storage
	open   func(context.Context, Kind, Num, objstorage.OpenOptions) (objstorage.Readable, error)
	lookup func(Kind, Num) (objstorage.ObjectMetadata, error)
}

func newProvider[Kind, Num any](
	p objstorage.Provider, files *storage,
	open func(context.Context, Kind, Num, objstorage.OpenOptions) (objstorage.Readable, error),
	lookup func(Kind, Num) (objstorage.ObjectMetadata, error),
) objstorage.Provider {
	return any(provider[Kind, Num]{p, files, open, lookup}).(objstorage.Provider)
}

// OpenForReading implements objstorage.Provider.
func (p provider[Kind, Num]) OpenForReading(
	ctx context.Context, kind Kind, num Num, o objstorage.OpenOptions,
) (objstorage.Readable, error) {
	file, err := p.open(ctx, kind, num, o)
	meta, _ := p.lookup(kind, num) // after an error it has no name, like Pebble's own tables
	backing := p.files.get(meta.Remote.CustomObjectName)
	if err != nil || backing == nil {
		return file, err
	}
	return externalFile{file, backing}, nil
}

type externalFile struct {
	objstorage.Readable
	backing *backingFile
}

// NewReadHandle implements objstorage.Readable. Pebble's large reads are right for a file that is not downloaded yet.
func (f externalFile) NewReadHandle(before objstorage.ReadBeforeSize) objstorage.ReadHandle {
	if f.backing.localPath() == "" {
		return f.Readable.NewReadHandle(before)
	}
	return &localHandle{NoopReadHandle: objstorage.MakeNoopReadHandle(f), file: f.Readable}
}

// readAheadBytes is enough to keep a disk busy. The kernel does not read ahead in these files.
const readAheadBytes = 256 << 10

var readAheadBuffers = sync.Pool{New: func() any { return new([readAheadBytes]byte) }}

// A localHandle reads ahead once several blocks were read without a gap, as in a scan or a compaction.
type localHandle struct {
	objstorage.NoopReadHandle
	file       objstorage.Readable
	start, end int64  // of the last reads without a gap
	ahead      []byte // the bytes from end on, in buffer
	buffer     *[readAheadBytes]byte
}

// ReadAt implements objstorage.ReadHandle.
func (h *localHandle) ReadAt(ctx context.Context, p []byte, off int64) error {
	gap := off - h.end
	if gap >= 0 && gap <= int64(len(h.ahead)) { // the blocks between were in the cache, or not needed
		h.ahead = h.ahead[gap:]
	} else {
		h.start, h.ahead = off, nil
	}
	h.end = off + int64(len(p))
	n := copy(p, h.ahead)
	h.ahead, p, off = h.ahead[n:], p[n:], off+int64(n)
	// Reading no more than the run has had so far wastes at most half of the bytes.
	size := min(off-h.start, readAheadBytes, h.file.Size()-off)
	switch {
	case len(p) == 0:
		return nil
	case size < 4*int64(len(p)):
		return h.file.ReadAt(ctx, p, off)
	case h.buffer == nil:
		h.buffer = readAheadBuffers.Get().(*[readAheadBytes]byte)
	}
	err := h.file.ReadAt(ctx, h.buffer[:size], off)
	if err == nil {
		h.ahead = h.buffer[copy(p, h.buffer[:]):size]
	}
	return err
}

// Close implements objstorage.ReadHandle.
func (h *localHandle) Close() error {
	if h.buffer != nil {
		readAheadBuffers.Put(h.buffer)
	}
	h.buffer, h.ahead = nil, nil
	return nil
}
