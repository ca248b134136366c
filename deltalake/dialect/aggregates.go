package dialect

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// A BasicCall is a call of an aggregate function of package expr.
type BasicCall struct {
	Function string
	Argument *expr.Expr // nil for count(*)
	Distinct bool
	Filter   *expr.Expr // nil if all rows count
	Wide     bool       // a sum of decimals has 38 digits
}

// An Aggregation is a call of an aggregate function, as basic calls.
type Aggregation struct {
	Calls []BasicCall
	// Result computes the value from the results of the calls. If it is nil, that of the only call is the value.
	Result func(calls []*expr.Expr) *expr.Expr
}

// An aggregateCall is a call of an aggregate function that is being bound.
type aggregateCall struct {
	call
	order  []value // the sort keys
	result Aggregation
	types  []*column.Type // of the results of result.Calls
}

type aggregateFunction struct {
	takes    string // as that of a function
	ordered  bool   // it takes ORDER BY
	bind     func(c *aggregateCall)
	reserved bool // as a function is
}

var aggregateFunctions = func() map[string]aggregateFunction {
	all, reserved := map[string]aggregateFunction{}, true
	add := func(names, takes string, ordered bool, bind func(*aggregateCall)) {
		for _, name := range strings.Fields(names) {
			all[name] = aggregateFunction{takes, ordered, bind, reserved}
		}
	}
	as := func(function string) func(*aggregateCall) {
		return func(c *aggregateCall) { c.add(function, c.args[0]) }
	}
	add("count", "?x+", false, (*aggregateCall).count)
	add("approx_count_distinct", "x?n", false, func(c *aggregateCall) { c.add("count", c.args[0]).Distinct = true })
	add("count_if", "B", false, func(c *aggregateCall) {
		c.add("count", operation("case", boolean, c.args[0], literal(column.BoolOf(true)), null(boolean)))
	})
	add("sum", "N", false, (*aggregateCall).sum)
	add("avg mean", "N", false, (*aggregateCall).average)
	add("min", "x", false, as("min"))
	add("any_value", "x?B", false, func(c *aggregateCall) {
		if c.batch {
			c.name = "first"
			c.firstOrLast()
		} else {
			c.add("min", c.args[0])
		}
	})
	add("max", "x", false, as("max"))
	add("bool_and every", "B", false, as("min"))
	add("bool_or some any", "B", false, as("max"))
	add("stddev std stddev_samp stddev_pop variance var_samp var_pop", "n", false, (*aggregateCall).variance)
	add("min_by max_by", "xx", false, func(c *aggregateCall) {
		if c.batch {
			c.comparedAs(c.x, c.args[1], c.args[1])
			c.name = "at_" + c.name[:3]
		}
		c.add(c.name, nullWhere(isNull(c.args[1]), c.tuple(c.x, c.args[1], c.args[0])))
	})
	add("first first_value last last_value", "x?B", true, (*aggregateCall).firstOrLast)
	add("listagg string_agg", "c?s", true, (*aggregateCall).listagg)
	add("collect_list collect_set array_agg", "x", true, (*aggregateCall).collectArray)
	add("collect", "x", false, func(c *aggregateCall) { c.add(c.name, c.entry(true, c.args[0])) })
	reserved = false
	sparkAggregates(add)
	return all
}()

// IsAggregate reports whether a name is that of an aggregate function.
func (d Dialect) IsAggregate(name syntax.Name) bool { return Scope{Dialect: d}.IsAggregate(name) }

// IsAggregate is false for the name of a declared function.
func (s Scope) IsAggregate(name syntax.Name) bool {
	key := strings.ToLower(name.String())
	return aggregateFunctions[key].bind != nil && s.Functions[key] == nil
}

