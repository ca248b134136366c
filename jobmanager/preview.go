package jobmanager

import (
	"cmp"
	"context"
	"errors"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// This file implements the dry run of an upgrade or a submission. It reports what would happen to each state of the
// job, and why the submission would be refused, if it would. It starts no job, and does not change the one that runs.

// Preview compares a submission with the state of job id. If that job runs, its nodes also check the new version's
// sources and sinks. id is "" if the pipeline has no remembered job. A refusal is in the result, and is not an error.
func (m *Manager) Preview(ctx context.Context, s Submission, id dataflow.JobID) (*Preview, error) {
	j := m.machine.job(id)
	if id == "" {
		j = &fsm.Job{Pipeline: s.Pipeline, Plan: dataflow.Plan{KeyGroups: m.Numbering(s.Pipeline).KeyGroups}}
	} else if j == nil {
		return nil, m.noJob(id)
	}
	plan, err := dataflow.MakePlan(s.Graph, s.parallelism(), cmp.Or(s.KeyGroups, j.Plan.KeyGroups))
	if err != nil {
		return nil, err
	}
	s.Pipeline = j.Pipeline
	from, ref, err := m.restorePoint(ctx, s, m.machine.pipeline(s.Pipeline))
	if err != nil {
		return nil, err
	}
	p := &Preview{Job: id, Changes: s.Changes, Nodes: s.Nodes, Readers: s.Readers}
	if from != nil {
		p.Epoch = ref.Epoch
	} else if id == "" {
		return p, nil
	} else {
		// The job has no checkpoint yet, so its plan and states stand in for one.
		from = &checkpoint.Manifest{Pipeline: j.Pipeline, Plan: j.Plan, States: m.machine.pipeline(j.Pipeline).States}
	}
	// A running job is upgraded from its next checkpoint, or from the newest one if it fails first. Both must fit.
	taken := cmp.Or(m.nextManifest(j), from)
	p.States = job.Fates(taken, &plan.Graph)
	if err = s.checkRestore(from, &plan, s.SkipState || hasDroppedState(j, from)); err == nil && taken != from {
		err = s.checkRestore(taken, &plan, s.SkipState)
	}
	now := s.job(plan)
	if err == nil && j.Phase == fsm.Running {
		now.ID = id
		trial := func(q int) job.Event { return job.Upgrade{ID: q, Job: now, Trial: true, Unprobed: s.Unprobed} }
		if _, err = m.askDriver(ctx, id, trial); errors.Is(err, job.ErrFailed) {
			err = nil // the attempt has ended meanwhile, so no node could check
		}
	}
	if err != nil {
		p.Refused = err.Error()
	}
	return p, nil
}
