package jobmanager

import (
	"context"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// Rest ends a job for now: the next one of its pipeline goes on where it stopped, and what it kept
// for that goes with the next checkpoints.
func (m *Manager) Rest(ctx context.Context, id dataflow.JobID) error {
	if _, ended, err := m.finishIfAwaiting(ctx, id); ended {
		return err
	}
	_, err := m.askDriver(ctx, id, func(id int) job.Event { return job.Stop{ID: id, Rest: true} })
	return err
}

// Hold suspends a job, with a checkpoint where one can be taken, until Continue or a submission
// that replaces it.
func (m *Manager) Hold(ctx context.Context, id dataflow.JobID) error {
	d, err := m.driver(id)
	if err != nil {
		j := m.machine.job(id)
		if j != nil && j.Phase == fsm.Suspended {
			return nil
		}
		return err
	}
	if _, err := m.askDriver(ctx, id, func(id int) job.Event { return job.Stop{ID: id, Suspend: true} }); err != nil {
		return err
	}
	<-d.removed
	return nil
}

// Continue lets a job go on that is held; to others it does nothing.
func (m *Manager) Continue(id dataflow.JobID) {
	j := m.machine.job(id)
	if j != nil && !j.Phase.Terminal() {
		m.startDriver(j)
	}
}

// awaitsUpgrade reports whether a job, which may be nil, is held until it is upgraded.
func (m *Manager) awaitsUpgrade(j *fsm.Job) bool {
	return j != nil && j.Phase == fsm.Suspended && m.opts.Waits != nil && m.opts.Waits(m.ctx, j.Pipeline)
}

// finishIfAwaiting stops a job that waits for an upgrade at the checkpoint that it has, because it would fail if it ran. If
// that has output to commit, it only wakes the job.
func (m *Manager) finishIfAwaiting(ctx context.Context, id dataflow.JobID) (_ checkpoint.Ref, ended bool, _ error) {
	j := m.machine.job(id)
	if !m.awaitsUpgrade(j) {
		return checkpoint.Ref{}, false, nil
	}
	last := m.machine.pipeline(j.Pipeline).Latest()
	if _, err := m.driver(id); err == nil || last == nil || !last.Finished {
		m.Continue(id)
		return checkpoint.Ref{}, false, nil
	}
	defer m.writeJournal(ctx, j.Pipeline)
	return last.Ref, true, m.append(ctx, fsm.Command{Phase: &fsm.SetPhase{Job: id, Phase: fsm.Finished}}).Err
}

// wakeIfAwaiting gives a job that waits for an upgrade a driver, without which it cannot end.
func (m *Manager) wakeIfAwaiting(id dataflow.JobID) {
	if m.awaitsUpgrade(m.machine.job(id)) {
		m.Continue(id)
	}
}
