package subtask

import (
	"math"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// Hearing is Plan.Hearing with the subtasks of retimers counted as sources. What is behind a retimer hears
// of it, and not of the sources before it, whose watermarks do not count there.
func Hearing(plan *dataflow.Plan) *dataflow.Hearing {
	graph := plan.Graph.Index()
	retimes := func(op dataflow.OperatorID) bool { return graph.Operator(op).Type == spi.RetimerType }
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

// watermarkGenerator keeps event time in a subtask whose head is a spi.Retimer. The head's watermark is the one that
// it makes itself, so it is passed on, checkpointed and restored as any other.
type watermarkGenerator struct {
	m      *Machine
	runner spi.Retimer
	in     spi.EventTime // of the inputs
	idle   bool          // of the output
	final  bool          // no row follows on any input
}

// setInputTime files where the inputs stand: at wm, unless they are idle.
func (r *watermarkGenerator) setInputTime(wm int64, idle bool) {
	r.in.Idle, r.in.High = idle, r.m.idleness.High()
	if !idle {
		r.in.Low = max(r.in.Low, wm)
	}
}

// work reads an input and moves event time. It reports whether either happened.
func (r *watermarkGenerator) work() bool {
	m, head := r.m, r.m.ops[0]
	moved := m.readInput()
	if m.phase != running || m.err != nil {
		return moved
	}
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

// nextWakeup returns when the head is to be asked again although no input comes.
func (r *watermarkGenerator) nextWakeup() int64 {
	if r.idle || r.m.phase != running {
		return math.MaxInt64
	}
	return nextIdleTick(r.m.now)
}
