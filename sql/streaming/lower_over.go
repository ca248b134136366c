package streaming

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// An overGroup is the window functions of a block that have the same partition and order.
type overGroup struct {
	op plan.Over
	at []*syntax.Call // for each call
}

// overWindows lowers the window functions of a block, with a node for each partition and order.
func (s *selection) overWindows() {
	if len(s.Windows) == 0 {
		return
	}
	keys := map[string]string{}
	windows := mapped(s.Windows, func(c *resolve.Column) plan.Over { return s.over(c, keys) })
	var groups []*overGroup
	values, taken := make([]*expr.Expr, len(windows)), s.node.Names()
	for i, w := range windows {
		k := slices.IndexFunc(groups, func(g *overGroup) bool {
			return slices.Equal(g.op.Partition, w.Partition) && slices.Equal(g.op.Order, w.Order)
		})
		if k < 0 {
			k, groups = len(groups), append(groups, &overGroup{op: plan.Over{Partition: w.Partition, Order: w.Order}})
		}
		call := s.Windows[i].Def.(*resolve.WindowCall)
		fields := mapped(w.Calls, func(c plan.OverCall) string { return s.include(groups[k], c, call.Syntax, &taken) })
		values[i] = s.resultOf(cmp.Or(call.Sorted, call.Aggregate), fields)
	}
	in, first := s.node, groups[0].at[0]
	slices.SortStableFunc(groups, func(a, b *overGroup) int { return cmp.Compare(a.turn(in), b.turn(in)) })
	for _, g := range groups {
		_, err := plan.New(0, g.op, s.node)
		if wrong, ok := errors.AsType[*plan.CallError](err); ok {
			s.check(g.at[wrong.Index], err)
		}
		s.push(g.at[0], g.op)
	}
	for i, field := range s.extend(first, values...) {
		s.fields[s.Windows[i]] = field
	}
}

// over returns the operator of one window function. keys has the columns of the keys of all windows, by their text.
func (s *block) over(c *resolve.Column, keys map[string]string) plan.Over {
	w := c.Def.(*resolve.WindowCall)
	key := func(e *resolve.Expr) string {
		text := s.expr(e).Format()
		if keys[text] == "" {
			keys[text] = s.fieldOf(e)
		}
		return keys[text]
	}
	op := plan.Over{Partition: unique(slices.Concat(s.carried, mapped(w.Partition, key)))}
	for _, k := range w.OrderBy {
		op.Order = append(op.Order, plan.SortKey{Column: key(k.Value), Order: k.Order})
	}
	order := op.Order
	if order == nil {
		order = s.order
	}
	if a := cmp.Or(w.Sorted, w.Aggregate); a != nil {
		frame := s.frame(w, &op)
		for _, c := range s.calls(a, order) {
			op.Calls = append(op.Calls, plan.OverCall{Call: c, Frame: frame})
		}
		if frame.Rows {
			op.Order = order
		}
		return op
	}
	call := plan.OverCall{Call: plan.Call{Function: w.Function}, N: w.N, IgnoreNulls: w.IgnoreNulls}
	if call.Numbers() {
		call.Integer = c.Type.Kind == column.KindInteger
	} else {
		call.Argument = s.typed(w.Syntax, s.expr(w.Argument))
	}
	if w.Default != nil {
		call.Default = s.typed(w.Syntax, s.expr(w.Default))
	}
	if strings.HasSuffix(w.Function, "_value") {
		call.Frame = s.frame(w, &op)
	}
	if op.Order == nil && order != nil && (call.Picks() || w.Function == "row_number") {
		op.Order = order
		if strings.HasSuffix(w.Function, "_value") && !call.Frame.Rows { // all rows still tie
			call.Frame.Start, call.Frame.End = plan.Bound{Unbounded: true}, plan.Bound{Unbounded: true, Following: true}
		}
	}
	op.Calls = []plan.OverCall{call}
	return op
}

// frame returns the frame of a window function. It gives op an equivalent order if the bounds need another measure:
//
//	ORDER BY a, b GROUPS 1 PRECEDING  =>  ORDER BY dense_rank() RANGE 1 PRECEDING
//	ORDER BY n RANGE 0.5 PRECEDING    =>  ORDER BY CAST(n AS DECIMAL(11,1)) RANGE 0.5 PRECEDING
func (s *block) frame(w *resolve.WindowCall, op *plan.Over) plan.Frame {
	if w.Frame == nil {
		return plan.Frame{Start: plan.Bound{Unbounded: true}}
	}
	f := w.Frame.Frame
	if w.Frame.Groups {
		rank := plan.Call{Name: plan.NewName("dense_rank()", s.node.Names()), Function: "dense_rank"}
		s.push(w.Syntax, plan.Over{Partition: op.Partition, Order: op.Order, Calls: []plan.OverCall{{Call: rank}}})
		op.Order, f.Rows = []plan.SortKey{{Column: rank.Name}}, false
	}
	for _, b := range []plan.Bound{f.Start, f.End} {
		if f.Rows || b.Offset == nil || len(op.Order) != 1 {
			continue
		}
		key := &op.Order[0].Column
		own := fieldType(s.node, *key)
		wider := plan.ComparedAs(own, s.typeOf(w.Syntax, b.Offset, s.node.Schema))
		if _, err := b.Distance(own); err != nil && wider != nil {
			*key = s.extend(w.Syntax, expr.CastTo(plan.Col(*key), wider))[0]
		}
	}
	return f
}

// include adds a call unless the group has it, and returns the name of its column.
func (b *builder) include(g *overGroup, c plan.OverCall, at *syntax.Call, taken *[]string) string {
	text := c.Signature()
	same := func(other plan.OverCall) bool {
		return other.Signature() == text && other.Integer == c.Integer &&
			b.declaredTypes(plan.Exprs(other)...) == b.declaredTypes(plan.Exprs(c)...)
	}
	if i := slices.IndexFunc(g.op.Calls, same); i >= 0 {
		return g.op.Calls[i].Name
	}
	c.Name = plan.NewName(text, *taken)
	g.op.Calls, g.at, *taken = append(g.op.Calls, c), append(g.at, at), append(*taken, c.Name)
	return c.Name
}

// turn orders the nodes of a block. Those that keep a time attribute come first, so that the next can use it too. One
// that may become a top-n comes last, directly below the filter.
func (g *overGroup) turn(in *plan.Node) int {
	switch timed := g.op.Time(in) != plan.NotTime; {
	case len(g.op.Calls) == 1 && g.op.Calls[0].Numbers():
		return 3
	case timed && !g.op.Waits():
		return 0
	case timed:
		return 1
	}
	return 2
}
