package job

import (
	"sort"

	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager/autoscale"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// The autoscaler connects a job to package autoscale, which chooses a parallelism from the metrics of the subtasks. It
// feeds that package the nodes' reports, and carries a decision out as a handover. It also scales a job down that has
// lost slots, so that it need not wait for them, like Flink's adaptive scheduler. It does nothing for a job with a
// fixed parallelism.
//
// Invariants:
//   - measurements belong to one attempt. What must outlast it goes into the Raft log with the rescale;
//   - a reason why the job cannot scale is added to its history only once between two handovers.
type autoscaler struct {
	*env
	isUnsteady func() bool // reports that the metrics are distorted, for example by a handover
	handOver   func(*pendingHandover)

	scaler  *autoscale.Scaler // of the running attempt; nil before its first report
	verdict model.Scaling
}

// reset is called when the deployment changes its stage.
func (a *autoscaler) reset() { a.scaler, a.verdict = nil, model.Scaling{} }

// onReport takes the metrics of a node of the running attempt, and carries out a decision if one is due.
func (a *autoscaler) onReport(r control.Report) {
	if a.job.Options.Autoscale == nil {
		return
	}
	if a.scaler == nil {
		a.scaler = autoscale.New(a.job, a.now)
	}
	if a.isUnsteady() {
		a.scaler.Disturb(a.now)
	}
	a.scaler.Observe(r)
	decision, ok := a.scaler.Decide(a.now, a.maxFitting)
	if !ok {
		return
	}
	a.verdict = model.Scaling{}
	if decision.To != 0 {
		a.scaleTo(decision)
	} else if decision.Reason != "" {
		a.recordLimit(decision.Reason)
	}
	if decision.Wanted != 0 {
		wanted, _ := a.job.At(decision.Wanted) // it cannot fail: Wanted does not exceed the key groups
		a.verdict.Slots = Slots(&wanted.Plan)
	}
}

// maxFitting returns the highest parallelism, up to limit, for which the nodes have slots, or 0.
func (a *autoscaler) maxFitting(limit int) int {
	return sort.Search(limit, func(below int) bool {
		j, err := a.job.At(below + 1)
		if err == nil {
			_, err = Layout{}.Place(&j, &j.Plan, a.opts.Nodes)
		}
		return err != nil
	})
}

func (a *autoscaler) scaleTo(decision autoscale.Decision) {
	j, err := a.job.At(decision.To)
	if err != nil {
		a.recordLimit(err.Error())
		return
	}
	a.log(Info, "autoscaling", "from", a.job.Parallelism(), "to", decision.To, "reason", decision.Reason)
	change := &fsm.Scaling{Bounds: j.Options.Autoscale, Memory: decision.Memory, Reason: decision.Reason}
	a.handOver(&pendingHandover{job: j, scaling: change})
}

// recordLimit shows why the job is not rescaled, and adds that to its history.
func (a *autoscaler) recordLimit(reason string) {
	a.verdict.Limit = reason
	c := &fsm.ScalingLimit{Job: a.job.ID, Reason: reason}
	if !a.pipe.HasNoted(c) {
		a.log(Warn, "the job is not rescaled", "reason", reason)
		a.propose(fsm.Command{Limit: c}, nil)
	}
}

// scaleDownToFit lets a job that would wait for slots run on those that are left. It reports whether the job's bounds
// allow that.
func (a *autoscaler) scaleDownToFit() bool {
	bounds := a.job.Options.Autoscale
	if bounds == nil {
		return false
	}
	to := a.maxFitting(a.job.Parallelism())
	if bounds.Clamp(to) != to || to == a.job.Parallelism() {
		return false
	}
	a.scaleTo(autoscale.Decision{To: to, Memory: a.job.Scaling, Reason: "the cluster has lost slots"})
	return true
}
