package netchange

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func add(t *testing.T, b *Buffer, changes ...Change) {
	t.Helper()
	for _, c := range changes {
		if err := b.Add(c); err != nil {
			t.Fatal(err)
		}
		if b.bytes >= b.opts.Limit {
			t.Fatalf("%d bytes are in memory, and the limit is %d", b.bytes, b.opts.Limit)
		}
	}
}

func drain(t *testing.T, b *Buffer, n int) (all []Change) {
	t.Helper()
	for {
		changes, done, err := b.Drain(n)
		if err != nil || len(changes) > n {
			t.Fatalf("Drain(%d) returned %d changes and %v", n, len(changes), err)
		}
		for _, c := range changes {
			c.count, c.seq = 0, 0
			all = append(all, c)
		}
		if done {
			return all
		}
	}
}

// The net changes are those of a model, however much of them is on disk.
func TestRandomChanges(t *testing.T) {
	dir := t.TempDir()
	for seed := range uint64(24) {
		rng, limit := rand.New(rand.NewPCG(seed, 1)), []int64{0, 1, 2000}[seed%3]
		keyed, multiset := New(Options{Dir: dir, Limit: limit}), New(Options{Dir: dir, Limit: limit, Multiset: true})
		for range 3 {
			var want []Change
			counts := map[string]int{}
			signs := map[bool]int{false: 1, true: -1}
			for i := range rng.Int64N(200) {
				key := strings.Repeat("k", rng.IntN(40))
				c := Change{Key: key, Before: fmt.Sprint(-i), Row: fmt.Sprint(i), Time: -i, Gone: rng.IntN(2) == 0}
				c.Place = c.Row + key
				add(t, keyed, c)
				add(t, multiset, c)
				counts[key] += signs[c.Gone]
				if at := slices.IndexFunc(want, func(was Change) bool { return was.Key == key }); at >= 0 {
					c.Before = want[at].Before
					want = slices.Delete(want, at, at+1)
				}
				want = append(want, c)
			}
			if got := drain(t, keyed, 1+rng.IntN(9)); !slices.Equal(got, want) {
				t.Fatalf("seed %d: got %v, want %v", seed, got, want)
			}
			for _, c := range drain(t, multiset, 1+rng.IntN(9)) {
				if counts[c.Key]*signs[c.Gone] <= 0 {
					t.Fatalf("seed %d: %v is no net change", seed, c)
				}
				counts[c.Key] -= signs[c.Gone]
			}
			maps.DeleteFunc(counts, func(_ string, n int) bool { return n == 0 })
			if len(counts) > 0 || keyed.Holding() || multiset.Holding() || keyed.Bytes()+multiset.Bytes() != 0 {
				t.Fatalf("seed %d: the buffers are not empty, or have lost %v", seed, counts)
			}
		}
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
		t.Errorf("the folder has %v: %v", files, err)
	}
}

func TestChangesDuringADrainWaitForTheNext(t *testing.T) {
	b, row := New(Options{Dir: t.TempDir(), Limit: stepBytes}), strings.Repeat("r", stepBytes)
	defer b.Close()
	first, second := []Change{{Key: "b", Row: row}, {Key: "a", Row: row}}, []Change{{Key: "b", Before: row, Gone: true}}
	add(t, b, first...)
	if changes, done, err := b.Drain(10); changes != nil || done || err != nil {
		t.Fatalf("the first step returned %d changes, %v and %v", len(changes), done, err)
	}
	add(t, b, second...)
	if !slices.Equal(drain(t, b, 10), first) || !b.Holding() || !slices.Equal(drain(t, b, 10), second) {
		t.Error("the two drains do not have their own changes")
	}
}

func TestUnusableFolder(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	b := New(Options{Dir: file, Limit: 1})
	defer b.Close()
	if err := b.Add(Change{}); err == nil || !strings.Contains(err.Error(), "local disk") {
		t.Errorf("got %v", err)
	}
}
