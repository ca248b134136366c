package attempt

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// Probed is the answer of one subtask to a control.Probe.
type Probed struct {
	Subtask dataflow.SubtaskID
	ID      control.ProbeID
	Changed bool
}

func (Probed) event() {}

// probeRound merges the answers of a node's subtasks to the newest probe into one message.
type probeRound struct {
	id        control.ProbeID
	unchanged []dataflow.SubtaskID
	changed   bool // the job manager was told so
}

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
