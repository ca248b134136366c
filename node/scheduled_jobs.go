package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/node/projects"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/runner"
)

// This file runs the DAG tasks that are streaming jobs. Each try of a task tags its job with a unique mark, so that a
// new leader finds the job again and does not submit it twice.
//
// Unless the task is endless, its job is suspended with a checkpoint when it has read all that its sources have. The
// task's next run resumes from that checkpoint, so each run processes only new data, like Spark's Trigger.AvailableNow.

// taskJobManager is what the tasks of DAGs need of the job manager.
type taskJobManager interface {
	Jobs() []jobmanager.Info
	Submit(context.Context, jobmanager.Submission) (dataflow.JobID, error)
	Rest(context.Context, dataflow.JobID) error
	Cancel(context.Context, dataflow.JobID) error
}

// scheduledJobs implements runner.Jobs.
type scheduledJobs struct {
	jobs     taskJobManager
	packs    *packs.Library
	settings *projects.Settings
	log      *slog.Logger
	idle     *idleDetector

	submitter       func(by string) (token.Caller, error)
	buildSubmission func(ctx context.Context, r RunRequest, old *fsm.Job) (jobmanager.Submission, error)
}

// find returns the job with a mark, or nil.
func (s scheduledJobs) find(mark string) *jobmanager.Info {
	for _, j := range s.jobs.Jobs() {
		if j.Mark == mark {
			return &j
		}
	}
	return nil
}

// Submit implements runner.Jobs. It submits the job with the current rights of the user by, unless a job with the mark
// already exists.
func (s scheduledJobs) Submit(ctx context.Context, by, mark, name string, j schedule.Job) error {
	if s.find(mark) != nil {
		return nil
	}
	path := j.Pack
	if s.packs.Linked[path] == nil {
		var err error
		if path, err = s.packs.Find(path); err != nil {
			return err
		}
	}
	who, err := s.submitter(by)
	if err != nil {
		return err
	}
	settings, err := s.settings.ConnectionsOfDAG(ctx, runner.DAGOf(mark))
	if err != nil {
		return err
	}
	req := RunRequest{Pack: path, Name: name, Params: j.Parameters, Settings: settings, Fresh: j.Fresh}
	req.Parallelism, req.Options.Autoscale = j.Parallelism, j.Autoscale
	sub, err := s.buildSubmission(token.WithCaller(ctx, who), req, nil)
	if err != nil {
		return err
	}
	sub.Mark, sub.UntilIdle = mark, !j.Endless
	if _, err = s.jobs.Submit(ctx, sub); errors.As(err, new(*fsm.DrainedError)) {
		return errors.New("the last run read its sources to their end for good: let them wait for more (watch: 10s for the files of a flow), so that each run reads what is new, or say fresh: true to read all of it in each run")
	}
	return err
}

// State implements runner.Jobs. It reports whether the job has ended, and with which error. It first suspends a job
// that has become idle.
func (s scheduledJobs) State(ctx context.Context, mark string, endless bool) (over bool, err error) {
	j := s.find(mark)
	// A job that is rebuilding a table still has work to do, even if its sources have no lag.
	if j != nil && !endless && sqljob.Rebuilding(&j.Plan.Graph) == nil && !j.Unsettled() &&
		s.idle.isIdle(j, clock.Wall().Monotonic()) {
		if err := s.jobs.Rest(ctx, j.ID); err != nil && ctx.Err() == nil {
			s.log.Warn("the job of a task goes on", "job", j.ID, "err", err)
		}
		j = s.find(mark)
	}
	switch {
	case j == nil:
		return true, errors.New("the job is not remembered any more: raise --keep-jobs")
	case j.Phase == fsm.Finished:
		return true, nil
	case j.Phase.Terminal():
		return true, fmt.Errorf("%s is %s: %s", j.ID, j.Phase, j.Reason)
	}
	return false, nil
}

// Cancel implements runner.Jobs.
func (s scheduledJobs) Cancel(ctx context.Context, mark string) {
	j := s.find(mark)
	if j != nil && !j.Phase.Terminal() {
		if err := s.jobs.Cancel(ctx, j.ID); err != nil {
			s.log.Warn("the job of a task goes on", "job", j.ID, "err", err)
		}
	}
}

// An idleDetector finds the jobs that have read all available input. It compares successive polls.
type idleDetector struct {
	mu    sync.Mutex
	rows  map[dataflow.JobID]int64         // the rows read at the last poll, for jobs that had no lag then
	since map[dataflow.JobID]time.Duration // when that count was first seen
}

func newIdleDetector() *idleDetector {
	return &idleDetector{rows: map[dataflow.JobID]int64{}, since: map[dataflow.JobID]time.Duration{}}
}

// watermarkWait is how long the windows of an idle job may wait for the watermark of a split without data, such as an
// empty partition. It is longer than the minute after which flows ignore such a split.
const watermarkWait = 90 * time.Second

// isIdle reports whether a job had no lag at this call and the previous one, and has read no row in between. A job
// whose windows still wait for a first watermark is idle only after watermarkWait.
func (i *idleDetector) isIdle(j *jobmanager.Info, now time.Duration) bool {
	rows, idle, awaitsWatermark := int64(0), j.Phase == fsm.Running, false
	for _, op := range j.Plan.Graph.Operators {
		if op.Kind != dataflow.KindSource {
			continue
		}
		at := slices.IndexFunc(j.Operators, func(o jobmanager.OperatorInfo) bool { return o.Operator == op.Name })
		// A source of constant rows that has ended never reports a lag.
		if at >= 0 && sqljob.EmittedConstants(&op, j.Operators[at].Watermark) {
			continue
		}
		// NextRound is the part of the lag that the source may read only after a later checkpoint.
		if at < 0 || !j.Operators[at].LagKnown || j.Operators[at].Lag > j.Hints.NextRound[op.Name] {
			idle = false
			break
		}
		rows += j.Operators[at].Out
		awaitsWatermark = awaitsWatermark || j.Operators[at].Out > 0 && j.Operators[at].Watermark == dataflow.MinTime
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	before, wasIdle := i.rows[j.ID]
	delete(i.rows, j.ID)
	if idle {
		i.rows[j.ID] = rows
	}
	if !idle || !wasIdle || before != rows {
		i.since[j.ID] = now
		return false
	}
	windows := slices.ContainsFunc(j.Plan.Graph.Operators, func(o dataflow.Operator) bool { return o.Window != "" })
	if awaitsWatermark && windows && now-i.since[j.ID] < watermarkWait {
		return false
	}
	delete(i.since, j.ID)
	return true
}
