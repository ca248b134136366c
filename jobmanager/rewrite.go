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

// ErrNotAtRest reports that a job's state cannot be edited now. The job must run, and be held again.
var ErrNotAtRest = errors.New("the job is not suspended at a checkpoint whose output is committed")

// A Rewriter removes data from what the cluster has stored of a pipeline. Each method can be repeated.
type Rewriter struct {
	m    *Manager
	name dataflow.Pipeline
}

// Rewriter returns that of a pipeline.
func (m *Manager) Rewriter(name dataflow.Pipeline) Rewriter { return Rewriter{m, name} }

// AtRest returns the checkpoint from which the held job would continue, or ErrNotAtRest.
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
		return from, r.finish(ctx, *next) // Replace was interrupted
	}
	return from, r.m.journals.Pipeline(r.name).Record(ctx) // a recovery must not resume before it
}

// Replace makes an edited copy of the checkpoint of AtRest the pipeline's newest. The job stays held.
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

func (r Rewriter) finish(ctx context.Context, ref checkpoint.Ref) error {
	if err := r.appendAndJournal(ctx, fsm.Command{Finish: &fsm.FinishEpoch{Pipeline: r.name, Epoch: ref.Epoch}}); err != nil {
		return err
	}
	return errors.Join(r.m.objects().Mark(ctx, r.name, ref), r.m.objects().MarkFinished(ctx, r.name, ref))
}

// appendAndJournal returns when both the log and the journal have a command.
func (r Rewriter) appendAndJournal(ctx context.Context, c fsm.Command) error {
	if err := r.m.append(ctx, c).Err; err != nil {
		return err
	}
	return r.m.journals.Pipeline(r.name).Record(ctx)
}

// SkipCorrected makes a job skip the records of some dead letters that users have corrected.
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
