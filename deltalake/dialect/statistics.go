package dialect

import (
	"math"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

func statisticalFunctions() []*function {
	return []*function{{
		names: "stddev std stddev_samp", args: "x number", returns: double,
		doc:       "Returns the standard deviation of a sample.",
		aggregate: (*aggregateCall).variance,
	}, {
		names: "stddev_pop", args: "x number", returns: double,
		doc:       "Returns the standard deviation of a population.",
		aggregate: (*aggregateCall).variance,
	}, {
		names: "variance var_samp", args: "x number", returns: double,
		doc:       "Returns the variance of a sample.",
		aggregate: (*aggregateCall).variance,
	}, {
		names: "var_pop", args: "x number", returns: double,
		doc:       "Returns the variance of a population.",
		aggregate: (*aggregateCall).variance,
	}, {
		names: "skewness", args: "x number", returns: double,
		doc:       "Returns the skewness.",
		aggregate: (*aggregateCall).shape,
		kernels:   kernels{"standard_moment": ofSorted("xx", standardMomentRow)},
	}, {
		names: "kurtosis", args: "x number", returns: double,
		doc:       "Returns the excess kurtosis.",
		aggregate: (*aggregateCall).shape,
	}, {
		names: "product", args: "x number", returns: double,
		doc: "Returns the product.",
		aggregate: func(c *aggregateCall) {
			c.overSorted(cast(c.args[0], double), func(sorted value) value { return apply("array_product", double, sorted) })
		},
		kernels: kernels{"array_product": ofSorted("x", productRow)},
	}, {
		names: "median", args: "x quantity", result: "double or interval",
		doc:       "Returns the median.",
		aggregate: func(c *aggregateCall) { c.percentile("percentile_cont", c.measured(c.args[0]), doubleLiteral(0.5)) },
	}, {
		names: "mode", args: "[x any], [deterministic boolean]", result: "type of x", label: modeLabel,
		doc:     "Returns the most frequent value.",
		ordered: true,
		aggregate: func(c *aggregateCall) {
			if c.args == nil {
				c.args = []value{c.withinGroup()}
			} else if c.order != nil {
				c.fail(c.x, expr.WrongArguments, "mode takes either an argument or WITHIN GROUP")
			}
			c.overSorted(c.args[0], func(sorted value) value { return apply(c.name, c.args[0].t, sorted) })
		},
		kernel: ofSorted("x", modeRow),
	}, {
		names: "percentile", args: "x quantity, fractions any, [frequency integral = 1]",
		result: "double, interval or array", nulls: nullsOfPercentiles,
		doc:       "Returns interpolated percentiles.",
		aggregate: (*aggregateCall).weightedPercentile,
		kernels:   kernels{"weighted_percentile": percentileKernel(weightedPercentileRow)},
	}, {
		names: "percentile_approx approx_percentile", args: "x any, fractions any, [accuracy int = 10000]",
		result: "type of x or array", nulls: nullsOfPercentiles,
		doc: "Returns the exact values at percentiles.",
		aggregate: func(c *aggregateCall) {
			if !isMoment(c.args[0].t) && !c.args[0].t.IsInterval() {
				c.args[0] = c.argument(c.name, c.args[0], 'n')
			}
			c.percentile("percentile_disc", c.args[0], c.args[1])
		},
	}, {
		names: "percentile_cont", args: "fractions any", result: "double, interval or array", label: withinGroupLabel,
		nulls:     nullsOfPercentiles,
		doc:       "Returns an interpolated percentile of the values in WITHIN GROUP.",
		ordered:   true,
		aggregate: (*aggregateCall).percentileWithinGroup,
		kernel:    percentileKernel(percentileContRow),
	}, {
		names: "percentile_disc", args: "fractions any", result: "double, interval or array", label: withinGroupLabel,
		nulls:     nullsOfPercentiles,
		doc:       "Returns the value of WITHIN GROUP at a percentile.",
		ordered:   true,
		aggregate: (*aggregateCall).percentileWithinGroup,
		kernel: percentileKernel(func(sorted []cell, fraction float64) column.Scalar {
			return sorted[max(int(math.Ceil(fraction*float64(len(sorted))))-1, 0)].scalar()
		}),
	}, {
		names: "corr", args: "y number, x number", returns: double,
		doc:       "Returns Pearson's correlation coefficient.",
		aggregate: (*aggregateCall).regression,
	}, {
		names: "covar_pop covar_samp", args: "y number, x number", returns: double,
		doc:       "Returns the covariance of a population or of a sample.",
		aggregate: (*aggregateCall).regression,
	}, {
		names: "regr_count", args: "y number, x number", returns: bigint, nulls: neverNull,
		doc:       "Counts the pairs without a null.",
		aggregate: (*aggregateCall).regression,
	}, {
		names: "regr_avgx regr_avgy", args: "y number, x number", result: "double or decimal",
		doc:       "Returns the mean of x or y in the pairs without a null.",
		aggregate: (*aggregateCall).regression,
	}, {
		names: "regr_sxx regr_syy regr_sxy", args: "y number, x number", returns: double,
		doc:       "Returns the sum of the squares or products of the deviations.",
		aggregate: (*aggregateCall).regression,
	}, {
		names: "regr_slope regr_intercept regr_r2", args: "y number, x number", returns: double,
		doc:       "Returns the slope, the intercept or the coefficient of determination of a linear regression.",
		aggregate: (*aggregateCall).regression,
	}}
}

// ofSorted is a kernel that finishes an aggregate. It gets the sorted values of a group, without nulls.
func ofSorted(takes string, row func(out *column.Vector, sorted, a []cell) error) kernel {
	return ofCells(takes, func(out *column.Vector, a []cell) error {
		sorted := a[0].elements()
		if len(sorted) == 0 {
			return putNull(out)
		}
		return row(out, sorted, a)
	})
}

// percentileKernel takes a fraction from 0 to 1, or an array of them. As in Spark, a null among those is 0.
func percentileKernel(at func(sorted []cell, fraction float64) column.Scalar) kernel {
	return ofSorted("xx", func(out *column.Vector, sorted, a []cell) error {
		if out.Type.Primitive() {
			return putScalar(out, at(sorted, a[1].scalar().Real))
		}
		if len(a[1].elements()) == 0 {
			return putNull(out)
		}
		for _, fraction := range a[1].elements() {
			out.Children[0].AppendScalar(at(sorted, fraction.scalar().Real))
		}
		return putBuilt(out)
	})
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
	if !c.entryAggregates {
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
	t, fractions := c.fractions(v.t, fractions)
	c.overSorted(v, func(sorted value) value { return apply(function, t, sorted, fractions) })
}

// fractions checks those of the percentiles of values of type t. It returns the type of the result, and them as
// doubles.
func (c *aggregateCall) fractions(t *column.Type, fractions value) (*column.Type, value) {
	all, several := fractions, fractions.t.Kind == column.KindList
	if several {
		if isText(fractions.t.Elem) {
			c.sparkRefuses(c.x, "%s needs an array of numbers, not of strings: cast it", c.name)
		}
		t, fractions = column.ListOf(t), c.to(fractions, column.ListOf(double))
	} else {
		fractions = cast(c.argument(c.name, fractions, 'n'), double)
		all = c.as("array", fractions)
	}
	valid := func(list column.Scalar) bool {
		_, parts, err := list.Parts()
		return err == nil && !slices.ContainsFunc(parts, func(x column.Scalar) bool {
			return x.Kind != column.FloatScalar && !several || !(x.Real >= 0 && x.Real <= 1)
		})
	}
	if !c.to(all, column.ListOf(double)).isConstant(valid) {
		c.fail(c.x, InvalidConstant, "%s needs a constant from 0 to 1, or an array of them", c.name)
	}
	return t, fractions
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
			"covar_pop": covariance, "covar_samp": nullWhere(single, op(op(covariance, "*", n), "/", op(n, "-", one))),
			"corr":     nullWhere(single, corr),
			"regr_sxx": op(varianceX, "*", n), "regr_syy": op(varianceY, "*", n), "regr_sxy": op(covariance, "*", n),
			"regr_slope": slope, "regr_intercept": op(r[4], "-", op(slope, "*", r[5])),
			"regr_r2": nullWhere(isZero(varianceX), operation("case", double, isZero(varianceY), one, op(corr, "*", corr))),
		}[c.name]
	})
}

