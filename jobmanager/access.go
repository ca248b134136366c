package jobmanager

import (
	"cmp"
	"context"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file keeps a job suspended while its submitter lacks a privilege that it needs. Package node/access decides
// that. The decision is in the Raft log, so the job stays suspended under a new leader, and whoever else resumes jobs.

// RecordsAccess reports whether all job managers know fsm.Access, which they do not during a rolling upgrade.
func (m *Manager) RecordsAccess() bool {
	return m.checkLevel(fsm.Command{Access: &fsm.SetAccess{}}) == nil
}

// AccessOf returns the Access of a job, which is zero for an unknown one.
func (m *Manager) AccessOf(id dataflow.JobID) fsm.Access {
	return cmp.Or(m.machine.job(id), &fsm.Job{}).Access
}

// accessFor returns the Access of the job that a submission starts.
func (m *Manager) accessFor(s *Submission) fsm.Access {
	if !m.RecordsAccess() {
		return fsm.Access{}
	}
	last := m.Last(s.Pipeline)
	if s.Access.Submitter == "" && last != nil {
		return last.Access
	}
	return s.Access
}

// SetAccess records the Access of a live job, unless the job has changed since j was read. It then suspends the job if
// that is denied, and resumes it if it was denied until now and waits for nothing else.
func (m *Manager) SetAccess(ctx context.Context, j *fsm.Job, to fsm.Access) error {
	if j.Access != to {
		r := m.append(ctx, fsm.Command{Access: &fsm.SetAccess{Job: j.ID, PackHash: j.PackHash, From: j.Access, To: to}})
		if r.Err != nil {
			return r.Err
		}
	}
	switch now := m.machine.job(j.ID); {
	case now == nil || now.Phase.Terminal() || now.Phase == fsm.Cancelling:
	case now.Access.Denied != "":
		return m.Hold(ctx, j.ID)
	case j.Access.Denied != "" && !m.awaitsUpgrade(now):
		m.Continue(j.ID)
	}
	return nil
}

// UncheckedReason is the text of the condition SubmitterUnknown.
const UncheckedReason = "the job uses data or files that need a grant, but its submitter is unknown, so no REVOKE " +
	"can stop it: let a user who has the privileges apply or upgrade it"

// accessConditions returns the conditions that follow from the Access of a job.
func accessConditions(j *fsm.Job) []Condition {
	if !j.Access.Unchecked || j.Phase.Terminal() {
		return nil
	}
	return []Condition{{Kind: SubmitterUnknown, Since: time.UnixMicro(j.Submitted).UTC(), Text: UncheckedReason}}
}

// staysSuspended reports whether a job, which may be nil, must not run as it is.
func (m *Manager) staysSuspended(j *fsm.Job) bool {
	return j != nil && j.Phase == fsm.Suspended && j.Access.Denied != "" || m.awaitsUpgrade(j)
}
