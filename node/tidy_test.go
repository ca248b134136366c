package node

import (
	"os"
	"slices"
	"testing"
	"time"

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
	for _, key := range []string{sharedPacks + gone + pack.Suffix, sharedWeirs + gone} {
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
		if err := c.tidy(t.Context(), before); err != nil {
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
	c.sharing.RLock()
	if got := left(later); len(got) != 4 {
		t.Errorf("beside a submission some went: %v are left", got)
	}
	c.sharing.RUnlock()
	if got, want := left(later), []string{sharedMark, sharedPacks + sum + pack.Suffix}; !slices.Equal(got, want) {
		t.Errorf("%v are left, want %v", got, want)
	}
}
