package deltalake

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
)

// Spark opens tables through the checksums, log compactions and Delta checkpoints
// that we write, finds its own state equal to our checksums, and goes on; its
// checksums are equal to our state. WEIR_SPARK as for TestSpark.
func TestSparkLog(t *testing.T) {
	testenv.Part(t, "spark")
	if os.Getenv("WEIR_SPARK") == "" {
		testenv.Missing(t, "WEIR_SPARK does not name a folder with a Spark venv and Delta's jars")
	}
	o := &others{startTools(t)}
	for name, c := range map[string]struct {
		props map[string]string
		form  CheckpointOptions
	}{
		"plain":   {props: map[string]string{"delta.checkpointInterval": "100"}},
		"vectors": {props: map[string]string{"delta.enableDeletionVectors": "true", "delta.enableInCommitTimestamps": "true", compactionProperty: "3", "delta.checkpointInterval": "100"}},
		"v2":      {props: map[string]string{"delta.checkpointPolicy": "v2", "delta.checkpointInterval": "100", "delta.feature.domainMetadata": "supported"}, form: CheckpointOptions{SidecarFiles: 3}},
		"v2json":  {props: map[string]string{"delta.checkpointPolicy": "v2", "delta.checkpointInterval": "100", "delta.enableDeletionVectors": "true"}, form: CheckpointOptions{SidecarFiles: 3, JSON: true}},
	} {
		t.Run(name, func(t *testing.T) { sparkLog(t, o, c.props, c.form) })
	}
	t.Run("sidecars", func(t *testing.T) { sparkSidecars(t, o) })
}

// A checkpoint that names sidecars of the one before is one to Spark, and its own
// cleanup of the log leaves what it names.
func sparkSidecars(t *testing.T, o *others) {
	ctx, dir := context.Background(), filepath.Join(t.TempDir(), "table")
	clock := &testClock{time.Now().Add(-40 * 24 * time.Hour)}
	tbl, form := largeV2(t, NewFolderStore(dir), clock)
	var first string
	for i := range 3 {
		addMany(t, tbl, 5000+i, 1)
		if err := tbl.WriteCheckpointWith(ctx, tbl.Latest(), form); err != nil {
			t.Fatal(err)
		}
		sidecars := hintOf(t, tbl.store).V2.SidecarFiles
		if i == 0 {
			first = sidecars[0].Path
		} else if sidecars[0].Path != first {
			t.Fatalf("sidecars %v, the first was %s", sidecars, first)
		}
		old := clock.at.Add(time.Duration(i) * time.Minute)
		if err := filepath.WalkDir(dir, func(path string, d os.DirEntry, err error) error {
			if err != nil || d.IsDir() || i == 2 {
				return err
			}
			return os.Chtimes(path, old, old)
		}); err != nil {
			t.Fatal(err)
		}
	}
	o.ask(t, map[string]any{"cmd": "cleanup", "path": dir})
	a := o.ask(t, map[string]any{"cmd": "validate", "path": dir})
	if a.Rows != int64(tbl.Latest().NumFiles()) || !strings.Contains(a.H[len(a.H)-1], "checkpoint") {
		t.Fatalf("Spark found %d files of %d by %v", a.Rows, tbl.Latest().NumFiles(), a.H)
	}
	files, err := listLog(ctx, tbl.store, 0)
	if err != nil || files[0].version == 0 {
		t.Fatalf("Spark cleaned nothing up: %v %v", files[0], err)
	}
}

func sparkLog(t *testing.T, o *others, props map[string]string, form CheckpointOptions) {
	t.Helper()
	ctx := context.Background()
	dir := filepath.Join(t.TempDir(), "table")
	tbl, err := Create(ctx, NewFolderStore(dir), CreateOptions{Schema: interopSchema(), PartitionColumns: []string{"part"}, Properties: props})
	if err != nil {
		t.Fatal(err)
	}
	sound := func(what string) {
		t.Helper()
		problems, err := tbl.Fsck(ctx)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range problems {
			if p.Kind == "log" {
				t.Fatalf("%s: %v", what, p)
			}
		}
	}
	for round := range 2 {
		base := round * 1000
		for i := range 4 {
			appendRows(t, tbl, base+i*20, 20)
		}
		if _, err := tbl.Commit(ctx, Commit{AppID: "app", AppVersion: int64(round + 1)}); err != nil {
			t.Fatal(err)
		}
		if _, ok := props["delta.feature.domainMetadata"]; ok {
			if _, err := tbl.Commit(ctx, Commit{Domains: []DomainMetadata{{Domain: "weir.test", Configuration: fmt.Sprint(round), Removed: round == 1}}}); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := tbl.Delete(ctx, mustExpr(t, fmt.Sprintf("id %% 9 = %d", 2+round))); err != nil {
			t.Fatal(err)
		}
		a := o.ask(t, map[string]any{"cmd": "validate", "path": dir})
		if a.Version != tbl.Latest().Version() || a.Rows != int64(tbl.Latest().NumFiles()) {
			t.Fatalf("Spark is at version %d with %d files, we at %d with %d", a.Version, a.Rows, tbl.Latest().Version(), tbl.Latest().NumFiles())
		}
		if props[compactionProperty] != "" && !strings.Contains(strings.Join(a.H, " "), "compacted.json") {
			t.Fatalf("Spark read no log compaction: %v", a.H)
		}
		o.agree(t, dir, "ours", "spark")
		if err := tbl.WriteCheckpointWith(ctx, tbl.Latest(), form); err != nil {
			t.Fatal(err)
		}
		o.ask(t, map[string]any{"cmd": "validate", "path": dir})
		o.agree(t, dir, "our checkpoint", "spark")
		table := "delta.`" + dir + "`"
		for _, sql := range []string{
			fmt.Sprintf("INSERT INTO %s SELECT id + 500, name, price, amount, at, part FROM %s WHERE id BETWEEN %d AND %d", table, table, base, base+30),
			fmt.Sprintf("DELETE FROM %s WHERE id %% 11 = %d", table, round),
		} {
			o.ask(t, map[string]any{"cmd": "sql", "sql": sql})
		}
		tbl = o.agree(t, dir, "Spark's changes", "spark")
		if _, err := os.Stat(filepath.Join(dir, checksumPath(tbl.Latest().Version()))); err != nil {
			t.Fatal("Spark wrote no checksum: ", err)
		}
		sound("Spark's log")
	}
}
