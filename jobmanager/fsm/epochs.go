package fsm

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
)

// This file applies the Raft commands that move a checkpoint through its life cycle. An epoch is a checkpoint id.
//
//	OpenEpoch      the id is allocated
//	CompleteEpoch  the manifest is stored, and the epoch enters Pipeline.Epochs
//	FinishEpoch    all sinks have committed its output
//	DropEpochs     it moves to Pipeline.Orphans, and a sweep may delete its objects
//	ForgetEpochs   the sweep is done
//
// Invariants:
//   - Epochs are opened and completed in increasing order, and only for the job's current attempt.
//   - A checkpoint that a live job would restart from is not dropped, unless that job is being cancelled.
//   - A checkpoint with uncommitted output is not dropped while a later one that builds on it is kept.

func (m *Machine) openEpoch(c *OpenEpoch) Result {
	j, err := m.liveJob(c.Job, c.Attempt)
	if err != nil {
		return Result{Err: err}
	}
	p := m.s.Pipelines[j.Pipeline]
	p.Epoch++
	targets := maps.Clone(c.Targets)
	if j.Drain { // some sources may have ended, so the others must keep their target versions
		for source := range targets {
			targets[source] = j.Targets[source]
		}
	}
	j.Targets = targets
	return Result{Job: j.ID, Attempt: j.Attempt, Epoch: p.Epoch}
}

func (m *Machine) completeEpoch(at int64, term dataflow.Term, c *CompleteEpoch) Result {
	if term == 0 {
		return Result{Err: fmt.Errorf("the entry that completes epoch %d names no term", c.Ref.Epoch)}
	}
	j, err := m.liveJob(c.Job, c.Attempt)
	if err != nil {
		return Result{Err: err}
	}
	p := m.s.Pipelines[j.Pipeline]
	last := p.Latest()
	if last != nil && last.Epoch >= c.Ref.Epoch {
		i := slices.IndexFunc(p.Epochs, func(e EpochRecord) bool { return e.Ref == c.Ref })
		if i >= 0 {
			return Result{Job: j.ID, Epoch: c.Ref.Epoch} // a repeated entry
		}
		return Result{Err: fmt.Errorf("epoch %d is behind the complete epoch %d: %w", c.Ref.Epoch, last.Epoch, ErrStale)}
	}
	if c.Ref.Epoch > p.Epoch {
		return Result{Err: fmt.Errorf("epoch %d was never opened; the last is %d", c.Ref.Epoch, p.Epoch)}
	}
	if c.Repeats {
		j.Replay = j.Replay.afterCopy(p.Completed, c.Ref.Epoch)
	}
	confirmRestorePoint(p, j)
	p.Epochs = append(p.Epochs, EpochRecord{Ref: c.Ref, Term: term, At: at, Bytes: c.Bytes})
	p.Completed, j.FellBack = c.Ref.Epoch, 0
	return Result{Job: j.ID, Epoch: c.Ref.Epoch}
}

// confirmRestorePoint makes it final that j started from another point than the pipeline's newest checkpoint. It is
// called when j is about to process rows.
//
// The savepoint that j has copied becomes an epoch of the pipeline. The uncommitted epochs that j abandons are dropped,
// because its writers are about to fence the transactions that those prepared. Savepoints belong to the user, so they
// are only marked as abandoned.
//
// This must not happen at submission: a job that never runs, perhaps because a sink refuses it, has changed nothing,
// and the next job may still resume those epochs.
func confirmRestorePoint(p *Pipeline, j *Job) {
	if p.Completed > j.After {
		return // it has checkpoints of its own
	}
	var gone []dataflow.Epoch
	for i := range p.Epochs {
		rec := &p.Epochs[i]
		switch {
		case rec.Finished || !j.Abandons(rec.Epoch):
		case rec.Kind == checkpoint.Savepoint:
			rec.Abandoned = true
		default:
			gone = append(gone, rec.Epoch)
		}
	}
	p.moveToOrphans(gone)
	if j.Copy != nil {
		p.Epochs, p.Completed, j.Copy = append(p.Epochs, *j.Copy), j.Copy.Epoch, nil
	}
}

// moveToOrphans removes epochs from the kept checkpoints, and lists them for the next sweep.
func (p *Pipeline) moveToOrphans(gone []dataflow.Epoch) {
	p.Epochs = slices.DeleteFunc(p.Epochs, func(e EpochRecord) bool { return slices.Contains(gone, e.Epoch) })
	for _, e := range gone {
		i, found := slices.BinarySearch(p.Orphans, e)
		if !found && e <= p.Epoch {
			p.Orphans = slices.Insert(p.Orphans, i, e)
		}
	}
}

func (m *Machine) finishEpoch(c *FinishEpoch) Result {
	p, err := m.findPipeline(c.Pipeline)
	if err != nil {
		return Result{Err: err}
	}
	for i := range p.Epochs {
		if p.Epochs[i].Epoch == c.Epoch {
			p.Epochs[i].Finished = true
			return Result{Epoch: c.Epoch}
		}
	}
	return Result{Err: fmt.Errorf("pipeline %q has no complete epoch %d", c.Pipeline, c.Epoch)}
}

