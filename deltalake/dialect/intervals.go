package dialect

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

func intervalFunctions() []*function {
	return []*function{{
		names: "make_ym_interval", args: "[years int = 0], [months int = 0]", result: "interval", nulls: nullIfAny,
		doc: "Builds an interval of years and months.", example: "make_ym_interval(1, 2)",
		bind: func(c *call) value { return intervalOf(c.args, "year", "month") },
	}, {
		names: "make_dt_interval", args: "[days int = 0], [hours int = 0], [mins int = 0], [secs number = 0.000000]",
		result: "interval", nulls: nullIfAny,
		doc: "Builds an interval of days and time.", example: "make_dt_interval(1, 2)",
		bind: func(c *call) value { return intervalOf(c.args, "day", "hour", "minute", "second") },
	}, {
		names: "make_interval",
		args: "[years int = 0], [months int = 0], [weeks int = 0], [days int = 0], [hours int = 0], [mins int " +
			"= 0], [secs number = 0.000000]", result: "interval", nulls: nullOnError,
		doc:     "Builds an interval that can only be added to a time or subtracted from it.",
		example: "date '2026-03-01' + make_interval(0, 1, 1)",
		bind: func(c *call) value {
			c.fail(c.x, expr.Unsupported,
				"make_interval can only be added to a time or subtracted from it: use make_ym_interval or make_dt_interval")
			return value{}
		},
	}}
}

// intervalOf returns the sum of amounts of units. The last amounts may be missing.
func intervalOf(amounts []value, units ...string) value {
	t := timeUnits[units[0]].interval().t
	sum := literal(t.Interval(0))
	for i, amount := range amounts {
		sum = operation("+", t, sum, operation("*", t, timeUnits[units[i]].interval(), amount))
	}
	return sum
}

// intervalLength returns the months or the seconds of an interval.
func intervalLength(v value) value {
	return sparkCast(cast(v, lengthUnit(v.t)), column.DecimalOf(20, 6), false)
}

func lengthUnit(t *column.Type) *column.Type {
	if t.CountsMonths() {
		return column.IntervalOf(column.Months, column.Months)
	}
	return column.IntervalOf(column.Seconds, column.Seconds)
}

func isMakeInterval(x syntax.Expr) bool {
	call, ok := x.(*syntax.Call)
	return ok && functionName(call) == "MAKE_INTERVAL"
}

// calendarAmounts binds all seven arguments of make_interval. Its result has both months and days, and so has no type.
func (b *binder) calendarAmounts(x syntax.Expr) []value {
	written, _ := x.(*syntax.Call)
	c := &call{binder: b, f: catalog().functions["make_interval"], x: written, name: "make_interval"}
	c.bindArguments(written.Args)
	c.orElse(0, slices.Repeat([]value{integerLiteral(0)}, 7)...)
	return c.args
}

// calendarParts returns the months, the days and the time of such amounts, as intervals.
func calendarParts(amounts []value) []value {
	return []value{
		intervalOf(amounts[:2], "year", "month"), intervalOf(amounts[2:4], "week", "day"),
		intervalOf(amounts[4:], "hour", "minute", "second"),
	}
}

// calendarArithmetic binds time ± make_interval(..).
func (b *binder) calendarArithmetic(x *syntax.Binary) (v value, ok bool) {
	from, by := x.Left, x.Right
	if x.Op == "+" && isMakeInterval(from) {
		from, by = by, from
	}
	if !isMakeInterval(by) || b.declared["make_interval"] != nil || x.Op != "+" && x.Op != "-" {
		return v, false
	}
	amounts := b.calendarAmounts(by)
	v = b.bind(from)
	hasTime := slices.ContainsFunc(amounts[4:], func(a value) bool {
		return !a.isConstant(func(x column.Scalar) bool { return x.Float() == 0 })
	})
	if !isMoment(v.t) || isDate(v.t) && hasTime && !b.NonANSI {
		b.fail(x, TypeMismatch, "this interval cannot move a value of type %s: cast it to TIMESTAMP", typeName(v.t))
	}
	part := func(i int) value {
		return b.nullOnFailure(func(amounts []value) value { return calendarParts(amounts)[i] }, amounts...)
	}
	moved := b.asTimestamp(b.moved(x.Op, v.t, v, part(0)))
	if b.InUTC() && !b.NonANSI {
		rest := intervalOf(amounts[2:], "week", "day", "hour", "minute", "second")
		return cast(operation(x.Op, moved.t, moved, rest), v.t), true
	}
	return b.to(operation(x.Op, moved.t, b.spark().moved(x.Op, moved.t, moved, part(1)), part(2)), v.t), true
}

// intervalPart binds EXTRACT of an interval.
func (b *binder) intervalPart(at syntax.Node, part string, v value) value {
	unit := column.IntervalUnit(slices.Index([]string{"year", "month", "day", "hour", "minute", "second"}, part) + 1)
	if first, last := v.t.IntervalUnits(); unit < first || unit > last {
		b.fail(at, TypeMismatch, "an %s has no part %s", typeName(v.t), strings.ToUpper(part))
	}
	whole := cast(v, column.IntervalOf(unit, unit))
	switch unit {
	case column.Years, column.Days:
		return sparkCast(whole, integer, false)
	case column.Seconds:
		return operation("%", nil, sparkCast(whole, column.DecimalOf(20, 6), false),
			integerLiteral(60)).as(column.DecimalOf(8, 6))
	default:
		count := [...]int64{column.Months: 12, column.Hours: 24, column.Minutes: 60}[unit]
		return operation("%", nil, sparkCast(whole, bigint, false), integerLiteral(count)).as(tinyint)
	}
}

// intervalType returns the type that INTERVAL DAY TO SECOND and the like name, or nil.
func intervalType(name string) *column.Type {
	for first := column.Years; first <= column.Seconds; first++ {
		for last := first; last <= column.Seconds; last++ {
			if t := column.IntervalOf(first, last); t != nil && t.String() == name {
				return t
			}
		}
	}
	return nil
}
