package jobs

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/test/rig"
)

// A lake is the folder of a cluster, with its tables and the pack of one job.
type lake struct {
	t   testing.TB
	dir string
}

func newLake(t testing.TB) *lake { return &lake{t, t.TempDir()} }

func (l *lake) store(table string) deltalake.Store {
	return deltalake.NewFolderStore(filepath.Join(l.dir, "lake", table))
}

func (l *lake) open(table string) *deltalake.Table {
	l.t.Helper()
	t, err := deltalake.Open(l.t.Context(), l.store(table), deltalake.TableOptions{})
	rig.Check(l.t, err)
	return t
}

// rows returns the sorted rows of a version of a table.
func (l *lake) rows(s *deltalake.Snapshot) (all []string) {
	l.t.Helper()
	for b, err := range s.Scan(l.t.Context(), deltalake.ScanOptions{}) {
		rig.Check(l.t, err)
		for i := range b.Len {
			all = append(all, lineAt(b, i))
		}
	}
	slices.Sort(all)
	return all
}

func packIn(dir string) string { return filepath.Join(dir, "views.wj") }

// build makes the pack of an SQL file.
func (l *lake) build(text string) *sqljob.Job {
	l.t.Helper()
	root := func(context.Context) (string, error) { return filepath.Join(l.dir, "lake"), nil }
	job, err := sqljob.Compile(l.t.Context(), "views.sql", []byte(text), sqljob.Options{Connectors: builtin.Connectors(), Lake: root, Dialect: "spark"})
	rig.Check(l.t, err)
	rig.Check(l.t, jobfile.Pack(job, packIn(l.dir), ""))
	return job
}

// A run is the job from its last checkpoint until it has committed all that its inputs have.
type run struct {
	Dir         string
	Parallelism int
	Bounded     bool          // the inputs end, so that all windows close; such a job runs only once
	KillAfter   time.Duration // since the job is running; 0: never
	Bulk        string        // the value of failpoint.EnvBulk
}

func (r run) run(ctx context.Context) error {
	c, err := node.Start(ctx, node.Options{Dir: r.Dir, CheckpointInterval: 200 * time.Millisecond})
	if err != nil {
		return err
	}
	defer c.Close()
	if c.Jobs.Live("views") == nil {
		request := node.RunRequest{Pack: packIn(r.Dir), Parallelism: r.Parallelism, KeyGroups: 8, Bounded: r.Bounded, Options: fsm.Options{MaxRestarts: -1}}
		if _, err := c.Run(ctx, request); err != nil {
			return err
		}
	}
	id := c.Jobs.Live("views").ID
	var last jobmanager.Info
	watching, running := context.WithCancel(ctx)
	defer running()
	err = c.Wait(watching, 5*time.Millisecond, func(all []jobmanager.Info) {
		last = all[slices.IndexFunc(all, func(i jobmanager.Info) bool { return i.ID == id })]
		if last.Phase == fsm.Running && r.KillAfter > 0 {
			clock.Wall().AfterFunc(r.KillAfter, func() { syscall.Kill(os.Getpid(), syscall.SIGKILL) })
			r.KillAfter = 0
		}
		if last.Phase == fsm.Running && !r.Bounded {
			running()
		}
	})
	switch {
	case watching.Err() != nil:
		return stopWhenCaughtUp(ctx, c, id)
	case err == nil && last.Phase != fsm.Finished:
		return fmt.Errorf("the job is %s: %s", last.Phase, last.Reason)
	}
	return err
}

// stopWhenCaughtUp takes checkpoints until the sources have nothing left to read.
func stopWhenCaughtUp(ctx context.Context, c *node.Cluster, id dataflow.JobID) error {
	for behind := true; behind; {
		ref, err := c.Jobs.Checkpoint(ctx, id, false)
		if err != nil {
			return err
		}
		at, err := c.Jobs.Source(ctx, "views", ref.Epoch)
		if err != nil {
			return err
		}
		if behind, err = isBehind(at.Manifest.Parts); err != nil {
			return err
		}
	}
	ref, err := c.Jobs.Stop(ctx, id, false)
	if err != nil {
		return err
	}
	return c.Jobs.AwaitCommit(ctx, "views", ref.Epoch)
}

func isBehind(parts []dataflow.Part) (bool, error) {
	for _, part := range parts {
		for _, h := range part.Commits {
			var p spi.Progress
			if h.Seq != spi.ProgressSeq {
				continue
			}
			if err := json.Unmarshal(h.Data, &p); err != nil || p.Operator != h.Sink && (!p.CaughtUp || p.Partial) {
				return true, err
			}
		}
	}
	return false, nil
}

// The test binary is also the process of a cluster, so that it can be killed.
func TestMain(m *testing.M) {
	text := os.Getenv("WEIR_VIEW_RUN")
	if text == "" {
		os.Exit(m.Run())
	}
	var r run
	err := json.Unmarshal([]byte(text), &r)
	if err == nil {
		err = r.run(context.Background())
	}
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

// run runs the job in a process of its own, and reports whether that was killed before the end.
func (l *lake) run(r run) (killed bool) {
	l.t.Helper()
	r.Dir = l.dir
	text, err := json.Marshal(r)
	rig.Check(l.t, err)
	child := exec.CommandContext(l.t.Context(), os.Args[0])
	child.Env = append(os.Environ(), "WEIR_VIEW_RUN="+string(text))
	if r.Bulk != "" {
		child.Env = append(child.Env, failpoint.EnvBulk+"="+r.Bulk)
	}
	out, err := child.CombinedOutput()
	if killed = r.KillAfter > 0 && child.ProcessState.ExitCode() == -1; err != nil && !killed {
		l.t.Fatalf("%v: %.2000s", err, out)
	}
	return killed
}

func viewName(i int) string { return "v" + strconv.Itoa(i) }
