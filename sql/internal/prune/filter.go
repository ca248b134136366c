package prune

import (
	"fmt"
	"math"
	"slices"
	"strconv"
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

// A Session computes the constants of a condition.
type Session struct {
	// Select runs a query without tables, which may have the parameters of the statement.
	Select   func(query string, out *result.OneRow) error
	InUTC    bool // DuckDB's time zone is UTC
	Bytewise bool // DuckDB is known to have no default collation
}

// A Table is the table whose files a condition chooses.
type Table struct {
	Session
	// Column returns the path and the type of the table's column that a node names, or nil for any other node.
	Column func(syntax.Node) ([]string, *deltalake.Type)
	// Deterministic, which may be nil, recognizes further calls whose values depend only on their arguments.
	Deterministic func(*syntax.Call) bool

	// Source is the FROM item of a MERGE's source, or "". InSource recognizes its columns.
	Source   string
	InSource func(*syntax.Column) bool
}

// A Filter is what deltalake can check of a condition: comparisons of the table's columns with values that DuckDB has
// computed. It chooses the files to read, and the commits of others that are conflicts.
type Filter struct {
	Rows  *deltalake.Expr // true for every row for which the condition is; nil: for all rows
	Exact bool            // and for no other row
}

// Described returns the filter with the text under which the table's history shows it.
func (f Filter) Described(text string) *deltalake.Expr {
	if text == "" {
		return f.Rows
	}
	e := *truth(true).Rows
	if f.Rows != nil {
		e = *f.Rows
	}
	e.Text = text
	return &e
}

func truth(is bool) Filter {
	return Filter{&deltalake.Expr{Op: "lit", Val: column.BoolOf(is)}, true}
}

// joinFilters combines filters with "and" or "or", in a balanced tree.
func joinFilters(op string, all []Filter) Filter {
	switch len(all) {
	case 0:
		return truth(op == "and")
	case 1:
		return all[0]
	}
	a, b := joinFilters(op, all[:len(all)/2]), joinFilters(op, all[len(all)/2:])
	if op == "or" {
		return Filter{deltalake.Or(a.Rows, b.Rows), a.Exact && b.Exact}
	}
	return Filter{deltalake.And(a.Rows, b.Rows), a.Exact && b.Exact}
}

// maxValues bounds the columns of the query that computes a filter's values. Further comparisons exclude no file.
const maxValues = 4000

// A filterBuilder works in two steps. It first collects the values that a condition compares columns with, and
// returns a function. When one query has computed all values, that function makes the filter.
type filterBuilder struct {
	Table
	items   []string // SQL for the values
	results result.OneRow
}

// Filter returns the filter for a bound condition, which may be nil.
func (t Table) Filter(condition syntax.Expr) Filter {
	if condition == nil {
		return Filter{Exact: true}
	}
	b := &filterBuilder{Table: t}
	build := b.condition(condition, false)
	if b.items != nil {
		query := "SELECT " + strings.Join(b.items, ", ") + ", current_setting('default_collation')"
		if t.Select(query, &b.results) != nil {
			return Filter{} // if a row needs the value that failed, the statement fails then
		}
	}
	return build()
}

func anyRow() Filter { return Filter{} }

// For each comparison: deltalake's name for it, for its negation, and for it with the sides swapped.
var comparators = map[string]struct{ op, not, swapped string }{
	"=": {"=", "<>", "="}, "<>": {"!=", "=", "<>"}, "<": {"<", ">=", ">"}, "<=": {"<=", ">", ">="}, ">": {">", "<=", "<"}, ">=": {">=", "<", "<="},
}

// condition handles e, or NOT e. Negations are pushed down to the comparisons, because the negation of a filter that
// lets too many rows pass would let too few pass.
func (b *filterBuilder) condition(e syntax.Expr, not bool) func() Filter {
	if e, ok := e.(*syntax.Binary); ok && (e.Op == "AND" || e.Op == "OR") {
		return b.chain(e, not)
	}
	if at := len(b.items); at < maxValues && b.constant(e, nil) {
		b.items = append(b.items, "CAST("+sqltext.Print(e)+" AS BOOLEAN)")
		return func() Filter { return truth(b.results.Values[at] == !not) }
	}
	switch e := e.(type) {
	case *syntax.Column:
		return b.compare(e, "=", not, []syntax.Expr{&syntax.Literal{Kind: syntax.Bool, Value: "TRUE"}})
	case *syntax.Unary:
		if e.Op == "NOT" {
			return b.condition(e.X, !not)
		}
	case *syntax.Is:
		if path, of := b.Column(e.X); path != nil && of.Primitive() && e.What == "NULL" {
			test := &deltalake.Expr{Op: "isnull", Args: []*deltalake.Expr{{Op: "col", Name: path}}}
			if e.Not != not {
				test = &deltalake.Expr{Op: "not", Args: []*deltalake.Expr{test}}
			}
			return func() Filter { return Filter{test, true} }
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
func (b *filterBuilder) chain(e *syntax.Binary, not bool) func() Filter {
	op := "or"
	if (e.Op == "AND") != not {
		op = "and"
	}
	var parts []func() Filter
	for _, x := range operands(e) {
		parts = append(parts, b.condition(x, not))
	}
	return func() Filter {
		all := make([]Filter, len(parts))
		for i, part := range parts {
			all[i] = part()
		}
		return joinFilters(op, all)
	}
}

// binary handles a comparison. Where a MERGE equates a column with a value of the source, that gives a range.
func (b *filterBuilder) binary(e *syntax.Binary, not bool) func() Filter {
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
	if op == "=" && !not && b.Source != "" && !b.constant(value, nil) && b.constant(value, b.InSource) {
		keys := b.compareList(x, "BETWEEN", false, func(as string) (string, string) {
			const bounds = "(SELECT [min(%[1]s), max(%[1]s)] FROM %[2]s)"
			key, from := sqltext.Print(value), b.Source
			return fmt.Sprintf(bounds, key, from), fmt.Sprintf(bounds, "TRY_CAST("+key+" AS "+as+")", from)
		})
		return func() Filter { return Filter{Rows: keys().Rows} }
	}
	return b.compare(x, op, not, []syntax.Expr{value})
}

// compared returns the column that a side of a comparison reads, and the type in which it is compared. It looks
// through conversions that keep every value, such as those that Spark's dialect adds.
func (b *filterBuilder) compared(x syntax.Expr) (path []string, as *deltalake.Type) {
	argument := func(x syntax.Expr, function string) syntax.Expr {
		if call, ok := x.(*syntax.Call); ok && len(call.Args) == 1 && sqltext.NameKey(call.Name) == function {
			return call.Args[0]
		}
		return nil
	}
	if cast, ok := x.(*syntax.Cast); ok {
		path, of := b.compared(cast.X)
		if path != nil && (of.Kind == column.KindString || of.Kind == column.KindDate || of.Kind <= column.KindDouble) &&
			cast.Type.Args == nil && strings.EqualFold(cast.Type.Name, ducksql.TypeName(of)) {
			return path, of
		}
		to, err := expr.TypeOf(cast.Type)
		if err != nil || path == nil || to.Kind > column.KindDecimal || !column.Widens(of, to) ||
			to.Kind == column.KindDecimal && cast.Type.Args == nil { // DuckDB has another default scale
			return nil, nil
		}
		return path, to
	}
	if moment := argument(argument(x, "make_timestamptz"), "epoch_us"); moment != nil {
		path, _ := b.Column(moment)
		return path, column.Of(column.KindTimestamp)
	}
	return b.Column(x)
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

// deterministic has further functions of DuckDB's that the bounds of a time range often call.
var deterministic = strings.Fields(`strptime strftime make_timestamp to_years to_months to_weeks to_days to_hours
	to_minutes to_seconds`)

// constant tells whether an expression has the same value each time that it is evaluated. mayRead, which may
// be nil, allows some columns. Only functions that are known to be deterministic count.
func (b *filterBuilder) constant(e syntax.Expr, mayRead func(*syntax.Column) bool) bool {
	is := true
	syntax.Walk(e, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Literal, *syntax.TypedLiteral, *syntax.Interval, *syntax.Param, *syntax.Unary, *syntax.Binary, *syntax.Is,
			*syntax.Cast, *syntax.Type, *syntax.Case, *syntax.When, *syntax.List, *syntax.Extract:
		case *syntax.Column:
			is = is && mayRead != nil && mayRead(n)
		case *syntax.Call:
			name := sqltext.NameKey(n.Name)
			known := dialect.InDynamicTrees(name) || slices.Contains(deterministic, name)
			is = is && (known || b.Deterministic != nil && b.Deterministic(n))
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
func (b *filterBuilder) compare(x syntax.Expr, op string, not bool, values []syntax.Expr) func() Filter {
	if f, ok := b.comparePlain(x, op, not, values); ok {
		return func() Filter { return f }
	}
	list := &syntax.List{Items: values}
	if !b.constant(list, nil) {
		return anyRow
	}
	texts := slices.DeleteFunc(slices.Clone(values), func(v syntax.Expr) bool {
		_, param := v.(*syntax.Param)
		literal, ok := v.(*syntax.Literal)
		return !param && (!ok || literal.Kind != syntax.String)
	})
	if len(texts) == 0 || len(values) == 1 {
		return b.compareList(x, op, not, listOf(list))
	}
	// The column has a say in the type of a string: in price IN ('1.5', 2), it is no integer.
	return b.compareList(x, op, not, func(as string) (string, string) {
		items := append(slices.Clip(values), &syntax.Raw{Text: "CAST(NULL AS " + sqltext.PlainType(as) + ")"})
		return listOf(&syntax.Raw{Text: sqltext.Print(&syntax.List{Items: items}) + "[:-2]"})(as)
	})
}

func (b *filterBuilder) compareList(x syntax.Expr, op string, not bool, list valueList) func() Filter {
	path, of := b.compared(x)
	if path == nil || !of.Primitive() || len(b.items) >= maxValues {
		return anyRow
	}
	as := ducksql.TypeName(of)
	at := len(b.items)
	own, cast := list(as)
	b.items = append(b.items, own, cast)
	return func() Filter {
		own, isList := b.results.Values[at].([]any)
		cast, _ := b.results.Values[at+1].([]any)
		if !isList || len(own) != len(cast) {
			return Filter{}
		}
		return compareEach(op, not, len(own), func(i int, op string) Filter {
			if own[i] == nil {
				return truth(false)
			}
			if v, ok := b.scalar(own[i], cast[i], strings.TrimSuffix(b.results.Cols[at].Type, "[]"), of); ok {
				return comparison(&deltalake.Expr{Op: "col", Name: path}, op, v)
			}
			return Filter{}
		})
	}
}

// compareEach joins the comparisons with n values. one gets the operator under deltalake's name.
func compareEach(op string, not bool, n int, one func(i int, op string) Filter) Filter {
	all := make([]Filter, n)
	for i := range all {
		each := op
		if op == "BETWEEN" {
			each = []string{">=", "<="}[i]
		}
		if not {
			each = comparators[each].not
		}
		all[i] = one(i, comparators[each].op)
	}
	if (op == "BETWEEN") != not {
		return joinFilters("and", all)
	}
	return joinFilters("or", all)
}

// comparePlain is compare for values that need no query, which would take milliseconds.
func (b *filterBuilder) comparePlain(x syntax.Expr, op string, not bool, values []syntax.Expr) (f Filter, ok bool) {
	path, of := b.compared(x)
	if path == nil {
		return f, false
	}
	scalars := make([]column.Scalar, len(values))
	for i, value := range values {
		if scalars[i], ok = b.plainValue(value, of); !ok {
			return f, false
		}
	}
	return compareEach(op, not, len(values), func(i int, op string) Filter {
		return comparison(&deltalake.Expr{Op: "col", Name: path}, op, scalars[i])
	}), true
}

// plainValue reads an integer, a string or an ISO date that is compared with a column of its own kind.
func (b *filterBuilder) plainValue(x syntax.Expr, of *deltalake.Type) (v column.Scalar, ok bool) {
	if cast, ok := x.(*syntax.Cast); ok && strings.EqualFold(cast.Type.Name, ducksql.TypeName(of)) {
		x = cast.X
	}
	literal, ok := x.(*syntax.Literal)
	switch {
	case !ok:
	case literal.Kind == syntax.Number && (of.Kind == column.KindInteger || of.Kind == column.KindLong):
		n, err := strconv.ParseInt(literal.Value, 10, 64)
		return result.Scalar(n), err == nil && (of.Kind == column.KindLong || n == int64(int32(n)))
	case literal.Kind == syntax.String && of.Kind == column.KindString:
		return column.TextOf(literal.Value), b.Bytewise
	case literal.Kind == syntax.String && of.Kind == column.KindDate:
		day, err := time.Parse(time.DateOnly, literal.Value)
		return result.Scalar(day), err == nil && day.Year() >= 1
	}
	return v, false
}

// scalar returns a value that deltalake compares with a column as DuckDB compares v, whose type is vType. cast is v
// in the column's type.
func (b *filterBuilder) scalar(v, cast any, vType string, of *deltalake.Type) (x column.Scalar, ok bool) {
	if _, isText := v.(string); isText && of.Kind != deltalake.KindString || isTime[vType] && of.Kind == deltalake.KindTimestamp {
		v, vType = cast, "TIMESTAMP" // DuckDB converts these for the comparison
	}
	x = result.Scalar(v)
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
		return x, ok && t.Year() >= 1 && t.Year() <= 9999 && isTime[vType] && (vType != "TIMESTAMPTZ" || b.InUTC)
	default:
		return x, false
	}
}

var isTime = map[string]bool{"DATE": true, "TIMESTAMP": true, "TIMESTAMPTZ": true}

// comparison returns the filter for column op v. A float is compared with a margin: DuckDB rounds one side to the
// other's type, and statistics are rounded by their writer.
func comparison(col *deltalake.Expr, op string, v column.Scalar) Filter {
	with := func(op string, v column.Scalar) *deltalake.Expr {
		return expr.Binary(op, col, &deltalake.Expr{Op: "lit", Val: v})
	}
	if v.Kind != column.FloatScalar {
		return Filter{with(op, v), true}
	}
	if op == "!=" || !(math.Abs(v.Real) < math.MaxFloat32) {
		return Filter{}
	}
	var f Filter
	margin := math.Abs(v.Real)*1e-6 + 1e-30
	if op[0] != '<' {
		f.Rows = with(">=", column.Scalar{Kind: column.FloatScalar, Real: v.Real - margin})
	}
	if op[0] != '>' {
		f.Rows = deltalake.And(f.Rows, with("<=", column.Scalar{Kind: column.FloatScalar, Real: v.Real + margin}))
	}
	return f
}
