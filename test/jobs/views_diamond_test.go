package jobs

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	stored "github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

// unionJob writes the rows of bronze and of its copy to a view that is named after its consistency.
func unionJob(consistency string) node.Build {
	return func(g *stream.Graph) error {
		var p plan.Plan
		var scans []*plan.Node
		for _, table := range []string{"bronze", "gold"} {
			source := plan.Connector{Name: "delta", Options: map[string][]string{"table": {table}, "look_interval": {"5ms"}}}
			scan, err := p.Add(table, plan.Scan{Source: source, Columns: factSchema, Follow: plan.FollowChanges})
			if err != nil {
				return err
			}
			scans = append(scans, scan)
		}
		both, err := p.Add("both", plan.Union{}, scans...)
		if err == nil {
			properties := map[string]string{stored.ConsistencyProperty: consistency}
			_, err = p.Add("out", plan.Materialize{Table: consistency, Properties: properties}, both)
		}
		if err == nil {
			_, err = exec.Build(g, &p, exec.Options{Connectors: builtin.Connectors()})
		}
		return err
	}
}

// mixedVersions counts the versions of such a view that do not have each row twice.
func (c *copyCluster) mixedVersions(name string) (mixed int) {
	table, err := deltalake.Open(c.t.Context(), c.store(name), deltalake.TableOptions{})
	rig.Check(c.t, err)
	for v := range table.Latest().Version() + 1 {
		s, err := table.At(c.t.Context(), v)
		rig.Check(c.t, err)
		if rows := cluster.Rows(c.t, s); len(rows) != 2*len(slices.Compact(slices.Clone(rows))) {
			mixed++
		}
	}
	return mixed
}

// A view of a table and of its copy mixes no versions, whatever happens to the jobs. One that opts out is the control.
func TestADiamondIsConsistent(t *testing.T) {
	testenv.Part(t, "readers")
	t.Parallel()
	c, rng, ctx := newCopyCluster(t, nil), rand.New(rand.NewPCG(1, 5)), t.Context()
	await := func(name string) {
		want := cluster.Rows(t, c.bronze.Latest())
		want = slices.Sorted(slices.Values(slices.Concat(want, want)))
		c.Eventually(name, func() bool {
			table, err := deltalake.Open(ctx, c.store(name), deltalake.TableOptions{})
			return err == nil && slices.Equal(cluster.Rows(t, table.Latest()), want)
		})
	}
	stop := func(name dataflow.Pipeline) {
		_, err := c.Jobs.Stop(ctx, c.Jobs.Live(name).ID, false)
		rig.Check(t, err)
		c.Eventually("the stop", func() bool { return c.Jobs.Live(name) == nil })
	}
	c.append(rng, 100)
	for _, name := range []string{"silver", "gold"} {
		c.run(name, false)
		c.awaitCopy(name)
	}
	id := c.run("strong", false)
	c.run("eventual", false)
	await("strong")
	await("eventual")

	stop("gold")
	c.append(rng, 10)
	c.awaitCopy("silver") // it does not depend on the stopped job
	c.Eventually("the control", func() bool { return c.mixedVersions("eventual") > 0 })
	c.Eventually("the status", func() bool {
		job, err := c.Jobs.Job(string(id))
		return err == nil && strings.Contains(job.HeldUp(), `job "gold" is not running`)
	})
	stop("strong") // its savepoint does not wait
	c.run("strong", false)
	c.run("gold", false)
	await("strong")

	for i := range 12 {
		c.change(rng)
		switch i {
		case 3:
			c.crash.Store(1)
		case 7:
			c.cancel("gold")
			c.run("gold", true)
		case 5, 9, 11:
			await("strong")
		}
	}
	if n := c.mixedVersions("strong"); n > 0 {
		t.Errorf("%d versions mix versions of bronze", n)
	}
}
