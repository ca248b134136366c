package main

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/web"
)

// A job is restored without its file, with its state, its options and its parallelism.
func TestRestore(t *testing.T) {
	t.Parallel()
	f, c := newIDFlow(t), startGuarded(t, node.Options{})
	c.ok("run", f.file, "-d", "-p", "2", "--max-restarts", "7")
	rig.Check(t, os.Remove(f.file))
	f.feed(c, 1, 10)
	if _, err := web.Client(c.api).WithToken(c.keeper.Secret).RestoreJob(t.Context(), "ids", api.RestoreRequest{}); !errors.Is(err, api.Conflict) {
		t.Errorf("restoring a running job: %v, want a conflict", err)
	}
	restored := func(parallelism, last int, flags ...string) {
		t.Helper()
		c.ok(append([]string{"restore", "ids", "-d"}, flags...)...)
		rows, j := f.feed(c, last-15, last), c.Jobs.Live("ids")
		if got := j.Plan.Chains[len(j.Plan.Chains)-1].Parallelism; rows != last || got != parallelism || j.Options.MaxRestarts != 7 {
			t.Errorf("%d rows at parallelism %d with %+v, want %d at %d", rows, got, j.Options, last, parallelism)
		}
	}
	c.ok("stop", "ids")
	c.refuses("needs the role submitter", "restore", "ids", c.as(token.Operator))
	c.refuses("there is no savepoint", "restore", "ids", "--from", "pipelines/ids/none")
	restored(2, 20)
	restored(3, 30, "--from", c.ok("stop", "ids", "--to", t.TempDir()), "-p", "3")

	other := newIDFlow(t)
	c.ok("run", other.file, "--name", "other")
	c.ok("checkpoint", "other")
	c.ok("cancel", "other", "--delete-checkpoints")
	c.refuses("the checkpoints of other are deleted", "restore", "other")
}

// A cancelled job that starts again repeats no output. Without its checkpoints, it starts only if the user says so.
func TestCancelThenRunRepeatsNothing(t *testing.T) {
	t.Parallel()
	c, f := startGuarded(t, node.Options{}), newIDFlow(t)
	c.ok("run", f.file, "-d")
	f.feed(c, 1, 5)
	c.ok("cancel", "ids")
	c.ok("run", f.file, "-d")
	f.feed(c, 6, 8)
	c.ok("cancel", "ids")
	if rows := bytes.Count(f.output(t), []byte("\n")); rows != 8 {
		t.Errorf("the output has %d rows, want 8", rows)
	}

	c.ok("cancel", "ids", "--delete-checkpoints")
	if left := must(c.Jobs.Job("ids")).Epochs; len(left) > 0 {
		t.Errorf("these checkpoints are left: %+v", left)
	}
	c.refuses("would write all its output again", "run", f.file, "-d")
	c.ok("run", f.file, "-d", "--fresh")
}

// A Go job is restored, and so is an SQL job whose plan was derived from an earlier version.
func TestRestoreGoAndSQLJobs(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	r := newRebuildRig(t)
	r.submit("shop", fsm.Restart{})
	r.holds("by_go", 20)
	r.run("total.sql", "CREATE MATERIALIZED VIEW total AS SELECT sum(n) AS n FROM by_go;", "total", 20)
	r.run("total.sql", "CREATE MATERIALIZED VIEW total AS SELECT sum(2 * n) AS n FROM by_go;", "total", 40)
	for _, job := range []string{"shop", "total"} {
		r.says("", "stop", job)
		r.says("job-", "restore", job)
	}
	r.add(5)
	r.holds("total", 50)
	r.is("by_go", 25, 25)
}