func (m *Machine) setSchemas(c *SetSchemas) Result {
	j, err := m.liveJob(c.Job, c.Attempt)
	if err != nil {
		return Result{Err: err}
	}
	p := m.s.Pipelines[j.Pipeline]
	for _, st := range c.States {
		i := slices.IndexFunc(p.States, func(s dataflow.StateInfo) bool { return s.Operator == st.Operator && s.Name == st.Name })
		if i < 0 || p.States[i].ID != st.ID {
			return Result{Err: fmt.Errorf("job %s compiled a state %s/%s with number %d that its pipeline does not have", j.ID, st.Operator, st.Name, st.ID)}
		}
		// The history of schemas only grows.
		if len(st.Schemas) >= len(p.States[i].Schemas) {
			p.States[i].Key, p.States[i].Schemas = st.Key, st.Schemas
		}
	}
	return Result{Job: j.ID}
}

func (m *Machine) dropEpochs(c *DropEpochs) Result {
	p, err := m.findPipeline(c.Pipeline)
	if err != nil {
		return Result{Err: err}
	}
	if err := m.checkNotRestorePoint(p, c.Epochs); err != nil {
		return Result{Err: err}
	}
	j := m.s.Jobs[p.Job]
	if j != nil && !j.Phase.Terminal() && !c.All {
		next := p.RestoreRef(j, nil) // not the latest, if that was abandoned
		for _, rec := range p.Epochs {
			if slices.Contains(c.Epochs, rec.Epoch) && j.neededForFallback(rec.Epoch) {
				return Result{Err: fmt.Errorf("a restart of job %s may need epoch %d of pipeline %q, as a checkpoint is damaged: dispose of it after the job's next checkpoint, or cancel the job", j.ID, rec.Epoch, p.Name)}
			}
			if slices.Contains(c.Epochs, rec.Epoch) && (!rec.Finished && !rec.Abandoned || rec.Epoch == p.Latest().Epoch || next != nil && rec.Ref == *next) {
				return Result{Err: fmt.Errorf("epoch %d of pipeline %q is its newest, or not all committed: a restart needs it; dispose of it after the next checkpoint", rec.Epoch, p.Name)}
			}
		}
	}
	if err := p.checkCommitOrder(c.Epochs); err != nil {
		return Result{Err: err}
	}
	staysPinned := func(e dataflow.Epoch) bool { return p.Pinned(e) && !c.Unpin } // the proposer may have missed a pin
	p.moveToOrphans(slices.DeleteFunc(slices.Clone(c.Epochs), staysPinned))
	return Result{}
}

// checkCommitOrder refuses to drop an epoch with uncommitted output while a later epoch is kept. The later manifest
// does not repeat the commit handles, so that output would be lost.
func (p *Pipeline) checkCommitOrder(gone []dataflow.Epoch) error {
	var later *EpochRecord
	for i := range slices.Backward(p.Epochs) {
		rec := &p.Epochs[i]
		switch {
		case rec.Abandoned:
		case !slices.Contains(gone, rec.Epoch):
			later = rec
		case later != nil && !rec.Finished:
			return fmt.Errorf("the output of epoch %d of pipeline %q is not all committed, and epoch %d goes on from it: run the job again, which commits it, or dispose of that one first", rec.Epoch, p.Name, later.Epoch)
		}
	}
	return nil
}

// checkNotRestorePoint refuses to drop a checkpoint that a live job of any pipeline starts from, until that job has a
// copy of it or a checkpoint of its own.
func (m *Machine) checkNotRestorePoint(p *Pipeline, gone []dataflow.Epoch) error {
	for _, id := range slices.Sorted(maps.Keys(m.s.Jobs)) {
		j := m.s.Jobs[id]
		if j.Phase.Terminal() || j.Restore == nil || j.Copy != nil || m.s.Pipelines[j.Pipeline].Completed > j.After {
			continue
		}
		for _, rec := range p.Epochs {
			if rec.Ref == *j.Restore && slices.Contains(gone, rec.Epoch) {
				return fmt.Errorf("job %s of pipeline %q starts from epoch %d of pipeline %q and has no checkpoint of its own yet: wait for one, or cancel the job", j.ID, j.Pipeline, rec.Epoch, p.Name)
			}
		}
	}
	return nil
}

func (m *Machine) adopt(at int64, term dataflow.Term, c *Adopt) Result {
	j, err := m.liveJob(c.Job, 0)
	if err != nil {
		return Result{Err: err}
	}
	p := m.s.Pipelines[j.Pipeline]
	switch {
	case j.Adopt == 0 || c.Ref.Epoch != j.Adopt:
		return Result{Err: fmt.Errorf("job %s does not wait for a copy as epoch %d", j.ID, c.Ref.Epoch)}
	case p.Completed >= j.Adopt || j.Copy != nil:
		return Result{Job: j.ID, Epoch: c.Ref.Epoch} // a repeated entry
	}
	j.Copy = &EpochRecord{Ref: c.Ref, Term: term, Finished: true, At: at, Bytes: c.Bytes}
	return Result{Job: j.ID, Epoch: c.Ref.Epoch}
}

func (m *Machine) fallBack(c *FallBack) Result {
	j, err := m.liveJob(c.Job, c.Attempt)
	if err != nil {
		return Result{Err: err}
	}
	j.FellBack = c.Epoch
	return Result{Job: j.ID, Epoch: c.Epoch}
}

func (m *Machine) forgetEpochs(c *ForgetEpochs) Result {
	p, err := m.findPipeline(c.Pipeline)
	if err != nil {
		return Result{Err: err}
	}
	p.Orphans = slices.DeleteFunc(p.Orphans, func(e dataflow.Epoch) bool { return slices.Contains(c.Epochs, e) })
	return Result{}
}
