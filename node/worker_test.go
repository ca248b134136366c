package node

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream"
)

// workedRows is how many rows the job of a worker's test makes.
const workedRows = 30_000

func brokenJob(g *stream.Graph) error {
	rows := stream.Read(g, "events", gen.Sequence(10, func(i int64) event { return event{Price: i} }))
	broken := stream.Map(rows, "broken", func(e event) event {
		if e.Price == 5 {
			os.Exit(7)
		}
		return e
	})
	stream.Write(broken, "totals", delta.Table("gold/totals"))
	return nil
}

// parentJob starts a child that outlives it and has its output.
func parentJob(g *stream.Graph) error {
	rows := stream.Read(g, "events", gen.Sequence(1_000_000, func(i int64) event { return event{Price: i} }, gen.Rate(1000)))
	parent := stream.Map(rows, "parent", func(e event) event {
		if e.Price == 5 {
			child := exec.Command("sleep", "300")
			child.Stdout, child.Stderr = os.Stdout, os.Stderr
			if err := child.Start(); err != nil {
				os.Exit(8)
			}
			if err := os.WriteFile(os.Getenv("WEIR_TEST_BORN"), nil, 0o644); err != nil {
				os.Exit(9)
			}
		}
		return e
	})
	stream.Write(parent, "totals", delta.Table("gold/totals"))
	return nil
}