// Aggregate binds a call of an aggregate function over the columns of a schema. It does not look at x.Over.
func (s Scope) Aggregate(x *syntax.Call, in *column.Schema) (a Aggregation, err error) {
	defer catch(&err)
	c := &aggregateCall{call: call{binder: s.binder(in), x: x, name: strings.ToLower(x.Name.String())}}
	f, orders, args := aggregateFunctions[c.name], slices.Concat(x.OrderBy, x.WithinGroup), x.Args
	switch {
	case f.bind == nil:
		c.fail(x, expr.UnknownFunction, "there is no aggregate function %s", c.name)
	case orders != nil && !f.ordered:
		c.fail(orders[0], expr.WrongArguments, "%s does not depend on the order of rows: remove its ORDER BY", c.name)
	case x.IgnoreNulls && !f.ordered && c.name != "any_value":
		c.fail(x, expr.WrongArguments, "%s does not take IGNORE NULLS", c.name)
	}
	if len(args) == 1 && c.name == "count" && !x.Distinct {
		if star, ok := args[0].(*syntax.Star); ok && star.Table == nil {
			args = []syntax.Expr{&syntax.Literal{Span: star.Span, Kind: syntax.Bool, Value: "TRUE"}}
		}
	}
	c.bindArguments(args, f.takes, "")
	for i, v := range c.args {
		if v.t.IsVoid() && !c.batch {
			c.args[i] = cast(v, text)
		}
	}
	for _, o := range orders {
		c.order = append(c.order, c.sortKey(o))
	}
	if f.takes == "N" && c.args[0].t.IsInterval() {
		c.overIntervals()
	} else {
		f.bind(c)
	}
	return c.result, nil
}

func (c *aggregateCall) sortKey(o *syntax.Order) value {
	key, descending := c.bind(o.X), o.Direction == "DESC"
	c.comparedAs(o, key, key)
	if c.x.Distinct && key.e.Format() != c.args[0].e.Format() {
		c.fail(o, expr.WrongArguments, "with DISTINCT, %s can be ordered only by its own argument", c.name)
	}
	flag := func(set bool) value { return cast(literal(column.BoolOf(set)), integer) }
	return apply("order_key", binary, c.tuple(o, key), flag(descending), flag(o.Nulls == "LAST" || o.Nulls == "" && descending))
}

// add appends a call of a function of package expr, and returns it until the next add.
func (c *aggregateCall) add(function string, argument value) *BasicCall {
	added := BasicCall{Function: function, Argument: formatted(argument.e), Distinct: c.x.Distinct}
	if c.x.Filter != nil {
		added.Filter = formatted(c.argument("FILTER", c.bind(c.x.Filter), 'B').e)
	}
	c.result.Calls, c.types = append(c.result.Calls, added), append(c.types, c.resultType(added, argument.t))
	return &c.result.Calls[len(c.result.Calls)-1]
}

// finish says how the value is computed from the results of the calls.
func (c *aggregateCall) finish(compute func(results []value) value) {
	c.result.Result = func(calls []*expr.Expr) *expr.Expr {
		results := make([]value, len(calls))
		for i, e := range calls {
			results[i] = value{e: e, t: c.types[i], size: 1, varies: true}
		}
		return formatted(compute(results).e)
	}
}

func (c *aggregateCall) castResult(t *column.Type) {
	if !c.types[0].Equal(t) {
		c.finish(func(results []value) value { return cast(results[0], t) })
	}
}

// count counts the rows in which no argument is null.
func (c *aggregateCall) count() {
	switch {
	case len(c.args) == 0:
		c.fail(c.x, expr.WrongArguments, "count needs an argument: write count(*)")
	case len(c.args) > 1:
		missing := isNull(c.args[0])
		for _, v := range c.args[1:] {
			missing = condition("or", missing, isNull(v))
		}
		c.add("count", nullWhere(missing, c.tuple(c.x, c.args...)))
	case c.x.Distinct || c.args[0].mayBeNull():
		c.add("count", c.args[0])
	default:
		c.add("count", c.args[0]).Argument = nil
	}
}

// sum has the type of its argument in Flink, and 38 digits for a decimal.
func (c *aggregateCall) sum() {
	t := c.args[0].t
	c.add("sum", c.args[0]).Wide = c.dialect == Flink && isDecimal(t)
	if c.dialect == Flink && !isDecimal(t) {
		c.castResult(t)
	}
}

