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
	"github.com/weirstream/weir/jobmanager/fsm"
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

// hasUnion reports whether such a view has each row of bronze twice.
func (c *copyCluster) hasUnion(name string) bool {
	want := cluster.Rows(c.t, c.bronze.Latest())
	want = slices.Sorted(slices.Values(slices.Concat(want, want)))
	table, err := deltalake.Open(c.t.Context(), c.store(name), deltalake.TableOptions{})
	return err == nil && slices.Equal(cluster.Rows(c.t, table.Latest()), want)
}

func (c *copyCluster) awaitUnion(name string) {
	c.t.Helper()
	c.Eventually(name, func() bool { return c.hasUnion(name) })
}

func (c *copyCluster) stop(name dataflow.Pipeline, drain bool) {
	c.t.Helper()
	id := c.AwaitPhase(c.Jobs.Live(name).ID, fsm.Running).ID
	_, err := c.Jobs.Stop(c.t.Context(), id, drain)
	rig.Check(c.t, err)
	c.AwaitPhase(id, fsm.Finished)
}

func (c *copyCluster) awaitHeld(cause string) {
	c.t.Helper()
	c.Eventually(cause, func() bool {
		job := c.Job("strong")
		why, err := c.Jobs.Why("strong", "out")
		return err == nil && strings.Contains(job.HeldUp(), cause) && strings.Contains(strings.Join(why, ""), cause)
	})
}

// newDiamond runs the jobs silver, gold and strong.
func newDiamond(t *testing.T) (*copyCluster, *rand.Rand) {
	t.Parallel()
	c, rng := newCopyCluster(t, nil), rand.New(rand.NewPCG(1, 5))
	c.append(rng, 100)
	for _, name := range []string{"silver", "gold"} {
		c.run(name, false)
		c.awaitCopy(name)
	}
	c.run("strong", false)
	c.awaitUnion("strong")
	return c, rng
}

// A view of a table and of its copy mixes no versions, whatever happens to the jobs. One that opts out is the control.
func TestADiamondIsConsistent(t *testing.T) {
	testenv.QuickPart(t, "tables")
	c, rng := newDiamond(t)
	c.run("eventual", false)
	c.awaitUnion("eventual")

	c.stop("gold", false)
	c.append(rng, 10)
	c.awaitCopy("silver") // it does not depend on the stopped job
	c.Eventually("the control", func() bool { return c.mixedVersions("eventual") > 0 })
	c.cancel("eventual")
	c.awaitHeld(`job "gold" is not running`)
	c.Eventually("the lag", func() bool {
		job := c.Job("strong")
		return job.Hints.NextRound["bronze"] == 10 && !job.PendingSince["bronze"].IsZero()
	})
	c.stop("strong", false) // its savepoint does not wait
	id := c.run("strong", false)
	c.run("gold", false)
	c.awaitUnion("strong")

	for i := range 12 {
		c.change(rng)
		switch i {
		case 1:
			_, err := c.Jobs.Rescale(t.Context(), id, 3)
			rig.Check(t, err)
		case 3:
			c.crash.Store(1)
		case 7:
			c.stop("gold", false)
			c.run("gold", true)
		case 5, 9, 11:
			c.awaitUnion("strong")
		}
	}
	if n := c.mixedVersions("strong"); n > 0 {
		t.Errorf("%d versions mix versions of bronze", n)
	}
}

// The next leader knows that a stopped job has read a version which changed no row. A new reader, which starts at that
// version, would otherwise stay empty.
func TestADiamondKeepsProgressWithoutRows(t *testing.T) {
	testenv.QuickPart(t, "tables")
	c, rng := newDiamond(t)
	c.stop("strong", false)
	c.append(rng, 10)
	c.awaitCopy("gold")
	_, err := c.bronze.Optimize(t.Context(), deltalake.OptimizeOptions{})
	rig.Check(t, err)
	c.Eventually("the round of the compaction", func() bool { return c.Jobs.Live("silver").Targets["in"].Number == 3 })
	c.stop("silver", false)
	c.Restart()
	c.run("strong", true)
	c.awaitUnion("strong")
}

// A job that cannot resume holds no view back.
func TestADiamondOutlivesItsInputs(t *testing.T) {
	testenv.QuickPart(t, "tables")
	for name, end := range map[string]func(*copyCluster){
		"cancelled": func(c *copyCluster) { c.cancel("gold") },
		"drained":   func(c *copyCluster) { c.stop("gold", true) },
	} {
		t.Run(name, func(t *testing.T) {
			c, rng := newDiamond(t)
			end(c)
			for range 2 {
				before := c.mixedVersions("strong")
				c.append(rng, 10)
				c.Eventually("the new rows and a note", func() bool {
					notes := strings.Join(c.Job("strong").Notes, "")
					return c.mixedVersions("strong") > before && strings.Contains(notes, "cancelled or drained")
				})
				c.Restart()
			}
		})
	}
}

// Jobs without periodic checkpoints take their rounds when they are asked for a checkpoint, and when they drain.
func TestADiamondOnDemand(t *testing.T) {
	testenv.QuickPart(t, "tables")
	c, rng := newDiamond(t)
	c.stop("silver", false)
	request := node.RunRequest{Pack: "silver", Parallelism: 2, KeyGroups: 8}
	request.Options.Checkpoint.Interval = -1
	id := c.Submit(request)
	for _, drain := range []bool{false, true} {
		c.append(rng, 10)
		c.awaitHeld(`job "silver" checkpoints only on demand`)
		c.Eventually("the lag", func() bool { return c.Job(id).Hints.NextRound["in"] == 10 })
		if drain {
			c.stop("silver", true)
		} else {
			_, err := c.Jobs.Checkpoint(t.Context(), id, false)
			rig.Check(t, err)
		}
		c.awaitUnion("strong")
	}
	if n := c.mixedVersions("strong"); n > 0 {
		t.Errorf("%d versions mix versions of bronze", n)
	}
}
