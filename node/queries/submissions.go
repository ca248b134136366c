package queries

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/connectors/delta/driver"
	topics "github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/project/sqljob"
)

// This file derives the submission of a job's next version from the job that runs, for a user's upgrade and for each
// step of a rebuild. It also swaps the plan of such a submission.
//
// Invariant: whatever an upgrade does not set is inherited from the old job: parameters, settings, parallelism and
// options. A Delta sink that is still replacing its table's rows must continue to do so after an upgrade, or it would
// append its input to the old rows (KeepReplacing).

// Inherit makes a submission the successor of a job, and fills in what the submission leaves unset from that job.
func Inherit(s *jobmanager.Submission, old *fsm.Job) error {
	if !old.Phase.Terminal() {
		s.Replaces = old.ID
	}
	params := map[string]string{}
	maps.Copy(params, old.Params)
	for _, name := range s.Forget {
		_, given := old.Params[name]
		if !given {
			return fmt.Errorf("%s was never given a parameter %q, so there is none to forget: weir info shows what it has", old.Pipeline, name)
		}
		delete(params, name)
	}
	maps.Copy(params, s.Params)
	s.Params = params
	if s.Settings == nil {
		s.Settings = old.Settings
	}
	if s.Parallelism == 0 { // an explicit parallelism turns autoscaling off
		s.Parallelism, s.Options.Autoscale = old.Parallelism(), cmp.Or(s.Options.Autoscale, old.Options.Autoscale)
	}
	s.Options = inheritOptions(s.Options, old.Options)
	return nil
}

// inheritOptions returns now, with its unset options taken from old.
func inheritOptions(now, old fsm.Options) fsm.Options {
	n, o := &now.Checkpoint, &old.Checkpoint
	n.Interval, n.Timeout = cmp.Or(n.Interval, o.Interval), cmp.Or(n.Timeout, o.Timeout)
	n.MinPause, n.Tolerable = cmp.Or(n.MinPause, o.MinPause), cmp.Or(n.Tolerable, o.Tolerable)
	n.MaxUnfinished, n.RepeatCommit = cmp.Or(n.MaxUnfinished, o.MaxUnfinished), cmp.Or(n.RepeatCommit, o.RepeatCommit)
	n.CommitTimeout = cmp.Or(n.CommitTimeout, o.CommitTimeout)
	now.Retain, now.MaxRestarts = cmp.Or(now.Retain, old.Retain), cmp.Or(now.MaxRestarts, old.MaxRestarts)
	now.Restart, now.Lease = cmp.Or(now.Restart, old.Restart), cmp.Or(now.Lease, old.Lease)
	now.RetainOnCancel = now.RetainOnCancel || old.RetainOnCancel
	return now
}

// continuation returns a submission that runs the same job again, without the temporary modes of a rebuild: its Delta
// sinks append, and its sources are not aligning.
func (q *Planner) continuation(ctx context.Context, j *fsm.Job) (s jobmanager.Submission, err error) {
	s.Pipeline, s.Pack, s.PackHash, s.Settings = j.Pipeline, j.Pack, j.PackHash, j.Settings
	if j.PackHash != "" {
		if s.Pack, err = q.Packs.PathOf(ctx, j); err != nil {
			return s, err
		}
	}
	s.Graph, s.Abandoned, s.MergesSources = j.Graph, j.Abandoned, j.MergesSources
	s.Graph.Operators = slices.Clone(j.Graph.Operators)
	for i, op := range s.Graph.Operators {
		s.Graph.Operators[i].AlignWith = nil
		if _, ok := driver.Replacing(&op); ok {
			s.Graph.Operators[i].Connector = driver.EndReplacing(*op.Connector)
		}
		setWindows(&s.Graph.Operators[i], "")
		setExpected(&s.Graph.Operators[i], "")
		if topics.Repeats(op.Connector) {
			s.Graph.Operators[i].Connector = topics.EndRepeating(*op.Connector)
		}
	}
	return s, Inherit(&s, j)
}

// withoutOldViews gives the submission of an SQL job the plan in which its rebuilt views have replaced the old ones.
func (q *Planner) withoutOldViews(ctx context.Context, s *jobmanager.Submission) error {
	s.SkipState = true
	return q.replan(ctx, s, (*sqljob.Job).Published)
}

