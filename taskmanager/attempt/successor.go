package attempt

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// This file shortens the pause of a handover in which the job's code does not change, such as a rescale. A successor
// (control.Heir) is a keyed subtask of the new, standby attempt that takes over the in-memory state of an old subtask
// in the same process.
//
// If the handover has successors, keyed subtasks are opened as soon as the final barrier has passed the old subtasks,
// before their state files are written. Rows of key groups that stay with a successor flow at once. Other rows wait in
// the subtask until the files arrive (standby.go).
//
// Invariants:
//   - A subtask is opened at most once, and only after the barrier has passed every old subtask of its operators.
//   - If Ready has reported that subtasks are behind, CaughtUp follows when the last of them has caught up.

// recordBarrierPassed records, once, that the final barrier has passed a subtask of the old attempt.
func (m *Machine) recordBarrierPassed(msg control.Cut) {
	sb := m.standby
	if !slices.ContainsFunc(sb.passed, func(c control.Cut) bool { return c.Part.Subtask == msg.Part.Subtask }) {
		sb.passed = append(sb.passed, msg)
	}
}

// openAwaitingSubtasks opens the keyed subtasks that lack nothing but their state files.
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
		minSpeed, keyed := speed[s.Chain] // only keyed subtasks report that the barrier has passed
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

// handleCaughtUp reports CaughtUp after the last subtask that was behind. If Ready has not been sent yet, there is no
// need to, because Ready will then say that none is behind.
func (m *Machine) handleCaughtUp(s dataflow.SubtaskID) {
	m.catchingUp = slices.DeleteFunc(m.catchingUp, func(o dataflow.SubtaskID) bool { return o == s })
	if len(m.catchingUp) == 0 && len(m.ready) == len(m.subtasks) {
		m.send(control.CaughtUp{To: m.to})
	}
}
