package queries

import (
	"context"
	"errors"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/sqljob"
)

// This file has the rebuilder, the loop that finishes the rebuild of one job. It takes a step only when a committed
// checkpoint proves that the step is due, and only while it holds the pipeline's lock.

const (
	stepInterval     = 100 * time.Millisecond
	slowStepInterval = 2 * time.Second // after an error, and while only a merge is left
)

// A rebuilder takes one job through the steps of a rebuild. Each step is an upgrade, which follows from the job's
// stored graph and its newest committed checkpoint:
//
//   - Delta sinks that have replaced the rows of their tables become ordinary ones.
//   - When the staged outputs have caught up, their sources are aligned with those of the same inputs.
//   - The old outputs are removed, and sources with equal positions are merged.
//
// rebuild_failures.go has the steps for a job that fails, and source_merge.go explains the merge.
type rebuilder struct {
	q    *Planner
	job  *fsm.Job
	info jobmanager.Info

	nextFor string      // for which next was planned
	next    *sqljob.Job // the job without its old outputs

	latest, previous *checkpoint.Manifest // the last two committed checkpoints of the job's graph that were read, or nil
	examined         dataflow.Epoch
	examinedAt       time.Duration
	failures         sqljob.FailureCount
	alignment        alignment
}

// HasStepsLeft reports whether a job, which may be nil, may have a step left.
func HasStepsLeft(j *fsm.Job) bool {
	switch tables, views := Rebuilding(j); {
	case j == nil:
		return false
	case j.Phase.Terminal():
		return views != nil && mayAutoResume(j)
	default:
		return tables || views != nil || model.Aligning(&j.Graph) || j.MergesSources && !j.UntilIdle && readsTwice(&j.Graph)
	}
}

func (b *Rebuilds) supervise(ctx context.Context, p dataflow.Pipeline, id dataflow.JobID) {
	s, planning := &rebuilder{q: b.q}, b.Lock(p)
	for pause := time.Duration(0); clock.Sleep(ctx, clock.Wall(), pause) == nil; {
		pause = stepInterval
		if !planning.TryLock() { // a user is upgrading the job
			continue
		}
		s.job = b.job(p, id)
		result, err := s.step(ctx)
		planning.Unlock()
		switch {
		case err != nil && ctx.Err() == nil:
			b.q.Log.Warn("a rebuild was not finished; this is retried", "job", id, "err", err)
			pause = slowStepInterval
		case result == mergesLater:
			pause = slowStepInterval
		case result == stepsDone:
			return
		case result == needsCheckpoint:
			wait, cancel := context.WithTimeout(ctx, slowStepInterval) // a job that fails may never answer
			_, _ = b.q.Jobs.Checkpoint(wait, id, false)
			cancel()
		}
	}
}

// A stepResult says what a rebuilder does after a step.
type stepResult int

const (
	keepsWaiting stepResult = iota
	mergesLater
	needsCheckpoint
	stepsDone
)

// step takes the step that is due, if there is one. The pipeline's planning lock is held.
func (s *rebuilder) step(ctx context.Context) (_ stepResult, err error) {
	if !HasStepsLeft(s.job) {
		return stepsDone, nil
	}
	if s.info, err = s.q.Jobs.Job(string(s.job.ID)); err != nil {
		return keepsWaiting, err
	}
	tables, views := Rebuilding(s.job)
	if views != nil && (s.failures.Observe(&s.info) >= restartsBeforeRepair || s.job.Phase == fsm.Failed) {
		return s.repair(ctx)
	}
	if s.job.Phase != fsm.Running {
		return keepsWaiting, nil
	}
	if err := s.readCheckpoint(ctx); err != nil {
		return keepsWaiting, err
	}
	if tables { // they come first, because their sinks do not wait for the leader
		if done, err := s.caughtUp(isReplacing, progress.Staged); !done {
			return s.waitOrCheckpoint(), err
		}
		return keepsWaiting, s.upgrade(ctx, func(*jobmanager.Submission) error { return nil })
	}
	if isCarrying(s.job) {
		return s.finishCarry(ctx)
	}
	if err := s.planNext(ctx, views != nil); err != nil {
		return keepsWaiting, err
	}
	if model.Aligning(&s.job.Graph) {
		return s.merge(ctx, views)
	}
	if views != nil {
		if done, err := s.caughtUp(sqljob.IsStaged, progress.AwaitsWatermark); !done || s.isClosingGap() {
			return s.waitOrCheckpoint(), err
		}
	}
	groups := s.groupsToAlign()
	switch ready := s.readyToAlign(groups); {
	case ready != nil:
		return needsCheckpoint, s.align(ctx, ready)
	case views != nil && len(groups) > 0 && s.examined < s.alignment.firstEpoch+alignCheckpoints:
		return needsCheckpoint, nil
	case views != nil:
		return needsCheckpoint, s.publish(ctx, s.next, views) // the old views are no longer updated
	case len(groups) == 0:
		return stepsDone, nil
	}
	return mergesLater, nil
}

