package dialect

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

func sparkTimes(f functionTable) {
	for name, same := range map[string][2]string{
		"curdate": {"current_date", ""}, "datepart": {"date_part", "sx"}, "to_unix_timestamp": {"unix_timestamp", "x?f"}, "dateadd": {"date_add", "dI"},
	} {
		f.add(name, same[1], func(c *call) value { return c.as(same[0], c.args...) })
	}
	f.add("current_timezone", "", func(*call) value { return textLiteral("UTC") })
	f.plain("next_day", "ds", date)
	f.add("date_from_unix_date", "i", func(c *call) value { return operation("+", date, cast(epoch, date), c.args[0]) })
	for name, format := range map[string]string{"dayname": "E", "monthname": "MMM"} {
		f.add(name, "d", func(c *call) value { return apply("date_format", text, c.args[0], textLiteral(format)) })
	}
	f.add("months_between", "tt?B", func(c *call) value {
		c.orElse(2, integerLiteral(1))
		return apply(c.name, double, c.args[0], c.args[1], cast(c.args[2], integer))
	})
	f.add("to_timestamp_ntz", "x?f", func(c *call) value {
		if len(c.args) == 2 && isText(c.args[0].t) {
			return c.parseTime("to_local_timestamp", timestampNTZ)
		}
		return c.to(c.args[0], timestampNTZ)
	})
	f.add("make_timestamp make_timestamp_ltz", "iiiiin?z", (*call).makeTimestamp)
	f.add("make_timestamp_ntz", "iiiiin", func(c *call) value { return cast(c.makeTimestamp(), timestampNTZ) })
	f.add("make_ym_interval", "?ii", func(c *call) value { return intervalOf(c.args, "year", "month") })
	f.add("make_dt_interval", "?iiin", func(c *call) value { return intervalOf(c.args, "day", "hour", "minute", "second") })
	f.add("make_interval", "?iiiiiin", func(c *call) value {
		c.fail(c.x, expr.Unsupported, "make_interval can only be added to a time or subtracted from it: use make_ym_interval or make_dt_interval")
		return value{}
	})
	f.tries("to_timestamp to_date", "x?f")
	f.tries("make_timestamp make_timestamp_ltz", "iiiiin?z")
	f.tries("make_timestamp_ntz", "iiiiin")
}

// unitVariants are the functions that others stand for when their first argument is a unit.
var unitVariants = map[string]string{
	"dateadd": "timestampadd", "date_add": "timestampadd", "datediff": "timestampdiff", "date_diff": "timestampdiff", "timediff": "timestampdiff",
}

func (c *call) makeTimestamp() value {
	micros := c.arithmetic(c.x, "*", c.to(c.args[5], column.DecimalOf(16, 6)), integerLiteral(column.MicrosPerSecond))
	v := apply("make_timestamp", timestamp, apply("make_date", date, c.args[:3]...), c.args[3], c.args[4], cast(micros, bigint))
	if len(c.args) == 7 {
		return apply("to_utc_timestamp", timestamp, v, c.args[6])
	}
	return v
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
	if !ok || functionName(interval) != "MAKE_INTERVAL" || b.declared["make_interval"] != nil || x.Op != "+" && x.Op != "-" {
		return v, false
	}
	c := &call{binder: b, x: interval, name: "make_interval"}
	c.bindArguments(interval.Args, b.functions[c.name].takes, "")
	c.orElse(0, slices.Repeat([]value{integerLiteral(0)}, 7)...)
	v = b.bind(x.Left)
	hasTime := slices.ContainsFunc(c.args[4:], func(a value) bool { return !a.isConstant(func(x column.Scalar) bool { return x.Float() == 0 }) })
	if !isMoment(v.t) || isDate(v.t) && hasTime {
		b.fail(x, TypeMismatch, "this interval cannot move a value of type %s: cast it to TIMESTAMP", typeName(v.t))
	}
	moved := asTimestamp(operation(x.Op, v.t, v, intervalOf(c.args[:2], "year", "month")))
	return cast(operation(x.Op, moved.t, moved, intervalOf(c.args[2:], "week", "day", "hour", "minute", "second")), v.t), true
}

var partAbbreviations = map[string]string{
	"y": "year", "yr": "year", "qtr": "quarter", "mon": "month", "w": "week", "d": "day", "h": "hour", "hr": "hour",
	"m": "minute", "min": "minute", "": "second", "sec": "second", "dow_iso": "dayofweek_iso",
}

// partName returns the usual name of a part of EXTRACT.
func partName(part string) string {
	singular := strings.TrimSuffix(strings.ToLower(part), "s")
	return cmp.Or(partAbbreviations[singular], singular)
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
		return operation("%", nil, sparkCast(whole, column.DecimalOf(20, 6), false), integerLiteral(60)).as(column.DecimalOf(8, 6))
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
