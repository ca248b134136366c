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

// A Preview says what would become of a job's state if the job went on with another pack.
type Preview struct {
	Job    dataflow.JobID `json:"jobid"`
	Epoch  dataflow.Epoch `json:"epoch,omitempty"` // the checkpoint that was looked at; 0: the job has none yet
	States []job.Fate     `json:"states"`
	// Refused says why it could not go on, or not without a loss; "": it could.
	Refused string `json:"refused,omitempty"`

	// Nodes and Readers are those of an SQL job.
	Nodes   []NodeFate `json:"nodes,omitempty"`
	Readers []Reader   `json:"append_only_readers,omitempty"`
}

// A NodeFate says whether the state of a node of an SQL job is reused, rebuilt, retired, empty or dropped.
type NodeFate struct {
	Node string `json:"node"`
	Fate string `json:"fate"`
	Why  string `json:"why"`
}

// A Reader is a source that takes only the appends of a view whose rows an upgrade replaces.
type Reader struct {
	Pipeline dataflow.Pipeline   `json:"pipeline"`
	Source   dataflow.OperatorID `json:"source"`
	Table    string              `json:"table"`
}

// Preview compares a submission with the state of a job, lets the nodes look at what it would read
// and write if that runs, and starts nothing.
func (m *Manager) Preview(ctx context.Context, s Submission, id dataflow.JobID) (*Preview, error) {
	j := m.machine.job(id)
	if j == nil {
		return nil, m.noJob(id)
	}
	plan, err := dataflow.MakePlan(s.Graph, cmp.Or(s.Parallelism, 1), cmp.Or(s.KeyGroups, j.Plan.KeyGroups))
	if err != nil {
		return nil, err
	}
	s.Pipeline = j.Pipeline
	from, ref, err := m.restorePoint(ctx, s, m.machine.pipeline(s.Pipeline))
	if err != nil {
		return nil, err
	}
	p := &Preview{Job: id, Nodes: s.Nodes, Readers: s.Readers}
	if from != nil {
		p.Epoch = ref.Epoch
	} else {
		from = &checkpoint.Manifest{Pipeline: j.Pipeline, Plan: j.Plan, States: m.machine.pipeline(j.Pipeline).States}
	}
	taken := cmp.Or(m.nextOf(j), from)
	p.States = job.Fates(taken, &plan.Graph)
	if err = s.check(from, &plan, s.SkipState || forgone(j, from)); err == nil && taken != from {
		err = s.check(taken, &plan, s.SkipState)
	}
	if now := s.job(plan); err == nil && j.Phase == fsm.Running {
		now.ID = id
		if _, err = m.ask(ctx, id, func(q int) job.Event { return job.Upgrade{ID: q, Job: now, Trial: true} }); errors.Is(err, job.ErrFailed) {
			err = nil // there was nobody to look
		}
	}
	if err != nil {
		p.Refused = err.Error()
	}
	return p, nil
}
