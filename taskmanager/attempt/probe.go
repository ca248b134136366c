package attempt

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// This file merges the answers to a checkpoint probe. Before a periodic checkpoint, the job manager asks whether
// anything has changed since the last one, and skips the checkpoint if nothing has.
//
// A node answers "changed" as soon as one subtask says so, or "unchanged" when all its subtasks have. One "changed" may
// follow an "unchanged", if rows then have to wait for a checkpoint (subtask.Config.Probed). Answers to older probes
// are ignored. A lost answer is safe, because the checkpoint is then taken.

// Probed is the answer of one subtask to a control.Probe.
type Probed struct {
	Subtask dataflow.SubtaskID
	ID      control.ProbeID
	Changed bool
}

func (Probed) event() {}

// probeRound collects the answers to the newest probe.
type probeRound struct {
	id        control.ProbeID
	unchanged []dataflow.SubtaskID
	changed   bool // already reported to the job manager
}

// handleProbe passes a probe on to the subtasks, unless it is a duplicate or outdated.
func (m *Machine) handleProbe(p control.Probe) {
	if p.ID.After(m.probing.id) {
		m.probing = probeRound{id: p.ID}
		m.order(p)
	}
}

func (m *Machine) handleProbed(ev Probed) {
	switch p := &m.probing; {
	case ev.ID != p.id || p.changed:
	case ev.Changed:
		p.changed = true
		m.send(control.Probed{To: m.to, ID: p.id, Changed: true})
	default:
		p.unchanged = append(p.unchanged, ev.Subtask)
		if len(p.unchanged) == len(m.subtasks) {
			m.send(control.Probed{To: m.to, ID: p.id, Unchanged: p.unchanged})
		}
	}
}
