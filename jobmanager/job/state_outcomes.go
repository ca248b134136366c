package job

import (
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
)

// This file reports what happens to each state of a checkpoint when a job restores it with a changed graph: the state
// is kept, evolved, dropped or added. Users see that list before an upgrade. Whether the restore is allowed is decided
// in changes.go.
//
// Invariant: every state of the old graph and of the new graph appears exactly once.

// The possible outcomes for a state.
const (
	Kept    = "kept"
	Evolved = "evolved" // its rows are read as another type
	Dropped = "dropped"
	Added   = "added" // it starts empty
)

// Fates returns the outcome for each state of a checkpoint, operator by operator, followed by the new states.
func Fates(m *checkpoint.Manifest, g *dataflow.Graph) (out []Fate) {
	changes := Changes(m, g)
	for i := range m.Plan.Graph.Operators {
		was := &m.Plan.Graph.Operators[i]
		now := g.Operator(was.Name)
		// An operator without named states can still have state, such as the positions of a source.
		if len(was.States) == 0 && (was.Kind == dataflow.KindSource || slices.Contains(checkpoint.Match(m, g), was.Name)) {
			out = append(out, Fate{Operator: was.Name, Fate: keptOrDropped(now != nil)})
		}
		for _, s := range was.States {
			after := stateOf(g, was.Name, s.Name)
			f := Fate{Operator: was.Name, State: s.Name, Fate: keptOrDropped(after != nil)}
			if after != nil && writerSchema(&s) != writerSchema(after) {
				f.Fate = Evolved
			}
			c := slices.IndexFunc(changes, func(c Change) bool { return c.Operator == was.Name && c.State == s.Name })
			if c >= 0 {
				f.Added, f.Dropped = changes[c].Added, changes[c].Dropped
			}
			out = append(out, f)
		}
	}
	for _, now := range g.Operators {
		was := m.Plan.Graph.Operator(now.Name)
		if was == nil && now.Kind == dataflow.KindSource {
			out = append(out, Fate{Operator: now.Name, Fate: Added})
		}
		for _, s := range now.States {
			if stateOf(&m.Plan.Graph, now.Name, s.Name) == nil {
				out = append(out, Fate{Operator: now.Name, State: s.Name, Fate: Added})
			}
		}
	}
	return out
}

func keptOrDropped(exists bool) string {
	if exists {
		return Kept
	}
	return Dropped
}

// writerSchema returns the schema with which the rows of a state are written, or "" if it is unknown.
func writerSchema(s *dataflow.StateInfo) string {
	if len(s.Schemas) == 0 {
		return ""
	}
	return s.Schemas[len(s.Schemas)-1]
}
