package resolve

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// A windowFunction is one that is not an aggregate function.
type windowFunction struct {
	least, most int          // arguments
	result      *column.Type // nil for that of the first argument
}

var windowFunctions = map[string]windowFunction{
	"row_number": {0, 0, bigint}, "rank": {0, 0, bigint}, "dense_rank": {0, 0, bigint}, "ntile": {1, 1, bigint},
	"percent_rank": {0, 0, double}, "cume_dist": {0, 0, double},
	"lag": {1, 3, nil}, "lead": {1, 3, nil}, "nth_value": {2, 2, nil},
	"first_value": {1, 2, nil}, "last_value": {1, 2, nil},
}

func isWindowFunction(n syntax.Node) bool {
	x, ok := n.(*syntax.Call)
	return ok && x.Over != nil
}

// over returns the column of a call of a window function, which it adds to the block.
func (s *scope) over(x *syntax.Call) *Column {
	if !s.allowsWindow {
		invalid(x, "a window function is not allowed here: compute it in the SELECT list of a subquery")
	}
	if c := s.block.calls[x]; c != nil {
		return c
	}
	args := *s
	args.allowsWindow, args.anyAlias = false, true
	w, call := s.block.inherit(x.Over, 0), &WindowCall{Syntax: x}
	var keys Reads
	for _, key := range w.PartitionBy {
		e := args.key(key)
		call.Partition, keys = append(call.Partition, e), keys.with(e.Reads...)
	}
	for _, o := range w.OrderBy {
		e := args.value(o.X)
		call.OrderBy, keys = append(call.OrderBy, sortKey(e, o)), keys.with(e.Reads...)
	}
	call.Frame = s.frame(&w, call.OrderBy)
	c := args.windowFunction(call, w.OrderBy)
	c.From = keys.with(c.From...)
	return s.block.addWindow(c, call)
}

func (b *block) addWindow(c *Column, call *WindowCall) *Column {
	c.Def, c.windowed = call, true
	b.calls[call.Syntax], b.Windows = c, append(b.Windows, c)
	return c
}

// rowNumber returns the column of row_number() OVER ().
func (s *scope) rowNumber(at *syntax.Call) *Column {
	c := s.newColumn(Column{Name: textOf(at), Type: bigint})
	return s.block.addWindow(c, &WindowCall{Syntax: at, Function: "row_number"})
}

// windowFunction resolves the function of a call and its arguments.
func (s *scope) windowFunction(call *WindowCall, order []*syntax.Order) *Column {
	x, name := call.Syntax, nameOf(call.Syntax)
	if x.Filter == nil && (name == "first" || name == "last") {
		name += "_value"
	}
	if f, ok := windowFunctions[name]; ok {
		call.Function, call.IgnoreNulls = name, x.IgnoreNulls
		return s.positional(call, f)
	}
	if !s.Scope.IsAggregate(x.Name) {
		unsupported(x, "there is no window function %s", x.Name)
	}
	c := s.aggregation(x)
	call.Aggregate = c.Def.(*Aggregate)
	lists := slices.Contains([]string{"listagg", "string_agg", "collect_list", "array_agg"}, name)
	if lists && order != nil && !x.Distinct && x.OrderBy == nil && x.WithinGroup == nil {
		sorted := *x
		sorted.OrderBy = order
		call.Sorted = s.aggregation(&sorted).Def.(*Aggregate)
	}
	return c
}

func (s *scope) positional(call *WindowCall, f windowFunction) *Column {
	x, args := call.Syntax, call.Syntax.Args
	if strings.HasSuffix(call.Function, "rank") { // Spark checks their arguments, and ignores them.
		s.row(args)
		args = nil
	}
	switch {
	case len(args) < f.least || len(args) > f.most:
		fail(x, expr.WrongArguments, "%s takes at least %d and at most %d arguments, and has %d",
			x.Name, f.least, f.most, len(args))
	case x.Distinct || x.Filter != nil || x.OrderBy != nil || x.WithinGroup != nil:
		unsupported(x, "%s takes no DISTINCT, FILTER or order of its own", x.Name)
	case f.result == nil:
		return s.pickValue(call)
	case x.IgnoreNulls:
		invalid(x, "%s has no values of which it could ignore nulls", x.Name)
	case call.Function == "ntile":
		call.N = s.wholeNumber(args[0], 1)
		if _, isParameter := args[0].(*syntax.Param); !isParameter && !s.value(args[0]).Type.Equal(integer) {
			s.Scope.WarnOfSpark("the argument of ntile must be an INT")
		}
	}
	if f.result == bigint && !s.Scope.Rules().BigintRanks {
		f.result = integer
	}
	return s.newColumn(Column{Name: textOf(x), Type: f.result})
}