// replan gives the submission of an SQL job a plan that is derived from the one that it has.
func (q *Planner) replan(
	ctx context.Context, s *jobmanager.Submission, derive func(*sqljob.Job) (*sqljob.Job, error),
) error {
	job, err := q.Open(ctx, s.PackHash)
	if err == nil {
		job, err = derive(job)
	}
	if err != nil {
		return err
	}
	return q.withPlan(ctx, s, job)
}

// SetPlan makes an SQL job the code of a submission, and checks its connectors for a checkpoint interval.
func (q *Planner) SetPlan(
	ctx context.Context, s *jobmanager.Submission, job *sqljob.Job, interval time.Duration, bounded bool,
) error {
	if err := q.storePack(ctx, s, job); err != nil {
		return err
	}
	if err := q.Packs.Describe(ctx, s); err != nil {
		return err
	}
	return q.CheckConnectors(s, interval, bounded)
}

// withPlan is SetPlan with the submission's own checkpoint interval.
func (q *Planner) withPlan(ctx context.Context, s *jobmanager.Submission, job *sqljob.Job) error {
	return q.SetPlan(ctx, s, job, s.Options.Checkpoint.Interval, false)
}

// KeepReplacing keeps the Delta sinks of a submission replacing their tables' rows if they did so in the job whose
// state it takes over. Otherwise they would append the rest of their input to the old rows.
func (q *Planner) KeepReplacing(ctx context.Context, s *jobmanager.Submission, restore string) error {
	if err := q.replaceInserted(ctx, s); err != nil {
		return err
	}
	before, err := q.graphBefore(ctx, s, restore)
	if before == nil {
		return err
	}
	for i, op := range s.Graph.Operators {
		was := before.Operator(op.Name)
		after, replacing := driver.Replacing(was)
		if replacing && datasets.TableOf(&op) == datasets.TableOf(was) && op.Connector.Kind == was.Connector.Kind {
			s.Graph.Operators[i].Connector = driver.StartReplacing(*op.Connector, after)
			watermark, known := driver.OldWatermark(was.Connector)
			if known {
				driver.SetOldWatermark(s.Graph.Operators[i].Connector, watermark)
			}
			column, since := driver.ReplacesSince(was.Connector)
			if column != "" { // the source has its part in its positions
				s.Graph.Operators[i].Connector = driver.ReplaceSince(*s.Graph.Operators[i].Connector, column, since)
			}
		}
		if expected := expectedOf(was); expected != "" && op.Connector != nil && op.Connector.Kind == was.Connector.Kind {
			setExpected(&s.Graph.Operators[i], expected)
		}
		// A job that is to end by itself cannot wait for windows.
		if windowsOf(was) != "" && datasets.TableOf(&op) == datasets.TableOf(was) && !s.UntilIdle {
			setWindows(&s.Graph.Operators[i], windowsOf(was))
		}
	}
	return nil
}

// graphBefore returns the graph of the job whose state a submission takes over, or nil.
func (q *Planner) graphBefore(ctx context.Context, s *jobmanager.Submission, restore string) (*dataflow.Graph, error) {
	if s.Fresh {
		return nil, nil
	}
	live := q.Jobs.Live(s.Pipeline)
	if live != nil {
		return &live.Graph, nil
	}
	// The job is taken over from another cluster, whose graph is in the pipeline's journal. An error is ignored here,
	// because it fails the submission later.
	if s.TakeOver && restore == "" {
		h, _ := q.Jobs.Journals().Pipeline(s.Pipeline).History(ctx)
		if h != nil && !h.Own && h.Job != nil {
			return &h.Job.Graph, nil
		}
	}
	from, err := q.StartOf(ctx, s, restore)
	if from == nil {
		return nil, err
	}
	return &from.Plan.Graph, nil
}

// authorizePlan gives a submission another plan, and returns an error unless the caller of ctx may run that plan.
func (q *Planner) authorizePlan(ctx context.Context, s *jobmanager.Submission, job *sqljob.Job) error {
	if err := q.withPlan(ctx, s, job); err != nil {
		return err
	}
	return q.MayTouch(ctx, s)
}
