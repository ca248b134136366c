package rangecache

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
)

func newCache(t *testing.T, capacity int64) *Cache {
	c, err := New(t.TempDir(), capacity)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func TestOnlyMissingRangesAreFetched(t *testing.T) {
	c, lost := newCache(t, 1<<20), errors.New("lost")
	if err := c.Read("a", make([]byte, 50), 0, func([]byte, int64) error { return lost }); !errors.Is(err, lost) {
		t.Fatalf("a failed fetch gave %v", err)
	}
	var got [][2]int64
	for _, r := range [][2]int64{{10, 20}, {30, 40}, {12, 18}, {0, 50}, {0, 50}} {
		if err := c.Read("a", make([]byte, r[1]-r[0]), r[0], func(p []byte, off int64) error {
			got = append(got, [2]int64{off, off + int64(len(p))})
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	if want := [][2]int64{{10, 20}, {30, 40}, {0, 10}, {20, 30}, {40, 50}}; !slices.Equal(got, want) {
		t.Errorf("fetched %v, want %v", got, want)
	}
}

// Readers get the right bytes while they replace each other's ranges, and the file stays within its size.
func TestRandomReads(t *testing.T) {
	var objects [3][60_000]byte
	for i := range objects {
		rand.NewChaCha8([32]byte{byte(i)}).Read(objects[i][:])
	}
	for _, capacity := range []int64{0, 10_000, 100_000} {
		c := newCache(t, capacity)
		var readers sync.WaitGroup
		for seed := range uint64(4) {
			readers.Go(func() {
				random := rand.New(rand.NewPCG(seed, 0))
				for range 1000 {
					i, off, p := random.IntN(3), random.Int64N(40_000), make([]byte, random.IntN(20_000))
					err := c.Read(fmt.Sprint(i), p, off, func(p []byte, off int64) error { copy(p, objects[i][off:]); return nil })
					if err != nil || !bytes.HasPrefix(objects[i][off:], p) {
						t.Errorf("capacity %d, seed %d: wrong bytes at %d, %v", capacity, seed, off, err)
						return
					}
				}
			})
		}
		readers.Wait()
		if info, err := c.file.Stat(); err != nil || info.Size() > capacity || int64(len(c.byAge)) > capacity/minExtent {
			t.Errorf("a capacity of %d gave %v and %d extents, %v", capacity, info, len(c.byAge), err)
		}
	}
}

func TestClearEmptiesTheFile(t *testing.T) {
	c, fetches := newCache(t, 1<<20), 0
	fetch := func([]byte, int64) error {
		fetches++
		return nil
	}
	for want := 1; want <= 2; want++ {
		err := errors.Join(c.Read("a", make([]byte, 50), 0, fetch), c.Clear())
		info, statErr := c.file.Stat()
		if err != nil || statErr != nil || info.Size() != 0 || fetches != want {
			t.Fatalf("the file is %+v (%v, %v) after %d fetches", info, err, statErr, fetches)
		}
	}
}
