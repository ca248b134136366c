package spi

import "github.com/weirstream/weir/dataflow"

// A Separable is a SourceDriver or SinkDriver whose subtasks need not restart together. After a
// failure those that exchange no rows with the one that failed go on; without it, all subtasks of
// the operator restart when one does.
type Separable interface {
	// Separable reports whether one subtask of the declaration may be closed, and opened from the last
	// checkpoint with a higher Env.Attempt, while the others run: it touches nothing that is theirs.
	// A sink's committer is closed and opened with subtask 0.
	Separable(c dataflow.Connector) bool
}
