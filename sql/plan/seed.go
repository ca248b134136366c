package plan

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

// Seed connects new nodes to a node that already has state. It emits the current result of that node once, and then its
// changes. Checkpoints remember by the name of the Seed that it has done so.
type Seed struct {
	// Part, unless it is empty, names a part of the state that is emitted instead, without later changes.
	Part string `plan:"Part"`
}

// The parts of a Seed. These names are stored, so they never change.
const (
	SeedRows         = "rows" // of a TopN or a Normalize
	SeedLeft         = "left" // of a Join, or the input of an Over that retracts
	SeedRight        = "right"
	SeedAccumulators = "accumulators" // of an Aggregate, with an AccumulatorSchema
	SeedIDs          = "ids"          // of an Aggregate that has kept them for a view, with the IDSchema
)

// IDSchema has the binary key of a row of a view, and the two parts of its id.
var IDSchema = column.NewSchema(column.Col("key", column.Of(column.KindBinary)),
	column.Col("segment", column.Of(column.KindLong)), column.Col("slot", column.Of(column.KindInteger)))

// AccumulatorColumn holds the accumulators of a group.
const AccumulatorColumn = "*accumulators"

// AccumulatorSchema returns the keys of an aggregate, followed by the AccumulatorColumn.
func AccumulatorSchema(keys []column.Field) *column.Schema {
	return column.NewSchema(append(slices.Clone(keys), column.Col(AccumulatorColumn, column.Of(column.KindBinary)))...)
}

func (Seed) String() string { return "Seed" }
func (Seed) arity() int     { return 1 }

func (o Seed) derive(n *Node) error {
	switch in := n.Inputs[0]; o.Part {
	case "":
		return o.deriveResult(n)
	case SeedRows:
		n.Schema = in.Schema
	case SeedLeft:
		n.Schema = in.Inputs[0].Schema
	case SeedRight:
		n.Schema = in.Inputs[1].Schema
	case SeedAccumulators:
		n.Schema = AccumulatorSchema(in.Schema.Fields[:len(in.Op.(Aggregate).Keys)])
	case SeedIDs:
		n.Schema = IDSchema
	default:
		return fmt.Errorf("the part %q of a state is unknown", o.Part)
	}
	return nil
}

func (Seed) deriveResult(n *Node) error {
	n.keepRows()
	if in := n.Inputs[0]; !in.RetainsResult() {
		return fmt.Errorf("the state of %q does not have its result", in.Name)
	}
	return nil
}

// RetainsResult reports whether all rows of the node's result can be computed from its state, unless that expires. An
// outer join does not store the rows with a null key.
func (n *Node) RetainsResult() bool {
	switch op := n.Op.(type) {
	case Aggregate:
		return op.Window == nil
	case TopN:
		return op.Window == nil
	case Join:
		return op.Kind == InnerJoin && op.Unique == NoInput
	case Normalize:
		return true
	}
	return false
}
