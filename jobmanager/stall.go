package jobmanager

import (
	"fmt"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/job"
)

// This file finds the operator that is holding up a stalled checkpoint, and names it in the job's status. Each subtask
// reports the newest barrier that has passed it, so only operators that the barrier has not passed are candidates.

// barrierHolder returns the operator that the barrier of epoch e waits for. Of those that it has not passed, that is
// the most occupied one, or the first in the graph if none is occupied much. It returns nil if the barrier has passed
// all operators, so that only uploads are left.
func barrierHolder(g *dataflow.Graph, all []control.OperatorReport, e dataflow.Epoch) (holder *control.OperatorReport) {
	for _, op := range g.Operators {
		for i := range all {
			r := &all[i]
			if r.Operator == op.Name && r.Barrier < e &&
				(holder == nil || occupied(r) > max(busyShare, occupied(holder))) {
				holder = r
			}
		}
	}
	return holder
}

// describeStall adds the operator that holds the barrier of a stalled checkpoint to the trouble of a job.
func describeStall(i *Info, all []control.OperatorReport, stalled dataflow.Epoch) {
	holder := barrierHolder(&i.Plan.Graph, all, stalled)
	if holder == nil {
		return
	}
	if i.Trouble != "" {
		i.Trouble += "; "
	}
	i.Trouble += fmt.Sprintf("operator %s has held the barrier of checkpoint %d for over %v: %s",
		holder.Operator, stalled, job.StallAfter, job.StallCure)
}
