package projects

import (
	"errors"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
)

func TestFilesLastAsLongAsTheirRecords(t *testing.T) {
	s := leader(newMem())
	store := func(name string, size int) (string, error) {
		files := map[string]api.ProjectFile{name: {Content: make([]byte, size)}}
		return s.PutFiles(t.Context(), "shop", api.ProjectFiles{Files: files})
	}
	expect := func(hash string, want error) {
		t.Helper()
		if _, err := s.Files(t.Context(), "shop", hash); !errors.Is(err, want) {
			t.Errorf("the files %q: got %v, want %v", hash, err, want)
		}
	}
	first, _ := store("first", 1)
	second, _ := store("second", 1)
	for i := range int64(keptRevisions + 1) {
		p := record("shop", i, "a")
		p.Dirty, p.Files = i%2 == 0, map[int64]string{0: first, 1: second}[i]
		put(t, s, p, i+1)
	}
	third, _ := store("third", 1)
	expect(third, nil)
	expect(first, nil) // an apply may have just stored them again
	s.opts.Clock = clock.NewFake(noon.Add(2 * filesGrace))
	fourth, _ := store("fourth", 1)
	expect(first, api.NotFound)
	expect(second, nil)
	expect(third, api.NotFound)

	if err := objstore.PutBytes(t.Context(), s.opts.Objects, filesKey("shop", fourth), []byte("{}")); err != nil {
		t.Fatal(err)
	}
	expect(fourth, api.Internal)
	if _, err := store("../x", 1); !errors.Is(err, api.InvalidRequest) {
		t.Errorf("a path outside the project: %v", err)
	}
	if _, err := store("large", api.MaxProjectFilesBytes+1); !errors.Is(err, api.Refused) {
		t.Errorf("too many bytes: %v", err)
	}
}
