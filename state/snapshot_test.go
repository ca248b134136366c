package state

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

func snapshotRows(t *testing.T, s *Snapshot, group int) map[string]string {
	t.Helper()
	rows, err := s.Scan(t.Context(), groupKey(group), groupKey(group+1))
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for rows.Next() {
		got[string(rows.Key)] = string(rows.Value)
	}
	if err := rows.Close(); err != nil {
		t.Fatal(err)
	}
	return got
}

// A Snapshot of a store's files has the rows of the store, after deletions, drops, merges and rebases.
func TestSnapshotEqualsStore(t *testing.T) {
	for seed := range testenv.Seeds(4) {
		random, objects := rand.New(rand.NewPCG(seed, 0)), newMemObjects()
		store := openStore(t, Options{Shared: newShared(t), Objects: objects, MergeFiles: 6, MergeFanIn: 3, RebaseBytes: 1 << (8 + seed%2*20), NoBackground: true})
		for epoch := dataflow.Epoch(1); epoch <= 12; epoch++ {
			d := &dirty{rows: map[string][]byte{}}
			for range 100 {
				key, _ := rowKey(paneState, random.Int64N(3), random.IntN(100), 16)
				d.rows[string(key)] = [][]byte{nil, {}, fmt.Append(nil, epoch)}[random.IntN(3)]
			}
			prefix := dataflow.AppendRowPrefix(nil, random.IntN(16), paneState)
			d.drops = []spi.Span{{From: dataflow.AppendPane(bytes.Clone(prefix), 0), To: dataflow.AppendPane(prefix, 2)}}
			if _, err := store.WriteEpoch(t.Context(), epoch, []spi.Frozen{d}); err != nil {
				t.Fatal(err)
			}
			snapshot := NewSnapshot(upload(t, store, objects, fmt.Sprint(epoch)), objects.ReadAt)
			store.SetComplete(epoch)
			for g := range 16 {
				want := map[string]string{}
				keys, rows := scanAll(t, store, groupKey(g), groupKey(g+1))
				for i := range keys {
					want[string(keys[i])] = string(rows[i])
				}
				if got := snapshotRows(t, snapshot, g); !maps.Equal(got, want) {
					t.Fatalf("seed %d, epoch %d, group %d: got %q, want %q", seed, epoch, g, got, want)
				}
			}
			if err := snapshot.Close(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// A Sorter with little memory loses no row, and a scan of one group reads a small part of its files.
func TestSorter(t *testing.T) {
	const groups, n = 64, 4000
	sorter, random := &Sorter{Dir: t.TempDir(), Epoch: 1, BufferBytes: 1 << 20}, rand.NewChaCha8([32]byte{})
	want := map[string]string{}
	for i := range n {
		key, _ := rowKey(plainState, 0, i, groups)
		value := make([]byte, i%3*1000)
		_, _ = random.Read(value)
		if keyGroup(key) == 20 {
			want[string(key)] = string(value)
		}
		if err := sorter.Add(key, value); err != nil || sorter.bufferedBytes >= sorter.BufferBytes {
			t.Fatalf("%v, with %d bytes in memory", err, sorter.bufferedBytes)
		}
	}
	all := func([]byte) bool { return true }
	files, err := sorter.Finish(t.Context(), all)
	if err != nil || len(files) != 1 || files[0].Rows != n {
		t.Fatalf("got %+v, %v; want one file of %d rows", files, err, n)
	}
	content, err := os.ReadFile(files[0].Local)
	if err != nil {
		t.Fatal(err)
	}
	read := 0
	snapshot := NewSnapshot(files, func(_ context.Context, _ string, p []byte, offset int64) error {
		read += copy(p, content[offset:])
		return nil
	})
	defer snapshot.Close()
	if got := snapshotRows(t, snapshot, 20); !maps.Equal(got, want) || read > len(content)/8 {
		t.Errorf("read %d of %d bytes for %d rows, want %d rows", read, len(content), len(got), len(want))
	}

	twice := []byte(slices.Min(slices.Collect(maps.Keys(want))))
	err = sorter.Add(twice, nil) // its first copy was spilled
	if err == nil {
		_, err = sorter.Finish(t.Context(), all)
	}
	if e, ok := errors.AsType[*DuplicateError](err); !ok || !bytes.Equal(e.Key, twice) {
		t.Errorf("got %v, want the key that was added twice", err)
	}
}
