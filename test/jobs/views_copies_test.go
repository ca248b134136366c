package jobs

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	stored "github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

var factSchema = column.NewSchema(column.Col("k", column.Of(column.KindLong)),
	column.Col("p", column.Of(column.KindLong)), column.Col("v", column.Of(column.KindString)))

// A fact is a row of factSchema. A K or P of 0 is null.
type fact struct {
	K, P int64
	V    string
}

func batchOf(facts ...fact) *column.Batch {
	b := column.NewBatch(factSchema)
	for _, f := range facts {
		for i, x := range []int64{f.K, f.P} {
			if x == 0 {
				b.Columns[i].AppendNull()
			} else {
				b.Columns[i].AppendLong(x)
			}
		}
		b.Columns[2].AppendString(f.V)
		b.Len++
	}
	return b
}

// A copyCluster runs jobs that copy the table bronze to views, and those to further ones.
type copyCluster struct {
	*cluster.Cluster
	t      *testing.T
	lake   string
	bronze *deltalake.Table
	crash  atomic.Int64 // the operator before a view panics when this reaches 0
	nextK  int64
}

// copyJob reads a table and writes it to a view. With a key, the changes are scattered on their way.
func (c *copyCluster) copyJob(from, to string, follow plan.Follow, key []string) node.Build {
	return func(g *stream.Graph) error {
		var p plan.Plan
		source := plan.Connector{Name: "delta", Options: map[string][]string{"table": {from}, "look_interval": {"5ms"}}}
		if to == "slow" {
			source.Options["max_files"] = []string{"1"}
		}
		scan, err := p.Add("in", plan.Scan{Source: source, Columns: factSchema, Follow: follow})
		if err == nil && key == nil && to != "unnamed" {
			_, err = p.Add("out", plan.Materialize{Table: to, PartitionBy: []string{"p"}}, scan)
		}
		if err != nil {
			return err
		}
		rows, err := exec.Build(g, &p, exec.Options{Connectors: builtin.Connectors()})
		if err == nil && to == "unnamed" {
			schema := column.NewSchema(slices.Clone(factSchema.Fields)...)
			schema.Fields[2].Name = "concat(a, b)" // Spark would not create such a column
			view.Write(rows[scan], "out", to, view.Declaration{Schema: schema})
		}
		if err == nil && key != nil {
			view.Write(stream.Map(stream.Rebalance(rows[scan]), "crash", func(r record.Row) record.Row {
				if c.crash.Add(-1) == 0 {
					panic("a crash for the test")
				}
				return r
			}), "out", to, view.Declaration{
				Schema: factSchema, Key: key, Retracts: true, Sources: map[string]view.Source{"in": {Connector: "delta"}},
			})
		}
		return err
	}
}

func newCopyCluster(t *testing.T, properties map[string]string) *copyCluster {
	dir := t.TempDir()
	c := &copyCluster{t: t, lake: filepath.Join(dir, "lake")}
	var err error
	c.bronze, err = deltalake.Create(t.Context(), c.store("bronze"), deltalake.CreateOptions{Schema: factSchema, Properties: properties})
	rig.Check(t, err)
	c.Cluster = cluster.Start(t, node.Options{Dir: dir, Slots: 12, CheckpointInterval: 30 * time.Millisecond, Jobs: map[string]node.Build{
		"silver":  c.copyJob("bronze", "silver", plan.FollowChanges, []string{"k"}),
		"gold":    c.copyJob("silver", "gold", plan.FollowChanges, nil),
		"slow":    c.copyJob("bronze", "slow", plan.FollowAppends, nil),
		"unnamed": c.copyJob("bronze", "unnamed", plan.FollowAppends, nil),
		"appends": c.copyJob("bronze", "appends", plan.FollowAppends, nil),

		"strong":   unionJob("strong"),
		"eventual": unionJob("eventual"),
	}})
	return c
}

func (c *copyCluster) store(name string) deltalake.Store {
	return deltalake.NewFolderStore(filepath.Join(c.lake, name))
}

