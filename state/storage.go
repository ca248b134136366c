package state

import (
	"context"
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/remote"

	"github.com/weirstream/weir/dataflow"
)

// This file adapts a store's files to Pebble's remote.Storage interface. Pebble treats every epoch file and restored
// file as an external object, also when it is on the local disk. The storage maps the name that Pebble asks for to a
// backingFile, which reads from the local copy or from the checkpoint store.
//
// Invariants: a file is registered here before Pebble ingests it, and stays registered for as long as Pebble refers to
// it. Pebble only reads. It never creates or deletes these files, because checkpoints share them.

// locator is the name under which Pebble knows the storage. Each store has only one.
const locator remote.Locator = "weir"

// A storage is the registry of the backing files that were given to one store's Pebble. It is safe for concurrent use.
type storage struct {
	store *Store
	mu    sync.RWMutex
	files map[string]*backingFile // by fileName
}

var (
	_ remote.StorageFactory = (*storage)(nil)
	_ remote.Storage        = (*storage)(nil)
	_ remote.ObjectReader   = (*backingReader)(nil)
)

var errReadOnly = errors.New("state: Pebble's external files are read-only")

func (s *storage) get(name string) *backingFile {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.files[name]
}

// lookup returns the backing file of r, or nil if it is not registered. Unlike get(fileName(r)), it does not allocate.
func (s *storage) lookup(r *dataflow.FileRef) *backingFile {
	var buf [fileNameLen]byte
	name := appendFileName(buf[:0], r)
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.files[string(name)]
}

// CreateStorage is part of remote.StorageFactory.
func (s *storage) CreateStorage(l remote.Locator) (remote.Storage, error) {
	if l != locator {
		return nil, fmt.Errorf("state: unknown storage %q", l)
	}
	return s, nil
}

// ReadObject is part of remote.Storage.
func (s *storage) ReadObject(_ context.Context, name string) (remote.ObjectReader, int64, error) {
	backing := s.get(name)
	if backing == nil {
		return nil, 0, fmt.Errorf("state: file %s: %w", name, iofs.ErrNotExist)
	}
	if err := backing.open(); err != nil {
		return nil, 0, err
	}
	return &backingReader{s.store, backing}, backing.length, nil
}

// Size is part of remote.Storage.
func (s *storage) Size(name string) (int64, error) {
	backing := s.get(name)
	if backing != nil {
		return backing.length, nil
	}
	return 0, fmt.Errorf("state: file %s: %w", name, iofs.ErrNotExist)
}

// IsNotExistError is part of remote.Storage.
func (s *storage) IsNotExistError(err error) bool { return errors.Is(err, iofs.ErrNotExist) }

// CreateObject is part of remote.Storage. Pebble never calls it, because it is not configured to create shared objects.
func (s *storage) CreateObject(string) (io.WriteCloser, error) { return nil, errReadOnly }

// Delete is part of remote.Storage. Pebble does not own external files, so it must not delete them.
func (s *storage) Delete(string) error { return errReadOnly }

// List is part of remote.Storage.
func (s *storage) List(string, string) ([]string, error) { return nil, errReadOnly }

// Close is part of remote.Storage.
func (s *storage) Close() error { return nil }

// A backingReader is one of Pebble's open handles on a backing file.
type backingReader struct {
	store   *Store
	backing *backingFile
}

// ReadAt is part of remote.ObjectReader.
func (r *backingReader) ReadAt(ctx context.Context, p []byte, off int64) error {
	// Closing Pebble waits for its compactions. This error ends them at their next read, as cancelableFile does.
	if r.backing.ctx.Err() != nil {
		return pebble.ErrCancelledCompaction
	}
	return r.backing.readAt(ctx, p, off)
}

// Close is part of remote.ObjectReader.
func (r *backingReader) Close() error { return r.backing.close() }

func (s *storage) put(backing *backingFile) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files[backing.name] = backing
}

// remove unregisters a file, and marks it so that a verification in progress does not report it as missing.
func (s *storage) remove(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	backing := s.files[name]
	if backing != nil {
		backing.obsolete.Store(true)
	}
	delete(s.files, name)
}
