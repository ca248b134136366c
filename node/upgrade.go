package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file upgrades a running job to new code, parameters or settings. In Flink, that takes a stop with a savepoint
// and a new submission. Here it is one request, and the job keeps its pipeline and continues from its own state. So an
// upgrade never names other state to start from. submission.go builds and submits the new version.

// Upgrade makes a live job, named by its id or pipeline, continue with the pack of a request. Whatever the request does
// not set stays as it was.
func (c *Cluster) Upgrade(ctx context.Context, r RunRequest, job string) (dataflow.JobID, error) {
	i, err := c.Jobs.Job(job)
	if err != nil {
		return "", err
	}
	old := c.Jobs.Live(i.Pipeline)
	last := c.Jobs.Last(i.Pipeline)
	if c.Queries.MayUpgradeFailed(ctx, last) { // a failed SQL job resumes as a new job
		old = last
	}
	switch {
	case old == nil || old.ID != i.ID:
		return "", fmt.Errorf("job %s is %s: weir run starts a new one, which goes on from its last checkpoint", i.ID, i.Phase)
	case r.Restore != "" || r.Fresh || len(r.State) > 0:
		return "", fmt.Errorf("job %s goes on from where it is: to begin elsewhere, cancel it and run the pack", i.ID)
	}
	r.Name = string(i.Pipeline)
	return c.run(ctx, r, old)
}

// Renew upgrades a live job that already has the code of a request, if the request has other parameters or settings. It
// reports whether it has.
func (c *Cluster) Renew(ctx context.Context, r RunRequest, job string) (bool, error) {
	i, err := c.Jobs.Job(job)
	if err != nil {
		return false, err
	}
	differs := c.settings.Differ(r.Settings, i.Settings)
	for name, value := range r.Params {
		had, given := i.Params[name]
		differs = differs || !given || had != value
	}
	if differs {
		_, err = c.Upgrade(ctx, r, job)
	}
	return differs, err
}

// replacedJob returns the live job of a submission's pipeline if that runs another version of the same code, which
// makes the submission an upgrade. Otherwise it returns nil.
func (c *Cluster) replacedJob(ctx context.Context, s *jobmanager.Submission) *fsm.Job {
	old := c.Jobs.Live(s.Pipeline)
	if old == nil || s.Restore != "" || len(s.State) > 0 || c.Queries.SameCode(ctx, s.PackHash, old.PackHash) ||
		!c.packs.Replaces(old.Pack, s.Pack) {
		return nil
	}
	return old
}

// explainInheritedParameter adds advice to an "unknown parameter" error if the parameter was inherited from the
// previous version of the job, and not given in the request.
func explainInheritedParameter(refusal error, old *fsm.Job, given map[string]string) error {
	if old == nil {
		return refusal
	}
	for _, name := range slices.Sorted(maps.Keys(old.Params)) {
		_, again := given[name]
		if !again && errors.Is(refusal, dataflow.UnknownParameterError(name)) {
			return fmt.Errorf("%w; the version before was given it: say weir upgrade --forget %s", refusal, name)
		}
	}
	return refusal
}
