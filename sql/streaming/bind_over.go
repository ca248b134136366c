package streaming

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/rel"
	"github.com/weirstream/weir/sql/dialect"
	"github.com/weirstream/weir/sql/syntax"
)

// overWindows binds the window functions of a block, each as a node of its own.
func (s *block) overWindows() {
	for _, x := range calls(s.later(), func(c *syntax.Call) bool { return c.Over != nil }) {
		w := s.namedWindow(x.Over, 0)
		op := rel.Over{Partition: unique(slices.Concat(s.carried, s.fieldsOf(w.PartitionBy...)))}
		for _, o := range w.OrderBy {
			op.Order = append(op.Order, sortKey(s.fieldsOf(o.X)[0], o))
		}
		a := s.windowFunction(x)
		var values []*expr.Expr
		taken := s.node.Names()
		for _, c := range a.Calls {
			c.Name = rel.NewName(strings.TrimSuffix(c.String(), " AS "), taken)
			op.Calls = append(op.Calls, rel.OverCall{Call: c, Frame: s.frame(w)})
			taken, values = append(taken, c.Name), append(values, rel.Col(c.Name))
		}
		if s.node = s.add(x, op, s.node); a.Result != nil {
			values[0] = a.Result(values)
		}
		s.computed[x] = s.extend(x, &s.relation, values[0])[0]
	}
}

func (s *block) windowFunction(x *syntax.Call) dialect.Aggregation {
	c := rel.OverCall{Call: rel.Call{Function: strings.ToLower(x.Name.String())}}
	switch {
	case c.Ranks() && len(x.Args) == 0:
		return dialect.Aggregation{Calls: []rel.Call{c.Call}}
	case !s.dialect.IsAggregate(x.Name):
		s.refuse(x, "there is no window function %s with %d arguments", x.Name, len(x.Args))
	}
	return s.aggregation(x)
}

// namedWindow returns a window with what it takes from the WINDOW clause.
func (s *block) namedWindow(w *syntax.Window, depth int) syntax.Window {
	if w.Base.Name == "" {
		return *w
	}
	i := slices.IndexFunc(s.Windows, func(n *syntax.NamedWindow) bool { return strings.EqualFold(n.Name.Name, w.Base.Name) })
	if i < 0 || depth > len(s.Windows) {
		s.fail(w, Invalid, "there is no window %s: define it in the WINDOW clause, and not in terms of itself", w.Base.Name)
	}
	base := s.namedWindow(s.Windows[i].Window, depth+1)
	if w.PartitionBy != nil || w.OrderBy != nil && base.OrderBy != nil || w.Unit != "" && base.Unit != "" {
		s.fail(w, Invalid, "a window can add an order or a frame to %s, but cannot replace any of its parts", w.Base.Name)
	}
	if w.OrderBy != nil {
		base.OrderBy = w.OrderBy
	}
	if w.Unit != "" {
		base.Unit, base.Start, base.End, base.Exclude = w.Unit, w.Start, w.End, w.Exclude
	}
	return base
}

func (s *block) frame(w syntax.Window) rel.Frame {
	if w.Unit == "GROUPS" || w.Exclude != "" && w.Exclude != "NO OTHERS" {
		s.refuse(&w, "frames with GROUPS or EXCLUDE are not supported")
	}
	bound := func(x *syntax.Bound) rel.Bound {
		if x == nil {
			return rel.Bound{}
		}
		b := rel.Bound{Unbounded: strings.HasPrefix(x.Kind, "UNBOUNDED"), Following: strings.HasSuffix(x.Kind, "FOLLOWING")}
		if x.Offset != nil {
			b.Offset = s.scalar(x.Offset, new(column.Schema))
		}
		return b
	}
	if w.Unit == "" {
		return rel.Frame{Start: rel.Bound{Unbounded: true}}
	}
	return rel.Frame{Rows: w.Unit == "ROWS", Start: bound(w.Start), End: bound(w.End)}
}
