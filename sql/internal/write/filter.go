package write

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// A rowFilter is what deltalake can check of a statement's condition: comparisons of the target's columns with values
// that DuckDB has computed. It chooses the files to read, and the commits of others that are conflicts.
type rowFilter struct {
	rows  *deltalake.Expr // true for every row for which the condition is; nil: for all rows
	exact bool            // and for no other row
}

// described returns the filter with the text under which the table's history shows it.
func (f rowFilter) described(text string) *deltalake.Expr {
	if text == "" {
		return f.rows
	}
	e := *truth(true).rows
	if f.rows != nil {
		e = *f.rows
	}
	e.Text = text
	return &e
}

func truth(is bool) rowFilter {
	return rowFilter{&deltalake.Expr{Op: "lit", Val: column.BoolOf(is)}, true}
}

// joinFilters combines filters with "and" or "or", in a balanced tree.
func joinFilters(op string, all []rowFilter) rowFilter {
	switch len(all) {
	case 0:
		return truth(op == "and")
	case 1:
		return all[0]
	}
	a, b := joinFilters(op, all[:len(all)/2]), joinFilters(op, all[len(all)/2:])
	if op == "or" {
		return rowFilter{deltalake.Or(a.rows, b.rows), a.exact && b.exact}
	}
	return rowFilter{deltalake.And(a.rows, b.rows), a.exact && b.exact}
}

// maxValues bounds the columns of the query that computes a filter's values. Further comparisons exclude no file.
const maxValues = 4000

// A filterBuilder works in two steps. It first collects the values that a condition compares columns with, and
// returns a function. When one query has computed all values, that function makes the filter.
type filterBuilder struct {
	d       *dml
	items   []string // SQL for the values
	results result.OneRow
}

// filterFor returns the filter for a bound condition, which may be nil.
func (d *dml) filterFor(ctx context.Context, condition syntax.Expr) rowFilter {
	if condition == nil {
		return rowFilter{exact: true}
	}
	b := &filterBuilder{d: d}
	build := b.condition(condition, false)
	if b.items != nil {
		q, err := d.probe(ctx, "SELECT "+strings.Join(b.items, ", ")+", current_setting('default_collation')")
		if err != nil || d.w.db.Stream(ctx, q, &b.results) != nil {
			return rowFilter{} // if a row needs the value that failed, the statement fails then
		}
	}
	return build()
}

func anyRow() rowFilter { return rowFilter{} }

// For each comparison: deltalake's name for it, for its negation, and for it with the sides swapped.
var comparators = map[string]struct{ op, not, swapped string }{
	"=": {"=", "<>", "="}, "<>": {"!=", "=", "<>"}, "<": {"<", ">=", ">"}, "<=": {"<=", ">", ">="}, ">": {">", "<=", "<"}, ">=": {">=", "<", "<="},
}

// condition handles e, or NOT e. Negations are pushed down to the comparisons, because the negation of a filter that
// lets too many rows pass would let too few pass.
func (b *filterBuilder) condition(e syntax.Expr, not bool) func() rowFilter {
	if e, ok := e.(*syntax.Binary); ok && (e.Op == "AND" || e.Op == "OR") {
		return b.chain(e, not)
	}
	if at := len(b.items); at < maxValues && b.constant(e, nil) {
		b.items = append(b.items, "CAST("+sqltext.Print(e)+" AS BOOLEAN)")
		return func() rowFilter { return truth(b.results.Values[at] == !not) }
	}
	switch e := e.(type) {
	case *syntax.Column:
		return b.compare(e, "=", not, []syntax.Expr{&syntax.Literal{Kind: syntax.Bool, Value: "TRUE"}})
	case *syntax.Unary:
		if e.Op == "NOT" {
			return b.condition(e.X, !not)
		}
	case *syntax.Is:
		if path, of := b.d.targetColumn(e.X); path != nil && of.Primitive() && e.What == "NULL" {
			test := &deltalake.Expr{Op: "isnull", Args: []*deltalake.Expr{{Op: "col", Name: path}}}
			if e.Not != not {
				test = &deltalake.Expr{Op: "not", Args: []*deltalake.Expr{test}}
			}
			return func() rowFilter { return rowFilter{test, true} }
		}
	case *syntax.In:
		if e.List != nil {
			return b.compare(e.X, "=", e.Not != not, e.List)
		}
	case *syntax.Between:
		return b.compare(e.X, "BETWEEN", e.Not != not, []syntax.Expr{e.Low, e.High})
	case *syntax.Binary:
		return b.binary(e, not)
	}
	return anyRow
}

