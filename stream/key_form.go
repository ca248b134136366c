package stream

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/internal/kernel"
	"github.com/weirstream/weir/stream/spi"
)

// Normalizing a key changes its bytes and with them its key group, and the states of 7.5 and 7.50 cannot
// be merged. So each operator keeps the form of keys with which its state began. An operator that
// normalizes says so in the Key of its first state, which the job manager records when it first sees
// the state and never changes. That mark is dataflow.NormalizedKeys.

// normalizes reports whether the operator has keys, of its input or of a map, with several representations.
func (o *opSpec) normalizes() bool {
	if len(o.states) == 0 || len(o.ins) == 0 || o.ins[0].key == nil {
		return false
	}
	return kernel.Normalizes(o.ins[0].key) || slices.ContainsFunc(o.states, func(s spi.StateType) bool { return s.Key != nil && kernel.Normalizes(s.Key) })
}

// keyedIn returns a keyed edge as an input port, with the keys that the named operator has.
func (e *edge) keyedIn(operator string) input {
	e = e.clone()
	if e.keys != nil && !e.g.hasRawKeys(operator) {
		e.keys = e.keys.Normalized()
	}
	return e.in()
}

func (g *Graph) hasRawKeys(operator string) bool {
	return g != nil && slices.Contains(g.rawKeys, operator)
}

// ForStates returns the job as it must run on the states that its pipeline has: operators whose state
// began before keys were normalized keep their keys as they come.
func (j *job) ForStates(states []dataflow.StateInfo) (spi.Job, error) {
	var raw []string
	for _, s := range states {
		if o := j.ops[s.Operator]; o != nil && o.normalizes() && s.Name == o.states[0].Name && s.Key != dataflow.NormalizedKeys {
			raw = append(raw, o.name)
		}
	}
	if len(raw) == 0 {
		return j, nil
	}
	return j.rebuild(raw)
}