func (c *aggregateCall) shape() {
	c.overSorted(cast(c.args[0], double), func(sorted value) value {
		if c.name == "skewness" {
			return apply("standard_moment", double, sorted, integerLiteral(3))
		}
		return operation("-", double, apply("standard_moment", double, sorted, integerLiteral(4)), doubleLiteral(3))
	})
}

func standardMomentRow(out *column.Vector, sorted, a []cell) error {
	if sorted[0].scalar().Real == sorted[len(sorted)-1].scalar().Real {
		return putNull(out)
	}
	moment := func(around, order float64) (sum float64) {
		for _, c := range sorted {
			sum += math.Pow(c.scalar().Real-around, order)
		}
		return sum / float64(len(sorted))
	}
	mean, order := moment(0, 1), float64(a[1].int())
	return putScalar(out, ofFloat(moment(mean, order)/math.Pow(moment(mean, 2), order/2)))
}

// productRow keeps the exponent apart, because the small factors all come before the large ones.
func productRow(out *column.Vector, sorted, _ []cell) error {
	product, exponent := 1.0, 0
	for _, c := range sorted {
		fraction, more := math.Frexp(product * c.scalar().Real)
		product, exponent = fraction, exponent+more
	}
	return putScalar(out, ofFloat(math.Ldexp(product, exponent)))
}

