package jobs

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/deltalake"
	stored "github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

// runSQL runs a job to its end, from empty state, on a cluster in a folder.
func runSQL(t testing.TB, dir, text string, parallelism int) {
	job, err := streaming.Compile("job.sql", text, streaming.Options{Connectors: builtin.Connectors()})
	rig.Check(t, err)
	build := func(g *stream.Graph) error {
		_, err := exec.Build(g, job.Plan, exec.Options{Connectors: builtin.Connectors()})
		return err
	}
	c := cluster.Start(t, node.Options{Dir: dir, Jobs: map[string]node.Build{"job": build}})
	c.RunToEnd(node.RunRequest{Pack: "job", Parallelism: parallelism, Fresh: true, Options: fsm.Options{MaxRestarts: -1}})
	c.Stop()
}

// Each run has another query, and replaces the view.
func TestViewsOfAJobThatEnds(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "sales.jsonl")
	rig.Check(t, os.WriteFile(file, []byte(`{"shop":"a","n":1,"tags":["x"]}`+"\n"+`{"n":2}`+"\n"+`{"shop":"a","n":4}`+"\n"), 0o644))
	for query, want := range map[string]string{
		"SELECT shop, sum(n) AS n FROM sales GROUP BY shop":   `[{"shop": "a", "n": 5} {"shop": null, "n": 2}]`,
		"SELECT count(*) AS n FROM sales WHERE n > 9":         `[{"n": 0}]`,
		"SELECT n, tags FROM sales WHERE n > 9":               `[]`,
		"SELECT count(*) > 0 AS any FROM sales GROUP BY shop": `[{"any": true} {"any": true}]`,
	} {
		runSQL(t, dir, fmt.Sprintf(`CREATE TABLE sales (shop STRING, n BIGINT, tags ARRAY<STRING>) WITH ('connector' = 'filesystem', 'path' = '%s', 'format' = 'json');
			CREATE MATERIALIZED VIEW gold.v AS %s`, file, query), 2)
		table, err := deltalake.Open(t.Context(), deltalake.NewFolderStore(filepath.Join(dir, "lake/gold/v")), deltalake.TableOptions{})
		rig.Check(t, err)
		if got := fmt.Sprint(cluster.Rows(t, table.Latest())); got != want {
			t.Errorf("%s gives %s", query, got)
		}
		r, err := stored.RecordOf(table.Latest())
		rig.Check(t, err)
		inputs, err := r.ReadInputs(t.Context(), table.Store())
		rig.Check(t, err)
		if r.Watermark == nil || *r.Watermark != math.MaxInt64 || !inputs[0].Ended || inputs[0].Splits[0].Name != file {
			t.Errorf("%s records the watermark %v and %s", query, r.Watermark, r.Inputs)
		}
	}
}