func (c *aggregateCall) average() {
	v := c.args[0]
	switch {
	case v.integerInFlink() && c.asFlink(c.x, integerAverage):
		c.add("sum", v)
		c.add("count", v)
		c.finish(func(r []value) value { return cast(apply("div", bigint, r...), v.t) })
	case c.dialect == Flink && isDecimal(v.t):
		c.add("sum", v).Wide = true
		c.add("count", v)
		c.finish(func(r []value) value { return operation("/", nil, r...).as(flinkAverageType(v.t)) })
	default:
		c.add("avg", v)
		if c.dialect == Flink {
			c.castResult(v.t)
		}
	}
}

func flinkAverageType(t *column.Type) *column.Type {
	if isDecimal(t) {
		return column.DecimalOf(column.MaxPrecision, max(t.Scale, 6))
	}
	return t
}

func (c *aggregateCall) variance() {
	v, name := c.args[0], "var"
	if c.name[0] == 's' {
		name = "stddev"
	}
	if strings.HasSuffix(c.name, "_pop") {
		name += "_pop"
	} else {
		name += "_samp"
	}
	c.add(name, cast(v, double))
	if c.dialect == Flink || v.integerInFlink() && c.asFlink(c.x, integerAverage) {
		c.castResult(flinkAverageType(v.t))
	}
}

// entry returns the struct of the sort keys and further fields. With skipNull it is null where the last field is.
func (c *aggregateCall) entry(skipNull bool, fields ...value) value {
	entry := c.tuple(c.x, slices.Concat(c.order, fields)...)
	if skipNull {
		return nullWhere(isNull(fields[len(fields)-1]), entry)
	}
	return entry
}

func (c *aggregateCall) firstOrLast() {
	name, hasSuffix := strings.CutSuffix(c.name, "_value")
	skipNull := c.x.IgnoreNulls
	switch {
	case len(c.args) == 2:
		skipNull = skipNull || c.word(1) == "true"
	case !skipNull && hasSuffix:
		skipNull = c.asFlink(c.x, firstNulls)
	}
	if c.batch && c.order == nil {
		c.add(map[string]string{"first": "earliest", "last": "latest"}[name], c.entry(skipNull, c.args[0]))
		c.finish(func(r []value) value { return c.member(c.x, r[0], textLiteral("_1"), false) })
		return
	}
	if c.order != nil {
		name = map[string]string{"first": "min_by", "last": "max_by"}[name]
	}
	c.add(name, c.entry(skipNull, c.args[0]))
}

// listagg has the values in the order of their arrival, unless it has an order.
func (c *aggregateCall) listagg() {
	if len(c.args) == 1 && c.name == "listagg" && c.asFlink(c.x, listSeparator) {
		c.orElse(1, textLiteral(","))
	}
	c.orElse(1, textLiteral(""))
	name := "listagg"
	if c.order != nil {
		name = "sorted_listagg"
	}
	c.add(name, c.entry(true, textLiteral(c.word(1)), c.args[0]))
}

func (c *aggregateCall) collectArray() {
	flink, set := c.name == "array_agg" && c.asFlink(c.x, collectedNulls), c.name == "collect_set" || c.x.Distinct
	if c.batch && c.order == nil {
		c.add(map[bool]string{false: "values", true: "sorted_values"}[set], c.args[0]).Distinct = set
		return
	}
	name := "collect_list"
	if c.order != nil || c.name == "collect_set" {
		name = "sorted_list"
	}
	if c.order != nil && c.name == "collect_set" {
		c.fail(c.x, expr.WrongArguments, "collect_set sorts its values itself: remove its ORDER BY")
	}
	c.add(name, c.entry(!flink || c.x.IgnoreNulls, c.args[0])).Distinct = set
	if flink {
		c.finish(func(r []value) value {
			return nullWhere(condition("=", apply("size", integer, r[0]), integerLiteral(0)), r[0])
		})
	}
}
