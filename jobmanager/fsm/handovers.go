package fsm

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/dataflow"
)

const keptHandovers = 20

// describeHandover describes that j is to go on with a plan, before it has that.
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

func (p *Pipeline) addHandover(h Handover) {
	p.Handovers = slices.Concat(p.Handovers[max(0, len(p.Handovers)-keptHandovers+1):], []Handover{h})
}
