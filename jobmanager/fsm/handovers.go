package fsm

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/dataflow"
)

// This file keeps the history of a pipeline's handovers, which users see. A handover moves a running job to a new
// attempt, for a rescale, an upgrade or a new placement. Only the newest keptHandovers entries are kept.

const keptHandovers = 20

// describeHandover returns the history entry for moving j to a plan. It must be called while j has its old plan.
func describeHandover(j *Job, at int64, plan *dataflow.Plan, isUpgrade bool) Handover {
	h := Handover{Job: j.ID, At: at, What: "moved", Text: "its subtasks were placed anew"}
	if isUpgrade {
		h.What, h.Text = "upgraded", ""
	}
	for _, op := range plan.Graph.Operators {
		was := j.Plan.Graph.Operator(op.Name)
		if was != nil && was.Parallelism != op.Parallelism {
			h.Text = fmt.Sprintf("from parallelism %d to %d", was.Parallelism, op.Parallelism)
			if !isUpgrade {
				h.What = "rescaled"
			}
			break
		}
	}
	return h
}

// addHandover appends to the history. It makes a new slice, because copies of the pipeline share the old one.
func (p *Pipeline) addHandover(h Handover) {
	p.Handovers = slices.Concat(p.Handovers[max(0, len(p.Handovers)-keptHandovers+1):], []Handover{h})
}
