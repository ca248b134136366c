package dialect

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// BatchAggregateType returns the result type of an aggregate function that only a Batch scope calls, or nil for one of
// package expr. All of them ignore null arguments.
//
//	values, sorted_values     the array of the arguments, which may be empty
//	earliest, latest          the argument that arrives first or last
//	at_min, at_max            the field _2 of the struct with the smallest or largest field _1
//	covariance                of the fields _1 and _2, as of a population
//	bit_and, bit_or, bit_xor  of integers
func BatchAggregateType(function string, argument *column.Type) *column.Type {
	switch function {
	case "values", "sorted_values":
		return column.ListOf(argument)
	case "earliest", "latest", "bit_and", "bit_or", "bit_xor":
		return argument
	case "at_min", "at_max":
		return argument.Fields[1].Type
	case "covariance":
		return double
	}
	return nil
}

func sparkAggregates(add func(names, takes string, ordered bool, bind func(*aggregateCall))) {
	add("bit_and bit_or bit_xor", "I", false, func(c *aggregateCall) { c.add(c.name, c.args[0]) })
	add("median", "n", false, func(c *aggregateCall) { c.percentile("percentile_cont", cast(c.args[0], double), doubleLiteral(0.5)) })
	add("percentile", "nx", false, func(c *aggregateCall) { c.percentile("percentile_cont", cast(c.args[0], double), c.args[1]) })
	add("percentile_approx approx_percentile", "xx?i", false, func(c *aggregateCall) {
		if !isMoment(c.args[0].t) && !c.args[0].t.IsInterval() {
			c.args[0] = c.argument(c.name, c.args[0], 'n')
		}
		c.percentile("percentile_disc", c.args[0], c.args[1])
	})
	add("percentile_cont percentile_disc", "n", true, func(c *aggregateCall) {
		c.percentile(c.name, cast(c.argument(c.name, c.withinGroup(), 'n'), double), c.args[0])
	})
	add("mode", "?xB", true, func(c *aggregateCall) {
		if c.args == nil {
			c.args = []value{c.withinGroup()}
		} else if c.order != nil {
			c.fail(c.x, expr.WrongArguments, "mode takes either an argument or WITHIN GROUP")
		}
		c.overSorted(c.args[0], func(sorted value) value { return apply(c.name, c.args[0].t, sorted) })
	})
	add("skewness kurtosis", "n", false, func(c *aggregateCall) {
		c.overSorted(cast(c.args[0], double), func(sorted value) value {
			if c.name == "skewness" {
				return apply("standard_moment", double, sorted, integerLiteral(3))
			}
			return operation("-", double, apply("standard_moment", double, sorted, integerLiteral(4)), doubleLiteral(3))
		})
	})
	add("try_avg", "n", false, (*aggregateCall).average)
	add("try_sum", "n", false, func(c *aggregateCall) {
		if !isInteger(c.args[0].t) {
			c.sum()
			return
		}
		c.add("sum", c.asDecimal(cast(c.args[0], bigint)))
		c.finish(func(r []value) value { return c.cast(r[0], bigint, true) })
	})
	add("corr covar_pop covar_samp regr_count regr_avgx regr_avgy regr_sxx regr_syy regr_sxy regr_slope regr_intercept regr_r2", "nn", false, (*aggregateCall).regression)
}

func (c *aggregateCall) withinGroup() value {
	if len(c.x.WithinGroup) != 1 || c.x.OrderBy != nil {
		c.fail(c.x, expr.WrongArguments, "%s needs WITHIN GROUP (ORDER BY value)", c.name)
	}
	return c.bind(c.x.WithinGroup[0].X)
}

// overSorted computes the result from the array of the values that are not null, in their order.
func (c *aggregateCall) overSorted(v value, compute func(sorted value) value) {
	c.comparedAs(c.x, v, v)
	if c.batch {
		c.add("sorted_values", v)
	} else {
		c.add("sorted_list", nullWhere(isNull(v), c.tuple(c.x, v)))
	}
	c.finish(func(r []value) value {
		if c.x.WithinGroup != nil && c.x.WithinGroup[0].Direction == "DESC" {
			return compute(apply("array_reverse", r[0].t, r[0]))
		}
		return compute(r[0])
	})
}

