package dialect

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

func aggregateFunctions() []*function {
	return []*function{{
		names: "count", args: "[x any...]", returns: bigint, nulls: neverNull,
		doc:       "Counts the rows in which no argument is null, or with * all rows.",
		aggregate: (*aggregateCall).count,
	}, {
		names: "count_if", args: "condition boolean", returns: bigint, nulls: neverNull,
		doc: "Counts the rows in which a condition is true.",
		aggregate: func(c *aggregateCall) {
			c.add("count", operation("case", boolean, c.args[0], literal(column.BoolOf(true)), null(boolean)))
		},
	}, {
		names: "approx_count_distinct", args: "x any, [relativeSD number]", returns: bigint, nulls: neverNull,
		label:     showing(1),
		doc:       "Counts the distinct values exactly.",
		aggregate: func(c *aggregateCall) { c.add("count", c.args[0]).Distinct = true },
	}, {
		names: "sum", args: "x quantity", result: "bigint, double, decimal or interval",
		doc:       "Returns the sum.",
		aggregate: (*aggregateCall).sum,
	}, {
		names: "try_sum", args: "x quantity", result: "bigint, double, decimal or interval",
		doc: "Returns the sum, or null on overflow.",
		aggregate: func(c *aggregateCall) {
			if !isInteger(c.args[0].t) {
				c.sum()
				return
			}
			c.add("sum", c.asDecimal(cast(c.args[0], bigint)))
			c.finish(func(r []value) value { return c.cast(r[0], bigint, true) })
		},
	}, {
		names: "avg mean", args: "x quantity", result: "double, decimal or interval",
		doc:       "Returns the mean.",
		aggregate: (*aggregateCall).average,
	}, {
		names: "try_avg", args: "x quantity", result: "double, decimal or interval",
		doc:       "Returns the mean, or null on overflow.",
		aggregate: (*aggregateCall).average,
	}, {
		names: "min", args: "x any", result: "type of x", nulls: nullableFirst,
		doc:       "Returns the smallest value.",
		aggregate: basic("min"),
	}, {
		names: "max", args: "x any", result: "type of x", nulls: nullableFirst,
		doc:       "Returns the largest value.",
		aggregate: basic("max"),
	}, {
		names: "min_by", args: "x any, key any, [k int]", result: "type of x or array", nulls: nullsByKey,
		doc:       "Returns the value of the row with the smallest key, or the values of k such rows.",
		aggregate: (*aggregateCall).byKey,
	}, {
		names: "max_by", args: "x any, key any, [k int]", result: "type of x or array", nulls: nullsByKey,
		doc:       "Returns the value of the row with the largest key, or the values of k such rows.",
		aggregate: (*aggregateCall).byKey,
	}, {
		names: "first first_value", args: "x any, [ignoreNulls boolean]", result: "type of x", nulls: nullableFirst,
		label:     showing(1),
		doc:       "Returns the first value.",
		ordered:   true,
		aggregate: (*aggregateCall).firstOrLast,
	}, {
		names: "last last_value", args: "x any, [ignoreNulls boolean]", result: "type of x", nulls: nullableFirst,
		label:     showing(1),
		doc:       "Returns the last value.",
		ordered:   true,
		aggregate: (*aggregateCall).firstOrLast,
	}, {
		names: "any_value", args: "x any, [ignoreNulls boolean]", result: "type of x", nulls: nullableFirst,
		label:   showing(1),
		doc:     "Returns one of the values.",
		kernels: keyKernels(),
		aggregate: func(c *aggregateCall) {
			c.name = "first"
			c.firstOrLast()
		},
	}, {
		names: "bool_and every", args: "condition boolean", returns: boolean,
		doc:       "Tests whether all values are true.",
		aggregate: basic("min"),
	}, {
		names: "bool_or some any", args: "condition boolean", returns: boolean,
		doc:       "Tests whether some value is true.",
		aggregate: basic("max"),
	}, {
		names: "bit_and bit_or bit_xor", args: "x integral", result: "type of x",
		doc:       "Combines the bits of all values.",
		aggregate: func(c *aggregateCall) { c.add(c.name, c.args[0]) },
	}, {
		names: "listagg string_agg", args: "x string, [separator string = NULL]", returns: text,
		doc:       "Joins the values.",
		ordered:   true,
		aggregate: (*aggregateCall).listagg,
		kernels: kernels{
			// order_key(struct(x), descending, nulls last) is the sort key of x, which may be null.
			"order_key": perRow("xii", binary, func(c *expr.Call) error {
				v, row := c.Nested(0)
				c.Out = v.Children[0].AppendSortKey(c.Out, row, column.Order{Descending: c.Int(1) != 0, NullsLast: c.Int(2) != 0})
				return c.SetText(nil)
			}).takingNested(),
		},
	}, {
		names: "binary_listagg binary_string_agg", args: "x binary, [separator binary = NULL]", returns: binary,
		label:   func(c namedCall) string { return c.as(strings.TrimPrefix(c.name, "binary_")) },
		doc:     "Joins binary values, of which listagg makes a string.",
		ordered: true,
		aggregate: func(c *aggregateCall) {
			latin := textLiteral("ISO-8859-1")
			for i, v := range c.args {
				c.args[i] = apply("decode", text, v, latin)
			}
			c.listagg()
			c.finish(func(r []value) value { return apply("encode", binary, r[0], latin) })
		},
	}, {
		names: "collect_list array_agg", args: "x any", result: "array", nulls: nullsOfCollected,
		label:     renamed("collect_list"),
		doc:       "Returns the values that are not null.",
		ordered:   true,
		aggregate: (*aggregateCall).collectArray,
	}, {
		names: "collect_set", args: "x any", result: "array", nulls: nullsOfCollected,
		doc:       "Returns the distinct values that are not null.",
		ordered:   true,
		aggregate: (*aggregateCall).collectArray,
	}, {
		names: "collect", args: "x any", result: "map",
		doc:       "Returns each value with its count.",
		aggregate: func(c *aggregateCall) { c.add(c.name, c.entry(true, c.args[0])) },
	}, {
		names: "schema_of_variant_agg", args: "v variant", returns: text, nulls: neverNull,
		doc: "Returns the merged type of the values of variants.",
		aggregate: func(c *aggregateCall) {
			c.add("sorted_values", apply("variant_schema", text, c.args...)).Distinct = true
			c.finish(func(r []value) value { return apply("merge_schemas", text, r...) })
		},
		kernels: kernels{"variant_schema": ofVariants("x", variantSchemaRow), "merge_schemas": ofCells("o", mergeSchemasRow)},
	}}
}

