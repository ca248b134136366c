package deltalake

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// A stagedStore is a table's store in which the log after one version is private. It remembers the objects that
// were written through it, and deletes no others.
type stagedStore struct {
	Store
	stage   *Stage
	base    int64 // the last version of the real log that shows
	log     *MemoryStore
	written sync.Map // the set of paths
}

func newStagedStore(stage *Stage, store Store, base int64, now func() time.Time) *stagedStore {
	return &stagedStore{Store: store, stage: stage, base: base, log: NewMemoryStore(now)}
}

func (s *stagedStore) Unwrap() Store { return s.Store }

// private reports whether a path belongs to a version after the base.
func (s *stagedStore) private(path string) bool {
	f, ok := parseLogName(path)
	return ok && f.version > s.base
}

func (s *stagedStore) holder(path string) Store {
	if s.private(path) {
		return s.log
	}
	return s.Store
}

func (s *stagedStore) Get(ctx context.Context, path string) ([]byte, error) {
	return s.holder(path).Get(ctx, path)
}

func (s *stagedStore) GetRange(ctx context.Context, path string, off, n int64) ([]byte, error) {
	return s.holder(path).GetRange(ctx, path, off, n)
}

func (s *stagedStore) Stat(ctx context.Context, path string) (ObjectInfo, error) {
	return s.holder(path).Stat(ctx, path)
}

func (s *stagedStore) List(ctx context.Context, prefix, after string) iter.Seq2[ObjectInfo, error] {
	return func(yield func(ObjectInfo, error) bool) {
		var all []ObjectInfo
		for i, store := range []Store{s.log, s.Store} {
			for info, err := range store.List(ctx, prefix, after) {
				if err != nil {
					yield(info, err)
					return
				}
				if i == 0 || !s.private(info.Path) {
					all = append(all, info)
				}
			}
		}
		slices.SortFunc(all, func(a, b ObjectInfo) int { return strings.Compare(a.Path, b.Path) })
		for _, info := range all {
			if !yield(info, nil) {
				return
			}
		}
	}
}

// own notes that a data file is about to be written.
func (s *stagedStore) own(path string) error {
	if strings.HasPrefix(path, logDir) {
		return fmt.Errorf("deltalake: %s cannot be written in a transaction", path)
	}
	s.written.Store(path, true)
	return nil
}

func (s *stagedStore) Put(ctx context.Context, path string, data []byte) error {
	if err := s.own(path); err != nil {
		return err
	}
	return s.Store.Put(ctx, path, data)
}

func (s *stagedStore) PutIfAbsent(ctx context.Context, path string, data []byte) error {
	if s.private(path) {
		return s.log.PutIfAbsent(ctx, path, data)
	}
	if err := s.own(path); err != nil {
		return err
	}
	err := s.Store.PutIfAbsent(ctx, path, data)
	if errors.Is(err, ErrExists) {
		s.written.Delete(path)
	}
	return err
}

func (s *stagedStore) Create(ctx context.Context, path string) (ObjectWriter, error) {
	if err := s.own(path); err != nil {
		return nil, err
	}
	return s.Store.Create(ctx, path)
}

func (s *stagedStore) Delete(ctx context.Context, path string) error {
	if _, own := s.written.LoadAndDelete(path); !own {
		return fmt.Errorf("deltalake: %s cannot be deleted in a transaction", path)
	}
	return s.Store.Delete(ctx, path)
}

// checkWritten fails if one of some objects was written through the store and is gone. No version names a staged file,
// so Vacuum takes it for an orphan.
func (s *stagedStore) checkWritten(ctx context.Context, paths map[string]bool) error {
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		if _, own := s.written.Load(path); !own {
			continue
		}
		_, err := s.Store.Stat(ctx, path)
		if errors.Is(err, ErrNotFound) {
			return fmt.Errorf("deltalake: the staged file %s was deleted before the commit: run the transaction again, "+
				"and let VACUUM retain files for longer than a transaction lasts", path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// disown leaves the written objects to the table.
func (s *stagedStore) disown() { s.written.Clear() }

// deleteExcept deletes the written objects, apart from some that it leaves to the table.
func (s *stagedStore) deleteExcept(ctx context.Context, used map[string]bool) error {
	defer s.disown()
	for key := range s.written.Range {
		if path := key.(string); !used[path] {
			if err := s.Store.Delete(context.WithoutCancel(ctx), path); err != nil {
				return err // Vacuum deletes the rest
			}
		}
	}
	return nil
}
