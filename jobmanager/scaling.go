package jobmanager

import (
	"cmp"
	"context"
	"math"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/autoscale"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// This file has the leader's API for changing a job's parallelism, and computes how many task managers the cluster
// needs, for an external autoscaler. A rescale is only validated here: the job's driver carries it out as a handover to
// a new attempt. Whatever the Raft log would refuse must be refused before the running attempt is stopped.

// Rescale gives a running job another default parallelism, at a checkpoint. Operators that set their own keep it.
func (m *Manager) Rescale(ctx context.Context, id dataflow.JobID, parallelism int) (checkpoint.Ref, error) {
	return m.RescaleWith(ctx, id, Rescaling{Parallelism: parallelism})
}

// A Rescaling asks for either a fixed parallelism or autoscaling.
type Rescaling struct {
	Parallelism        int
	Autoscale          *fsm.Autoscale
	FromLastCheckpoint bool // as in Request
}

// RescaleWith is Rescale with all its options.
func (m *Manager) RescaleWith(ctx context.Context, id dataflow.JobID, r Rescaling) (checkpoint.Ref, error) {
	j := m.machine.job(id)
	if j == nil {
		return checkpoint.Ref{}, m.noJob(id)
	}
	if err := checkAutoscale(r.Autoscale, j.Plan.KeyGroups); err != nil {
		return checkpoint.Ref{}, err
	}
	return m.askDriver(ctx, id, func(id int) job.Event {
		return job.Rescale{ID: id, Parallelism: r.Parallelism, Autoscale: r.Autoscale, FromLast: r.FromLastCheckpoint}
	})
}

func checkAutoscale(a *fsm.Autoscale, keyGroups int) error {
	return cmp.Or(a.Validate(), a.CheckKeyGroups(keyGroups))
}

// TaskManagersNeeded returns how many task managers of the present average size the jobs need. Jobs share slots, so
// there must be enough for the widest job, and enough for the busy time of all jobs, with a slot standing for a core.
func (m *Manager) TaskManagersNeeded() int {
	widest, busy, now := 1, 0.0, m.opts.Clock.Now()
	for _, j := range m.machine.jobs() {
		if j.Phase.Terminal() || j.Phase == fsm.Suspended {
			continue
		}
		widest = max(widest, job.Slots(&j.Plan))
		d, err := m.driver(j.ID)
		if err != nil {
			continue
		}
		d.status.mu.Lock()
		widest = max(widest, d.status.scaling.Slots)
		report, _ := d.status.mergedReports(now)
		for _, o := range report.Operators { // the report may share its slices with the status
			if o.Operator == o.Subtask.Chain { // the head of a chain stands for its subtask
				busy += o.Busy
			}
		}
		d.status.mu.Unlock()
	}
	nodes, slots := 0, 0
	for _, n := range m.Nodes() {
		if n.Slots > 0 {
			nodes, slots = nodes+1, slots+n.Slots
		}
	}
	if nodes == 0 { // their size is unknown until the first one joins
		return 1
	}
	return int(math.Ceil(max(float64(widest), busy/autoscale.TargetLoad) * float64(nodes) / float64(slots)))
}
