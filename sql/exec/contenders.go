package exec

import (
	"bytes"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
)

// addContenders compares the rows of each run among themselves.
func addContenders(b *opBuilder, n *plan.Node, op plan.Contenders, rows Rows) (Rows, error) {
	keys, err := n.Indexes(op.Keys)
	values, order := n.Schema.Index(op.Column), column.Order{Descending: !op.Least, NullsLast: true}
	times := -1
	var cutter plan.Cutter
	if op.Window != nil {
		times, cutter = n.Schema.Index(op.Window.Time), op.Window.Cutter()
	}
	need := make([]bool, len(n.Schema.Fields))
	for c := range need {
		need[c] = c == values || c == times || slices.Contains(keys, c)
	}
	return b.keep(rows, n.Name, nil, func(run record.Run) ([]int32, error) {
		in := run.Pick(need)
		g := groupRows(in, keys)
		defer g.release()
		if times >= 0 {
			g.splitByWindow(in.Columns[times], cutter, op.Margin.Microseconds())
		}
		return g.unbeaten(in.Columns[values], order), nil
	}), err
}

// splitByWindow separates the rows of different windows, and isolates those within a margin of their window's bounds.
func (g *grouping) splitByWindow(times *column.Vector, cutter plan.Cutter, margin int64) {
	var alone []int32
	var start, end int64
	starts := g.blank()
	for i, t := range times.Longs[:len(starts)] {
		if t < start || t >= end {
			for start, end = range cutter.Covering(t) {
			}
		}
		if min(t-start, end-t) <= margin || times.Null(i) {
			alone = append(alone, int32(i))
		}
		starts[i] = start
	}
	g.split(starts)
	g.isolate(alone)
}

// unbeaten returns the rows that no earlier row of their group precedes in the order of a column.
func (g *grouping) unbeaten(v *column.Vector, order column.Order) []int32 {
	best := slices.Clone(g.first)
	if len(best) == len(g.of) {
		return best
	}
	var keys *column.Vector
	if len(v.Longs) == 0 || v.Valid != nil {
		keys = g.sortKeys(v, order)
	}
	beats := func(i, j int32) bool {
		switch {
		case keys != nil:
			return bytes.Compare(keys.Bytes(int(i)), keys.Bytes(int(j))) < 0
		case order.Descending:
			return v.Longs[i] > v.Longs[j]
		}
		return v.Longs[i] < v.Longs[j]
	}
	kept := g.table[:0]
	for i, group := range g.of {
		if !beats(best[group], int32(i)) {
			best[group], kept = int32(i), append(kept, int32(i))
		}
	}
	g.table = kept
	return append(best[:0], kept...)
}
