package optimize

import (
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

// OpenWindows returns a logical node with the rows of another, in which the results of windows are visible while they
// are open. Otherwise they appear when they close. The two share the nodes that no window is below.
func OpenWindows(root *plan.Node) (open *plan.Node, err error) {
	defer recoverRefusal(&err)
	return newGraph([]*plan.Node{root}).rewrite(func(_ *graph, n *plan.Node) *plan.Node {
		op, ok := n.Op.(plan.Windows)
		if !ok {
			return n
		}
		op.Window.Open = true
		return with(n, op, n.Inputs...)
	}).roots[0], nil
}

// useTime is the rewrite that chooses the operators which the watermark frees or makes final.
func useTime(_ *graph, n *plan.Node) *plan.Node {
	switch op := n.Op.(type) {
	case plan.Aggregate:
		return windowedAggregate(n, op)
	case plan.TopN:
		return timedTopN(n, op)
	case plan.Join:
		return timedJoin(n, op)
	case plan.Sort:
		if !op.Fits(n.Inputs[0]) {
			return n.Inputs[0]
		}
	case plan.TemporalJoin:
		return temporalJoin(n, op)
	case plan.LookupJoin:
		return lookupJoin(n, op)
	case plan.Watermark:
		if in := n.Inputs[0]; in.Mode != plan.Append && op.Assigns(in) {
			refuse(n, "a watermark needs rows that are only added, and these are also updated or deleted: "+
				"declare it before the aggregate or join, or read the tables with STREAM")
		}
	case plan.Match:
		if err := op.CheckInput(n.Inputs[0]); err != nil {
			refuse(n, "%v", err)
		}
	}
	return n
}

// closing returns the windows whose end is among some keys, or nil. If the end is a field of a key, as with Spark's
// window(), it becomes a further column of the node and a further key. That column's name is none of taken.
func closing(in *plan.Node, keys, taken []string) (*plan.Window, *plan.Node, []string) {
	for _, key := range keys {
		end := plan.Col(key, "end")
		if in.TimeAttributeOf(end).EndsWindow() {
			key = plan.NewName(end.Format(), slices.Concat(in.Names(), taken))
			in, keys = add(in, plan.Pick(in.Names(), plan.Column{Name: key, Value: end}), in), append(slices.Clip(keys), key)
		}
		if t := in.TimeAttribute(key); t.EndsWindow() {
			open := t.Open || in.Mode != plan.Append && t.Lateness == 0
			return &plan.Window{Time: key, Assigned: true, Open: open, Lateness: t.Lateness}, in, keys
		}
	}
	return nil, in, keys
}

// windowedAggregate closes the groups of an aggregation that has the end of a window among its keys.
func windowedAggregate(n *plan.Node, op plan.Aggregate) *plan.Node {
	if op.Window != nil {
		return n
	}
	var in *plan.Node
	if op.Window, in, op.Keys = closing(n.Inputs[0], op.Keys, n.Names()); op.Window == nil {
		return n
	}
	if fused := fuseWindows(n, op, in); fused != nil {
		return fused
	}
	return pick(with(n, op, in), n.Names())
}

// fuseWindows returns an aggregation that assigns the windows itself, or nil if it cannot. That adds a row once however
// many windows have it, and keeps no rows of sessions.
func fuseWindows(n *plan.Node, op plan.Aggregate, in *plan.Node) *plan.Node {
	rows := withoutWindows(in, map[*plan.Node]*unwindowed{})
	if rows == nil || !rows.node.Covers(plan.Chain("and", append(plan.Exprs(op), plan.Bool(true))...)) {
		return nil
	}
	windows := rows.of.Op.(plan.Windows)
	w := windows.Window
	bounds, keys := split(op.Keys, func(key string) bool { return rows.bounds[strings.ToLower(key)] != nil })
	switch {
	case !slices.Contains(bounds, op.Window.Time), !windows.Closes(rows.of.Inputs[0]), w.Slide > w.Size:
		return nil
	case w.Gap != 0 && !maps.Equal(names{}.with(keys...), names{}.with(windows.Partition...)):
		return nil
	case column.ContainsFold(keys, w.Start), column.ContainsFold(keys, w.End):
		return nil
	}
	w.Open = op.Window.Open
	op.Window, op.Keys = &w, keys
	var result plan.Project
	for _, name := range n.Names() {
		c := plan.Column{Name: name, Value: plan.Col(name)}
		if slices.Contains(bounds, name) {
			c.Value = rows.bounds[strings.ToLower(name)]
		}
		result.Columns = append(result.Columns, c)
	}
	return add(n, result, with(n, op, rows.node))
}

// unwindowed are the rows of a node as they are without a plan.Windows below it.
type unwindowed struct {
	of     *plan.Node            // the Windows
	node   *plan.Node            // has the columns that do not depend on the window, and those that the windows read
	bounds map[string]*expr.Expr // the other columns, by their names in lower case, from the start and the end
}

// withoutWindows looks through projections and unions. It returns nil if it finds anything else before the windows, or
// a column that depends on both the row and its window. known has the results so far.
func withoutWindows(n *plan.Node, known map[*plan.Node]*unwindowed) (rows *unwindowed) {
	if rows, ok := known[n]; ok {
		return rows
	}
	defer func() { known[n] = rows }()
	switch op := n.Op.(type) {
	case plan.Windows:
		start, end := op.Window.Start, op.Window.End
		return &unwindowed{n, n.Inputs[0], map[string]*expr.Expr{strings.ToLower(start): plan.Col(start), strings.ToLower(end): plan.Col(end)}}
	case plan.Project:
		if below := withoutWindows(n.Inputs[0], known); below != nil {
			return below.project(n, op)
		}
	case plan.Union:
		var inputs []*plan.Node
		for _, in := range n.Inputs {
			next := withoutWindows(in, known)
			if next == nil || rows != nil && (next.of != rows.of || !maps.EqualFunc(next.bounds, rows.bounds, sameValue)) {
				return nil
			}
			rows, inputs = next, append(inputs, next.node)
		}
		return &unwindowed{rows.of, with(n, op, inputs...), rows.bounds}
	}
	return nil
}

func sameValue(a, b *expr.Expr) bool { return a.Format() == b.Format() }

// project returns the rows of a projection of u, or nil.
func (u *unwindowed) project(n *plan.Node, op plan.Project) *unwindowed {
	var rest plan.Project
	bounds := map[string]*expr.Expr{}
	for _, c := range op.Columns {
		if u.node.Covers(c.Value) && !slices.ContainsFunc(slices.Collect(maps.Keys(plan.Reads(c.Value))), func(name string) bool { return u.bounds[name] != nil }) {
			rest.Columns = append(rest.Columns, c)
			continue
		}
		value := plan.Substitute(c.Value, func(name string) *expr.Expr { return u.bounds[strings.ToLower(name)] })
		if value == nil && c.Value.Op == "col" { // a field of a struct of the bounds
			value = fieldOf(u.bounds[strings.ToLower(c.Value.Name[0])], c.Value.Name[1:])
		}
		if value == nil || value.Volatile() || len(value.Text) > longestInlined {
			return nil
		}
		bounds[strings.ToLower(c.Name)] = value
	}
	windows := u.of.Op.(plan.Windows)
	for _, name := range append([]string{windows.Window.Time}, windows.Partition...) {
		switch e := op.Value(name); {
		case e == nil && rest.Value(name) == nil:
			rest.Columns = append(rest.Columns, plan.Column{Name: name, Value: plan.Col(name)})
		case e != nil && !sameValue(e, plan.Col(name)):
			return nil
		}
	}
	return &unwindowed{u.of, with(n, rest, u.node), bounds}
}

// longestInlined bounds the text of an expression into which others are substituted, which could grow exponentially.
const longestInlined = 1000

// fieldOf returns the expression of a field of a named_struct, or nil.
func fieldOf(e *expr.Expr, path []string) *expr.Expr {
	for i := 1; e != nil && e.Op == "fn:named_struct" && len(path) == 1 && i < len(e.Args); i += 2 {
		if strings.EqualFold(e.Args[i-1].Val.Str, path[0]) {
			return plan.Formatted(e.Args[i])
		}
	}
	return nil
}

// timedTopN closes the partitions of a top-n that lie in windows, and makes a deduplication of the first row by time.
func timedTopN(n *plan.Node, op plan.TopN) *plan.Node {
	if op.Window != nil {
		return n
	}
	if first := batchedFirstRow(n, op); first != nil {
		return first
	}
	var in *plan.Node
	if op.Window, in, op.Partition = closing(n.Inputs[0], op.Partition, n.Names()); op.Window != nil {
		return pick(with(n, op, in), n.Names())
	}
	first := plan.FirstRow{Partition: op.Partition, Order: op.Order}
	if op.N != 1 || op.Rank || !first.Fits(in) {
		return n
	}
	return numbered(with(n, first, in), op)
}

// numbered adds the number of a first row to a node, if the top-n that it replaces has one.
func numbered(n *plan.Node, top plan.TopN) *plan.Node {
	if top.Number == "" {
		return n
	}
	one := plan.Formatted(expr.CastTo(plan.Long(1), top.NumberType()))
	return add(n, plan.Pick(n.Names(), plan.Column{Name: top.Number, Value: one}), n)
}
