package drive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	delta "github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/sqljob"
)

const (
	pollEvery = 100 * time.Millisecond
	// maxRestarts is after how many restarts in a row the wait for a rebuild ends.
	maxRestarts = 5
	// repairPolls is how much longer it lasts if the leader may take the failing nodes out of the job.
	repairPolls = 150
)

func (d Driver) startRebuild(ctx context.Context, r api.Rebuild, req *api.JobRequest, dry bool) (started api.RebuildStarted, err error) {
	request := api.RebuildRequest{ID: r.ID, Tables: r.Tables, Upgrade: req, DryRun: dry, LoseHistory: d.LoseHistory}
	request.Since = r.Since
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

// Await waits until a job has replaced the tables that it rebuilds, and shows its progress. ends says that it has to
// finish for that. The job does it whether or not anybody waits, at a checkpoint. Await asks for checkpoints, at
// growing intervals, so that a short rebuild is over soon.
func (d Driver) Await(ctx context.Context, id dataflow.JobID, tables string, ends bool) error {
	var latest atomic.Pointer[model.RebuildProgress]
	text := func(time.Duration) string {
		if p := latest.Load(); p != nil {
			return "updating " + tables + ": " + p.Text
		}
		return "updating " + tables
	}
	return d.showing(text, func() error {
		name, w := string(id), rebuildWatch{ends: ends}
		var asking errgroup.Group // in the background, because a checkpoint may take as long as the rebuild
		asking.SetLimit(1)
		defer asking.Wait() // none fails
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		for round, next := 0, 2; ; round++ {
			var j api.Job
			err := d.client.AcrossLeaders(ctx, func() (err error) {
				j, err = d.client.Job(api.WithCredentials(ctx), name)
				return err
			})
			if err != nil {
				return fmt.Errorf("%w; the rebuild continues without this command", err)
			}
			latest.Store(j.Rebuild)
			name = string(j.Pipeline) // the leader resumes a failed job under another id
			if round > 0 && j.Reason != w.reason && j.Reason != "" {
				d.say("%s has failed: %s", j.Pipeline, cmp.Or(sqljob.BlameFor(&j.Plan.Graph, j.Reason).Cause, firstLine(j.Reason)))
			}
			wasPublished := w.published
			if done, err := w.step(&j.JobInfo); done || err != nil {
				return err
			}
			if w.published && !wasPublished {
				round, next = 0, 0
			}
			take := func() error {
				_, _ = d.client.TakeCheckpoint(ctx, string(j.ID)) // if it fails, another follows
				return nil
			}
			if j.Phase == fsm.Running && !w.ends && round >= next && asking.TryGo(take) {
				next = round + min(max(round/2, 2), 100)
			}
			if err := clock.Sleep(ctx, clock.Wall(), pollEvery); err != nil {
				return err
			}
		}
	})
}

// A rebuildWatch tells from successive descriptions of a job whether its rebuild is over.
type rebuildWatch struct {
	ends      bool           // the job ends by itself
	published bool           // the job was seen without a staged sink
	staged    dataflow.Epoch // the newest checkpoint until then

	reason   string
	failures sqljob.FailureCount
	hopeless int // descriptions in a row in which it has failed, or keeps failing
	inputs   inputWatch
}

func isDrained(j *jobmanager.Info) bool {
	own := j.Own()
	return j.Phase == fsm.Finished && len(own) > 0 && own[len(own)-1].Kind == checkpoint.Final
}

// hasStagedRows reports whether a view is not known to show its job's rows. A new leader knows that of none at first.
func hasStagedRows(j *jobmanager.Info) bool {
	return slices.ContainsFunc(j.Plan.Graph.Operators, func(op dataflow.Operator) bool {
		result, known := j.Sinks[op.Name]
		return op.Connector != nil && op.Connector.Kind == view.Kind && (!known || progress.IsStaged(result))
	})
}

func (w *rebuildWatch) step(j *jobmanager.Info) (done bool, err error) {
	newest := j.After
	if own := j.Own(); len(own) > 0 {
		newest = own[len(own)-1].Epoch
	}
	w.reason = j.Reason
	if !w.published {
		w.staged = newest
	}
	g := &j.Plan.Graph
	stagesViews := sqljob.Rebuilding(g) != nil
	w.published = !w.ends && !stagesViews && !delta.Replaces(g)
	committed := slices.ContainsFunc(j.Epochs, func(e fsm.EpochRecord) bool { return e.Epoch > w.staged && e.Finished })
	w.hopeless++
	if !j.Phase.Terminal() && w.failures.Observe(j) < maxRestarts {
		w.hopeless = 0
	}
	switch {
	case j.Abandoned != "":
		return false, fmt.Errorf("%s; the old rows stay, and %s runs without the change: correct the cause, and run the "+
			"command again", j.Abandoned, j.Pipeline)
	case isDrained(j) && !stagesViews:
		return true, nil
	case w.hopeless == 0:
		return w.published && committed && !hasStagedRows(j), w.inputs.check(j)
	case w.hopeless < repairPolls && sqljob.BlameFor(g, j.Reason).Curable():
		return false, nil
	case j.Phase.Terminal():
		return false, fmt.Errorf("%s is %s before it has replaced its tables: %s", j.ID, j.Phase, firstLine(j.Reason))
	}
	return false, fmt.Errorf("%s keeps failing, and its old tables stay until it runs: %s", j.ID, firstLine(j.Reason))
}
