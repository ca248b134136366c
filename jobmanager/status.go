package jobmanager

import (
	"context"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file serves callers that poll or watch jobs. Statuses is a cheap summary that comes from the Raft state alone,
// without metrics. Revision and AwaitRevision tell when that state has changed, and a waiter never misses a change.

// A Status is the part of an Info that is cheap enough to read several times per second.
type Status struct {
	ID         dataflow.JobID
	Pipeline   dataflow.Pipeline
	Phase      fsm.Phase
	Attempt    dataflow.Attempt
	Checkpoint dataflow.Epoch // the job's newest complete one; 0 if it has none or has ended
	Committed  dataflow.Epoch // the newest of those whose output all sinks have committed
}

// Statuses returns the status of every job, oldest first.
func (m *Manager) Statuses() (all []Status) {
	for _, j := range m.machine.jobs() {
		s := Status{ID: j.ID, Pipeline: j.Pipeline, Phase: j.Phase, Attempt: j.Attempt}
		p := m.machine.pipeline(j.Pipeline)
		if p != nil && !j.Phase.Terminal() {
			for _, e := range p.Epochs {
				if e.Epoch > j.After {
					s.Checkpoint = max(s.Checkpoint, e.Epoch)
				}
				if e.Epoch > j.After && e.Finished {
					s.Committed = max(s.Committed, e.Epoch)
				}
			}
		}
		all = append(all, s)
	}
	return all
}

// Revision returns a number that grows whenever the Raft log changes a job or a pipeline.
// Code that polls can read it first, and do nothing while it stays the same.
func (m *Manager) Revision() uint64 { return m.machine.revision.Load() }

// AwaitRevision returns when Revision differs from one that it has returned, or when ctx ends.
func (m *Manager) AwaitRevision(ctx context.Context, known uint64) {
	r := m.machine
	r.mu.Lock()
	if r.revised == nil {
		r.revised = make(chan struct{})
	}
	revised := r.revised
	r.mu.Unlock()
	// The channel is taken before the revision is compared, so a change in between is not missed.
	if m.Revision() == known {
		select {
		case <-revised:
		case <-ctx.Done():
		}
	}
}
