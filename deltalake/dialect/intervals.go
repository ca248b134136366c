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

// calendarArithmetic binds time ± make_interval(..), whose interval has both months and days, and so has no type here.
func (b *binder) calendarArithmetic(x *syntax.Binary) (v value, ok bool) {
	interval, ok := x.Right.(*syntax.Call)
	if !ok || functionName(interval) != "MAKE_INTERVAL" || b.declared["make_interval"] != nil ||
		x.Op != "+" && x.Op != "-" {
		return v, false
	}
	c := &call{binder: b, f: catalog().functions["make_interval"], x: interval, name: "make_interval"}
	c.bindArguments(interval.Args)
	c.orElse(0, slices.Repeat([]value{integerLiteral(0)}, 7)...)
	v = b.bind(x.Left)
	hasTime := slices.ContainsFunc(c.args[4:], func(a value) bool {
		return !a.isConstant(func(x column.Scalar) bool { return x.Float() == 0 })
	})
	if !isMoment(v.t) || isDate(v.t) && hasTime {
		b.fail(x, TypeMismatch, "this interval cannot move a value of type %s: cast it to TIMESTAMP", typeName(v.t))
	}
	moved := asTimestamp(operation(x.Op, v.t, v, intervalOf(c.args[:2], "year", "month")))
	return cast(operation(x.Op, moved.t, moved, intervalOf(c.args[2:], "week", "day", "hour", "minute", "second")), v.t),
		true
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
