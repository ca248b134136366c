package jobmanager

import (
	"errors"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// Live returns the job of a pipeline that is not over, nil without.
func (m *Manager) Live(name dataflow.Pipeline) *fsm.Job {
	p := m.machine.pipeline(name)
	if p == nil || p.Job == "" {
		return nil
	}
	return m.machine.job(p.Job)
}

// checkRestore refuses a checkpoint that a submission cannot go on from, or not without a loss, unless skip.
func (s *Submission) checkRestore(from *checkpoint.Manifest, plan *dataflow.Plan, skip bool) error {
	if err := job.CheckRestore(from, plan, skip); err != nil || s.CheckStates == nil {
		return err
	}
	return s.CheckStates(from.States)
}

// nextManifest returns what is known of the next checkpoint of a job, nil unless that runs.
func (m *Manager) nextManifest(j *fsm.Job) *checkpoint.Manifest {
	if j == nil || j.Phase != fsm.Running {
		return nil
	}
	return job.Coming(j, m.machine.pipeline(j.Pipeline))
}

// hasDroppedState reports whether from has state that the user let the running version of a job drop. The next version
// begins there if this one fails first, and is not asked again.
func hasDroppedState(j *fsm.Job, from *checkpoint.Manifest) bool {
	return j != nil && j.Phase == fsm.Running && j.SkipState && job.CheckRestore(from, &j.Plan, false) != nil
}

// upgradeJob lets a job go on as u says: by a handover, unless it is about to end. Else it
// is stopped as a shutdown of the cluster does, and whatever fails, a driver has it again: nobody's
// patience may cut this short. One that is held begins with what u says.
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
		if !errors.Is(err, job.ErrFailed) { // else the old code may never run long enough
			return err
		}
	}
	if _, err := m.askDriver(m.ctx, j.ID, func(id int) job.Event { return job.Stop{ID: id, Suspend: true} }); err != nil {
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
