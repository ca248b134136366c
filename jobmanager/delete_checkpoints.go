package jobmanager

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file frees the storage of a job that is not going to run again. Nothing else deletes the last checkpoint of a
// user's pipeline, because that is the only record of what the job has written.
//
// Invariant: once that record is gone, a job starts from scratch only if its submission says so.

// DeleteCheckpoints deletes the checkpoints of the pipeline whose last job has ended, and releases its sources.
// Savepoints stay. It refuses if output would be lost.
func (m *Manager) DeleteCheckpoints(ctx context.Context, id dataflow.JobID) error {
	j := m.machine.job(id)
	if j == nil {
		return m.noJob(id)
	}
	p := m.machine.pipeline(j.Pipeline)
	last := m.Last(j.Pipeline)
	if p == nil || last == nil || last.ID != id || !j.Phase.Terminal() {
		return fmt.Errorf("%s is not the last job of the pipeline %q, or has not ended, so the checkpoints stay", id, j.Pipeline)
	}
	// No job follows that would read the input again, so every source counts as one that cannot be replayed.
	nothing := &Submission{Pipeline: j.Pipeline, Consumes: func(dataflow.Operator) bool { return true }}
	if err := m.checkUnpublished(ctx, nothing, p, nil); err != nil {
		return fmt.Errorf("%s has ended, and its checkpoints stay: %w", id, err)
	}
	if _, _, err := m.Rewriter(j.Pipeline).DeleteBefore(ctx, p.Epoch+1); err != nil {
		return err
	}
	m.releaseEnded(ctx, id)
	return nil
}

// checkStartFromScratch refuses a submission that has no checkpoint to restore, although the last job of its pipeline
// has had some. The client of a job with a lease keeps its own record of what it has written.
func (m *Manager) checkStartFromScratch(s *Submission) error {
	last := m.Last(s.Pipeline)
	if s.Fresh || s.Options.Lease != 0 || last == nil || last.Phase != fsm.Canceled || !m.LostCheckpoints(s.Pipeline) {
		return nil
	}
	return fmt.Errorf("the checkpoints of %s are deleted, so it would write all its output again: "+
		"restore a savepoint with weir run --restore, or start it from scratch with weir run --fresh"+
		" (its views then lose the rows whose input is gone)", s.Pipeline)
}
