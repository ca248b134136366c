package drive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	delta "github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/sqljob"
)

const (
	pollEvery = 100 * time.Millisecond
	// maxRestarts is after how many restarts without a checkpoint the wait for a rebuild ends.
	maxRestarts = 5
)

func (d Driver) startRebuild(ctx context.Context, r api.Rebuild, req *api.JobRequest, dry bool) (started api.RebuildStarted, err error) {
	request := api.RebuildRequest{ID: r.ID, Tables: r.Tables, Upgrade: req, DryRun: dry, LoseHistory: d.LoseHistory}
	send := func() (err error) {
		started, err = d.client.RebuildTables(ctx, r.Name, request)
		return err
	}
	if req != nil { // an upload is lost with its leader
		err = send()
	} else {
		err = d.client.AcrossLeaders(ctx, send)
	}
	return started, err
}

// awaitRebuild waits until a job has replaced the tables that it rebuilds. The job does that whether or not anybody
// waits, at a checkpoint. This asks for checkpoints, at growing intervals, so that a short rebuild is over soon.
func (d Driver) awaitRebuild(ctx context.Context, started api.RebuildStarted) error {
	id, w := string(started.Job), rebuildWatch{ends: started.Ends, restarts: -1}
	for round, next := 0, 2; ; round++ {
		var j api.Job
		err := d.client.AcrossLeaders(ctx, func() (err error) {
			j, err = d.client.Job(ctx, id)
			return err
		})
		if err != nil {
			return fmt.Errorf("%w; the rebuild continues without this command", err)
		}
		if done, err := w.step(&j.JobInfo); done || err != nil {
			return err
		}
		if j.Phase == fsm.Running && !w.ends && (round >= next || w.published) {
			next = round + min(max(round/2, 2), 100)
			_, _ = d.client.TakeCheckpoint(ctx, id) // if it fails, the job takes another
		}
		if err := clock.Sleep(ctx, clock.Wall(), pollEvery); err != nil {
			return err
		}
	}
}

// A rebuildWatch tells from successive descriptions of a job whether its rebuild is over.
type rebuildWatch struct {
	ends      bool           // the job ends by itself
	published bool           // the job was seen without a staged sink
	newest    dataflow.Epoch // until then, the newest checkpoint
	restarts  int            // of the job when that was first seen
	inputs    InputWatch
}

func (w *rebuildWatch) step(j *jobmanager.Info) (done bool, err error) {
	var last fsm.EpochRecord
	if own := j.Own(); len(own) > 0 {
		last = own[len(own)-1]
	}
	stagesViews := sqljob.Rebuilding(&j.Plan.Graph) != nil
	switch {
	case j.Phase == fsm.Finished && last.Kind == checkpoint.Final && !stagesViews:
		return true, nil
	case j.Phase.Terminal():
		return false, fmt.Errorf("%s is %s before it has replaced its tables: %s", j.ID, j.Phase, firstLine(j.Reason))
	case w.published && slices.ContainsFunc(j.Epochs, func(e fsm.EpochRecord) bool { return e.Epoch > w.newest && e.Finished }):
		return true, nil // views are replaced by the first commit after their old nodes are gone
	case !w.published && (last.Epoch > w.newest || w.restarts < 0):
		w.newest, w.restarts = last.Epoch, j.Restarts
	case j.Restarts-w.restarts >= maxRestarts:
		return false, errors.New(string(j.ID) + " keeps failing, and its old tables stay until it runs: " + firstLine(j.Reason))
	}
	w.published = !w.ends && !stagesViews && !delta.Replaces(&j.Plan.Graph)
	return false, w.inputs.Check(j)
}
