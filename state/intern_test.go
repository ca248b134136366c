package state

import (
	"encoding/binary"
	"runtime"
	"runtime/debug"
	"testing"

	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// What Pebble remembers of files that are gone is forgotten. When this fails because it
// remembers nothing, intern.go has no purpose any more.
func TestTextsAreForgotten(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	const want = 3000 * 12
	freed := int64(0)
	for range 3 { // what earlier tests left behind may collect in between
		if freed = freedTexts(t, 3000); freed >= want {
			return
		}
	}
	t.Errorf("%d bytes were freed after 3000 files, want some 30 for each", freed)
}

// freedTexts returns what is freed after so many files.
func freedTexts(t *testing.T, files int) int64 {
	live := func() int64 {
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	fs := vfs.NewMem()
	row := make([]byte, 8)
	for n := range files {
		f, err := fs.Create("f", vfs.WriteCategoryUnspecified)
		if err != nil {
			t.Fatal(err)
		}
		w := sstable.NewWriter(&checksumFile{f: f}, fileWriterOptions())
		value := make([]byte, 1+n)
		binary.BigEndian.PutUint64(row, uint64(n))
		if err := w.Set(row, value); err != nil {
			t.Fatal(err)
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		if f, err = fs.Open("f"); err != nil {
			t.Fatal(err)
		}
		readable, err := sstable.NewSimpleReadable(f)
		if err != nil {
			t.Fatal(err)
		}
		r, err := sstable.NewReader(t.Context(), readable, sstable.ReaderOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
	}
	runtime.GC() // all but what Pebble remembers, for one more collection
	before := live()
	purgeInternedStrings()
	return before - live()
}