// chain handles AND and OR.
func (b *filterBuilder) chain(e *syntax.Binary, not bool) func() rowFilter {
	op := "or"
	if (e.Op == "AND") != not {
		op = "and"
	}
	var parts []func() rowFilter
	for _, x := range operands(e) {
		parts = append(parts, b.condition(x, not))
	}
	return func() rowFilter {
		all := make([]rowFilter, len(parts))
		for i, part := range parts {
			all[i] = part()
		}
		return joinFilters(op, all)
	}
}

// binary handles a comparison. Where a MERGE equates a column with a value of the source, that gives a range.
func (b *filterBuilder) binary(e *syntax.Binary, not bool) func() rowFilter {
	c, ok := comparators[e.Op]
	if !ok {
		return anyRow
	}
	if q, ok := e.Right.(*syntax.Quantified); ok {
		if !b.constant(q.X, nil) {
			return anyRow
		}
		if q.Quantifier == "ALL" { // x <> ALL (list) is NOT x = ANY (list)
			return b.compareList(e.Left, c.not, !not, listOf(q.X))
		}
		return b.compareList(e.Left, e.Op, not, listOf(q.X))
	}
	x, op, value := e.Left, e.Op, e.Right
	if path, _ := b.compared(x); path == nil {
		x, op, value = e.Right, c.swapped, e.Left
	}
	if op == "=" && !not && b.d.source != nil && !b.constant(value, nil) && b.constant(value, b.d.source) {
		keys := b.compareList(x, "BETWEEN", false, func(as string) (string, string) {
			const bounds = "(SELECT [min(%[1]s), max(%[1]s)] FROM %[2]s)"
			key, from := sqltext.Print(value), b.d.source.from()
			return fmt.Sprintf(bounds, key, from), fmt.Sprintf(bounds, "TRY_CAST("+key+" AS "+as+")", from)
		})
		return func() rowFilter { return rowFilter{rows: keys().rows} }
	}
	return b.compare(x, op, not, []syntax.Expr{value})
}

// compared is dml.targetColumn for a side of a comparison. It looks through the conversions that Spark's dialect adds
// there, if they keep every value.
func (b *filterBuilder) compared(x syntax.Expr) (path []string, of *deltalake.Type) {
	argument := func(x syntax.Expr, function string) syntax.Expr {
		if call, ok := x.(*syntax.Call); ok && len(call.Args) == 1 && sqltext.NameKey(call.Name) == function {
			return call.Args[0]
		}
		return nil
	}
	if cast, ok := x.(*syntax.Cast); ok && b.d.f.Spark {
		path, of = b.d.targetColumn(cast.X)
		if to, err := expr.TypeOf(cast.Type); err == nil && path != nil && column.Widens(of, to) {
			return path, of
		}
	}
	if moment := argument(argument(x, "make_timestamptz"), "epoch_us"); moment != nil && b.d.f.Spark {
		x = moment
	}
	return b.d.targetColumn(x)
}

// operands returns those of a chain of one operator.
func operands(e *syntax.Binary) (all []syntax.Expr) {
	for {
		all = append(all, e.Right)
		left, ok := e.Left.(*syntax.Binary)
		if !ok || left.Op != e.Op {
			return append(all, e.Left)
		}
		e = left
	}
}

// constant tells whether an expression has the same value each time that it is evaluated. With a source it may
// read the columns of that. Only functions that are known to be deterministic count.
func (b *filterBuilder) constant(e syntax.Expr, source *relation) bool {
	is := true
	syntax.Walk(e, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Literal, *syntax.TypedLiteral, *syntax.Interval, *syntax.Param, *syntax.Unary, *syntax.Binary, *syntax.Is,
			*syntax.Cast, *syntax.Type, *syntax.Case, *syntax.When, *syntax.List, *syntax.Extract:
		case *syntax.Column:
			first := n.Name[0].Name
			is = is && (len(n.Name) > 1 && source.named(first) && source.has(n.Name[1].Name) || source.has(first) && !b.d.target.named(first))
		case *syntax.Call:
			name := strings.ToLower(n.Name.String())
			is = is && (dialect.FlowKernels()[strings.TrimPrefix(name, sparkPrefix)] != nil || name == "strptime" || name == "strftime")
		default:
			is = false
		}
		return is
	})
	return is
}

// A valueList returns SQL for a list of values as they are, and for the same values cast to a type.
type valueList func(as string) (own, cast string)

func listOf(list syntax.Expr) valueList {
	return func(as string) (string, string) {
		return sqltext.Print(list), "TRY_CAST(" + sqltext.Print(list) + " AS " + as + "[])"
	}
}

