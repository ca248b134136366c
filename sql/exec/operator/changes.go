package operator

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// In the mode plan.Upsert, a row that is gone may have nothing but its key. No step rejects or drops it: what cannot be
// computed for it is null, and only the sink requires the key.

// isLoneDelete reports whether the rows are a single one that is gone. A run in which an error occurs is split down to that.
func isLoneDelete(rows []Row) bool { return len(rows) == 1 && rows[0].Gone() }

// NullRow returns a batch of one row in which every column is null, and which has no undeclared fields.
func NullRow(schema *column.Schema) *column.Batch {
	made := column.NewBatch(schema)
	made.Len = 1
	for i, v := range made.Columns {
		if schema.Fields[i].Name == plan.Rest && v.Type.IsVariant() {
			v.AppendVariant(emptyObject)
		} else {
			v.AppendNull()
		}
	}
	return made
}

var emptyObject = func() column.Variant {
	x, err := column.VariantOf(map[string]any{})
	Must(err)
	return x
}()

// A ChangeRouter follows changes through a node that sends each row to some of its outputs. An output that does not get
// an update or a delete may have got an earlier version of the row, so it gets the change as an excluded row.
type ChangeRouter struct {
	outputs    int
	conditions []identityCondition // of the first outputs
	firstOnly  bool                // a row goes only to the first output whose condition is true
}

// A identityCondition is the part of a condition that reads only plan.Node.Identity.
type identityCondition struct {
	conjuncts []*Term
	whole     bool // the condition has no other part
}

// NewChangeRouter returns nil unless the node has the mode plan.Upsert.
func NewChangeRouter(n *plan.Node, outputs int, firstOnly bool, conditions ...*expr.Expr) (*ChangeRouter, error) {
	if n.Mode != plan.Upsert {
		return nil, nil
	}
	c := &ChangeRouter{outputs: outputs, firstOnly: firstOnly}
	for _, condition := range conditions {
		s := identityCondition{whole: n.ReadsOnlyIdentity(condition)}
		for parts := []*expr.Expr{condition}; len(parts) > 0; parts = parts[1:] {
			e := parts[0]
			if n.ReadsOnlyIdentity(e) {
				t, err := Compile(e, n.Schema)
				if err != nil {
					return nil, err
				}
				s.conjuncts = append(s.conjuncts, t)
			} else if e.Op == "and" {
				parts = append(parts, e.Args...)
			}
		}
		c.conditions = append(c.conditions, s)
	}
	return c, nil
}

// holds reports whether no conjunct is false for a row. known is false if one cannot be computed.
func (s identityCondition) holds(r Row) (holds, known bool) {
	known = true
	for _, t := range s.conjuncts {
		hits, err := t.Program.Rows(RunOf(r).Pick(t.Reads))
		if err == nil && len(hits) == 0 {
			return false, true
		}
		known = known && err == nil
	}
	return true, known
}

// mayHaveReached reports whether any version of a row can have gone to an output.
func (c *ChangeRouter) mayHaveReached(r Row, output int) bool {
	for k, s := range c.conditions {
		switch {
		case k == output:
			holds, _ := s.holds(r)
			return holds
		case c.firstOnly && s.whole:
			holds, known := s.holds(r)
			if holds && known {
				return false
			}
		}
	}
	return true
}

// needed reports whether complete has anything to do for the rows.
func (c *ChangeRouter) needed(rows []Row) bool { return c != nil && record.HasChanges(rows) }

// Complete adds the excluded rows to the result of choosing outputs for rows, and keeps the order of the rows.
func (c *ChangeRouter) Complete(rows []Row, chosen []RoutedRow, err error) ([]RoutedRow, error) {
	if !c.needed(rows) || err != nil && !isLoneDelete(rows) {
		return chosen, err
	}
	taken := make([]bool, len(rows)*c.outputs)
	for _, r := range chosen {
		taken[r.Index*c.outputs+r.Output] = true
	}
	var all []RoutedRow
	for i, r := range rows {
		for output := range c.outputs {
			is := taken[i*c.outputs+output]
			if is || r.Change != dataflow.Insert && c.mayHaveReached(r, output) {
				all = append(all, RoutedRow{Index: i, Output: output, excluded: !is})
			}
		}
	}
	return all, nil
}

// Of returns the routed one of the rows of a run.
func (r RoutedRow) Of(rows []Row) Row {
	row := rows[r.Index]
	row.Excluded = row.Excluded || r.excluded
	return row
}

// KeepOrder keeps the rows of a node with one subtask in their order, if they are changes. A replay has no order.
func (b *Builder) KeepOrder(n *plan.Node, rows Rows) Rows {
	if n.Mode != plan.Upsert || b.Replays {
		return rows
	}
	return stream.Partition(rows, func(Row, int) int { return 0 })
}

// A RoutedRow is a row of a run with the index of an output that gets it.
type RoutedRow struct {
	Index, Output int
	excluded      bool // the output gets it only to delete an earlier version
}
