package jobmanager

import (
	"context"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// Rest ends a job for now: the next one of its pipeline goes on where it stopped, and what it kept
// for that goes with the next checkpoints.
func (m *Manager) Rest(ctx context.Context, id dataflow.JobID) error {
	m.wake(id)
	_, err := m.ask(ctx, id, func(id int) job.Event { return job.Stop{ID: id, Rest: true} })
	return err
}

// Hold suspends a job, with a checkpoint where one can be taken, until Continue or a submission
// that replaces it.
func (m *Manager) Hold(ctx context.Context, id dataflow.JobID) error {
	d, err := m.driver(id)
	if err != nil {
		if j := m.machine.job(id); j != nil && j.Phase == fsm.Suspended {
			return nil
		}
		return err
	}
	if _, err := m.ask(ctx, id, func(id int) job.Event { return job.Stop{ID: id, Suspend: true} }); err != nil {
		return err
	}
	<-d.left
	return nil
}

// Continue lets a job go on that is held; to others it does nothing.
func (m *Manager) Continue(id dataflow.JobID) {
	if j := m.machine.job(id); j != nil && !j.Phase.Terminal() {
		m.start(j)
	}
}

// waits reports whether a job, which may be nil, is held until it is upgraded.
func (m *Manager) waits(j *fsm.Job) bool {
	return j != nil && j.Phase == fsm.Suspended && m.opts.Waits != nil && m.opts.Waits(m.ctx, j.Pipeline)
}

// wake gives a job that waits for an upgrade a driver, without which it cannot end.
func (m *Manager) wake(id dataflow.JobID) {
	if m.waits(m.machine.job(id)) {
		m.Continue(id)
	}
}
