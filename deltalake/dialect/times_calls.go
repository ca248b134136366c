package dialect

import (
	"cmp"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

func currentTime(kernel string) value { return changing(apply(kernel, timestamp)).withDigits(3) }

func (c *call) localTimestamp() value {
	if c.zonedLocalTime {
		return currentTime("current_timestamp")
	}
	return changing(apply("current_timestamp", timestampNTZ))
}

var epoch = literal(column.Scalar{Kind: column.TimeScalar})

// timeParts maps the parts of EXTRACT to the functions that compute them.
var timeParts = map[string]string{
	"year": "year", "quarter": "quarter", "month": "month", "week": "weekofyear", "day": "day", "dow": "dayofweek",
	"dayofweek": "dayofweek", "doy": "dayofyear", "hour": "hour", "minute": "minute", "second": "second",
	"epoch":      "unix_seconds",
	"yearofweek": "yearofweek", "dayofweek_iso": "weekday",
}

func changing(v value) value {
	v.varies = true
	return v
}

// withoutFraction returns the arguments of convert_tz, which ignores the fraction of a second. The first of them may
// therefore print a timestamp of any precision.
func withoutFraction(args []syntax.Expr) []syntax.Expr {
	printed, ok := args[0].(*syntax.Cast)
	if !ok || printed.Type.Args != nil || printed.Type.Name != "string" && printed.Type.Name != "varchar" {
		return args
	}
	whole := *printed
	whole.X = &syntax.Cast{Span: printed.Span, X: printed.X, Type: &syntax.Type{Name: "timestamp", Args: []string{"0"}}}
	return append([]syntax.Expr{&whole}, args[1:]...)
}

func (b *binder) timePart(function string, v value) value {
	if b.flinkTypes || function == "unix_seconds" {
		return apply(function, bigint, v)
	}
	return apply(function, integer, v)
}

func (b *binder) extract(at syntax.Node, part string, v value) value {
	if v.t.IsInterval() {
		return b.intervalPart(at, partName(part), v)
	}
	function := timeParts[partName(part)]
	if function == "" {
		b.fail(at, expr.Unsupported,
			"%s is not a part of a time: use YEAR, QUARTER, MONTH, WEEK, DAY, DOW, DOY, HOUR, MINUTE, SECOND or EPOCH", part)
	}
	v = b.argument("EXTRACT", v, 't')
	if function == "second" && !b.asFlink(at, secondPart) {
		micros := operation("-", bigint, apply("unix_micros", bigint, v),
			apply("unix_micros", bigint, apply("date_trunc", timestamp, textLiteral("minute"), v)))
		return operation("/", nil, micros, integerLiteral(column.MicrosPerSecond)).as(column.DecimalOf(8, 6))
	}
	if function == "weekday" {
		return b.arithmetic(at, "+", b.timePart(function, v), integerLiteral(1))
	}
	return b.timePart(function, v)
}

// A timeUnit is so many months or microseconds.
type timeUnit struct{ months, micros int64 }

var timeUnits = map[string]timeUnit{
	"year": {months: 12}, "quarter": {months: 3}, "month": {months: 1}, "week": {micros: 7 * column.MicrosPerDay},
	"day": {micros: column.MicrosPerDay}, "hour": {micros: column.MicrosPerHour},
	"minute": {micros: column.MicrosPerMinute},
	"second": {micros: column.MicrosPerSecond}, "millisecond": {micros: 1000}, "microsecond": {micros: 1},
}

func (c *call) unit(name string) timeUnit {
	u, ok := timeUnits[strings.ToLower(name)]
	if !ok {
		c.fail(c.x, expr.Unsupported,
			"%s is not a unit of time: use YEAR, QUARTER, MONTH, WEEK, DAY, HOUR, MINUTE, SECOND, MILLISECOND or "+
				"MICROSECOND", name)
	}
	return u
}

func (u timeUnit) wholeDays() bool { return u.micros%column.MicrosPerDay == 0 }

func (u timeUnit) interval() value {
	if u.months > 0 {
		return literal(column.IntervalOf(column.Years, column.Months).Interval(u.months))
	}
	return literal(column.IntervalOf(column.Days, column.Seconds).Interval(u.micros))
}

// asTimestamp returns a date as its midnight.
func asTimestamp(v value) value {
	if isDate(v.t) {
		return cast(v, timestamp).withDigits(6)
	}
	return v
}

// like gives a timestamp that is computed from another value the type of that, or its digits.
func (v value) like(other value) value {
	v = cast(v, other.t)
	v.precise, v.digits = other.precise, other.digits
	return v
}

func (c *call) timestampAdd() value {
	u, from := c.unit(c.word(0)), c.args[2]
	by := operation("*", u.interval().t, u.interval(), c.args[1])
	if x, ok := by.constant(); ok {
		by = literal(x)
	}
	if !c.flinkTypes || !u.wholeDays() {
		from = asTimestamp(from)
	}
	return operation("+", asTimestamp(from).t, asTimestamp(from), by).like(from)
}

func (c *call) timestampDiff() value {
	u, from, to := c.unit(c.word(0)), c.args[1], c.args[2]
	span := operation("-", bigint, apply("unix_micros", bigint, to), apply("unix_micros", bigint, from))
	if u.months > 0 {
		c.args = c.args[1:]
		span = c.byDialect("months_until", bigint, monthCount, false)
	}
	v := apply("div", bigint, span, integerLiteral(u.months+u.micros))
	if c.flinkTypes {
		return cast(v, integer)
	}
	return v
}

// roundTime binds FLOOR(t TO unit) and CEIL(t TO unit), which only Flink has. Its weeks start on Sunday, and for units
// beyond a day it looks only at the date.
func (c *call) roundTime(v value, unit string, up bool) value {
	u, t := c.unit(unit), asTimestamp(v)
	move := func(t value, by timeUnit) value { return operation("+", t.t, t, by.interval()) }
	truncate := func(t value, micros int64) value { return apply("truncate_time", t.t, t, integerLiteral(micros)) }
	if up && (u.months > 0 || u.micros > column.MicrosPerDay) {
		t = truncate(t, column.MicrosPerDay)
	}
	if up {
		t = move(t, timeUnit{micros: -1})
	}
	switch {
	case u.months > 0:
		t = apply("date_trunc", t.t, textLiteral(unit), t)
	case u.micros > column.MicrosPerDay:
		const sunday = 3 * column.MicrosPerDay // the first one of 1970
		t = move(truncate(move(t, timeUnit{micros: -sunday}), u.micros), timeUnit{micros: sunday})
	default:
		t = truncate(t, u.micros)
	}
	if up {
		t = move(t, u)
	}
	return t.like(v)
}

// readTime returns the first argument as a timestamp, by the pattern in the second if there is one. In Flink's
// to_timestamp, a string of another form is null.
func (c *call) readTime() value {
	v, toTimestamp := c.args[0], strings.HasPrefix(c.name, "to_timestamp")
	differs := len(c.args) == 1 && (v.e.Op != "fn:from_unixtime" || len(v.e.Args) > 1) && !v.isConstant(lacks("TZ+"))
	switch {
	case isText(v.t) && toTimestamp && (c.flinkValues || differs && c.asFlink(c.x, isoTime)):
		return apply("truncate_time", timestamp, apply("flink_to_timestamp", timestamp, c.args...),
			integerLiteral(1000)).withDigits(3)
	case len(c.args) == 2 && (isText(v.t) || isNumber(v.t) && !(toTimestamp && c.numbersAreEpochs)):
		return c.parseTime("to_timestamp", timestamp)
	case isNumber(v.t) && toTimestamp:
		return c.to(v, timestamp)
	}
	return cast(c.argument(c.name, v, 't'), timestamp)
}

func (c *call) parseTime(function string, t *column.Type) value {
	if pattern, ok := c.args[1].constant(); ok {
		c.check(c.x, InvalidConstant, spark.CheckParsePattern(pattern.Str))
	}
	return apply(function, t, c.to(c.args[0], text), c.args[1])
}

func (c *call) toTimestampLTZ() value {
	v := c.args[0]
	if !isNumber(v.t) || !c.numbersAreEpochs && len(c.args) == 1 {
		if len(c.args) == 2 {
			c.args[1] = c.argument(c.name, c.args[1], 'f')
		}
		return c.readTime()
	}
	digits := "0"
	switch {
	case len(c.args) == 2:
		digits = c.word(1)
	case c.asFlink(c.x, epochUnit):
		digits = "3"
	}
	millis := map[string]int64{"0": 1000, "3": 1}[digits]
	if millis == 0 {
		c.fail(c.args[1].at, InvalidConstant, "the precision of %s is 0 for seconds or 3 for milliseconds, not %s", c.name,
			digits)
	}
	if isInteger(v.t) {
		v = cast(v, bigint)
	}
	return apply("timestamp_millis", timestamp,
		cast(c.arithmetic(c.x, "*", v, integerLiteral(millis)), bigint)).withDigits(3)
}

// unitVariants are the functions that others stand for when their first argument is a unit.
var unitVariants = map[string]string{
	"dateadd": "timestampadd", "date_add": "timestampadd", "datediff": "timestampdiff", "date_diff": "timestampdiff",
	"timediff": "timestampdiff",
}

func (c *call) makeTimestamp() value {
	micros := c.arithmetic(c.x, "*", c.to(c.args[5], column.DecimalOf(16, 6)), integerLiteral(column.MicrosPerSecond))
	v := apply("make_timestamp", timestamp, apply("make_date", date, c.args[:3]...), c.args[3], c.args[4],
		cast(micros, bigint))
	if len(c.args) == 7 {
		return apply("to_utc_timestamp", timestamp, v, c.args[6])
	}
	return v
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
