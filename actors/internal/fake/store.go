package fake

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"sync"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file is an in-memory state store for tests, in place of Pebble and the object store. Each write makes one
// immutable sorted file in the World, which survives simulated crashes. A Store is restored by applying the files
// that a checkpoint lists, oldest first, restricted to its key groups.
//
// Invariant: a restored store sees only the files that the checkpoint lists, so a test notices a file that the engine
// has failed to list. A store rejects a file whose epoch (checkpoint id) and sequence number are not higher than
// those of the previous one.

// World holds every file that was ever written, as an object store would.
type World struct {
	mu    sync.Mutex
	files map[string][]encoded
	n     int
}

func (w *World) put(rows []encoded) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.files == nil {
		w.files = map[string][]encoded{}
	}
	w.n++
	name := fmt.Sprint("object-", w.n)
	w.files[name] = rows
	return name
}

func (w *World) get(name string) []encoded {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.files[name]
}

// Store is the keyed state of one subtask: a list of files, oldest first, and their merged rows.
type Store struct {
	w      *World
	groups dataflow.KeyGroups

	mu    sync.Mutex
	files []dataflow.FileRef
	rows  map[string][]byte
	// Fail, if set, may refuse a write.
	Fail func() error
}

// Open restores a store for the given key groups from the parts of a checkpoint.
func (w *World) Open(groups dataflow.KeyGroups, parts []dataflow.Part) *Store {
	s := &Store{w: w, groups: groups, rows: map[string][]byte{}}
	for _, p := range parts {
		if p.Groups.Intersect(groups).Len() == 0 {
			continue
		}
		s.files = append(s.files, p.Files...)
	}
	// Several parts may list the same file, and their files interleave in time, so all are sorted together.
	slices.SortStableFunc(s.files, func(a, b dataflow.FileRef) int {
		return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Seq, b.Seq), cmp.Compare(a.Object, b.Object))
	})
	s.files = slices.CompactFunc(s.files, func(a, b dataflow.FileRef) bool { return a.Object == b.Object })
	for _, f := range s.files {
		for _, r := range w.get(f.Object) {
			g, _ := dataflow.RowGroup(r.key)
			if groups.Contains(g) {
				s.apply(r)
			}
		}
	}
	return s
}

// apply merges one row of a file. A nil value is a deletion.
func (s *Store) apply(r encoded) {
	if r.value == nil {
		delete(s.rows, string(r.key))
	} else {
		s.rows[string(r.key)] = r.value
	}
}

// Load implements actors.Store, as do the methods below.
func (s *Store) Load(probes []uint64, keys [][]byte, got func(i int, row []byte) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, k := range keys {
		if err := got(i, s.rows[string(k)]); err != nil {
			return err
		}
	}
	return nil
}

// Scan yields rows in order.
func (s *Store) Scan(from, to []byte) iter.Seq2[[]byte, []byte] {
	s.mu.Lock()
	defer s.mu.Unlock()
	var rows []encoded
	for k, v := range s.rows {
		key := []byte(k)
		if bytes.Compare(from, key) <= 0 && bytes.Compare(key, to) < 0 {
			rows = append(rows, encoded{key, v})
		}
	}
	slices.SortFunc(rows, func(a, b encoded) int { return bytes.Compare(a.key, b.key) })
	return func(yield func(k, v []byte) bool) {
		for _, r := range rows {
			if !yield(r.key, r.value) {
				return
			}
		}
	}
}

// ScanErr returns nil, because a scan cannot fail.
func (s *Store) ScanErr() error { return nil }

// Empty returns false, which is always safe.
func (s *Store) Empty(dataflow.StateID, int) bool { return false }

// Settled returns true, because no file has to be downloaded.
func (s *Store) Settled() bool { return true }

// WriteEpoch writes one file.
func (s *Store) WriteEpoch(ctx context.Context, epoch dataflow.Epoch, seq int, frozen []spi.Frozen) ([]dataflow.FileRef, error) {
	if s.Fail != nil {
		if err := s.Fail(); err != nil {
			return nil, err
		}
	}
	var rows []encoded
	for _, f := range frozen {
		for _, d := range f.Drops() {
			for k := range s.Scan(d.From, d.To) {
				rows = append(rows, encoded{k, nil})
			}
		}
		if err := f.Rows(func(k, v []byte) bool {
			rows = append(rows, encoded{bytes.Clone(k), bytes.Clone(v)})
			return true
		}); err != nil {
			return nil, err
		}
	}
	// The sort is stable, so the deletion of a dropped key stays before a new value of that key.
	slices.SortStableFunc(rows, func(a, b encoded) int { return bytes.Compare(a.key, b.key) })
	ref := dataflow.FileRef{Object: s.w.put(rows), Epoch: epoch, Seq: seq, Level: -1, Rows: int64(len(rows)), Groups: s.groups}
	s.mu.Lock()
	defer s.mu.Unlock()
	n := len(s.files)
	if n > 0 && (s.files[n-1].Epoch > epoch || s.files[n-1].Epoch == epoch && s.files[n-1].Seq >= seq) {
		return nil, fmt.Errorf("fake: file %d.%d comes after %d.%d", epoch, seq, s.files[n-1].Epoch, s.files[n-1].Seq)
	}
	s.files = append(s.files, ref)
	for _, r := range rows {
		s.apply(r)
	}
	return []dataflow.FileRef{ref}, nil
}

// Files returns the store's files, oldest first.
func (s *Store) Files() []dataflow.FileRef {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.files)
}

// Completed does nothing.
func (s *Store) Completed(dataflow.Epoch) {}

// Close does nothing.
func (s *Store) Close() error { return nil }
