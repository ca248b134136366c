package fsm

import "github.com/weirstream/weir/dataflow"

// Access says with whose privileges a job runs, and whether they are still enough.
type Access struct {
	// Submitter is the token.Caller.Reference of the user who submitted this version of the job. It is empty for the
	// cluster's own jobs.
	Submitter string `json:"submitter,omitempty"`
	// Inherited says that the job has parameters, settings or code from another user's version.
	Inherited bool `json:"inherited,omitempty"`
	// Denied says which privilege the submitter has lost. The job stays suspended until it is empty again.
	Denied string `json:"denied,omitempty"`
	// Unchecked says that the job needs a privilege, and that an earlier release did not record its submitter.
	Unchecked bool `json:"unchecked,omitempty"`
}

// IsOwnedBy reports whether all of the job comes from one user.
func (a Access) IsOwnedBy(reference string) bool { return a.Submitter == reference && !a.Inherited }

// SetAccess replaces the Access of a live job. It does nothing if an upgrade has changed the job since it was checked.
type SetAccess struct {
	Job      dataflow.JobID `json:"job"`
	PackHash string         `json:"pack_hash"`
	From     Access         `json:"from"`
	To       Access         `json:"to"`
}

func (m *Machine) setAccess(c *SetAccess) Result {
	j, err := m.liveJob(c.Job, 0)
	if err != nil {
		return Result{Err: err}
	}
	if j.Access == c.From && j.PackHash == c.PackHash {
		j.Access = c.To
	}
	return Result{Job: j.ID}
}
