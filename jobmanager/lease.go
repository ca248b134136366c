package jobmanager

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/retry"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// This file implements job leases. A job with a lease belongs to a client, such as a PySpark script, which must keep
// renewing the lease. If it expires, the job is ended, so that a client that has died leaves no job running.
//
// Only the length of the lease is in the Raft log, and renewals are not. Each leader starts a full lease when it starts
// the job's driver, so a leader change can only lengthen a lease.

// releaseGrace is how long the last checkpoint of a released job may take.
const releaseGrace = 10 * time.Second

func (m *Manager) checkLease(s *Submission) error {
	lease := s.Options.Lease
	if lease != 0 && lease < time.Second {
		return fmt.Errorf("the lease %v is too short: want at least a second, in nanoseconds", lease)
	}
	if s.Anchor != "" && s.Options.Lease == 0 {
		return errors.New("only a job with a lease can have an anchor")
	}
	live := m.machine.job(s.Replaces)
	if live != nil && live.Options.Lease != s.Options.Lease {
		return errors.New("an upgrade cannot change the lease of a job: stop the job first")
	}
	return nil
}

// watchLease starts the timer of a job's lease, which also runs while the job is suspended. m.mu is held.
func (m *Manager) watchLease(j *fsm.Job) {
	if j.Options.Lease == 0 || m.mu.leases[j.ID] != nil {
		return
	}
	expiry := m.opts.Clock.NewTimer(j.Options.Lease)
	m.mu.leases[j.ID] = expiry
	m.wg.Go(func() {
		defer expiry.Stop()
		for {
			select {
			case <-expiry.C():
			case <-m.ctx.Done():
				return
			}
			if !m.awaitsUpgrade(m.machine.job(j.ID)) { // an erasure must finish first
				break
			}
			expiry.Reset(j.Options.Lease)
		}
		now := m.machine.job(j.ID)
		if now != nil && !now.Phase.Terminal() {
			m.opts.Log.Warn("the job ends because its lease has expired", "job", j.ID, "pipeline", j.Pipeline)
			_ = m.endLease(m.ctx, j.ID) // it fails only when this job manager closes
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.mu.leases, j.ID)
	})
}

// RenewLease restarts the lease of a job. deferCheckpoints postpones its periodic checkpoints until the next renewal.
func (m *Manager) RenewLease(id dataflow.JobID, deferCheckpoints bool) error {
	j := m.machine.job(id)
	m.mu.Lock()
	defer m.mu.Unlock()
	if j == nil || j.Phase.Terminal() || m.mu.leases[id] == nil {
		return notFound("%s is no live job with a lease", id)
	}
	m.mu.leases[id].Reset(j.Options.Lease)
	var delay job.Postpone
	if deferCheckpoints {
		delay.For = j.Options.Lease
	}
	d := m.mu.drivers[id]
	if d != nil {
		d.inbox.Put(delay)
	}
	return nil
}

// ChangeLease pauses, resumes or ends a job with a lease.
func (m *Manager) ChangeLease(ctx context.Context, id dataflow.JobID, action model.LeaseAction) error {
	j := m.machine.job(id)
	if j == nil || j.Options.Lease == 0 {
		return fmt.Errorf("%s has no lease: end it with weir stop", id)
	}
	switch action {
	case model.LeasePause:
		return m.Hold(ctx, id)
	case model.LeaseResume:
		m.Continue(id)
		return nil
	case model.LeaseRelease:
		return m.endLease(ctx, id)
	case model.LeaseDiscard:
		return m.discard(ctx, j)
	}
	return fmt.Errorf("there is no action %q: want pause, resume, release or discard", action)
}

// discard ends a job, and deletes the checkpoints that its pipeline has up to then.
func (m *Manager) discard(ctx context.Context, j *fsm.Job) error {
	if err := m.endLease(ctx, j.ID); err != nil {
		return err
	}
	next := m.machine.pipeline(j.Pipeline).Epoch + 1
	last := m.Last(j.Pipeline)
	if last == nil || last.ID != j.ID {
		return fmt.Errorf("%s is not the last job of the pipeline %q, whose checkpoints stay", j.ID, j.Pipeline)
	}
	_, _, err := m.Rewriter(j.Pipeline).DeleteBefore(ctx, next)
	return err
}

// endLease ends a job in any phase. It tries until ctx ends, because the phase may change meanwhile.
func (m *Manager) endLease(ctx context.Context, id dataflow.JobID) error {
	return retry.Every(time.Second).Do(ctx, m.opts.Clock, retry.Always, func() error {
		j := m.machine.job(id)
		if j == nil || j.Phase.Terminal() {
			return nil
		}
		if j.Phase == fsm.Running && !j.Options.Temporary() { // otherwise a checkpoint would not be kept
			grace, cancel := context.WithTimeout(ctx, releaseGrace)
			defer cancel()
			if m.Rest(grace, id) == nil {
				return nil
			}
		}
		m.Continue(id) // a suspended job needs a driver to end
		return m.Cancel(ctx, id)
	})
}
