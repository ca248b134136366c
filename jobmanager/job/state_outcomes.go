package job

import (
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
)

// What becomes of a state when a job goes on with another graph.
const (
	Kept    = "kept"
	Evolved = "evolved" // its rows are read as another type
	Dropped = "dropped"
	Added   = "added" // it begins empty
)

// Fates tells what becomes of each state of a checkpoint, operator by operator, and which
// ones are new.
func Fates(m *checkpoint.Manifest, g *dataflow.Graph) (out []Fate) {
	changes := Changes(m, g)
	for i := range m.Plan.Graph.Operators {
		was := &m.Plan.Graph.Operators[i]
		now := g.Operator(was.Name)
		if len(was.States) == 0 && (was.Kind == dataflow.KindSource || slices.Contains(checkpoint.Match(m, g), was.Name)) {
			out = append(out, Fate{Operator: was.Name, Fate: fateOf(now != nil)})
		}
		for _, s := range was.States {
			after := stateOf(g, was.Name, s.Name)
			f := Fate{Operator: was.Name, State: s.Name, Fate: fateOf(after != nil)}
			if after != nil && current(&s) != current(after) {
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

func fateOf(stays bool) string {
	if stays {
		return Kept
	}
	return Dropped
}

// current returns the schema that rows of a state are written with, "" if it is not known.
func current(s *dataflow.StateInfo) string {
	if len(s.Schemas) == 0 {
		return ""
	}
	return s.Schemas[len(s.Schemas)-1]
}
