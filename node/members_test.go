package node

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/test/rig"
)

// taskManager starts one that joins the cluster, and returns what kills it.
func taskManager(t *testing.T, c *Cluster, name string, slots int) (kill func()) {
	t.Helper()
	return taskManagerWith(t, c, TaskManagerOptions{Name: name, Slots: slots, Jobs: c.opts.Jobs})
}

func taskManagerWith(t *testing.T, c *Cluster, o TaskManagerOptions) (kill func()) {
	t.Helper()
	o.JobManager, _ = c.Members()
	o.Dir, o.Log = t.TempDir(), c.opts.Log.With("tm", o.Name)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- RunTaskManager(ctx, o) }()
	var once bool
	kill = func() {
		if !once {
			once = true
			cancel()
			if err := <-done; err != nil {
				t.Errorf("task manager %s: %v", o.Name, err)
			}
		}
	}
	t.Cleanup(kill)
	return kill
}

// steadyJob counts n events, 8,000 a second: it runs for as long as a test needs on any
// machine.
func steadyJob(n int64) Build {
	return func(g *stream.Graph) error {
		return counts(stream.Read(g, "events", gen.Sequence(n, func(i int64) event { return event{User: string(rune('a' + i%8)), Price: i} }, gen.Rate(8000), gen.Splits(4))))
	}
}

// endlessJob counts n events like steadyJob, and then drops all further ones. So it cannot end before a test has acted.
func endlessJob(n int64) Build {
	return func(g *stream.Graph) error {
		row := func(i int64) event { return event{User: string(rune('a' + i%8)), Price: i} }
		events := stream.Read(g, "events", gen.Sequence(gen.Forever, row, gen.Rate(8000), gen.Splits(4)))
		return counts(stream.Filter(events, "first", func(e event) bool { return e.Price < n }))
	}
}

// drainAfter ends an endlessJob once it has committed n rows and a new checkpoint.
func drainAfter(t *testing.T, c *Cluster, n int64) {
	t.Helper()
	id := c.Jobs.Jobs()[0].ID
	testenv.Eventually(t, "all rows", func() bool { return rowsIn(t, c.opts.Dir, "gold/totals") >= n })
	testenv.Within(t, testenv.Patience, "a checkpoint", func() error { // which shows that it has recovered
		_, err := c.Jobs.Checkpoint(t.Context(), id, false)
		return err
	})
	if _, err := c.Jobs.Stop(t.Context(), id, true); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the end", func() bool { return c.Jobs.Jobs()[0].Phase.Terminal() })
}