func (c *aggregateCall) percentile(function string, v, fractions value) {
	t, all := v.t, fractions
	if fractions.t.Kind == column.KindList {
		t, fractions = column.ListOf(t), c.to(fractions, column.ListOf(double))
	} else {
		fractions = cast(c.argument(c.name, fractions, 'n'), double)
		all = c.as("array", fractions)
	}
	valid := func(list column.Scalar) bool {
		_, parts, err := list.Parts()
		return err == nil && !slices.ContainsFunc(parts, func(x column.Scalar) bool { return x.Kind != column.FloatScalar || !(x.Real >= 0 && x.Real <= 1) })
	}
	if !c.to(all, column.ListOf(double)).isConstant(valid) {
		c.fail(c.x, InvalidConstant, "%s needs a constant from 0 to 1, or an array of them", c.name)
	}
	c.overSorted(v, func(sorted value) value { return apply(function, t, sorted, fractions) })
}

// regression binds the functions of pairs (y, x), of which they ignore those with a null.
func (c *aggregateCall) regression() {
	missing := condition("or", isNull(c.args[0]), isNull(c.args[1]))
	y, x := nullWhere(missing, c.args[0]), nullWhere(missing, c.args[1])
	switch {
	case c.x.Distinct:
		c.fail(c.x, expr.Unsupported, "%s does not take DISTINCT: use SELECT DISTINCT in a subquery", c.name)
	case c.name == "regr_count":
		c.add("count", x)
		return
	case strings.HasPrefix(c.name, "regr_avg"):
		c.add("avg", map[string]value{"regr_avgx": x, "regr_avgy": y}[c.name])
		return
	}
	y, x = cast(y, double), cast(x, double)
	c.add("count", x)
	c.add("covariance", c.tuple(c.x, y, x))
	for _, function := range []string{"var_pop", "avg"} {
		c.add(function, y)
		c.add(function, x)
	}
	c.finish(func(r []value) value {
		op := func(a value, op string, b value) value { return operation(op, double, a, b) }
		n, covariance, varianceY, varianceX, one := cast(r[0], double), r[1], r[2], r[3], doubleLiteral(1)
		single, slope := condition("=", n, one), nullWhere(isZero(varianceX), op(covariance, "/", varianceX))
		corr := op(covariance, "/", apply("sqrt", double, op(varianceX, "*", varianceY)))
		return map[string]value{
			"covar_pop": covariance, "covar_samp": nullWhere(single, op(op(covariance, "*", n), "/", op(n, "-", one))), "corr": nullWhere(single, corr),
			"regr_sxx": op(varianceX, "*", n), "regr_syy": op(varianceY, "*", n), "regr_sxy": op(covariance, "*", n),
			"regr_slope": slope, "regr_intercept": op(r[4], "-", op(slope, "*", r[5])),
			"regr_r2": nullWhere(isZero(varianceX), operation("case", double, isZero(varianceY), one, op(corr, "*", corr))),
		}[c.name]
	})
}

// overIntervals binds sum and avg of intervals, which it counts in months or seconds.
func (c *aggregateCall) overIntervals() {
	v, unit := c.args[0], column.IntervalOf(column.Seconds, column.Seconds)
	if v.t.CountsMonths() {
		unit = column.IntervalOf(column.Months, column.Months)
	}
	c.add("sum", sparkCast(cast(v, unit), column.DecimalOf(20, 6), false))
	c.add("count", v)
	c.finish(func(r []value) value {
		sum := cast(sparkCast(r[0], unit, false), v.t)
		if c.name == "sum" {
			return sum
		}
		return c.timeArithmetic(c.x, "/", sum, r[1])
	})
}

// resultType checks the call of a basic aggregate function.
func (c *aggregateCall) resultType(call BasicCall, argument *column.Type) *column.Type {
	if t := BatchAggregateType(call.Function, argument); t != nil {
		if !c.batch {
			c.fail(c.x, expr.Unsupported, "%s is only for batch queries in the dialect spark", c.name)
		}
		return t
	}
	f, err := expr.NewAggregate(expr.AggregateCall{Function: call.Function, Argument: argument, Distinct: call.Distinct})
	c.check(c.x, TypeMismatch, err)
	return f.Type
}