func (c *copyCluster) run(name string, fresh bool) dataflow.JobID {
	restart := fsm.Restart{Delay: time.Millisecond, MaxDelay: time.Millisecond}
	return c.Submit(node.RunRequest{Pack: name, Parallelism: 2, KeyGroups: 8, Fresh: fresh, Options: fsm.Options{Restart: restart}})
}

// awaitCopy waits until a view has the rows of bronze.
func (c *copyCluster) awaitCopy(name string) {
	c.t.Helper()
	want := cluster.Rows(c.t, c.bronze.Latest())
	c.Eventually(name, func() bool {
		table, err := deltalake.Open(c.t.Context(), c.store(name), deltalake.TableOptions{})
		return err == nil && slices.Equal(cluster.Rows(c.t, table.Latest()), want)
	})
}

func (c *copyCluster) newRows(rng *rand.Rand, n int) *deltalake.Batch {
	facts := make([]fact, n)
	for i := range facts {
		c.nextK++
		facts[i] = fact{K: c.nextK, P: rng.Int64N(3), V: fmt.Sprint(rng.IntN(5))}
	}
	return batchOf(facts...)
}

func (c *copyCluster) append(rng *rand.Rand, n int) {
	_, err := c.bronze.Append(c.t.Context(), deltalake.Batches(c.newRows(rng, n)), deltalake.WriteOptions{})
	rig.Check(c.t, err)
}

// change makes a random commit to bronze.
func (c *copyCluster) change(rng *rand.Rand) {
	ctx := c.t.Context()
	some, err := deltalake.ParseExpr(fmt.Sprintf("k %% %d = %d", 2+rng.IntN(30), rng.IntN(2)))
	rig.Check(c.t, err)
	switch rng.IntN(12) {
	case 0:
		_, err = c.bronze.Overwrite(ctx, deltalake.Batches(c.newRows(rng, 500)), deltalake.OverwriteOptions{})
	case 1:
		_, err = c.bronze.Restore(ctx, rng.Int64N(c.bronze.Latest().Version()+1))
	case 2:
		_, err = c.bronze.Optimize(ctx, deltalake.OptimizeOptions{})
	case 3, 4, 5:
		_, err = c.bronze.Delete(ctx, some)
	case 6, 7, 8:
		value, parseErr := deltalake.ParseExpr(fmt.Sprint(rng.IntN(3) + 1))
		rig.Check(c.t, parseErr)
		_, err = c.bronze.Update(ctx, map[string]*deltalake.Expr{"p": value}, some)
	default:
		c.append(rng, 1<<rng.IntN(12))
	}
	rig.Check(c.t, err)
}

// wrongVersions compares each version of a view with the version of its input that it names, plus shift.
func (c *copyCluster) wrongVersions(name, input string, shift int64) (wrong, all int) {
	ctx := c.t.Context()
	table, err := deltalake.Open(ctx, c.store(name), deltalake.TableOptions{})
	rig.Check(c.t, err)
	for v := int64(1); v <= table.Latest().Version(); v++ {
		s, err := table.At(ctx, v)
		rig.Check(c.t, err)
		r, err := stored.RecordOf(s)
		rig.Check(c.t, err)
		inputs, err := r.ReadInputs(ctx, table.Store())
		rig.Check(c.t, err)
		var at struct{ Version int64 }
		rig.Check(c.t, json.Unmarshal(inputs[0].Splits[0].Position, &at))
		from, err := deltalake.ReadVersion(ctx, c.store(input), max(0, at.Version-1+shift), deltalake.TableOptions{})
		rig.Check(c.t, err)
		if all++; !slices.Equal(cluster.Rows(c.t, s), cluster.Rows(c.t, from)) {
			wrong++
		}
	}
	return wrong, all
}

