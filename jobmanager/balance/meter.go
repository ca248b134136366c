package balance

import (
	"math"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// memory is the time constant of the average load of a subtask.
const memory = time.Minute

// A Meter averages how busy the subtasks of one job are. The average of a subtask follows it to another node. Its zero
// value is ready to use.
//
// The busy time is wall time. It grows on a node that is slow or lacks processors, so work leaves such a node.
type Meter struct {
	subtasks map[dataflow.SubtaskID]average
}

type average struct {
	sum, weight float64
	at          time.Time
}

// Observe takes a report that has arrived now.
func (m *Meter) Observe(r control.Report, now time.Time) {
	if m.subtasks == nil {
		m.subtasks = map[dataflow.SubtaskID]average{}
	}
	for i := range r.Operators {
		o := &r.Operators[i]
		a, known := m.subtasks[o.Subtask]
		if !known {
			a.at = now.Add(-time.Second)
		}
		// Each operator of a subtask repeats its busy time. No time has passed for the second one, so it adds nothing.
		kept := math.Exp(-now.Sub(a.at).Seconds() / memory.Seconds())
		m.subtasks[o.Subtask] = average{a.sum*kept + o.Busy*(1-kept), a.weight*kept + 1 - kept, now}
	}
}

// Part returns the part that some subtasks make up, which use a number of slots.
func (m *Meter) Part(subtasks []dataflow.SubtaskID, slots int) Part {
	p := Part{Slots: slots, Load: SlotLoad * float64(slots)}
	for _, s := range subtasks {
		a := m.subtasks[s]
		if a.weight > 0 {
			p.Load += a.sum / a.weight
		}
	}
	return p
}
