package jobmanager

import (
	"context"
	"errors"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file answers questions about what a pipeline has left behind, for callers that prepare a submission: which
// checkpoint a new job would start from, which job ran last, and whether checkpoints were lost. It changes nothing.

// StartOf returns the checkpoint in the cluster's store that a submission would start from, or nil if there is none.
func (m *Manager) StartOf(ctx context.Context, s Submission) (*checkpoint.Source, error) {
	if s.Restore != "" {
		return m.objects().SourceAt(ctx, s.Restore)
	}
	if s.Fresh {
		return nil, nil
	}
	rec, err := m.machine.pipeline(s.Pipeline).Start()
	if rec == nil || err != nil {
		return nil, err
	}
	return m.Source(ctx, s.Pipeline, rec.Epoch)
}

// Last returns the newest job of a pipeline, live or not, or nil if none is remembered.
func (m *Manager) Last(name dataflow.Pipeline) *fsm.Job {
	for _, j := range slices.Backward(m.machine.jobs()) {
		if j.Pipeline == name {
			return m.machine.job(j.ID)
		}
	}
	return nil
}

// Drained reports whether the last job of a pipeline has read all its input.
func (m *Manager) Drained(name dataflow.Pipeline) bool {
	_, err := m.machine.pipeline(name).Start()
	return errors.As(err, new(*fsm.DrainedError))
}

// LostCheckpoints reports whether a pipeline has had checkpoints, and none of them is kept.
func (m *Manager) LostCheckpoints(name dataflow.Pipeline) bool {
	p := m.machine.pipeline(name)
	return p != nil && p.Completed > 0 && p.Latest() == nil
}

// Outdated reports whether the newest checkpoint of a pipeline is gone, and an older one is kept.
func (m *Manager) Outdated(name dataflow.Pipeline) bool {
	p := m.machine.pipeline(name)
	return p != nil && p.Latest() != nil && p.Latest().Epoch != p.Completed
}

// Numbering has the numbers that a pipeline has assigned, which its next job must respect. It is zero for a new
// pipeline.
type Numbering struct {
	KeyGroups int
	Epoch     dataflow.Epoch // the last one that was opened
	States    []dataflow.StateInfo
	Completed dataflow.Epoch // the last one that was completed
}

// Numbering returns the Numbering of a pipeline.
func (m *Manager) Numbering(name dataflow.Pipeline) Numbering {
	p := m.machine.pipeline(name)
	if p == nil {
		return Numbering{}
	}
	return Numbering{p.KeyGroups, p.Epoch, p.States, p.Completed}
}
