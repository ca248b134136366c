package subtask

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A source that will have no more rows, but keeps running, emits spi.FinalWatermark and then stays idle. For event time
// that is the same as its end: the watermark does not pass an operator that has another input, even an idle one.

// idleForever is the watermark at which such a source is idle. It is no time.
const idleForever = dataflow.MinTime + 1

// inputsAreFinal reports whether no row follows on any input, although some have not ended. No input may hold time.
//
// One subtask of a source speaks for the others, which are only idle. An input that shares a source with a final one
// becomes final too, but may have windows to close first. In a union of several sources, perhaps no subtask is final.
func (m *Machine) inputsAreFinal() bool {
	isFinal := func(in *input) bool { return in.wm == spi.FinalWatermark }
	if !slices.ContainsFunc(m.ins, isFinal) && !slices.Contains(m.idleness.idleAt, idleForever) {
		return false
	}
	final := map[int]dataflow.Ear{} // by edge
	for i, in := range m.cfg.Ins {
		if isFinal(m.ins[i]) {
			final[in.Channel.Edge] = in.Ear
		}
	}
	for i, in := range m.cfg.Ins {
		sources, ok := final[in.Channel.Edge]
		covered := ok && !shareSource(sources, in.Ear)
		if !m.ins[i].ended && m.ins[i].wm < spi.FinalWatermark && !covered && !m.sourcesAreFinal(in.Ear) {
			return false
		}
	}
	return true
}

// sourcesAreFinal reports whether the operator of each of some sources has a subtask that is idle for good.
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

func shareSource(a, b dataflow.Ear) bool {
	for source := range a {
		if a[source] && b[source] {
			return true
		}
	}
	return false
}

// finalTime returns the event time of a source or a retimer that will have no more rows.
func finalTime(t spi.EventTime) spi.EventTime {
	t.Low, t.High, t.Idle, t.Last = spi.FinalWatermark, idleForever, true, -1
	return t
}

// watermarkForStats returns a watermark as statistics have it.
func watermarkForStats(wm int64) int64 {
	if wm == spi.FinalWatermark {
		return dataflow.MaxTime
	}
	return wm
}
