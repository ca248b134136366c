package catalog

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

func TestExpireStreams(t *testing.T) {
	lake, anna := t.TempDir(), Person{Name: "anna"}
	c, err := Open(t.Context(), lake, clock.Wall())
	if err != nil {
		t.Fatal(err)
	}
	killed, running := StreamFolder(anna, "killed"), StreamFolder(anna, "running")
	for file, age := range map[string]time.Duration{
		killed + "/a/b": 25 * time.Hour, running + "/a/b": 25 * time.Hour, running + "/z": 23 * time.Hour,
		"_streams/a/b": 25 * time.Hour,
	} {
		if err := c.store.Put(t.Context(), file, nil); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(filepath.Join(lake, file), time.Time{}, c.clock.Now().Add(-age)); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.ExpireStreams(t.Context()); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]bool{killed: false, running + "/a/b": true, "_streams/a/b": true} {
		if _, err := os.Stat(filepath.Join(lake, path)); (err == nil) != want {
			t.Errorf("%s: got %v, want it kept: %v", path, err, want)
		}
	}
	if err := new(Rights).Decide(anna, OnTable(Default, "_streams"), Select, Modify); err != nil {
		t.Errorf("a user's table: %v", err)
	}
}
