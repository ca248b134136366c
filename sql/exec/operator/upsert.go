package operator

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file takes an upsert stream (plan.Upsert), such as change data capture, through nodes that filter or route rows.
// Such a stream need not have before-images, so a filter cannot tell whether an earlier version of a row has passed it.
// If an update no longer matches, the sink must still delete that earlier version. So the change is passed on with the
// mark Row.Excluded:
//
//	where: status = 'open'
//
//	insert (id 1, 'open')    passes
//	update (id 1, 'closed')  passes as excluded, and the sink deletes id 1
//	insert (id 2, 'closed')  is dropped
//
// The exception is a condition on identity columns (plan.Node.Identity), such as the name of the source table. These
// are the same in all versions of a row, so if such a condition is false, no version can have passed.

// isLoneDelete reports whether rows is a single delete. A delete may have nothing but its key, and no step may reject
// it: a value that cannot be computed for it is null. A failing run is bisected, so such a delete ends up alone.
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

// emptyObject is the value of the column plan.Rest for a row without undeclared fields.
var emptyObject = func() column.Variant {
	x, err := column.VariantOf(map[string]any{})
	Must(err)
	return x
}()

// A ChangeRouter adds the excluded rows for a node that sends each row to some of its outputs. A nil router adds none.
type ChangeRouter struct {
	outputs    int
	conditions []identityCondition // one for each output that has a condition; those come first
	firstOnly  bool                // a row goes only to the first output whose condition is true
}

// An identityCondition has the conjuncts of a condition that read only identity columns.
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

// holds reports whether no conjunct is false for a row. known is false if a conjunct could not be evaluated.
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

// mayHaveReached reports whether any version of a row can have gone to an output. In doubt, it returns true.
func (c *ChangeRouter) mayHaveReached(r Row, output int) bool {
	for k, s := range c.conditions {
		switch {
		case k == output:
			holds, _ := s.holds(r)
			return holds
		case c.firstOnly && s.whole:
			// An earlier output that takes every version of the row leaves none for this one.
			holds, known := s.holds(r)
			if holds && known {
				return false
			}
		}
	}
	return true
}

// needed reports whether Complete has anything to add for the rows.
func (c *ChangeRouter) needed(rows []Row) bool { return c != nil && record.HasChanges(rows) }

// Complete adds the excluded rows to chosen, which has the outputs that the conditions have selected. The result is in
// the order of rows. err is the error of evaluating the conditions. It is returned, except for a single delete.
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

// Of returns the row that r refers to, marked as excluded if necessary.
func (r RoutedRow) Of(rows []Row) Row {
	row := rows[r.Index]
	row.Excluded = row.Excluded || r.excluded
	return row
}

// KeepOrder sends all rows of an upsert node with one subtask to one downstream subtask, so that the changes stay in
// order. It does nothing for a replay of dead letters, which have no order.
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
