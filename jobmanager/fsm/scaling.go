package fsm

import "github.com/weirstream/weir/dataflow"

// This file has the replicated part of autoscaling: what the autoscaler (package autoscale) must remember across
// leaders and attempts, and the history entries that explain why it did not rescale a job. Such a reason is recorded
// only once between two handovers, however often it is reported.

// ScalingMemory is what the autoscaler remembers of its decisions, so that a new leader does not repeat them.
type ScalingMemory struct {
	Up       int64   `json:"up_us,omitempty"`    // the time of the last scale-up
	Down     int64   `json:"down_us,omitempty"`  // the time of the last scale-down since then
	From     int     `json:"from,omitempty"`     // the parallelism before the last scale-up
	Capacity float64 `json:"capacity,omitempty"` // the rows per second that the job could read then
	Waited   bool    `json:"waited,omitempty"`   // its bottleneck waited for an external system then
	Upgraded bool    `json:"upgraded,omitempty"` // the job has been upgraded since then
	Backoff  int     `json:"backoff,omitempty"`  // how often the delay of a scale-down has been doubled
}

// Scaling is the part of a Rescale that concerns autoscaling.
type Scaling struct {
	Bounds *Autoscale    `json:"bounds,omitempty"` // nil turns autoscaling off
	Memory ScalingMemory `json:"memory,omitzero"`
	Reason string        `json:"reason"` // for the job's history
}

// ScalingLimit adds to a job's history why the autoscaler has not rescaled it.
type ScalingLimit struct {
	Job    dataflow.JobID `json:"job"`
	Reason string         `json:"reason"`
}

// AutoscalingOff is what a job's history says when a fixed parallelism has replaced autoscaling.
const AutoscalingOff = "autoscaling was turned off"

const notRescaled = "not rescaled"

// HasNoted reports whether the history already has this reason since the job's last handover.
func (p *Pipeline) HasNoted(c *ScalingLimit) bool {
	for i := len(p.Handovers) - 1; i >= 0 && p.Handovers[i].What == notRescaled; i-- {
		h := p.Handovers[i]
		if h.Job == c.Job && h.Text == c.Reason {
			return true
		}
	}
	return false
}

func (m *Machine) addScalingLimit(at int64, c *ScalingLimit) Result {
	j, err := m.liveJob(c.Job, 0)
	if err != nil {
		return Result{Err: err}
	}
	p := m.s.Pipelines[j.Pipeline]
	if !p.HasNoted(c) {
		p.addHandover(Handover{Job: j.ID, At: at, What: notRescaled, Text: c.Reason})
	}
	return Result{Job: j.ID}
}

// Parallelism returns the job's default parallelism, or 0 if all its operators set their own.
func (j *Job) Parallelism() int {
	for _, op := range j.Graph.Operators {
		planned := j.Plan.Graph.Operator(op.Name)
		if op.Parallelism == 0 && planned != nil {
			return planned.Parallelism
		}
	}
	return 0
}

// At returns a copy of the job with a plan for another default parallelism.
func (j *Job) At(parallelism int) (next Job, err error) {
	next = *j
	next.Plan, err = dataflow.MakePlan(j.Graph, parallelism, j.Plan.KeyGroups)
	return next, err
}
