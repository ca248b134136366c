package jobmanager

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// This file finds the bottleneck of a job, for its status. An operator is occupied while it computes, or while it is
// full and waits for an external system. Time under backpressure does not count, so the operators upstream of the
// bottleneck are not blamed.
//
// Each operator is judged by its most occupied subtask, so skew does not hide in an average. A job in which no subtask
// is busy enough has no bottleneck.

// bottleneckShare is the share of its time from which a subtask counts as the bottleneck.
const bottleneckShare = 0.7

// occupied returns the share of the time in which an operator itself kept its subtask from taking more rows.
func occupied(r *control.OperatorReport) float64 { return min(1, r.Working+r.Saturated) }

// findBottleneck returns the operator that the others wait for. If no single operator stands out, it returns
// the operators of the busiest chain.
func findBottleneck(plan *dataflow.Plan, ops []OperatorInfo, subtasks []control.OperatorReport) []dataflow.OperatorID {
	var found []dataflow.OperatorID
	most := busyShare
	for i := range subtasks {
		r := &subtasks[i]
		share := occupied(r)
		if share >= most && max(share, r.Busy) > bottleneckShare {
			found, most = []dataflow.OperatorID{r.Operator}, share
		}
	}
	if found == nil {
		return busiestChain(plan, ops)
	}
	return found
}

// busiestChain returns the operators of the busiest chain, or nil if no chain is busier than bottleneckShare.
func busiestChain(plan *dataflow.Plan, ops []OperatorInfo) []dataflow.OperatorID {
	most, busy := bottleneckShare, map[dataflow.OperatorID]float64{}
	for _, o := range ops {
		if o.Busy > bottleneckShare {
			most, busy[o.Operator] = max(most, o.Busy), o.Busy
		}
	}
	for _, c := range plan.Chains {
		if len(c.Operators) > 0 && busy[c.Operators[0]] >= most {
			return c.Operators
		}
	}
	return nil
}