// The test binary is the executable of a static pack when it is called as one.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && strings.HasPrefix(os.Args[1], "weir-") {
		if pids := os.Getenv("WEIR_TEST_PIDS"); pids != "" {
			f, err := os.OpenFile(pids, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
			if err == nil {
				fmt.Fprintln(f, os.Getpid())
			}
		}
		jobs := map[string]Build{"broken": brokenJob, "copy": copyJob, "span": spanJob, "talking": talkingJob, "parent": parentJob, "count": countJob}
		jobs["endless"] = endlessJob(workedRows)
		if err := RunJob(jobs[os.Getenv("WEIR_TEST_JOB")], os.Args[1:]); err != nil {
			fmt.Fprintln(os.Stderr, "weir:", err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// workerCommand runs workers as this test binary, with environment variables in the form NAME=VALUE.
func workerCommand(env ...string) func(string) ([]string, error) {
	return func(string) ([]string, error) {
		self, err := os.Executable()
		return slices.Concat([]string{"/usr/bin/env"}, env, []string{self}), err
	}
}

func startWorked(t *testing.T, env ...string) (*Cluster, string) {
	t.Helper()
	dir := t.TempDir()
	jobs := map[string]Build{"worked": endlessJob(workedRows), "broken": brokenJob, "parent": parentJob}
	c, err := Start(t.Context(), Options{Dir: dir, Log: testLog(t), Jobs: jobs, command: workerCommand(env...)})
	if err != nil {
		t.Fatal(err)
	}
	return c, dir
}

// A job in a worker process counts each row once though the process is killed, and
// leaves no process and no folder behind.
func TestWorkerIsKilled(t *testing.T) {
	testenv.QuickPart(t, "race", "random")
	c, dir := startWorked(t, "WEIR_TEST_JOB=endless")
	options := fsm.Options{Checkpoint: checkpoint.Options{Interval: 50 * time.Millisecond}}
	id, err := c.Run(t.Context(), RunRequest{Pack: "worked", Parallelism: 2, Options: options})
	if err != nil {
		t.Fatal(err)
	}
	const kills = 2
	for killed := range kills {
		testenv.Eventually(t, "a running job with checkpoints", func() bool {
			i := c.Jobs.Jobs()[0]
			e := i.Epochs
			return i.Restarts == killed && i.Phase == fsm.Running && len(e) > 0 && int(e[len(e)-1].Epoch) > 3*killed
		})
		pid := c.agent.Pid(id)
		if pid == 0 {
			t.Fatal("the job has no worker")
		}
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
	}
	drainAfter(t, c, workedRows)
	if i := c.Jobs.Jobs()[0]; i.Phase != fsm.Finished || i.Restarts != kills {
		t.Errorf("%s is %s after %d kills and %d restarts: %s", id, i.Phase, kills, i.Restarts, i.Reason)
	}
	if rows := tableRows(t, dir); rows != workedRows {
		t.Errorf("the table has %d rows, want %d", rows, workedRows)
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
	if pid := c.agent.Pid(id); pid != 0 {
		t.Errorf("worker %d is left", pid)
	}
	noFolders(t, dir)
}

// noFolders checks that no worker's local state is left.
func noFolders(t *testing.T, dir string) {
	t.Helper()
	left, err := filepath.Glob(filepath.Join(dir, "workers", "*"))
	if err != nil || len(left) > 0 {
		t.Errorf("local state of workers is left: %v %v", left, err)
	}
}

// A worker that ends by itself fails the job with how it ended.
func TestWorkerEnds(t *testing.T) {
	t.Parallel()
	c, _ := startWorked(t, "WEIR_TEST_JOB=broken")
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	_, err := c.Run(ctx, RunRequest{Pack: "broken", Options: fsm.Options{MaxRestarts: -1}})
	if err != nil {
		t.Fatal(err)
	}
	var last jobmanager.Info
	if err := c.Wait(ctx, 10*time.Millisecond, func(infos []jobmanager.Info) { last = infos[0] }); err != nil {
		t.Fatalf("%s (%s): %v", last.Phase, last.Reason, err)
	}
	if last.Phase != fsm.Failed || !strings.Contains(last.Reason, "the worker process ended: exit status 7") {
		t.Errorf("phase %s, reason %q", last.Phase, last.Reason)
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
}

// The death of a worker is noticed though a child of its job lives on and holds its
// output open.
func TestWorkerDiesBeforeItsChild(t *testing.T) {
	t.Parallel()
	born := filepath.Join(t.TempDir(), "born")
	c, dir := startWorked(t, "WEIR_TEST_JOB=parent", "WEIR_TEST_BORN="+born)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	id, err := c.Run(ctx, RunRequest{Pack: "parent", Options: fsm.Options{MaxRestarts: -1, Checkpoint: checkpoint.Options{Interval: 50 * time.Millisecond}}})
	if err != nil {
		t.Fatal(err)
	}
	group := 0 // of the worker and its child
	defer func() {
		if group != 0 {
			syscall.Kill(-group, syscall.SIGKILL)
		}
	}()
	var last jobmanager.Info
	for !last.Phase.Terminal() {
		if err := clock.Sleep(ctx, clock.Wall(), 10*time.Millisecond); err != nil {
			t.Fatalf("%s is %s (%s): %v", id, last.Phase, last.Reason, err)
		}
		last = c.Jobs.Jobs()[0]
		pid := c.agent.Pid(id)
		if _, err := os.Stat(born); err == nil && group == 0 && pid != 0 {
			group = pid
			if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
				t.Fatal(err)
			}
		}
	}
	if group == 0 || last.Phase != fsm.Failed || !strings.Contains(last.Reason, "the worker process ended: signal: killed") {
		t.Errorf("phase %s, reason %q", last.Phase, last.Reason)
	}
	if err := syscall.Kill(-group, 0); err != nil {
		t.Errorf("the child is gone, so nothing was tested: %v", err)
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
	noFolders(t, dir)
}

// A job spreads over task managers though it needs a process of its own on some of them, and
// counts each row once though one of those processes is killed.
func TestWorkersExchangeRows(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c, err := Start(t.Context(), Options{Dir: dir, Log: testLog(t), Slots: -1, Lease: time.Minute,
		TaskManagers: "127.0.0.1:0", Jobs: map[string]Build{"worked": endlessJob(workedRows)}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	pids := filepath.Join(dir, "pids")
	command := workerCommand("WEIR_TEST_JOB=endless", "WEIR_TEST_PIDS="+pids)
	for _, name := range []string{"a", "b"} {
		taskManagerWith(t, c, TaskManagerOptions{Name: name, Slots: 1, Jobs: c.opts.Jobs, command: command})
	}
	taskManager(t, c, "c", 1)
	testenv.Eventually(t, "three task managers", func() bool { _, all := c.Members(); return len(all) == 3 })
	if _, err := c.Run(t.Context(), RunRequest{Pack: "worked", Parallelism: 3, Options: fsm.Options{Checkpoint: checkpoint.Options{Interval: 50 * time.Millisecond}}}); err != nil {
		t.Fatal(err)
	}
	info := func() jobmanager.Info { return c.Jobs.Jobs()[0] }
	testenv.Eventually(t, "a checkpoint", func() bool { return len(info().Epochs) > 0 })
	b, err := os.ReadFile(pids)
	if err != nil {
		t.Fatal(err)
	}
	all := strings.Fields(string(b))
	if len(all) != 2 || info().Restarts != 0 {
		t.Fatalf("worker processes %v, %d restarts: %s", all, info().Restarts, info().Reason)
	}
	pid, err := strconv.Atoi(all[0])
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	drainAfter(t, c, workedRows)
	if i := info(); i.Phase != fsm.Finished || i.Restarts != 1 {
		t.Errorf("the job is %s after %d restarts: %s", i.Phase, i.Restarts, i.Reason)
	}
	if rows := tableRows(t, dir); rows != workedRows {
		t.Errorf("the table has %d rows, want %d", rows, workedRows)
	}
}