// basic binds an aggregate as one of package expr.
func basic(function string) func(*aggregateCall) {
	return func(c *aggregateCall) { c.add(function, c.args[0]) }
}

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
	// Field describes the value, as the result of Scope.Bind does.
	Field column.Field
}

// An aggregateCall is a call of an aggregate function that is being bound.
type aggregateCall struct {
	call
	order    []value // the sort keys
	result   Aggregation
	types    []*column.Type // of the results of result.Calls
	finished *column.Type   // of the value, if result.Result computes it
}

// IsAggregate reports whether a name is that of an aggregate function.
func (d Dialect) IsAggregate(name syntax.Name) bool { return Scope{Dialect: d}.IsAggregate(name) }

// Aggregate binds a call of an aggregate function over the columns of a schema. It does not look at x.Over.
func (s Scope) Aggregate(x *syntax.Call, in *column.Schema) (a Aggregation, err error) {
	if a, ok := s.dynamicAggregate(x, in); ok {
		return a, nil
	}
	defer catch(&err)
	c := &aggregateCall{call: call{binder: s.binder(in), x: x, name: strings.ToLower(x.Name.String())}}
	f, orders, args := catalog().functions[c.name], slices.Concat(x.OrderBy, x.WithinGroup), x.Args
	if declared := s.Functions[c.name]; isGeneric(declared) {
		f = genericFunction(declared)
		args, err = f.positional(x)
		c.check(x, expr.WrongArguments, err)
	}
	switch {
	case f == nil || f.kind != Aggregate:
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
	c.f = f
	c.bindArguments(args)
	given := slices.Clone(c.args)
	for _, o := range orders {
		c.order = append(c.order, c.sortKey(o))
	}
	if f.params[0].letter == 'N' && c.args[0].t.IsInterval() && c.name != "median" && c.name != "percentile" {
		c.overIntervals()
	} else {
		f.aggregate(c)
	}
	t := cmp.Or(c.finished, c.types[0])
	c.result.Field = c.resultNulls(given, t).field(t)
	return c.result, nil
}

func (c *aggregateCall) sortKey(o *syntax.Order) value {
	key, descending := c.bind(o.X), o.Direction == "DESC"
	c.comparedAs(o, key, key)
	if c.x.Distinct && key.e.Format() != c.args[0].e.Format() {
		c.fail(o, expr.WrongArguments, "with DISTINCT, %s can be ordered only by its own argument", c.name)
	}
	nullsLast := o.Nulls == "LAST" || o.Nulls == "" && descending
	return c.orderKey(key, column.Order{Descending: descending, NullsLast: nullsLast})
}

func (b *binder) orderKey(key value, o column.Order) value {
	flag := func(set bool) value { return cast(literal(column.BoolOf(set)), integer) }
	return apply("order_key", binary, b.tuple(key.at, key), flag(o.Descending), flag(o.NullsLast))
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
	over := func(calls []*expr.Expr) value {
		results := make([]value, len(calls))
		for i, e := range calls {
			results[i] = value{e: e, t: c.types[i], size: 1, varies: true}
		}
		return compute(results)
	}
	var stubs []*expr.Expr
	for _, t := range c.types {
		stubs = append(stubs, null(t).e)
	}
	c.finished = over(stubs).t
	c.result.Result = func(calls []*expr.Expr) *expr.Expr { return formatted(over(calls).e) }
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
	switch {
	case c.nullOnOverflow():
		c.finish(c.sumOrNull(c.args[0]))
		return
	case c.NonANSI && t.Kind == column.KindLong:
		c.add("sum", c.asDecimal(c.args[0]))
		c.finish(func(r []value) value { return c.to(r[0], bigint) })
		return
	}
	c.add("sum", c.args[0]).Wide = c.flinkTypes && isDecimal(t)
	switch {
	case c.flinkTypes && isDecimal(t):
		c.types[0] = column.DecimalOf(column.MaxPrecision, t.Scale)
	case c.flinkTypes:
		c.castResult(t)
	}
}

func (c *aggregateCall) average() {
	v := c.args[0]
	switch {
	case c.nullOnOverflow():
		c.averageOrNull(v)
	case v.integerInFlink() && c.asFlink(c.x, integerAverage):
		c.add("sum", v)
		c.add("count", v)
		c.finish(func(r []value) value { return cast(apply("div", bigint, r...), v.t) })
	case c.flinkTypes && isDecimal(v.t):
		c.add("sum", v).Wide = true
		c.add("count", v)
		c.finish(func(r []value) value { return operation("/", nil, r...).as(flinkAverageType(v.t)) })
	default:
		c.add("avg", v)
		if c.flinkTypes {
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
	if c.flinkTypes || v.integerInFlink() && c.asFlink(c.x, integerAverage) {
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
	if !c.entryAggregates && c.order == nil {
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
	if !c.args[1].varies && c.args[1].mayBeNull() {
		c.args[1] = textLiteral("")
	}
	name := "listagg"
	if c.order != nil {
		name = "sorted_listagg"
	}
	c.add(name, c.entry(true, textLiteral(c.word(1)), c.args[0]))
}

func (c *aggregateCall) collectArray() {
	flink, set := c.name == "array_agg" && c.asFlink(c.x, collectedNulls), c.name == "collect_set" || c.x.Distinct
	if set {
		c.comparedAs(c.x, c.args[0], c.args[0])
	}
	if !c.entryAggregates && c.order == nil {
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

// overIntervals binds sum and avg of intervals, which it counts in months or seconds.
func (c *aggregateCall) overIntervals() {
	v := c.args[0]
	name, try := strings.CutPrefix(c.name, "try_")
	c.add("sum", intervalLength(v))
	c.add("count", v)
	c.finish(func(r []value) value {
		sum := cast(sparkCast(r[0], lengthUnit(v.t), try), v.t)
		if name == "sum" {
			return sum
		}
		return c.timeArithmetic(c.x, "/", sum, r[1])
	})
}

// resultType checks the call of a basic aggregate function.
func (c *aggregateCall) resultType(call BasicCall, argument *column.Type) *column.Type {
	f, err := expr.NewAggregate(expr.AggregateCall{Function: call.Function, Argument: argument, Distinct: call.Distinct})
	c.check(c.x, TypeMismatch, err)
	return f.Type
}

func (c *aggregateCall) byKey() {
	c.comparedAs(c.x, c.args[1], c.args[1])
	entry := nullWhere(isNull(c.args[1]), c.tuple(c.x, c.args[1], c.args[0]))
	if len(c.args) == 3 {
		c.severalByKey(entry)
		return
	}
	if !c.entryAggregates {
		c.name = "at_" + c.name[:3]
	}
	c.add(c.name, entry)
}

func nullsByKey(c *call, t *column.Type) nulls {
	if len(c.args) == 3 {
		return nulls{}
	}
	return nullableFirst(c, t)
}

// severalByKey binds min_by and max_by with a number of rows.
func (c *aggregateCall) severalByKey(entry value) {
	const most = 100_000
	if !c.args[2].isConstant(func(k column.Scalar) bool { return k.Int >= 1 && k.Int <= most }) {
		c.fail(c.x, InvalidConstant, "the number of rows of %s must be a constant from 1 to %d", c.name, most)
	}
	c.add("sorted_list", entry)
	c.finish(func(r []value) value {
		all := r[0]
		if c.name == "max_by" {
			all = apply("array_reverse", all.t, all)
		}
		return nullWhere(isZero(apply("size", integer, r[0])), c.as("slice", all, integerLiteral(1), c.args[2]))
	})
}
