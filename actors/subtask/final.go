package subtask

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A source that will have no more rows, but keeps running, emits spi.FinalWatermark and then stays idle. For event time
// that is the same as its end: the watermark does not pass an operator that has another input, even an idle one.

// inputsAreFinal reports whether no row follows on any input, although some have not ended. No input may hold time.
//
// One subtask of a source speaks for the others, which are only idle. An input that shares a source with a final one
// becomes final too, but may have windows to close first.
func (m *Machine) inputsAreFinal() bool {
	if !slices.ContainsFunc(m.ins, func(in *input) bool { return in.wm == spi.FinalWatermark }) {
		return false
	}
	final := map[int]dataflow.Ear{} // by edge
	for i, in := range m.cfg.Ins {
		if m.ins[i].wm == spi.FinalWatermark {
			final[in.Channel.Edge] = in.Ear
		}
	}
	for i, in := range m.cfg.Ins {
		sources, ok := final[in.Channel.Edge]
		if !m.ins[i].ended && m.ins[i].wm < spi.FinalWatermark && (!ok || shareSource(sources, in.Ear)) {
			return false
		}
	}
	return true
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
	t.Low, t.High, t.Idle, t.Last = spi.FinalWatermark, dataflow.MinTime, true, -1
	return t
}

// shownWatermark returns a watermark as statistics have it.
func shownWatermark(wm int64) int64 {
	if wm == spi.FinalWatermark {
		return dataflow.MaxTime
	}
	return wm
}
