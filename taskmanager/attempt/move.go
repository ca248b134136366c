package attempt

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// Where a head start has heirs, its keyed subtasks are opened as soon as the last barrier has passed
// those before them. Rows of key groups that stay flow from then on; the others wait in the subtask until
// their files have come. The job manager hears when they have caught up.

// passed files that the barrier has passed a subtask.
func (m *Machine) passed(msg control.Cut) {
	h := m.ahead
	if !slices.ContainsFunc(h.passed, func(c control.Cut) bool { return c.Part.Subtask == msg.Part.Subtask }) {
		h.passed = append(h.passed, msg)
	}
}

// await opens the subtasks that have all but their files.
func (m *Machine) await() {
	h := m.ahead
	if len(h.passed) == 0 {
		return
	}
	parts, speed := slices.Clone(h.parts), map[dataflow.OperatorID]float64{}
	for _, c := range h.passed {
		// The lowest speed counts, because any new subtask may get the keys that made a former one slow.
		least := speed[c.Part.Subtask.Chain]
		if least == 0 || c.Speed > 0 && c.Speed < least {
			speed[c.Part.Subtask.Chain] = c.Speed
		}
		if !hasPart(parts, c.Part.Subtask) {
			parts = append(parts, c.Part)
		}
	}
	for _, s := range h.waiting {
		least, keyed := speed[s.Chain]
		if !keyed || slices.Contains(h.awaiting, s) || !h.knows(s, parts) {
			continue
		}
		e := Await{Subtask: s, Epoch: h.epoch, Parts: parts, Speed: least}
		i := slices.IndexFunc(h.heirs, func(o control.Heir) bool { return o.Subtask == s })
		if i >= 0 {
			e.Of = &h.heirs[i].Of
		}
		h.awaiting, m.behind = append(h.awaiting, s), append(m.behind, s)
		m.do(e)
	}
}

// caughtUp tells the job manager of the last one, if it has heard that some are behind.
func (m *Machine) caughtUp(s dataflow.SubtaskID) {
	m.behind = slices.DeleteFunc(m.behind, func(o dataflow.SubtaskID) bool { return o == s })
	if len(m.behind) == 0 && len(m.ready) == len(m.subtasks) {
		m.send(control.CaughtUp{To: m.to})
	}
}
