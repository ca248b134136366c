package streaming

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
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

// overWindows binds the window functions of a block, with a node for each partition and order.
func (s *block) overWindows() {
	found := calls(s.later(), func(c *syntax.Call) bool { return c.Over != nil })
	if found == nil {
		return
	}
	windows, keys := make([]plan.Over, len(found)), map[string]string{}
	results := make([]func([]*expr.Expr) *expr.Expr, len(found))
	for i, x := range found {
		w := s.namedWindow(x.Over, 0)
		windows[i].Partition = unique(slices.Concat(s.carried, s.sharedFields(keys, w.PartitionBy...)))
		for _, o := range w.OrderBy {
			windows[i].Order = append(windows[i].Order, sortKey(s.sharedFields(keys, o.X)[0], o))
		}
		windows[i].Calls, results[i] = s.windowFunction(x, w)
	}
	var groups []*overGroup
	values, taken := make([]*expr.Expr, len(found)), s.node.Names()
	for i, w := range windows {
		k := slices.IndexFunc(groups, func(g *overGroup) bool {
			return slices.Equal(g.op.Partition, w.Partition) && slices.Equal(g.op.Order, w.Order)
		})
		if k < 0 {
			k, groups = len(groups), append(groups, &overGroup{op: plan.Over{Partition: w.Partition, Order: w.Order}})
		}
		var parts []*expr.Expr
		for _, c := range w.Calls {
			parts = append(parts, plan.Col(groups[k].include(c, found[i], &taken)))
		}
		if values[i] = parts[0]; results[i] != nil {
			values[i] = results[i](parts)
		}
	}
	in := s.node
	slices.SortStableFunc(groups, func(a, b *overGroup) int { return cmp.Compare(a.turn(in), b.turn(in)) })
	for _, g := range groups {
		_, err := plan.New(0, g.op, s.node)
		if wrong, ok := errors.AsType[*plan.CallError](err); ok {
			s.check(g.at[wrong.Index], err)
		}
		s.node = s.add(g.at[0], g.op, s.node)
	}
	for i, field := range s.extend(found[0], &s.relation, values...) {
		s.computed[found[i]] = field
	}
}

// sharedFields is fieldsOf, but expressions that are known by their text get the column that they have.
func (s *block) sharedFields(known map[string]string, xs ...syntax.Expr) (fields []string) {
	for _, x := range xs {
		text := s.expr(x).Format()
		if known[text] == "" {
			known[text] = s.fieldsOf(x)[0]
		}
		fields = append(fields, known[text])
	}
	return fields
}

