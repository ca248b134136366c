package deltalake

import (
	"context"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/internal/plainjson"
	"github.com/weirstream/weir/internal/testenv"
)

// A table whose Delta checkpoints repeat row groups of those before, or name their
// sidecars again, opens from each of them to what it is, field by field, while files
// come, go and change.
func TestCheckpointRepeatsWhatIsOld(t *testing.T) {
	ctx := context.Background()
	for seed := range testenv.Seeds(testenv.Size(4, 5)) {
		rng := rand.New(rand.NewPCG(seed, 11))
		clock := &testClock{time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
		props := map[string]string{"delta.checkpointInterval": "1000000", "delta.enableDeletionVectors": "true"}
		if seed%2 == 1 || seed == 4 {
			props["delta.checkpointPolicy"] = "v2"
		}
		tbl, store := smallTable(t, clock, props)
		repeated, name := 0, 0
		for range testenv.Size(15, 25) {
			clock.at = clock.at.Add(time.Minute)
			s := tbl.Latest()
			c := Commit{Base: s}
			for range []int{1, 30, 700}[rng.IntN(3)] {
				name++
				a := randomAdd(rng, fmt.Sprintf("part-%d.parquet", name))
				a.BaseRowID, a.DefaultRowCommitVersion, a.DataChange = nil, nil, true
				a.PartitionValues = map[string]*string{}
				for _, p := range s.metadata.PartitionColumns {
					a.PartitionValues[p] = nil
				}
				c.Adds = append(c.Adds, a)
			}
			if rng.IntN(2) == 0 {
				for _, a := range s.Files() {
					if rng.IntN(200) == 0 {
						r := a.remove(clock.at.UnixMilli(), true)
						c.Removes = append(c.Removes, &r)
					}
				}
			}
			if _, err := tbl.Commit(ctx, c); err != nil {
				t.Fatal(err)
			}
			before, o := tbl.mu.written, CheckpointOptions{}
			if blocks := tbl.Latest().files.base.blocks; seed == 4 && len(blocks) > 0 {
				o.SidecarFiles = blocks[0].n
			}
			if err := tbl.WriteCheckpointWith(ctx, tbl.Latest(), o); err != nil {
				t.Fatal(err)
			}
			checkHint(t, store, tbl.Latest(), props["delta.checkpointPolicy"] == "v2")
			for b, e := range tbl.mu.written.groups {
				if o.SidecarFiles == 0 && before.groups[b].group == e.group {
					repeated++
				}
			}
			for b, sc := range tbl.mu.written.sidecars {
				if before.sidecars[b].Path == sc.Path {
					repeated++
				}
			}
			opened, err := Open(ctx, store, TableOptions{Now: clock.now})
			if err != nil {
				t.Fatal(err)
			}
			if opened.Latest().base != tbl.Latest().version {
				t.Fatalf("version %d was opened from a checkpoint of %d", tbl.Latest().version, opened.Latest().base)
			}
			if err := sameState(tbl.Latest(), opened.Latest()); err != nil {
				t.Fatalf("seed %d, version %d: %v", seed, tbl.Latest().version, err)
			}
			written := map[fileKey]AddFile{}
			for a := range tbl.Latest().AllFiles() {
				written[a.key()] = *a
			}
			for a := range opened.Latest().AllFiles() {
				want := written[a.key()]
				want.DataChange = false // a checkpoint changes no data
				if !reflect.DeepEqual(*a, want) {
					t.Fatalf("seed %d: %v, want %v", seed, plainjson.Text(a), plainjson.Text(want))
				}
			}
		}
		if repeated < testenv.Size(2, 5) && seed != 4 || repeated == 0 {
			t.Errorf("seed %d: %d row groups or sidecars were repeated", seed, repeated)
		}
	}
}

// largeV2 is a table of V2 checkpoints with three blocks of files, and the options
// that give the first two a sidecar each.
func largeV2(t *testing.T, store Store, clock *testClock) (*Table, CheckpointOptions) {
	t.Helper()
	tbl, err := Create(context.Background(), store, CreateOptions{Schema: benchBatch().Schema, Table: TableOptions{Now: clock.now},
		Properties: map[string]string{"delta.checkpointPolicy": "v2", "delta.checkpointInterval": "1000000", "delta.logRetentionDuration": "interval 5 days"}})
	if err != nil {
		t.Fatal(err)
	}
	for i, n := range []int{900, 400, 150, 1} { // so different that they are not packed together
		addMany(t, tbl, i*1000, n)
	}
	if n := len(tbl.Latest().files.base.blocks); n != 3 {
		t.Fatalf("%d blocks", n)
	}
	return tbl, CheckpointOptions{SidecarFiles: 900}
}

func addMany(t testing.TB, tbl *Table, from, n int) {
	t.Helper()
	var c Commit
	for i := range n {
		a := speedAdd(from + i)
		a.PartitionValues = map[string]*string{}
		c.Adds = append(c.Adds, a)
	}
	if _, err := tbl.Commit(context.Background(), c); err != nil {
		t.Fatal(err)
	}
}

// A sidecar is named again only while its files are those of the table, it is still
// there, and the checkpoint that names it is too young for log cleanup.
func TestSidecarsNamedAgain(t *testing.T) {
	ctx := context.Background()
	clock := &testClock{time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	store := NewMemoryStore(clock.now)
	tbl, o := largeV2(t, store, clock)
	var last []sidecar
	for _, step := range []struct {
		what string
		do   func() error
		same bool
	}{
		{"nothing was there", func() error { return nil }, false},
		{"only new files came", func() error { addMany(t, tbl, 5000, 1); return nil }, true},
		{"a file went", func() error {
			a := speedAdd(7)
			r := a.remove(clock.at.UnixMilli(), true)
			_, err := tbl.Commit(ctx, Commit{Base: tbl.Latest(), Removes: []*RemoveFile{&r}})
			return err
		}, false},
		{"four days went by", func() error { clock.at = clock.at.Add(4 * 24 * time.Hour); return nil }, true},
		{"the sidecar is gone", func() error {
			addMany(t, tbl, 6000, 1) // at a version of its own, for older checkpoints still name what is gone
			return store.Delete(ctx, sidecarDir+last[0].Path)
		}, false},
		{"the log's retention is near", func() error { clock.at = clock.at.Add(4*24*time.Hour + time.Second); return nil }, false},
	} {
		if err := step.do(); err != nil {
			t.Fatal(step.what, err)
		}
		if err := tbl.WriteCheckpointWith(ctx, tbl.Latest(), o); err != nil {
			t.Fatal(step.what, err)
		}
		now := hintOf(t, store).V2.SidecarFiles
		if len(now) != 2 || len(last) > 0 && (now[0].Path == last[0].Path) != step.same {
			t.Errorf("%s: sidecars %v after %v", step.what, now, last)
		}
		last = now
		if err := sameFiles(tbl.Latest(), streamed(t, store, -1)); err != nil {
			t.Fatal(step.what, err)
		}
	}
}
