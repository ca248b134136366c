package queries

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/taskmanager/pack"
)

// This file keeps an SQL job running when a part of it fails during a rebuild. The old query of a view and its new
// (staged) query run in the same job, so a failure of either stops the other, and all other outputs too.
//
// The failure names an operator, and the side that depends on that operator is removed from the plan. If it is a new
// query, the rebuild is abandoned and the old views stay. If it is an old query, its view is no longer updated until
// the new one replaces it. In both cases the other outputs keep their state.

const (
	// restartsBeforeRepair is the number of consecutive restarts after which a failure no longer counts as transient.
	restartsBeforeRepair = 3
	// autoResumeWindow keeps a new leader from starting jobs that failed long ago.
	autoResumeWindow = time.Hour
)

// mayAutoResume reports whether a failed job may be resumed without a user. It must have failed recently, and must be
// meant to run indefinitely: not until it is idle, not under a client's lease, and not draining.
func mayAutoResume(j *fsm.Job) bool {
	return j.Phase == fsm.Failed && !j.UntilIdle && j.Options.Lease == 0 && !j.Drain &&
		clock.Wall().Now().Sub(time.UnixMicro(j.Changed)) < autoResumeWindow
}

// repair upgrades a job that keeps failing to a plan without the failing side: its staged outputs, or its old queries.
func (s *rebuilder) repair(ctx context.Context) (result stepResult, err error) {
	if s.job.Phase.Terminal() {
		result = stepsDone
	}
	defer func() {
		// After an error the count is kept. Otherwise the retry would wait for further restarts, whose delays grow.
		if err == nil {
			s.failures = sqljob.FailureCount{}
		}
	}()
	blame := sqljob.BlameFor(&s.job.Graph, s.job.Reason)
	// A job that started from scratch or from a savepoint and failed before its first checkpoint has nothing to resume
	// from.
	if !blame.Curable() || s.job.Phase.Terminal() && s.job.Elsewhere() && s.info.Own() == nil {
		return result, nil
	}
	job, err := s.q.Open(ctx, s.job.PackHash)
	abandoned := ""
	switch {
	case job == nil:
	case !blame.Staged:
		job, err = job.WithoutOld(blame.Old)
	default:
		job, err = job.Abandon()
		views := strings.Join(sqljob.Rebuilding(&s.job.Graph), ", ")
		abandoned = fmt.Sprintf("the rebuild of %s keeps failing: %s", views, blame.Cause)
	}
	if err != nil || job == nil || pack.Sum(job.Text()) == s.job.PackHash {
		return result, err
	}
	if blame.Staged {
		s.q.Log.Error("the job goes back to its old views", "job", s.job.ID, "reason", abandoned)
	} else {
		s.q.Log.Warn("old queries fail, and stop until their views are replaced", "job", s.job.ID, "views", blame.Old)
	}
	return result, s.upgrade(ctx, func(sub *jobmanager.Submission) error {
		sub.Abandoned = abandoned
		if err := s.q.withPlan(ctx, sub, job); err != nil {
			return err
		}
		// The rows of an abandoned rebuild are discarded anyway.
		sub.LoseOutput = blame.Staged || sqljob.RecomputesRemoved(&s.job.Graph, &sub.Graph)
		return s.q.KeepReplacing(ctx, sub, "")
	})
}

// brokenViews returns the views on which the last job of a pipeline has failed since the checkpoint from, which may be
// nil. A failure that also affects a staged output does not count against the old views.
func (q *Planner) brokenViews(p dataflow.Pipeline, from *checkpoint.Manifest) []string {
	j := q.Jobs.Last(p)
	if j == nil || len(j.Failures) == 0 {
		return nil
	}
	last := j.Failures[len(j.Failures)-1]
	blame := sqljob.BlameFor(&j.Graph, last.Reason)
	if j.Reason == "" || blame.Staged || from != nil && from.TimeMicros > last.Last {
		return nil
	}
	return blame.Views
}