// include adds a call unless the group has it, and returns the name of its column.
func (g *overGroup) include(c plan.OverCall, at *syntax.Call, taken *[]string) string {
	text := c.Signature()
	if i := slices.IndexFunc(g.op.Calls, func(other plan.OverCall) bool { return other.Signature() == text }); i >= 0 {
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

// windowArguments has the least and the most arguments of the window functions that are not aggregates.
var windowArguments = map[string][2]int{
	"row_number": {0, 0}, "rank": {0, 0}, "dense_rank": {0, 0}, "percent_rank": {0, 0}, "cume_dist": {0, 0}, "ntile": {1, 1},
	"lag": {1, 3}, "lead": {1, 3}, "nth_value": {2, 2}, "first_value": {1, 2}, "last_value": {1, 2},
}

// windowFunction returns the calls that a window function needs, and what computes its value from theirs, or nil.
func (s *block) windowFunction(x *syntax.Call, w syntax.Window) ([]plan.OverCall, func([]*expr.Expr) *expr.Expr) {
	name, frame := strings.ToLower(x.Name.String()), s.frame(w)
	if name == "first" || name == "last" {
		name += "_value"
	}
	if _, own := windowArguments[name]; own {
		return []plan.OverCall{s.positional(x, name, frame)}, nil
	}
	if !s.bound().IsAggregate(x.Name) {
		s.refuse(x, "there is no window function %s", x.Name)
	}
	a := s.aggregation(listedIn(w.OrderBy, x))
	all := make([]plan.OverCall, len(a.Calls))
	for i, c := range resolve.PlanCalls(a.Calls) {
		all[i] = plan.OverCall{Call: c, Frame: frame}
	}
	return all, a.Result
}

// listedIn returns a call of an aggregate function that lists its values in the order of the rows, unless it has its own.
func listedIn(order []*syntax.Order, x *syntax.Call) *syntax.Call {
	lists := column.ContainsFold([]string{"listagg", "string_agg", "collect_list", "array_agg"}, x.Name.String())
	if !lists || x.Distinct || x.OrderBy != nil || x.WithinGroup != nil {
		return x
	}
	ordered := *x
	ordered.OrderBy = order
	return &ordered
}

// positional binds a window function that is not an aggregate.
func (s *block) positional(x *syntax.Call, name string, frame plan.Frame) plan.OverCall {
	c := plan.OverCall{Call: plan.Call{Function: name}, IgnoreNulls: x.IgnoreNulls}
	switch want := windowArguments[name]; {
	case len(x.Args) < want[0] || len(x.Args) > want[1]:
		s.fail(x, expr.WrongArguments, "%s takes at least %d and at most %d arguments, and has %d", x.Name, want[0], want[1], len(x.Args))
	case x.Distinct || x.Filter != nil || x.OrderBy != nil || x.WithinGroup != nil:
		s.refuse(x, "%s takes no DISTINCT, FILTER or order of its own", x.Name)
	case c.Numbers() && x.IgnoreNulls:
		s.fail(x, Invalid, "%s has no values of which it could ignore nulls", x.Name)
	case name == "ntile":
		c.N = s.wholeNumber(x.Args[0], 1)
	}
	if c.Numbers() {
		return c
	}
	c.Argument = s.expr(x.Args[0])
	t := s.typeOf(x.Args[0], c.Argument, s.node.Schema)
	if t.IsVoid() {
		t = column.Of(column.KindString)
		c.Argument = plan.Null(t)
	}
	switch name {
	case "lag", "lead":
		if c.N = 1; len(x.Args) > 1 {
			c.N = s.wholeNumber(x.Args[1], -math.MaxInt32)
		}
		if len(x.Args) > 2 {
			given := s.expr(x.Args[2])
			var err error
			c.Default, err = s.dialect.Convert(x.Args[2], given, s.typeOf(x.Args[2], given, s.node.Schema), t)
			s.check(x.Args[2], err)
		}
		c.IgnoreNulls = c.IgnoreNulls && c.N != 0
	case "nth_value":
		c.Frame, c.N = frame, s.wholeNumber(x.Args[1], 1)
	default:
		c.Frame, c.IgnoreNulls = frame, s.ignoresNulls(x)
	}
	return c
}

// ignoresNulls reports whether a call of first_value or last_value passes over nulls.
func (s *block) ignoresNulls(x *syntax.Call) bool {
	switch {
	case len(x.Args) == 2:
		flag, err := plan.Constant(s.scalar(x.Args[1], new(column.Schema)))
		if err != nil || flag.Kind != column.BoolScalar {
			s.fail(x.Args[1], expr.WrongArguments, "the second argument of %s says whether it ignores nulls, and must be TRUE or FALSE", x.Name)
		}
		return x.IgnoreNulls || flag.Int != 0
	case !x.IgnoreNulls && s.dialect == dialect.Either && strings.Contains(x.Name.String(), "_"):
		s.fail(x, dialect.DialectsDiffer, "%s ignores nulls in Flink and returns them in Spark: write IGNORE NULLS, or SET 'sql.dialect' to 'spark' or 'flink'", x.Name)
	}
	return x.IgnoreNulls || s.dialect == dialect.Flink
}

// wholeNumber returns the value of a constant integer.
func (b *binder) wholeNumber(x syntax.Expr, least int64) int {
	var n column.Scalar
	e, err := b.dialect.Expr(x, new(column.Schema))
	if err == nil {
		n, err = plan.Constant(e)
	}
	if err != nil || n.Kind != column.IntScalar || n.Int < least || n.Int > math.MaxInt32 {
		b.fail(x, Invalid, "a constant integer from %d to %d is needed here", least, math.MaxInt32)
	}
	return int(n.Int)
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

func (s *block) frame(w syntax.Window) plan.Frame {
	if w.Unit == "GROUPS" || w.Exclude != "" && w.Exclude != "NO OTHERS" {
		s.refuse(&w, "frames with GROUPS or EXCLUDE are not supported")
	}
	bound := func(x *syntax.Bound) plan.Bound {
		if x == nil {
			return plan.Bound{}
		}
		b := plan.Bound{Unbounded: strings.HasPrefix(x.Kind, "UNBOUNDED"), Following: strings.HasSuffix(x.Kind, "FOLLOWING")}
		if x.Offset != nil {
			b.Offset = s.scalar(x.Offset, new(column.Schema))
		}
		return b
	}
	if w.Unit == "" {
		return plan.Frame{Start: plan.Bound{Unbounded: true}}
	}
	return plan.Frame{Rows: w.Unit == "ROWS", Start: bound(w.Start), End: bound(w.End)}
}
