package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/schedule/airflow/sdk"
	"github.com/weirstream/weir/taskmanager/pack/goplugin"
	"github.com/weirstream/weir/test/rig"
)

// A Cluster is a one-process cluster in all its restarts.
type Cluster struct {
	*node.Cluster
	Options node.Options // for the next Restart

	t     testing.TB
	close func() error
	lake  string // the folder behind a slow store
}

// Start starts a cluster. Options.Dir is a new folder by default. rig.SlowStore applies to the default stores.
func Start(t testing.TB, o node.Options) *Cluster {
	t.Helper()
	if o.Dir == "" {
		o.Dir = t.TempDir()
	}
	c := &Cluster{Options: o, t: t}
	if m := rig.SlowStore(t); m != nil && o.Checkpoints == "" && o.Lake == "" {
		c.lake = filepath.Join(o.Dir, "lake")
		c.Options.Lake = rig.ServeFolder(t, m, c.lake)
		c.Options.Checkpoints = rig.ServeFolder(t, m, filepath.Join(o.Dir, "checkpoints"))
	}
	c.start()
	t.Cleanup(c.Stop)
	return c
}

func (c *Cluster) start() {
	c.t.Helper()
	goplugin.Enable()
	c.Options.UnpackAirflow = sdk.Unpack
	started, err := node.Start(c.t.Context(), c.Options)
	rig.Check(c.t, err)
	c.Cluster, c.close = started, sync.OnceValue(started.Close)
}

// Close closes the cluster without a checkpoint, unless it is closed already.
func (c *Cluster) Close() error { return c.close() }

// Stop is a Close that must succeed.
func (c *Cluster) Stop() {
	c.t.Helper()
	rig.Check(c.t, c.Close())
}

// Restart stops the cluster and starts it again. Its jobs continue from their last checkpoints.
func (c *Cluster) Restart() {
	c.t.Helper()
	c.Stop()
	c.start()
}

// Submit is a Run that must succeed.
func (c *Cluster) Submit(r node.RunRequest) dataflow.JobID {
	c.t.Helper()
	id, err := c.Run(c.t.Context(), r)
	rig.Check(c.t, err)
	return id
}

// Job returns the status of a job.
func (c *Cluster) Job(id dataflow.JobID) jobmanager.Info {
	c.t.Helper()
	info, err := c.Jobs.Job(string(id))
	rig.Check(c.t, err)
	return info
}

// Eventually is testenv.Eventually with the status of all jobs in its failure.
func (c *Cluster) Eventually(what string, holds func() bool) {
	c.t.Helper()
	testenv.Within(c.t, testenv.Patience, what, func() error {
		if holds() {
			return nil
		}
		return statusError{c}
	})
}

// A statusError asks for the jobs only when it is printed.
type statusError struct{ c *Cluster }

func (e statusError) Error() (text string) {
	for _, j := range e.c.Jobs.Jobs() {
		text += "\n" + status(j)
	}
	return text
}

func status(j jobmanager.Info) string {
	return fmt.Sprintf("%s is %s after %d restarts: %s %s", j.Pipeline, j.Phase, j.Restarts, j.Reason, j.Trouble)
}

// AwaitPhase waits until a job is in one of some phases. It fails the test if the job ends in another.
func (c *Cluster) AwaitPhase(id dataflow.JobID, phases ...fsm.Phase) (job jobmanager.Info) {
	c.t.Helper()
	c.Eventually(fmt.Sprint("the phase ", phases), func() bool {
		job = c.Job(id)
		return job.Phase.Terminal() || slices.Contains(phases, job.Phase)
	})
	if !slices.Contains(phases, job.Phase) {
		c.t.Fatalf("want the phase %v, but %s", phases, status(job))
	}
	return job
}

// TryToEnd runs a job until it finishes. It returns an error as soon as the job is refused, restarts or fails.
func (c *Cluster) TryToEnd(r node.RunRequest) error {
	c.t.Helper()
	id, err := c.Run(c.t.Context(), r)
	if err != nil {
		return err
	}
	job := c.AwaitPhase(id, fsm.Finished, fsm.Restarting, fsm.Failed)
	if job.Phase != fsm.Finished || job.Restarts > 0 {
		return errors.New(status(job))
	}
	return nil
}

// RunToEnd is a TryToEnd that must succeed.
func (c *Cluster) RunToEnd(r node.RunRequest) {
	c.t.Helper()
	rig.Check(c.t, c.TryToEnd(r))
}

// Checkpoint takes a checkpoint of a running job, and waits until its sinks have committed.
func (c *Cluster) Checkpoint(id dataflow.JobID) {
	c.t.Helper()
	ref, err := c.Jobs.Checkpoint(c.t.Context(), id, false)
	rig.Check(c.t, err)
	rig.Check(c.t, c.Jobs.AwaitCommit(c.t.Context(), c.Job(id).Pipeline, ref.Epoch))
}

// Table returns the newest version of the table at a path of the lake, or nil. The lake must be a folder.
func (c *Cluster) Table(path string) *deltalake.Snapshot {
	c.t.Helper()
	lake, err := c.Lake()
	rig.Check(c.t, err)
	store := deltalake.NewFolderStore(filepath.Join(cmp.Or(c.lake, lake), path))
	table, err := deltalake.Open(c.t.Context(), store, deltalake.TableOptions{})
	if errors.Is(err, deltalake.ErrNotFound) {
		return nil
	}
	rig.Check(c.t, err)
	return table.Latest()
}

// Rows returns the sorted rows of a version of a table, as record.Row prints them.
func Rows(t testing.TB, s *deltalake.Snapshot) (rows []string) {
	t.Helper()
	if s == nil {
		t.Fatal("the table does not exist")
	}
	for batch, err := range s.Scan(t.Context(), deltalake.ScanOptions{}) {
		rig.Check(t, err)
		for _, row := range record.All(batch) {
			rows = append(rows, row.String())
		}
	}
	slices.Sort(rows)
	return rows
}