// dropOldQueries removes the old queries from a submission that task managers have refused because of them, for example
// because a column of their input is gone. It reports whether the plan has changed.
func (q *Planner) dropOldQueries(ctx context.Context, s *jobmanager.Submission, refusal string) bool {
	old, before := sqljob.BlameFor(&s.Graph, refusal).Old, s.PackHash
	if old == nil {
		return false
	}
	job, err := q.Open(ctx, s.PackHash)
	if job != nil {
		job, err = job.WithoutOld(old)
	}
	s.SkipState = true
	return job != nil && err == nil && q.withPlan(ctx, s, job) == nil && q.KeepReplacing(ctx, s, "") == nil &&
		q.Cover(ctx, s, "") == nil && s.PackHash != before
}

// SubmitUpgrade submits an upgrade that may stage views. It retries if the job that it replaces has just failed, or if
// dropping an old query may cure the refusal. Each retry removes one such cause, so the loop ends.
func (q *Planner) SubmitUpgrade(ctx context.Context, s jobmanager.Submission) (dataflow.JobID, error) {
	for {
		id, err := q.Jobs.Submit(ctx, s)
		if err == nil {
			return id, nil
		}
		last := q.Jobs.Last(s.Pipeline)
		// The job has failed meanwhile, so it is resumed instead of replaced.
		if last != nil && last.ID == s.Replaces && q.MayUpgradeFailed(ctx, last) {
			s.Replaces = ""
		} else if !q.dropOldQueries(ctx, &s, err.Error()) {
			return id, err
		}
	}
}

// PreviewUpgrade previews what SubmitUpgrade would do.
func (q *Planner) PreviewUpgrade(
	ctx context.Context, s jobmanager.Submission, id dataflow.JobID,
) (*jobmanager.Preview, error) {
	for {
		p, err := q.Jobs.Preview(ctx, s, id)
		if err != nil || !q.dropOldQueries(ctx, &s, p.Refused) {
			return p, err
		}
	}
}

// MayUpgradeFailed reports whether a job is an SQL job that has failed, and that an upgrade resumes as a new job.
func (q *Planner) MayUpgradeFailed(ctx context.Context, j *fsm.Job) bool {
	if j == nil || j.Phase != fsm.Failed {
		return false
	}
	info, err := q.Jobs.Job(string(j.ID))
	job, _ := q.Open(ctx, j.PackHash)
	return err == nil && job != nil && (!j.Elsewhere() || info.Own() != nil)
}

// completeUpgrade sets the remaining flags in the submission of an SQL job that takes over state. It needs the
// submission's graph.
func (q *Planner) completeUpgrade(ctx context.Context, s *jobmanager.Submission, from *checkpoint.Manifest) error {
	last := q.Jobs.Last(s.Pipeline)
	changed := last == nil || last.MergesSources || last.PackHash != s.PackHash
	s.Abandoned, s.MergesSources = "", changed && readsTwice(&s.Graph)
	if s.Replaces != "" && last != nil && from != nil && from.Pack != last.PackHash {
		// The job has no checkpoint of its own plan yet, so from still has the state that the previous upgrade gave up.
		s.SkipState = s.SkipState || last.SkipState
	}
	s.RecomputesRemoved = s.Replaces != "" && last != nil && sqljob.RecomputesRemoved(&last.Graph, &s.Graph)
	// Without a checkpoint the live graph decides, because the job's first checkpoint may complete meanwhile.
	recomputes := s.RecomputesRemoved
	if from != nil {
		recomputes = sqljob.RecomputesRemoved(&from.Plan.Graph, &s.Graph)
	}
	if recomputes && s.Restore == "" {
		s.LoseOutput = true // a failing query may never commit its last checkpoint
	}
	isStaged := func(op dataflow.Operator) bool { return sqljob.IsStaged(&op) }
	if !slices.ContainsFunc(s.Graph.Operators, isStaged) || !q.Datasets.InputsEnd(&s.Graph) {
		return nil
	}
	// A bounded job would end before the leader could publish its staged views. So they are published in the plan now,
	// and replace the old rows by themselves.
	if err := q.withoutOldViews(ctx, s); err != nil || !slices.ContainsFunc(s.Graph.Operators, isStaged) {
		return err
	}
	return fmt.Errorf("all inputs of the job end, so it would finish before it has replaced %s: run it with --fresh%s",
		sqljob.Rebuilding(&s.Graph)[0], spec.FreshLoses)
}