// A job over several task managers counts every event once, though one of them dies
// while it runs and another takes its place.
func TestTaskManagerIsLost(t *testing.T) {
	t.Parallel()
	const n = 20_000
	dir, log := t.TempDir(), testLog(t)
	c, err := Start(t.Context(), Options{Dir: dir, Log: log, Slots: -1, TaskManagers: "127.0.0.1:0",
		Jobs: map[string]Build{"count": endlessJob(n)}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}()
	request := RunRequest{Pack: "count", Parallelism: 4, Options: fsm.Options{Checkpoint: checkpoint.Options{Interval: 50 * time.Millisecond}}}
	impatient, cancel := context.WithCancel(t.Context()) // else it waits for those that may be coming
	cancel()
	if _, err := c.Run(impatient, request); err == nil || !strings.Contains(err.Error(), "the cluster has 0") {
		t.Fatalf("a job was taken though there is no task manager: %v", err)
	}
	taskManager(t, c, "a", 2)
	kill := taskManager(t, c, "b", 2)
	testenv.Eventually(t, "two task managers", func() bool { _, all := c.Members(); return len(all) == 2 })
	if _, err := c.Run(t.Context(), request); err != nil {
		t.Fatal(err)
	}
	info := func() jobmanager.Info { return c.Jobs.Jobs()[0] }
	testenv.Eventually(t, "a checkpoint", func() bool { return len(info().Epochs) > 1 })
	kill()
	taskManager(t, c, "c", 2)
	drainAfter(t, c, n)
	if i := info(); i.Phase != fsm.Finished || i.Restarts == 0 {
		t.Fatalf("the job is %s after %d restarts: %s", i.Phase, i.Restarts, i.Reason)
	}
	if rows := tableRows(t, dir); rows != n {
		t.Errorf("the table has %d rows, want %d", rows, n)
	}
}

// A job goes on as it is, in the same attempt, when its job manager dies and the next one
// comes within the lease of its task managers; one of them that died too makes it restart.
func TestNextJobManagerTakesOver(t *testing.T) {
	testenv.QuickPart(t, "race", "random")
	for _, lost := range []bool{false, true} {
		const n = 40_000
		dir, log := t.TempDir(), testLog(t)
		o := Options{Dir: dir, Log: log, Slots: -1, TaskManagers: rig.FreeAddress(t)}
		o.Jobs = map[string]Build{"count": endlessJob(n)}
		if !lost { // otherwise the next job manager waits it out
			o.Lease = time.Minute
		}
		c, err := Start(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		taskManager(t, c, "a", 2)
		kill := taskManager(t, c, "b", 2)
		testenv.Eventually(t, "two task managers", func() bool { _, all := c.Members(); return len(all) == 2 })
		if _, err := c.Run(t.Context(), RunRequest{Pack: "count", Parallelism: 4, Options: fsm.Options{Checkpoint: checkpoint.Options{Interval: 50 * time.Millisecond}}}); err != nil {
			t.Fatal(err)
		}
		info := func() jobmanager.Info { return c.Jobs.Jobs()[0] }
		testenv.Eventually(t, "a checkpoint", func() bool { return len(info().Epochs) > 1 })
		before := info()
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
		if lost {
			kill()
		}
		if c, err = Start(t.Context(), o); err != nil {
			t.Fatal(err)
		}
		if lost {
			taskManager(t, c, "c", 2)
		}
		testenv.Eventually(t, "a checkpoint of the next job manager", func() bool {
			epochs := info().Epochs // it loses old ones meanwhile
			return epochs[len(epochs)-1].Term > before.Epochs[0].Term
		})
		if now := info(); (now.Attempt != before.Attempt) != lost {
			t.Errorf("lost %v: attempt %d after %d: %s", lost, now.Attempt, before.Attempt, now.Reason)
		}
		drainAfter(t, c, n)
		if i := info(); i.Phase != fsm.Finished {
			t.Fatalf("the job is %s: %s", i.Phase, i.Reason)
		}
		if rows := tableRows(t, dir); rows != n {
			t.Errorf("lost %v: the table has %d rows, want %d", lost, rows, n)
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}
}

// A task manager that cannot start a job's code is left out while others have room, and is
// named to users when none has.
func TestTaskManagerCannotStartJob(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c, err := Start(t.Context(), Options{Dir: dir, Log: testLog(t), Slots: -1, TaskManagers: "127.0.0.1:0", Jobs: map[string]Build{"count": steadyJob(100)}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	taskManagerWith(t, c, TaskManagerOptions{Name: "lame", Slots: 2})
	kill := taskManager(t, c, "sound", 2)
	testenv.Eventually(t, "two task managers", func() bool { _, all := c.Members(); return len(all) == 2 })
	request := RunRequest{Pack: "count", Parallelism: 2}
	info := func(id dataflow.JobID) jobmanager.Info {
		i, err := c.Jobs.Job(string(id))
		if err != nil {
			t.Fatal(err)
		}
		return i
	}
	id, err := c.Run(t.Context(), request)
	if err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the end", func() bool { return info(id).Phase.Terminal() })
	if i := info(id); i.Phase != fsm.Finished || i.Restarts != 0 || len(i.Failures) != 1 || !strings.Contains(i.Failures[0].Reason, "lame.") {
		t.Errorf("the job is %s after %d restarts: %+v", i.Phase, i.Restarts, i.Failures)
	}
	kill()
	testenv.Eventually(t, "one task manager", func() bool { _, all := c.Members(); return len(all) == 1 })
	request.Name = "again"
	if id, err = c.Run(t.Context(), request); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the first failure", func() bool { return info(id).Reason != "" })
	if why := info(id).Reason; !strings.HasPrefix(why, "lame.") || !strings.Contains(why, "cannot start the job, and no other") || !strings.HasSuffix(why, "start another task manager") {
		t.Errorf("users read %q", why)
	}
}
