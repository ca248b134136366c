package deltalake

import (
	"context"
	"fmt"
	"iter"
	"sync/atomic"
	"testing"
)

// A meteredStore adds up what is read from a store.
type meteredStore struct {
	Store
	requests, listed, bytes atomic.Int64
}

func (s *meteredStore) read(data []byte, err error) ([]byte, error) {
	s.requests.Add(1)
	s.bytes.Add(int64(len(data)))
	return data, err
}

func (s *meteredStore) Get(ctx context.Context, path string) ([]byte, error) {
	return s.read(s.Store.Get(ctx, path))
}

func (s *meteredStore) GetRange(ctx context.Context, path string, off, n int64) ([]byte, error) {
	return s.read(s.Store.GetRange(ctx, path, off, n))
}

func (s *meteredStore) Stat(ctx context.Context, path string) (ObjectInfo, error) {
	s.requests.Add(1)
	return s.Store.Stat(ctx, path)
}

func (s *meteredStore) List(ctx context.Context, prefix, after string) iter.Seq2[ObjectInfo, error] {
	s.requests.Add(1)
	return func(yield func(ObjectInfo, error) bool) {
		for info, err := range s.Store.List(ctx, prefix, after) {
			s.listed.Add(1)
			if !yield(info, err) {
				return
			}
		}
	}
}

func (s *meteredStore) Put(ctx context.Context, path string, data []byte) error {
	s.requests.Add(1)
	return s.Store.Put(ctx, path, data)
}

func (s *meteredStore) PutIfAbsent(ctx context.Context, path string, data []byte) error {
	s.requests.Add(1)
	return s.Store.PutIfAbsent(ctx, path, data)
}

// commitCostGrowth makes four rounds of commits of one file, and names each cost that is half
// as high again in the last round as in the first.
func commitCostGrowth(t *testing.T, opts TableOptions, perRound int, reopen bool) (grown []string) {
	t.Helper()
	store := &meteredStore{Store: NewMemoryStore(nil)}
	tbl, err := Create(t.Context(), store, CreateOptions{Schema: benchBatch().Schema, Table: opts})
	if err != nil {
		t.Fatal(err)
	}
	var first, last [3]int64
	for round := range 4 {
		for i := range perRound {
			if reopen {
				if tbl, err = Open(t.Context(), store, opts); err != nil {
					t.Fatal(err)
				}
			}
			n := round*perRound + i
			add := speedAdd(n)
			add.PartitionValues = map[string]*string{}
			r, err := tbl.Commit(t.Context(), Commit{AppID: "tiny", AppVersion: int64(n + 1), Adds: []*AddFile{add}})
			if err != nil || r.Upkeep != nil {
				t.Fatal(err, r)
			}
		}
		last = [3]int64{store.requests.Swap(0), store.listed.Swap(0), store.bytes.Swap(0)}
		t.Log(last)
		if round == 0 {
			first = last
		}
	}
	for i, what := range []string{"requests", "objects listed", "bytes read"} {
		if 2*last[i] > 3*first[i] {
			grown = append(grown, fmt.Sprintf("%s: %d, then %d", what, first[i], last[i]))
		}
	}
	return grown
}

// What a small commit asks of the store does not grow with the table, with checksums and without.
func TestTinyCommitsStayFlat(t *testing.T) {
	for _, skip := range []bool{false, true} {
		if grown := commitCostGrowth(t, TableOptions{SkipChecksums: skip}, 200, false); grown != nil {
			t.Errorf("SkipChecksums %v: %q", skip, grown)
		}
	}
	// The negative control is a writer that reads the log again for each commit.
	if commitCostGrowth(t, TableOptions{}, 20, true) == nil {
		t.Error("no cost grows for a writer that opens the table for each commit")
	}
}
