package jobmanager

import (
	"context"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// This file suspends and resumes single jobs. A suspended, or held, job is still live in the Raft log and keeps its
// checkpoint, but has no driver and runs no subtasks.
//
// Some suspended jobs await an upgrade, an erasure (Options.Waits) or a grant, and must not run. A new leader does
// not resume such a job, and a stop ends it at its existing checkpoint. It gets a driver where it cannot end without
// one: for a cancel, a drain, or a stop without a committed checkpoint. Continue itself checks only for the grant.

// Rest ends a job with a checkpoint from which the next job of its pipeline resumes. Unlike the savepoint of Stop, that
// checkpoint is subject to retention.
func (m *Manager) Rest(ctx context.Context, id dataflow.JobID) error {
	if _, ended, err := m.finishIfAwaiting(ctx, id); ended {
		return err
	}
	_, err := m.askDriver(ctx, id, func(id int) job.Event { return job.Stop{ID: id, Rest: true} })
	return err
}

// Hold suspends a job, with a checkpoint if one can be taken, until Continue or an upgrade.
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
	// Continue would do nothing while the old driver is still registered.
	<-d.removed
	return nil
}

// Continue resumes a suspended job, unless its submitter lacks a privilege that it needs.
func (m *Manager) Continue(id dataflow.JobID) {
	j := m.machine.job(id)
	if j != nil && j.Access.Denied == "" {
		m.wake(id)
	}
}

// wake gives a driver to a live job that has none.
func (m *Manager) wake(id dataflow.JobID) {
	j := m.machine.job(id)
	if j != nil && !j.Phase.Terminal() {
		m.startDriver(j)
	}
}

// awaitsUpgrade reports whether a job, which may be nil, is suspended until it is upgraded.
func (m *Manager) awaitsUpgrade(j *fsm.Job) bool {
	return j != nil && j.Phase == fsm.Suspended && m.opts.Waits != nil && m.opts.Waits(m.ctx, j.Pipeline)
}

// finishIfAwaiting ends a job that awaits an upgrade at its newest checkpoint, without running it. If it has no
// checkpoint with committed output, the job is resumed instead, and the caller must stop it in the usual way.
func (m *Manager) finishIfAwaiting(ctx context.Context, id dataflow.JobID) (_ checkpoint.Ref, ended bool, _ error) {
	j := m.machine.job(id)
	if !m.staysSuspended(j) {
		return checkpoint.Ref{}, false, nil
	}
	last := m.machine.pipeline(j.Pipeline).Latest()
	if _, err := m.driver(id); err == nil || last == nil || !last.Finished {
		m.wake(id)
		return checkpoint.Ref{}, false, nil
	}
	defer m.writeJournal(ctx, j.Pipeline)
	return last.Ref, true, m.append(ctx, fsm.Command{Phase: &fsm.SetPhase{Job: id, Phase: fsm.Finished}}).Err
}

// wakeIfAwaiting gives a job that awaits an upgrade a driver, which it needs in order to be cancelled or drained.
func (m *Manager) wakeIfAwaiting(id dataflow.JobID) {
	if m.staysSuspended(m.machine.job(id)) {
		m.wake(id)
	}
}
