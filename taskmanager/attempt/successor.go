package attempt

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// Where a head start has heirs, its keyed subtasks are opened as soon as the last barrier has passed
// those before them. Rows of key groups that stay flow from then on; the others wait in the subtask until
// their files have come. The job manager hears when they have caught up.

// recordBarrierPassed files that the barrier has passed a subtask.
func (m *Machine) recordBarrierPassed(msg control.Cut) {
	sb := m.standby
	if !slices.ContainsFunc(sb.passed, func(c control.Cut) bool { return c.Part.Subtask == msg.Part.Subtask }) {
		sb.passed = append(sb.passed, msg)
	}
}

// openAwaitingSubtasks opens the subtasks that have all but their files.
func (m *Machine) openAwaitingSubtasks() {
	sb := m.standby
	if len(sb.passed) == 0 {
		return
	}
	parts, speed := slices.Clone(sb.finalParts), map[dataflow.OperatorID]float64{}
	for _, c := range sb.passed {
		// The lowest speed counts, because any new subtask may get the keys that made a former one slow.
		minSpeed := speed[c.Part.Subtask.Chain]
		if minSpeed == 0 || c.Speed > 0 && c.Speed < minSpeed {
			speed[c.Part.Subtask.Chain] = c.Speed
		}
		if !hasPart(parts, c.Part.Subtask) {
			parts = append(parts, c.Part)
		}
	}
	for _, s := range sb.waiting {
		minSpeed, keyed := speed[s.Chain]
		if !keyed || slices.Contains(sb.awaiting, s) || !sb.hasAllPartsFor(s, parts) {
			continue
		}
		e := Await{Subtask: s, Epoch: sb.finalEpoch, Parts: parts, Speed: minSpeed}
		i := slices.IndexFunc(sb.successors, func(o control.Heir) bool { return o.Subtask == s })
		if i >= 0 {
			e.Of = &sb.successors[i].Of
		}
		sb.awaiting, m.catchingUp = append(sb.awaiting, s), append(m.catchingUp, s)
		m.emit(e)
	}
}

// handleCaughtUp tells the job manager of the last one, if it has heard that some are behind.
func (m *Machine) handleCaughtUp(s dataflow.SubtaskID) {
	m.catchingUp = slices.DeleteFunc(m.catchingUp, func(o dataflow.SubtaskID) bool { return o == s })
	if len(m.catchingUp) == 0 && len(m.ready) == len(m.subtasks) {
		m.send(control.CaughtUp{To: m.to})
	}
}
