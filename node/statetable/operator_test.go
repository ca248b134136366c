package statetable

import (
	"testing"

	"github.com/weirstream/weir/dataflow"
)

// A Go job writes the schema that its graph declares. A flow writes that of the task manager, which may be newer.
func TestFlowStateHasTheNewestSchema(t *testing.T) {
	for elem, want := range map[string]int{"main.Order": 0, "record.Row": 1} {
		declared := dataflow.StateInfo{Operator: "totals", Name: windowState, Kind: dataflow.PaneState, Schemas: []string{`"int"`}}
		stored := declared
		stored.Schemas = []string{`"int"`, `"long"`}
		o := &operator{keyGroups: 4, def: &dataflow.Operator{Name: "totals", Elem: elem, Key: "string", Bounds: "by [shop]", States: []dataflow.StateInfo{declared}}}
		must(t, o.open([]dataflow.StateInfo{stored}))
		if got := o.states[0].current; got != want {
			t.Errorf("the state of an operator of %s is read with schema %d, want %d", elem, got, want)
		}
	}
}