// churn changes bronze while silver and gold follow it through crashes, rescaling and a rebuild.
func churn(t *testing.T, seed uint64) *copyCluster {
	rng := rand.New(rand.NewPCG(seed, 2))
	c := newCopyCluster(t, map[string]string{"delta.enableDeletionVectors": fmt.Sprint(seed%2 == 0), "delta.enableChangeDataFeed": fmt.Sprint(seed%3 == 1)})
	c.append(rng, 3000)
	jobs := map[string]dataflow.JobID{"silver": c.run("silver", false)}
	c.awaitCopy("silver")
	jobs["gold"] = c.run("gold", false)
	for step := range 24 {
		switch name := []string{"silver", "gold"}[rng.IntN(2)]; {
		case step == 12:
			c.cancel("silver")
			jobs["silver"] = c.run("silver", true)
		case rng.IntN(4) == 0:
			c.crash.Store(1 + rng.Int64N(300))
		case rng.IntN(3) == 0:
			if _, err := c.Jobs.Rescale(t.Context(), jobs[name], 1+rng.IntN(3)); err != nil {
				t.Logf("%s was not rescaled: %v", name, err) // it is restarting
			}
		}
		if c.change(rng); rng.IntN(2) == 0 {
			c.awaitCopy("silver")
		}
	}
	c.append(rng, 10)
	c.awaitCopy("silver")
	c.awaitCopy("gold")
	c.cancel("silver", "gold")
	return c
}

func (c *copyCluster) cancel(jobs ...dataflow.Pipeline) {
	for _, name := range jobs {
		rig.Check(c.t, c.Jobs.Cancel(c.t.Context(), c.Jobs.Live(name).ID))
		c.Eventually("the cancellation", func() bool { return c.Jobs.Live(name) == nil })
	}
}

func TestEachVersionEqualsTheInputThatItNames(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	for seed := range uint64(3) {
		c := churn(t, seed)
		for name, input := range map[string]string{"silver": "bronze", "gold": "silver"} {
			wrong, all := c.wrongVersions(name, input, 0)
			control, _ := c.wrongVersions(name, input, -1)
			if t.Logf("seed %d: %s has %d versions", seed, name, all); wrong > 0 || control == 0 {
				t.Errorf("seed %d: %d of %d versions of %s are wrong, and %d against the wrong input", seed, wrong, all, name, control)
			}
		}
		c.readBy([]string{testenv.Python(t)}, "delta-rs", "silver", "gold")
	}
}

func TestAQueryOfAppendsStopsAtADelete(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	c, rng := newCopyCluster(t, nil), rand.New(rand.NewPCG(1, 3))
	c.append(rng, 2000)
	id := c.run("appends", false)
	for range 12 {
		c.append(rng, 1500)
		c.awaitCopy("appends")
	}
	if wrong, all := c.wrongVersions("appends", "bronze", 0); wrong > 0 {
		t.Errorf("%d of %d versions are wrong", wrong, all)
	}
	c.readBy([]string{testenv.Python(t)}, "pyarrow", "appends")
	_, err := c.bronze.Delete(t.Context(), nil)
	c.Eventually("the failure", func() bool { return c.Jobs.Live("appends") == nil })
	job, jobErr := c.Jobs.Job(string(id))
	if rig.Check(t, errors.Join(err, jobErr)); !strings.Contains(job.Reason, "version 14 updates or deletes rows") {
		t.Errorf("the job is %s: %s", job.Phase, job.Reason)
	}
}

// The snapshot of the input takes a checkpoint for each file. No version of the view has only some of its rows.
func TestViewIsNeverHalfBuilt(t *testing.T) {
	t.Parallel()
	c, rng := newCopyCluster(t, nil), rand.New(rand.NewPCG(1, 1))
	for range 6 {
		c.append(rng, 10)
	}
	c.run("slow", false)
	c.awaitCopy("slow")
	table, err := deltalake.Open(t.Context(), c.store("slow"), deltalake.TableOptions{})
	rig.Check(t, err)
	for version := range table.Latest().Version() {
		s, err := table.At(t.Context(), version)
		rig.Check(t, err)
		if n := len(cluster.Rows(t, s)); n != 0 && n != 60 {
			t.Errorf("version %d has %d of 60 rows", version, n)
		}
	}
}
