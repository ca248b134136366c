package subtask

import (
	"math"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file runs a subtask whose operator generates watermarks in mid-stream (a spi.Retimer), like Flink's
// assignTimestampsAndWatermarks after the source.
//
// Invariant: for event time, such a subtask is a source. Downstream subtasks see only its watermark and its idleness,
// and not those of the sources upstream of it. Only the end of input and the final watermark pass through. The
// generated watermark is the operator's own, so it is forwarded, checkpointed and restored like any other.

// Hearing returns which source subtasks are upstream of each subtask. Unlike Plan.Hearing, it counts the subtasks of
// watermark generators as sources, and hides the sources upstream of them.
func Hearing(plan *dataflow.Plan) *dataflow.Hearing {
	graph := plan.Graph.Index()
	retimes := func(op dataflow.OperatorID) bool { return graph.Operator(op).Type == spi.RetimerType }
	// An operator without inputs counts as a source, so a copy of the plan loses the edges into generators.
	pruned := *plan
	pruned.Edges = slices.DeleteFunc(slices.Clone(plan.Edges), func(e dataflow.PlanEdge) bool { return retimes(e.To) })
	pruned.Graph.Edges = slices.Clone(plan.Graph.Edges)
	for i, e := range pruned.Graph.Edges {
		if retimes(e.To) {
			pruned.Graph.Edges[i].To = "" // the other edges keep their indexes
		}
	}
	return pruned.Hearing()
}

// watermarkGenerator keeps event time in a subtask whose first operator, the head, is a spi.Retimer.
type watermarkGenerator struct {
	m      *Machine
	runner spi.Retimer
	in     spi.EventTime // of the inputs
	idle   bool          // of the output
	final  bool          // no row follows on any input
}

// setInputTime records the watermark of the inputs. wm is ignored if they are idle.
func (r *watermarkGenerator) setInputTime(wm int64, idle bool) {
	r.in.Idle, r.in.High = idle, r.m.idleness.High()
	if !idle {
		r.in.Low = max(r.in.Low, wm)
	}
}

// work reads an input and then asks the head for its watermark. It reports whether anything changed.
func (r *watermarkGenerator) work() bool {
	m, head := r.m, r.m.ops[0]
	moved := m.readInput()
	if m.phase != running || m.err != nil {
		return moved
	}
	// The head must not take itself for idle while rows are queued for it.
	supply := spi.Dry
	if m.Queued() > 0 {
		supply = spi.Waiting
	}
	was := m.enter(0)
	t := r.runner.Retime(r.in, supply)
	m.leave(was)
	if r.final || t.Low == spi.FinalWatermark {
		t = finalTime(t)
	}
	before, wasIdle := head.target, r.idle
	r.idle = t.Idle
	m.applyEventTime(t)
	return moved || head.target > before || r.idle != wasIdle || m.idleness.hasUnannounced
}

// nextWakeup returns when the head is asked again if no input arrives, so that it can become idle.
func (r *watermarkGenerator) nextWakeup() int64 {
	if r.idle || r.m.phase != running {
		return math.MaxInt64
	}
	return nextIdleTick(r.m.now)
}
