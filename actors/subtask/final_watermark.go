package subtask

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file decides when the final watermark (spi.FinalWatermark) may pass a subtask. A source emits it if it will
// have no more rows but keeps running, such as the source of a materialized view that has finished. The source then
// stays idle. Windows close as they would at the end of input, but the job does not end.
//
// Invariant: the final watermark passes a subtask only if no input can deliver another row. An input that is merely
// idle holds back no ordinary watermark. It does hold back the final one, unless another subtask of its source is final
// (see inputsAreFinal).

// idleForever is the special watermark with which a final source announces its idleness. It is not a point in time.
const idleForever = dataflow.MinTime + 1

// inputsAreFinal reports whether no row follows on any input, although some inputs have not ended. It may be called
// only while no input holds the watermark back.
//
// Only one subtask of a source becomes final. It stands for the others, which are merely idle.
func (m *Machine) inputsAreFinal() bool {
	isFinal := func(in *input) bool { return in.wm == spi.FinalWatermark }
	if !slices.ContainsFunc(m.ins, isFinal) && !slices.Contains(m.idleness.idleAt, idleForever) {
		return false
	}
	final := map[int]dataflow.Ear{} // by edge: the upstream sources of a final input
	for i, in := range m.cfg.Ins {
		if isFinal(m.ins[i]) {
			final[in.Channel.Edge] = in.Ear
		}
	}
	for i, in := range m.cfg.Ins {
		sources, ok := final[in.Channel.Edge]
		// A final input covers the other inputs of its edge, except those that share a source subtask with it. Such
		// an input will become final itself, but may have windows to close first.
		covered := ok && !shareSource(sources, in.Ear)
		// After a union of several sources, perhaps no upstream subtask is final. Then the sources' own state
		// decides.
		if !m.ins[i].ended && m.ins[i].wm < spi.FinalWatermark && !covered && !m.sourcesAreFinal(in.Ear) {
			return false
		}
	}
	return true
}

// sourcesAreFinal reports whether every source operator with a subtask in the set has some subtask that is final.
func (m *Machine) sourcesAreFinal(sources dataflow.Ear) bool {
	for _, op := range m.cfg.SourceRanges {
		from, to := op[0], op[1]
		if slices.Contains(sources[from:to], true) && !slices.Contains(m.idleness.idleAt[from:to], idleForever) {
			return false
		}
	}
	return m.cfg.SourceRanges != nil
}

// sourceRanges returns Config.SourceRanges.
func sourceRanges(plan *dataflow.Plan, h *dataflow.Hearing) (all [][2]int) {
	for _, c := range plan.Chains {
		first := h.Number(dataflow.SubtaskID{Chain: c.ID})
		if first >= 0 {
			all = append(all, [2]int{first, first + c.Parallelism})
		}
	}
	return all
}

// shareSource reports whether two sets of source subtasks intersect.
func shareSource(a, b dataflow.Ear) bool {
	for source := range a {
		if a[source] && b[source] {
			return true
		}
	}
	return false
}

// finalTime returns the event time of a source or a watermark generator that will have no more rows.
func finalTime(t spi.EventTime) spi.EventTime {
	t.Low, t.High, t.Idle, t.Last = spi.FinalWatermark, idleForever, true, -1
	return t
}

// watermarkForStats shows the final watermark as the end of time.
func watermarkForStats(wm int64) int64 {
	if wm == spi.FinalWatermark {
		return dataflow.MaxTime
	}
	return wm
}
