package jobs

import (
	"encoding/json"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

// readBy lets another engine read views, which must have the rows of bronze, and try to write them.
func (c *copyCluster) readBy(python []string, reader string, views ...string) {
	c.t.Helper()
	args := slices.Concat(python[1:], []string{"testdata/read_views.py", reader})
	for _, name := range views {
		args = append(args, filepath.Join(c.lake, name))
	}
	var stderr strings.Builder
	cmd := exec.CommandContext(c.t.Context(), python[0], args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		c.t.Fatalf("%s: %v\n%.4000s", reader, err, stderr.String())
	}
	var results []struct {
		Rows    []fact
		Refusal string
	}
	rig.Check(c.t, json.Unmarshal(out[strings.LastIndex(string(out), "\n[")+1:], &results))
	if len(results) != len(views) {
		c.t.Fatalf("%s printed %.500s", reader, out)
	}
	for i, r := range results {
		var got []string
		for _, row := range record.All(batchOf(r.Rows...)) {
			got = append(got, row.String())
		}
		slices.Sort(got)
		if want := cluster.Rows(c.t, c.bronze.Latest()); !slices.Equal(got, want) {
			c.t.Errorf("%s reads %d rows of %s that are not the %d of bronze", reader, len(r.Rows), views[i], len(want))
		}
		if !strings.Contains(r.Refusal, deltalake.ViewFeature) {
			c.t.Errorf("%s answered an append to %s with %q", reader, views[i], r.Refusal)
		}
	}
}

func TestSparkReadsViews(t *testing.T) {
	testenv.Part(t, "spark")
	c := churn(t, 0)
	c.run("silver", false)
	c.run("gold", false)
	odd, err := deltalake.ParseExpr("k % 7 = 1")
	rig.Check(t, err)
	c.append(rand.New(rand.NewPCG(1, 4)), 100)
	c.awaitCopy("gold")
	_, err = c.bronze.Delete(t.Context(), odd) // the newest versions get deletion vectors
	rig.Check(t, err)
	c.awaitCopy("gold")
	c.cancel("silver", "gold")

	c.run("unnamed", false)
	c.Eventually("the view unnamed", func() bool {
		s := c.Table("unnamed")
		return s != nil && len(cluster.Rows(t, s)) > 0 // its first snapshot appears in one commit
	})
	c.cancel("unnamed")
	c.readBy([]string{filepath.Join(testenv.Root(t), "deploy/real/spark.sh"), "run"}, "spark", "silver", "gold", "unnamed")
}

func TestAReaderWithoutCheckpointsLeavesNoNote(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	c := newCopyCluster(t, nil)
	notes := func() (n int) {
		for _, err := range c.bronze.Store().List(t.Context(), "_weir_readers/", "") {
			rig.Check(t, err)
			n++
		}
		return n
	}
	c.append(rand.New(rand.NewPCG(1, 5)), 10)
	c.run("silver", false)
	c.awaitCopy("silver")
	c.Eventually("the reader's note", func() bool { return notes() > 0 })
	c.cancel("silver")
	rig.Check(t, c.Jobs.DeleteCheckpoints(t.Context(), c.Jobs.Last("silver").ID))
	if n := notes(); n > 0 {
		t.Errorf("%d notes are left", n)
	}
}
