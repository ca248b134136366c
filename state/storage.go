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

// locator is the name under which Pebble knows the one storage of a store.
const locator remote.Locator = "weir"

// A storage is how Pebble reaches sources: by name, read-only.
type storage struct {
	store *Store
	mu    sync.RWMutex
	files map[string]*backingFile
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

// lookup returns the source of a file, nil if Pebble was not given it.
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

// CreateObject is part of remote.Storage; Pebble never calls it, for it creates
// nothing on shared storage.
func (s *storage) CreateObject(string) (io.WriteCloser, error) { return nil, errReadOnly }

// Delete is part of remote.Storage; external objects are not Pebble's to delete.
func (s *storage) Delete(string) error { return errReadOnly }

// List is part of remote.Storage.
func (s *storage) List(string, string) ([]string, error) { return nil, errReadOnly }

// Close is part of remote.Storage.
func (s *storage) Close() error { return nil }

type backingReader struct {
	store   *Store
	backing *backingFile
}

// ReadAt is part of remote.ObjectReader.
func (r *backingReader) ReadAt(ctx context.Context, p []byte, off int64) error {
	if r.backing.ctx.Err() != nil {
		return pebble.ErrCancelledCompaction // as of a table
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

func (s *storage) remove(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	backing := s.files[name]
	if backing != nil {
		backing.obsolete.Store(true)
	}
	delete(s.files, name)
}