// compare handles x op ANY (values), or x BETWEEN two values. In one list the values get a common type, as they do in
// IN and BETWEEN.
func (b *filterBuilder) compare(x syntax.Expr, op string, not bool, values []syntax.Expr) func() rowFilter {
	list := &syntax.List{Items: values}
	if !b.constant(list, nil) {
		return anyRow
	}
	return b.compareList(x, op, not, listOf(list))
}

func (b *filterBuilder) compareList(x syntax.Expr, op string, not bool, list valueList) func() rowFilter {
	path, of := b.compared(x)
	if path == nil || !of.Primitive() || len(b.items) >= maxValues {
		return anyRow
	}
	as := ducksql.TypeName(of)
	at := len(b.items)
	own, cast := list(as)
	b.items = append(b.items, own, cast)
	return func() rowFilter {
		own, isList := b.results.Values[at].([]any)
		cast, _ := b.results.Values[at+1].([]any)
		if !isList || len(own) != len(cast) {
			return rowFilter{}
		}
		all := make([]rowFilter, len(own))
		for i := range own {
			each := op
			if op == "BETWEEN" {
				each = []string{">=", "<="}[i]
			}
			if not {
				each = comparators[each].not
			}
			if own[i] == nil {
				all[i] = truth(false)
			} else if v, ok := b.scalar(own[i], cast[i], strings.TrimSuffix(b.results.Cols[at].Type, "[]"), of); ok {
				all[i] = comparison(&deltalake.Expr{Op: "col", Name: path}, comparators[each].op, v)
			}
		}
		if (op == "BETWEEN") != not {
			return joinFilters("and", all)
		}
		return joinFilters("or", all)
	}
}

// scalar returns a value that deltalake compares with a column as DuckDB compares v, whose type is vType. cast is v
// in the column's type.
func (b *filterBuilder) scalar(v, cast any, vType string, of *deltalake.Type) (x column.Scalar, ok bool) {
	if _, isText := v.(string); isText && of.Kind != deltalake.KindString || isTime[vType] && of.Kind == deltalake.KindTimestamp {
		v, vType = cast, "TIMESTAMP" // DuckDB converts these for the comparison
	}
	x = scalarOf(v)
	switch of.Kind {
	case deltalake.KindByte, deltalake.KindShort, deltalake.KindInteger, deltalake.KindLong, deltalake.KindDecimal:
		return x, x.Kind == column.IntScalar || x.Kind == column.DecimalScalar || x.Kind == column.FloatScalar
	case deltalake.KindFloat, deltalake.KindDouble:
		x, ok = x.Cast(column.Of(column.KindDouble))
		return x, ok && x.Kind == column.FloatScalar
	case deltalake.KindBoolean:
		return x, x.Kind == column.BoolScalar
	case deltalake.KindString:
		return x, vType == "VARCHAR" && b.results.Values[len(b.items)] == ""
	case deltalake.KindBinary:
		_, ok = v.([]byte)
		return x, ok
	case deltalake.KindDate, deltalake.KindTimestamp, deltalake.KindTimestampNTZ:
		t, ok := v.(time.Time)
		return x, ok && t.Year() >= 1 && t.Year() <= 9999 && isTime[vType] && (vType != "TIMESTAMPTZ" || b.d.w.db.Zone == "")
	default:
		return x, false
	}
}

var isTime = map[string]bool{"DATE": true, "TIMESTAMP": true, "TIMESTAMPTZ": true}

// comparison returns the filter for column op v. A float is compared with a margin: DuckDB rounds one side to the
// other's type, and statistics are rounded by their writer.
func comparison(col *deltalake.Expr, op string, v column.Scalar) rowFilter {
	with := func(op string, v column.Scalar) *deltalake.Expr {
		return expr.Binary(op, col, &deltalake.Expr{Op: "lit", Val: v})
	}
	if v.Kind != column.FloatScalar {
		return rowFilter{with(op, v), true}
	}
	if op == "!=" || !(math.Abs(v.Real) < math.MaxFloat32) {
		return rowFilter{}
	}
	var f rowFilter
	margin := math.Abs(v.Real)*1e-6 + 1e-30
	if op[0] != '<' {
		f.rows = with(">=", column.Scalar{Kind: column.FloatScalar, Real: v.Real - margin})
	}
	if op[0] != '>' {
		f.rows = deltalake.And(f.rows, with("<=", column.Scalar{Kind: column.FloatScalar, Real: v.Real + margin}))
	}
	return f
}
