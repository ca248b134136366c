package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/web"
)

// After a restart, the commands work on archived runs as on others, and nothing runs twice unasked.
func TestArchivedRuns(t *testing.T) {
	testenv.Part(t, "faults")
	dir := t.TempDir()
	file, out := filepath.Join(dir, "d.yaml"), filepath.Join(dir, "out")
	text := "dag: d\nschedule: {cron: '@daily', start: 2024-01-01, end: 2024-04-30, catchup: true}\ntasks: {a: {shell: 'echo $WEIR_RUN_DAY try $WEIR_TRY | tee -a " + out + "'}}"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c := startRig(t, node.Options{})
	says := func(command, want string) string {
		t.Helper()
		said, _, err := c.weir(strings.Fields(command)...)
		if err != nil {
			said = err.Error()
		}
		if !strings.Contains(said, want) {
			t.Fatalf("weir %s: %s\nwant %q", command, said, want)
		}
		return said
	}
	settled := func(lines int) {
		t.Helper()
		testenv.Eventually(t, "the runs", func() (done bool) {
			c.Book().Look(func(s *book.State) { done = len(s.Live()) == 0 && s.DAGs["d"].Backfill == nil && len(s.Runs) <= 100 })
			b, _ := os.ReadFile(out)
			return done && strings.Count(string(b), "\n") == lines
		})
	}
	says("dag submit "+file, "d")
	settled(120)
	c.start()

	says("dag submit "+file, "d")
	if all := says("dag runs d", "2024-01-02T00:00Z"); strings.Count(all, "1 success") != 120 {
		t.Errorf("it lists\n%s", all)
	}
	says("dag runs d --limit 110 -o json", `"next": "2024-01-12T00:00Z"`)
	says("dag runs d 2024-04-30", `has no run "2024-04-30"`)
	says("dag logs d 2024-01-01 a", "2024-01-01 try 1")
	says("dag logs d 2024-01-01 a --try 2", "has no try 2")
	says("history d --limit 1000", "2024-01-02T00:00Z")
	says("dag backfill d --from 2024-01-01 --to 2024-01-31", "has already run, so no run starts")
	says("dag backfill d --to 2024-01-31", "with --from")
	says("dag mark d 2024-01-05 failed a", "these tasks changed: a")
	says("dag runs d 2024-01-05", "marked as failed")
	says("dag mark d 2024-01-05 success", "these tasks changed: a")
	says("dag clear d 2024-01-01 a --dry-run", "would run again: a")
	says("dag clear d 2024-01-01 a", "is cleared")
	settled(121)
	says("dag logs d 2024-01-01 a", "2024-01-01 try 2")
	says("dag logs d 2024-01-01 a --try 1", "2024-01-01 try 1")
	says("dag backfill d --from 2023-12-31 --to 2024-01-02", "it skips 2 of 3 intervals")
	settled(122)
	says("dag backfill d --from 2024-01-02 --to 2024-01-03 --rerun", "is under way")
	settled(124)
	if all := says("dag runs d", "backfill"); strings.Count(all, "1 success") != 121 {
		t.Errorf("it lists\n%s", all)
	}
	d, err := web.Client(c.api).DAG(t.Context(), "d", api.DAGParams{Grid: 100})
	if views := d.Grid; err != nil || len(views) != 100 || views[99].ID != "2024-01-22T00:00Z" || views[99].Tasks[0].Phase != book.Succeeded {
		t.Errorf("the grid has %+v, %v", views, err)
	}
	says("dag remove d", "is removed")
	if err := os.WriteFile(file, []byte("{dag: d, tasks: {a: {shell: 'true'}}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	says("dag submit "+file, "d")
	if all := says("dag runs d", "RUN"); strings.Contains(all, "2024") {
		t.Errorf("a new DAG has the runs of the removed one:\n%s", all)
	}
}
