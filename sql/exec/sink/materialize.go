package sink

import (
	"encoding/json"
	"errors"
	"slices"

	views "github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/aggregate"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file lowers the sink of a materialized view (plan.Materialize). It collects what the plan knows about the view
// in a views.Declaration, and package views adds the operators that keep the view's Delta table up to date.
//
// Only the view's own job writes that table. A replay of dead letters is another job, and is therefore refused.

// AddView adds the operators that write a materialized view.
func (b *Builder) AddView(n *plan.Node, op plan.Materialize, rows Rows) error {
	if b.Replays {
		return errors.New("dead letters cannot be replayed into a materialized view, which only its own job writes: send the corrected records to the job's input")
	}
	// After a change of its query, a view may inherit the ids of the rows that its table already has.
	ids, inherits := b.InheritedState(n)
	if b.Test {
		if inherits {
			stream.Discard(ids, n.Name+" inherited")
		}
		stream.Write(rows, n.Name, stream.Sink{Kind: views.Kind})
		return nil
	}
	d := views.Declaration{
		Schema: new(column.Schema), Key: n.Key, Retracts: n.Mode == plan.Retract,
		PartitionBy: n.Schema.Spelled(op.PartitionBy), Comment: op.Comment, Properties: op.Properties,
		Definition: op.Definition, Fingerprint: op.Fingerprint, Staged: op.Staged, Sources: map[string]views.Source{},
	}
	d.Expires, d.Volatile = b.TTL > 0, n.Inputs[0].VolatileColumns() != nil
	c := op.Continued
	if c != nil {
		// A frozen row is only in the table and in no state. Like an expired row, it is never retracted.
		d.Expires = d.Expires || c.Frozen
	}
	d.Continued, d.Carry, d.FormerKey = (*views.Continuation)(op.Continued), DeclareCarry(op.Carry), op.FormerKey
	for _, f := range n.Schema.Fields {
		// Col drops the constraints of the input's columns, such as NOT NULL.
		d.Schema.Fields = append(d.Schema.Fields, column.Col(f.Name, f.Type))
	}
	d.GroupIDs, d.JoinOrders = op.GroupIDs, b.JoinOrders[n.Name]
	b.Endpoints.DescribeSources(n, map[*plan.Node]bool{}, d.Sources)
	d.EventTime = waitsForWatermark(n, map[*plan.Node]bool{})
	switch hooks := timeHooks(n); {
	case op.GroupIDs: // the aggregate upstream knows the rows of its groups, and edits them directly
		views.WriteEdits(aggregate.ViewEdits(b.Builder, n), n.Name, op.Table, d, hooks...)
	case inherits:
		stored := stream.Map(ids, n.Name+" inherited", aggregate.StoredRowOf)
		views.WriteOver(rows, stored, n.Name, op.Table, d, hooks...)
	default:
		views.Write(rows, n.Name, op.Table, d, hooks...)
	}
	if n.Key != nil {
		rowkey.Describe(b.Graph, d.IDOperator(n.Name), rowkey.Fields(n, n.Key))
	}
	return nil
}

// DeclareCarry converts a plan.Carry, which says how a view takes over from its previous query, to the form in the
// view's declaration. It returns nil for nil.
func DeclareCarry(c *plan.Carry) *views.Carry {
	if c == nil {
		return nil
	}
	declared := &views.Carry{From: c.From}
	for _, carried := range c.Columns {
		var value []byte
		if carried.Value != nil {
			value, _ = json.Marshal(carried.Value.Tree()) // the planner has checked that this succeeds
		}
		declared.Columns = append(declared.Columns, views.CarriedColumn{From: carried.From, Value: string(value)})
	}
	return declared
}

// waitsForWatermark reports whether a node, or one upstream of it, may hold rows back until the watermark passes them.
func waitsForWatermark(n *plan.Node, seen map[*plan.Node]bool) bool {
	seen[n] = true
	switch n.Op.(type) {
	case plan.Windows, plan.IntervalJoin, plan.TemporalJoin, plan.Sort, plan.FirstRow, plan.Over,
		plan.Match:
		return true
	}
	upstream := func(in *plan.Node) bool { return !seen[in] && waitsForWatermark(in, seen) }
	return operator.Windowed(n) || slices.ContainsFunc(n.Inputs, upstream)
}