// pickValue resolves a function that returns the value of another row.
func (s *scope) pickValue(call *WindowCall) *Column {
	x := call.Syntax
	value := s.value(x.Args[0])
	call.Argument = value
	c := s.newColumn(Column{Name: textOf(x), Type: value.Type, Nullable: true, From: value.Reads, marked: value.marked})
	switch call.Function {
	case "lag", "lead":
		call.N = 1
		if len(x.Args) > 1 {
			call.N = s.wholeNumber(x.Args[1], -math.MaxInt32)
		}
		if len(x.Args) > 2 {
			call.Default = s.cast(s.value(x.Args[2]), value.Type)
			c.Nullable, c.From = value.Nullable || call.Default.Nullable, slices.Concat(c.From, call.Default.Reads)
		}
		call.IgnoreNulls = call.IgnoreNulls && call.N != 0
	case "nth_value":
		call.N = s.wholeNumber(x.Args[1], 1)
	default:
		call.IgnoreNulls = s.ignoresNulls(x)
	}
	return c
}

// ignoresNulls reports whether a call of first_value or last_value skips nulls.
func (r *resolver) ignoresNulls(x *syntax.Call) bool {
	switch {
	case len(x.Args) == 2:
		flag := r.constant(x.Args[1])
		if flag.Kind != column.BoolScalar {
			fail(x.Args[1], expr.WrongArguments,
				"the second argument of %s says whether it ignores nulls, and must be TRUE or FALSE", x.Name)
		}
		return x.IgnoreNulls || flag.Int != 0
	case !x.IgnoreNulls && r.Scope.Dialect == dialect.Either && strings.Contains(nameOf(x), "_"):
		fail(x, dialect.DialectsDiffer, "%s ignores nulls in Flink and returns them in Spark: "+
			"write IGNORE NULLS, or SET 'sql.dialect' to 'spark' or 'flink'", x.Name)
	}
	return x.IgnoreNulls || r.Scope.Dialect == dialect.Flink
}

// inherit returns a window with what it takes from the WINDOW clause.
func (b *block) inherit(w *syntax.Window, depth int) syntax.Window {
	if w.Base.Name == "" {
		return *w
	}
	all := b.Syntax.Windows
	i := slices.IndexFunc(all, func(n *syntax.NamedWindow) bool { return strings.EqualFold(n.Name.Name, w.Base.Name) })
	if i < 0 || depth > len(all) {
		invalid(w, "there is no window %s: define it in the WINDOW clause, and not in terms of itself", w.Base.Name)
	}
	base := b.inherit(all[i].Window, depth+1)
	if w.PartitionBy != nil || w.OrderBy != nil && base.OrderBy != nil || w.Unit != "" && base.Unit != "" {
		invalid(w, "a window can add an order or a frame to %s, but cannot replace any of its parts", w.Base.Name)
	}
	if w.OrderBy != nil {
		base.OrderBy = w.OrderBy
	}
	if w.Unit != "" {
		base.Unit, base.Start, base.End, base.Exclude = w.Unit, w.Start, w.End, w.Exclude
	}
	return base
}

func (r *resolver) frame(w *syntax.Window, order []SortKey) *Frame {
	if w.Unit == "" {
		return nil
	}
	var first *column.Type // of the offsets
	bound := func(x *syntax.Bound) (b plan.Bound) {
		if x == nil {
			return b
		}
		b.Unbounded, b.Following = strings.HasPrefix(x.Kind, "UNBOUNDED"), strings.HasSuffix(x.Kind, "FOLLOWING")
		if x.Offset != nil {
			distance := x.Offset
			if negative, ok := distance.(*syntax.Unary); ok && negative.Op == "-" && r.constant(distance).Float() < 0 {
				distance, b.Following = negative.X, !b.Following // Spark's DataFrames write -1 FOLLOWING.
			}
			offset := r.constantExpr(distance)
			checkOffset(w.Unit, offset, order)
			b.Offset, first = offset.Bound, cmp.Or(first, offset.Type)
			if first.CountsMonths() != offset.Type.CountsMonths() {
				invalid(x, "both bounds of a frame must be numbers, months, or days to seconds")
			}
		}
		return b
	}
	f := &Frame{Groups: w.Unit == "GROUPS"}
	f.Frame = plan.Frame{Rows: w.Unit == "ROWS", Start: bound(w.Start), End: bound(w.End)}
	f.Exclude = strings.TrimSuffix(w.Exclude, "NO OTHERS")
	return f
}

func checkOffset(unit string, offset *Expr, order []SortKey) {
	at, t := offset.Syntax, offset.Type
	if unit != "RANGE" {
		if !isInteger(t) {
			invalid(at, "the offset of %s is %s, and must be an integer", unit, textOf(at))
		}
		return
	}
	if len(order) != 1 {
		invalid(at, "RANGE with an offset needs exactly one column in ORDER BY, and there are %d", len(order))
	}
	switch key := order[0].Value.Type; {
	case isNumber(key) && isNumber(t), key.Kind == column.KindDate && isInteger(t):
	case t.IsInterval() && (isTimestamp(key) || key.Kind == column.KindDate):
	case t.IsInterval() && key.IsInterval() && t.CountsMonths() == key.CountsMonths():
	default:
		invalid(at, "a RANGE of %s around a %s is not supported: use numbers, an interval around a time, or ROWS", t, key)
	}
}
