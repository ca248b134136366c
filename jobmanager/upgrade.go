package jobmanager

import (
	"errors"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// This file upgrades a live job to new code or settings, and has the checks that the new version can restore the job's
// state.
//
// An upgrade is normally a live handover to a new attempt. If the job is stopping, or fails during the handover, it is
// suspended instead, replaced in the Raft log, and started again.
//
// Invariant: an upgrade that has begun is not cancelled when its client disconnects, and a job that it has suspended
// gets a driver again even if the replacement is refused.

// Live returns the job of a pipeline that has not ended, or nil.
func (m *Manager) Live(name dataflow.Pipeline) *fsm.Job {
	p := m.machine.pipeline(name)
	if p == nil || p.Job == "" {
		return nil
	}
	return m.machine.job(p.Job)
}

// checkRestore returns an error if the submission cannot restore a checkpoint. With skip, it may drop state for which
// it has no operator.
func (s *Submission) checkRestore(from *checkpoint.Manifest, plan *dataflow.Plan, skip bool) error {
	if err := job.CheckRestore(from, plan, skip); err != nil || s.CheckStates == nil {
		return err
	}
	return s.CheckStates(from.States)
}

// nextManifest returns what is already known about the next checkpoint of a job, or nil unless the job is running.
func (m *Manager) nextManifest(j *fsm.Job) *checkpoint.Manifest {
	if j == nil || j.Phase != fsm.Running {
		return nil
	}
	return job.Coming(j, m.machine.pipeline(j.Pipeline))
}

// hasDroppedState reports whether from has state that the user has allowed the running version of a job to drop. If
// that version fails before its first checkpoint, the next one restores from, and needs no new permission.
func hasDroppedState(j *fsm.Job, from *checkpoint.Manifest) bool {
	return j != nil && j.Phase == fsm.Running && j.SkipState && job.CheckRestore(from, &j.Plan, false) != nil
}

// upgradeJob upgrades a job as u says. A suspended job is replaced and resumed at once.
func (m *Manager) upgradeJob(u job.Upgrade) error {
	j := u.Job
	d, err := m.driver(j.ID)
	if err != nil {
		now := m.machine.job(j.ID)
		if now == nil || now.Phase != fsm.Suspended {
			return err
		}
		r := m.append(m.ctx, fsm.Command{Replace: &fsm.Replace{Job: j}})
		if r.Err == nil {
			m.Continue(j.ID)
		}
		return r.Err
	}
	p := m.machine.job(j.ID).Phase
	if p != fsm.Stopping && p != fsm.Cancelling {
		_, err := m.askDriver(m.ctx, j.ID, func(id int) job.Event { u.ID = id; return u })
		if !errors.Is(err, job.ErrFailed) { // after ErrFailed, the old code may never run long enough for a handover
			return err
		}
	}
	suspend := func(id int) job.Event { return job.Stop{ID: id, Suspend: true} }
	if _, err := m.askDriver(m.ctx, j.ID, suspend); err != nil {
		return err
	}
	<-d.removed
	r := m.append(m.ctx, fsm.Command{Replace: &fsm.Replace{Job: j}})
	now := m.machine.job(j.ID)
	if !now.Phase.Terminal() {
		m.startDriver(now)
	}
	return r.Err
}
