package dataflow

import "slices"

// ClockedType is the Operator.Type of operators that depend on the Clock of their job.
const ClockedType = "clocked process"

// A Clock is the time as of which a checkpoint has the results of a job. The job manager chooses one value for each
// checkpoint, and it never goes back. It is zero in a job without an operator of ClockedType.
type Clock struct {
	Micros int64 `json:"us"` // whole milliseconds
	// Final says that all sources have ended. The clock stops when a checkpoint with this flag is complete.
	Final bool `json:"final,omitempty"`
}

// HasClock reports whether some operator depends on the job's Clock.
func (g *Graph) HasClock() bool {
	return slices.ContainsFunc(g.Operators, func(op Operator) bool { return op.Type == ClockedType })
}
