package deltalake

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// Checking a log does not read each Delta checkpoint of a table that grows, which would
// cost the square of its commits; what is wrong with the newest one, or with the size of
// any, is found all the same.
func TestFsckIsLinear(t *testing.T) {
	testenv.Part(t, "random")
	ctx := context.Background()
	store := NewMemoryStore(nil)
	tbl, err := Create(ctx, store, CreateOptions{Schema: NewSchema(Col("id", Of(KindLong))), Properties: map[string]string{"delta.checkpointInterval": "1"}})
	if err != nil {
		t.Fatal(err)
	}
	const commits = 70
	for v := range commits {
		c := Commit{Operation: "WRITE"}
		for i := range 250 {
			c.Adds = append(c.Adds, &AddFile{Path: fmt.Sprintf("%d-%d", v, i), Size: 1, DataChange: true})
		}
		if _, err := tbl.Commit(ctx, c); err != nil {
			t.Fatal(err)
		}
	}
	name := func(v int) string { return fmt.Sprintf("%s%020d.checkpoint.parquet", logDir, v) }
	check := func(what string, want ...string) {
		t.Helper()
		c, err := tbl.checkLog(ctx)
		if err != nil || len(c.out) != len(want) {
			t.Fatalf("%s: problems %v (%v), want %d", what, c.out, err, len(want))
		}
		if all := int64(250 * commits * commits / 2); c.read == 0 || c.read > all/3 {
			t.Errorf("%s: %d actions of older checkpoints read, of %d", what, c.read, all)
		}
		for i, p := range c.out {
			if !strings.Contains(p.Note, want[i]) {
				t.Errorf("%s: %v, want %q", what, p, want[i])
			}
		}
	}
	check("a sound log")
	good, err := store.Get(ctx, name(commits))
	if err != nil {
		t.Fatal(err)
	}
	copyObject(t, store, name(commits-1), store, name(commits))
	check("the newest checkpoint is another's", "17250 files instead of 17500")
	if err := store.Put(ctx, name(commits), good); err != nil {
		t.Fatal(err)
	}
	copyObject(t, store, name(commits-20), store, name(commits-10))
	check("an older checkpoint is another's", "actions for 15000 files")
}
