package node

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/taskmanager/pack"
)

// Packs and executables that nobody names go, but not while they are young, or while one is
// between its place in the store and the log.
func TestTidy(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c, err := Start(t.Context(), Options{Dir: dir, TaskManagers: "127.0.0.1:0", Log: testLog(t)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	file, sum := packOf(t, "code")
	other, gone := packOf(t, "other code")
	if err := c.SubmitDAG(t.Context(), schedule.DAG{Name: "d", Tasks: []schedule.Task{{Name: "t", Job: &schedule.Job{Pack: file}}}}, "anna"); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{packs.Folder + gone + pack.Suffix, packs.WeirsFolder + gone} {
		f, err := os.Open(other)
		if err != nil {
			t.Fatal(err)
		}
		if err := c.store.Put(t.Context(), key, f, -1); err != nil {
			t.Fatal(err)
		}
		f.Close()
	}
	left := func(before time.Time) (keys []string) {
		t.Helper()
		if err := c.packs.TryCleanup(func() error { return c.tidy(t.Context(), before) }); err != nil {
			t.Fatal(err)
		}
		all, err := c.store.List(t.Context(), "cluster/", "", 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, info := range all {
			keys = append(keys, info.Key)
		}
		return keys
	}
	later := time.Now().Add(time.Hour)
	if got := left(time.Now().Add(-time.Hour)); len(got) != 4 {
		t.Errorf("young ones went: %v are left", got)
	}
	release := c.packs.BlockCleanup()
	if got := left(later); len(got) != 4 {
		t.Errorf("beside a submission some went: %v are left", got)
	}
	release()
	if got, want := left(later), []string{sharedMark, packs.Folder + sum + pack.Suffix}; !slices.Equal(got, want) {
		t.Errorf("%v are left, want %v", got, want)
	}
}

// packOf makes a static pack of a text.
func packOf(t *testing.T, code string) (file, sum string) {
	t.Helper()
	exe := filepath.Join(t.TempDir(), "job")
	if err := errors.Join(os.WriteFile(exe, []byte(code), 0o600), pack.Wrap(exe+pack.Suffix, "shop", exe)); err != nil {
		t.Fatal(err)
	}
	m, err := pack.Open(exe + pack.Suffix)
	if err != nil {
		t.Fatal(err)
	}
	return exe + pack.Suffix, m.Sum
}
