package control

import "github.com/weirstream/weir/dataflow"

// An Allowance is a set of shortcuts in the checkpoint protocol that a subtask's connectors permit. A job takes those
// that all its subtasks permit. Processes before version Fleets neither send nor pass on any.
type Allowance uint8

// The shortcuts.
const (
	AllowSkip           Allowance = 1 << iota // it answers a Probe, and its connectors are spi.Idlers
	AllowLateFinish                           // no writer waits for Finished before it takes more rows
	AllowUnprovenWrites                       // no writer is a spi.Fencer

	AllowAll = AllowSkip | AllowLateFinish | AllowUnprovenWrites
)

// Has reports whether a includes a shortcut.
func (a Allowance) Has(shortcut Allowance) bool { return a&shortcut != 0 }

// A ProbeID names one Probe of an attempt.
type ProbeID struct {
	Since dataflow.Epoch `json:"since"` // the newest complete epoch
	Seq   int            `json:"seq"`   // counts the probes since then, from 1
}

// After reports whether id was sent later than other.
func (id ProbeID) After(other ProbeID) bool {
	return id.Since > other.Since || id.Since == other.Since && id.Seq > other.Seq
}

// Processes know these messages since version Fleets.
type (
	// Probe asks whether anything has changed since an epoch. It repeats the Complete of that epoch, and its
	// Finished if that was sent, because no Trigger may follow to repeat them.
	Probe struct {
		To
		ID       ProbeID        `json:"id"`
		Finished bool           `json:"finished,omitempty"`
		Clock    dataflow.Clock `json:"clock,omitzero"` // that a checkpoint would have now
	}
	// Probed answers a Probe. It is sent again with Changed when rows wait for a proof of ownership.
	Probed struct {
		To
		ID        ProbeID              `json:"id"`
		Changed   bool                 `json:"changed,omitempty"`
		Unchanged []dataflow.SubtaskID `json:"unchanged,omitempty"` // without Changed: all subtasks of the node
	}
)
