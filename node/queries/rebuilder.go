package queries

import (
	"cmp"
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

// This file defines the rebuilder, the loop on the leader that finishes the rebuild of one job. A rebuild computes
// tables again while readers still see the old rows. Its outputs are "staged" until they have caught up, and are then
// "published". Each step is an upgrade of the job:
//
//   - Delta sinks that have replaced the rows of their tables become ordinary ones.
//   - When the staged outputs have caught up, their sources are aligned with the other sources of the same inputs.
//   - The old outputs are removed, and sources with equal positions are merged.
//
// Invariants: a staged output is aligned or published only after a committed checkpoint has shown that it has caught
// up. A step is taken only under the pipeline's lock. Steps follow from the job's stored graph and checkpoints, so a
// new leader continues where the old one stopped.
//
// rebuild_failures.go has the steps for a job that fails, and source_merge.go explains the merge.

const (
	stepInterval     = 100 * time.Millisecond
	slowStepInterval = 2 * time.Second // after an error, and while only a merge is left
)

// A rebuilder takes one job through the steps of a rebuild. One goroutine owns it.
type rebuilder struct {
	q    *Planner
	job  *fsm.Job
	info jobmanager.Info

	nextFor string      // the checksum of the pack from which next was derived
	next    *sqljob.Job // the job without its old outputs

	// latest and previous are the last two committed checkpoints that were read. Each is nil unless the job's current
	// plan wrote it.
	latest, previous *checkpoint.Manifest
	examined         dataflow.Epoch // the newest checkpoint that was read
	examinedAt       time.Duration  // when it was read, by the monotonic clock
	failures         sqljob.FailureCount
	lacksSince       time.Duration // when all sinks had caught up but for windows that no job will close, or 0
	alignment        alignment
}

// HasStepsLeft reports whether a job, which may be nil, may have a step left.
func HasStepsLeft(j *fsm.Job) bool {
	switch tables, views := Rebuilding(j); {
	case j == nil:
		return false
	case j.Outdated != "":
		return j.Outdated == fsm.Rebuild
	case j.Phase.Terminal():
		return views != nil && mayAutoResume(j)
	default:
		return tables || views != nil || model.Aligning(&j.Graph) || j.MergesSources && !j.UntilIdle && readsTwice(&j.Graph)
	}
}

// supervise runs a rebuilder for a job until the job has no step left or ctx ends.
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
		case result == waitsLong:
			pause = slowStepInterval
		case result == stepsDone:
			return
		case result == needsCheckpoint:
			wait, cancel := context.WithTimeout(ctx, slowStepInterval) // a failing job may never answer
			_, _ = b.q.Jobs.Checkpoint(wait, id, false)
			cancel()
		}
	}
}

// A stepResult says what a rebuilder does after a step.
type stepResult int

const (
	// keepsWaiting looks again after stepInterval.
	keepsWaiting stepResult = iota
	// waitsLong looks again after slowStepInterval: only a merge of sources is left, or an input is being rebuilt.
	waitsLong
	// needsCheckpoint triggers a checkpoint, which the next step depends on.
	needsCheckpoint
	// stepsDone ends the rebuilder.
	stepsDone
)

// step takes the step that is due, if there is one. The caller holds the pipeline's lock.
func (s *rebuilder) step(ctx context.Context) (_ stepResult, err error) {
	if !HasStepsLeft(s.job) {
		return stepsDone, nil
	}
	if s.job.Outdated == fsm.Rebuild {
		return s.rebuildOutdated(ctx)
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
	// Replacing sinks come first, because they publish by themselves.
	if tables {
		if done, err := s.caughtUp(publishesItself, progress.Staged); !done {
			return s.waitOrCheckpoint(), err
		}
		return keepsWaiting, s.finishReplacing(ctx)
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
		// The staged views wait a few checkpoints for their sources to come close enough for a merge.
		return needsCheckpoint, nil
	case views != nil:
		// There is nothing to align, or that wait is over, so the views are published without a merge.
		return needsCheckpoint, s.publish(ctx, s.next, views)
	case len(groups) == 0:
		return stepsDone, nil
	}
	return waitsLong, nil
}

func isReplacing(op *dataflow.Operator) bool {
	_, ok := driver.Replacing(op)
	return ok
}

// waitOrCheckpoint asks for a checkpoint if the job is idle and skips them, because the next step may depend only on
// the passing of time.
func (s *rebuilder) waitOrCheckpoint() stepResult {
	if s.info.Idle() && clock.Wall().Monotonic()-s.examinedAt > slowStepInterval {
		return needsCheckpoint
	}
	return keepsWaiting
}

// readCheckpoint updates latest and previous from the job's newest committed checkpoint.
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
	// A checkpoint from before the last upgrade says nothing about the current plan. Starting or ending an alignment is
	// an upgrade that keeps the pack.
	for _, m := range []**checkpoint.Manifest{&s.latest, &s.previous} {
		if *m != nil && ((*m).Pack != s.job.PackHash || model.Aligning(&(*m).Plan.Graph) != model.Aligning(&s.job.Graph)) {
			*m = nil
		}
	}
	return nil
}

// planNext sets next, unless it is already derived from the job's current pack. A new pack resets the alignment.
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

// caughtUp reports whether all sinks that include selects are ready to be published: their sources have read their
// backlog, and the result of their last commit is known and is neither notReady nor AwaitsWatermark. A sink
// whose watermark stays behind is ready, unless a stopped job may be the cause.
func (s *rebuilder) caughtUp(include func(*dataflow.Operator) bool, notReady string) (bool, error) {
	since, lacks := s.lacksSince, false
	s.lacksSince = 0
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
		if done, err := driver.CaughtUp(handles[op.Name]); !done {
			return false, err
		}
		result = cmp.Or(s.watermarkResult(&op, handles[op.Name]), result)
		// An idle timeout upstream may have closed those windows, and a stopped job is never idle.
		held := result == progress.LacksWindows && s.q.followsStoppedJob(&s.job.Graph, op.Name)
		if held || result == progress.AwaitsWatermark {
			return false, nil
		}
		lacks = lacks || result == progress.LacksWindows
	}
	// A job upstream may have resumed just now, so only a later checkpoint shows that the windows will not come.
	if lacks {
		s.lacksSince = cmp.Or(since, clock.Wall().Monotonic())
	}
	return !lacks || s.examinedAt > s.lacksSince+slowStepInterval, nil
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

// upgrade resubmits the job as it runs now, after edit has changed the submission.
func (s *rebuilder) upgrade(ctx context.Context, edit func(*jobmanager.Submission) error) error {
	defer s.q.Packs.BlockCleanup()()
	sub, err := s.q.continuation(ctx, s.job)
	if err == nil {
		err = edit(&sub)
	}
	if err == nil {
		err = s.q.Cover(ctx, &sub, "")
	}
	if err != nil {
		return err
	}
	// A new plan drops operators on purpose, so their state need not be restored.
	sub.SkipState = sub.PackHash != s.job.PackHash
	_, err = s.q.Jobs.Submit(ctx, sub)
	return err
}