func isReplacing(op *dataflow.Operator) bool {
	_, ok := driver.Replacing(op)
	return ok
}

// waitOrCheckpoint asks for a checkpoint if the job has skipped one: the next step may depend only on time.
func (s *rebuilder) waitOrCheckpoint() stepResult {
	if s.info.Idle() && clock.Wall().Monotonic()-s.examinedAt > slowStepInterval {
		return needsCheckpoint
	}
	return keepsWaiting
}

// readCheckpoint brings at and before up to date.
func (s *rebuilder) readCheckpoint(ctx context.Context) error {
	var newest dataflow.Epoch
	for _, e := range s.info.Own() {
		if e.Finished {
			newest = e.Epoch
		}
	}
	if newest > s.examined {
		from, err := s.q.Jobs.Source(ctx, s.job.Pipeline, newest)
		if err != nil {
			return err
		}
		s.latest, s.previous = from.Manifest, s.latest
		s.examined, s.examinedAt = newest, clock.Wall().Monotonic()
	}
	for _, m := range []**checkpoint.Manifest{&s.latest, &s.previous} {
		if *m != nil && ((*m).Pack != s.job.PackHash || model.Aligning(&(*m).Plan.Graph) != model.Aligning(&s.job.Graph)) {
			*m = nil
		}
	}
	return nil
}

func (s *rebuilder) planNext(ctx context.Context, staged bool) (err error) {
	if s.next != nil && s.nextFor == s.job.PackHash {
		return nil
	}
	s.nextFor = ""
	s.next, err = s.q.Open(ctx, s.job.PackHash)
	if err == nil && s.next == nil {
		err = errors.New("it has staged views, but is not an SQL job")
	}
	if err == nil && staged {
		s.next, err = s.next.Published()
	}
	if err == nil {
		s.nextFor, s.alignment = s.job.PackHash, alignment{}
	}
	return err
}

// caughtUp reports whether the sources of some sinks have read their backlog, and the last commit of each had another
// result than one that says that it is not ready.
func (s *rebuilder) caughtUp(include func(*dataflow.Operator) bool, notReady string) (bool, error) {
	if s.latest == nil {
		return false, nil
	}
	handles := checkpoint.HandlesOf(s.latest.Parts)
	for _, op := range s.job.Graph.Operators {
		if !include(&op) {
			continue
		}
		result, known := s.info.Sinks[op.Name]
		if !known || result == notReady || result == progress.AwaitsWatermark {
			return false, nil
		}
		if done, err := driver.CaughtUp(handles[op.Name]); !done || s.lacksWindows(&op, handles[op.Name]) {
			return false, err
		}
	}
	return true, nil
}

// publish upgrades the job to a plan without its old outputs.
func (s *rebuilder) publish(ctx context.Context, next *sqljob.Job, views []string) error {
	err := s.q.WhileChanging(ctx, views, func() error {
		return s.upgrade(ctx, func(sub *jobmanager.Submission) error { return s.q.withPlan(ctx, sub, next) })
	})
	if err == nil && views != nil {
		s.q.Log.Info("the rebuilt views have caught up, and replace the old ones", "job", s.job.ID, "views", views)
	}
	return err
}

// upgrade submits the continuation of the job with a change.
func (s *rebuilder) upgrade(ctx context.Context, change func(*jobmanager.Submission) error) error {
	defer s.q.Packs.BlockCleanup()()
	sub, err := s.q.continuation(ctx, s.job)
	if err == nil {
		err = change(&sub)
	}
	if err != nil {
		return err
	}
	sub.SkipState = sub.PackHash != s.job.PackHash
	_, err = s.q.Jobs.Submit(ctx, sub)
	return err
}