func modeRow(out *column.Vector, sorted, _ []cell) error {
	best, longest, start := 0, 0, 0
	for i, c := range sorted {
		if c.key() != sorted[start].key() {
			start = i
		}
		if i-start > longest {
			best, longest = start, i-start
		}
	}
	return putCell(out, sorted[best])
}

func (c *aggregateCall) percentileWithinGroup() {
	c.percentile(c.name, c.measured(c.withinGroup()), c.args[0])
}

// measured returns a value as percentiles interpolate it: as a double, or as an interval with all units.
func (c *aggregateCall) measured(v value) value {
	switch {
	case v.t.CountsMonths():
		return cast(v, column.IntervalOf(column.Years, column.Months))
	case v.t.IsInterval():
		return cast(v, column.IntervalOf(column.Days, column.Seconds))
	}
	return cast(c.argument(c.name, v, 'n'), double)
}

// weightedPercentile binds percentile, whose values may have a frequency.
func (c *aggregateCall) weightedPercentile() {
	v := c.measured(c.args[0])
	if len(c.args) < 3 {
		c.percentile("percentile_cont", v, c.args[1])
		return
	}
	t, fractions := c.fractions(v.t, c.args[1])
	frequency := cast(c.args[2], bigint)
	skipped := condition("or", isNull(v), condition("or", isNull(frequency), isZero(frequency)))
	negative := condition("<", frequency, integerLiteral(0))
	failure := cast(c.as("raise_error", textLiteral("a frequency of percentile is negative")), bigint)
	entry := nullWhere(skipped, c.tuple(c.x, v, operation("case", bigint, negative, failure, frequency)))
	c.overSorted(entry, func(sorted value) value { return apply("weighted_percentile", t, sorted, fractions) })
}

func percentileContRow(sorted []cell, fraction float64) column.Scalar {
	return interpolate(fraction*float64(len(sorted)-1), func(i int64) cell { return sorted[i] })
}

// weightedPercentileRow takes structs of a value and its frequency.
func weightedPercentileRow(sorted []cell, fraction float64) column.Scalar {
	ends, total := make([]int64, len(sorted)), int64(0)
	for i, entry := range sorted {
		total += entry.field(1).int()
		ends[i] = total
	}
	return interpolate(fraction*float64(total-1), func(i int64) cell {
		k, _ := slices.BinarySearch(ends, i+1)
		return sorted[min(k, len(sorted)-1)].field(0)
	})
}

// interpolate returns the value at a position between two of some sorted values.
func interpolate(at float64, valueAt func(int64) cell) column.Scalar {
	low, high := valueAt(int64(at)).scalar(), valueAt(int64(math.Ceil(at))).scalar()
	between := func(low, high float64) float64 {
		return float64((math.Ceil(at)-at)*low) + float64((at-math.Floor(at))*high)
	}
	switch {
	case low == high:
	case low.Kind == column.IntervalScalar:
		low.Int = int64(between(float64(low.Int), float64(high.Int)))
	default:
		low.Real = between(low.Real, high.Real)
	}
	return low
}
