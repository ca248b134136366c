package jobmanager

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// This file erases data from a pipeline's checkpoints, as the erasure of personal data requires. Checkpoints are
// immutable, so the caller suspends the job and proceeds in three steps:
//
//	AtRest        returns the checkpoint that the job would resume from
//	Replace       stores an edited copy of it as a new epoch, which the job will resume from instead
//	DeleteBefore  deletes all older checkpoints, except savepoints
//
// Invariants:
//   - Only a checkpoint whose output is committed is replaced, and the copy has no output of its own. So no output is
//     lost or repeated.
//   - The journal in the checkpoint store has each change before its step returns, so a recovery cannot bring the
//     erased data back.
//   - Each step can be repeated after a crash.

// ErrNotAtRest reports that a job's state cannot be edited now. The job must be resumed and suspended again.
var ErrNotAtRest = errors.New("the job is not suspended at a checkpoint whose output is committed")

// A Rewriter removes data from what the cluster has stored of a pipeline. Each method can be repeated.
type Rewriter struct {
	m    *Manager
	name dataflow.Pipeline
}

// Rewriter returns the Rewriter of a pipeline.
func (m *Manager) Rewriter(name dataflow.Pipeline) Rewriter { return Rewriter{m, name} }

// AtRest returns the checkpoint from which the suspended job would resume, or ErrNotAtRest.
func (r Rewriter) AtRest(ctx context.Context) (*checkpoint.Source, error) {
	j, p := r.m.Live(r.name), r.m.machine.pipeline(r.name)
	if j == nil || j.Phase != fsm.Suspended || j.FellBack != 0 || p.Latest() == nil {
		return nil, ErrNotAtRest
	}
	next := p.RestoreRef(j, nil)
	if _, err := r.m.driver(j.ID); err == nil || next == nil || *next != p.Latest().Ref {
		return nil, ErrNotAtRest
	}
	from, err := r.m.Source(ctx, r.name, next.Epoch)
	if err != nil {
		return nil, err
	}
	open := p.Uncommitted(j, nil)
	if len(open) > 0 {
		if open[0] != *next || len(checkpoint.HandlesOf(from.Manifest.Parts)) > 0 {
			return nil, ErrNotAtRest
		}
		return from, r.finish(ctx, *next) // it has no output, as when Replace was interrupted
	}
	return from, r.m.journals.Pipeline(r.name).Record(ctx) // a recovery must not resume from an older one
}

// Replace makes an edited copy of the checkpoint of AtRest the pipeline's newest. The job stays suspended.
func (r Rewriter) Replace(ctx context.Context, edited Import) (dataflow.Epoch, error) {
	m, j := r.m, r.m.Live(r.name)
	if j == nil {
		return 0, ErrNotAtRest
	}
	opened := m.append(ctx, fsm.Command{Open: &fsm.OpenEpoch{Job: j.ID, Attempt: j.Attempt}})
	if opened.Err != nil {
		return 0, opened.Err
	}
	own, err := edited.Copy(ctx, m.objects(), checkpoint.EpochDir(r.name, opened.Epoch))
	if err != nil {
		return 0, err
	}
	// The copy may have taken long, and the job may have run in the meantime.
	from, err := r.AtRest(ctx)
	if err != nil {
		return 0, err
	}
	if from.Manifest.Epoch != edited.Manifest.Epoch {
		return 0, ErrNotAtRest
	}
	own.Job, own.Attempt, own.Term, own.Epoch = j.ID, j.Attempt, m.term, opened.Epoch
	own.Kind, own.TimeMicros, own.Origin = checkpoint.Suspend, m.opts.Clock.Now().UnixMicro(), nil
	for i := range own.Parts {
		own.Parts[i].Commits = nil
	}
	ref, err := m.objects().Publish(ctx, own)
	if err != nil {
		return 0, err
	}
	complete := &fsm.CompleteEpoch{Job: j.ID, Attempt: j.Attempt, Ref: ref, Repeats: j.Replay != nil}
	complete.Bytes, _ = own.Bytes()
	if err := m.append(ctx, fsm.Command{Complete: complete}).Err; err != nil {
		return 0, err
	}
	return ref.Epoch, r.finish(ctx, ref)
}

// finish records an epoch without output as committed: in the log, in the journal and with markers.
func (r Rewriter) finish(ctx context.Context, ref checkpoint.Ref) error {
	finish := &fsm.FinishEpoch{Pipeline: r.name, Epoch: ref.Epoch}
	if err := r.appendAndJournal(ctx, fsm.Command{Finish: finish}); err != nil {
		return err
	}
	return errors.Join(r.m.objects().Mark(ctx, r.name, ref), r.m.objects().MarkFinished(ctx, r.name, ref))
}

// appendAndJournal returns when both the Raft log and the journal have a command.
func (r Rewriter) appendAndJournal(ctx context.Context, c fsm.Command) error {
	if err := r.m.append(ctx, c).Err; err != nil {
		return err
	}
	return r.m.journals.Pipeline(r.name).Record(ctx)
}

// SkipCorrected erases the corrections that users have made to some dead letters. The job skips those records instead.
func (r Rewriter) SkipCorrected(ctx context.Context, id dataflow.JobID, letters []string) error {
	return r.appendAndJournal(ctx, fsm.Command{Skip: &fsm.SetSkip{Job: id, Blank: letters}})
}

// DeleteBefore deletes the checkpoints before an epoch at once, even pinned ones. It returns the savepoints among them,
// which stay, and the folders of other epochs that the store still has, such as those of another cluster.
func (r Rewriter) DeleteBefore(
	ctx context.Context, first dataflow.Epoch,
) (savepoints []checkpoint.Ref, others []string, err error) {
	m := r.m
	if err := m.journals.Pipeline(r.name).Claim(ctx); err != nil {
		return nil, nil, err
	}
	drop, saved := &fsm.DropEpochs{Pipeline: r.name, Unpin: true}, []*checkpoint.Manifest{}
	for _, rec := range m.machine.pipeline(r.name).Epochs {
		if rec.Epoch >= first {
			break
		}
		if rec.Kind != checkpoint.Savepoint {
			drop.Epochs = append(drop.Epochs, rec.Epoch)
			continue
		}
		manifest, err := m.objects().Load(ctx, rec.Ref)
		if err != nil {
			return nil, nil, err
		}
		savepoints, saved = append(savepoints, rec.Ref), append(saved, manifest)
	}
	if err := r.appendAndJournal(ctx, fsm.Command{Drop: drop}); err != nil {
		return nil, nil, err
	}
	p := m.machine.pipeline(r.name)
	p.Completed = min(p.Completed, first) // later epochs keep the grace period of the job's own sweeps
	// The time in the future turns the grace period off.
	if _, err := Sweep(ctx, m.objects(), job.Sweep{Pipeline: p, Before: m.opts.Clock.Now().Add(time.Hour)}); err != nil {
		return nil, nil, fmt.Errorf("deleting the old checkpoints of %s: %w", r.name, err)
	}
	var listed []string
	for info, err := range objstore.All(ctx, m.opts.Store, checkpoint.EpochsDir(r.name), "") {
		if err != nil {
			return nil, nil, err
		}
		listed = append(listed, info.Key)
	}
	for _, key := range checkpoint.Sweep(r.name, listed, saved, func(e dataflow.Epoch) bool { return e < first }) {
		e, _ := checkpoint.EpochOf(r.name, key)
		others = append(others, checkpoint.EpochDir(r.name, e))
	}
	return savepoints, slices.Compact(others), nil
}
