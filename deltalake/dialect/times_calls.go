package dialect

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/regex"
	"github.com/weirstream/weir/internal/syntax"
)

func currentTime(kernel string) value { return changing(apply(kernel, timestamp)).withDigits(3) }

func (c *call) localTimestamp() value {
	if c.zonedLocalTime || !c.InUTC() {
		return c.local(currentTime("current_timestamp"))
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
	if function != "unix_seconds" {
		v = b.local(v)
	}
	if b.flinkTypes || function == "unix_seconds" {
		return apply(function, bigint, v)
	}
	return apply(function, integer, v)
}

func isClockPart(part string) bool {
	return slices.Contains([]string{"hour", "minute", "second", "epoch"}, partName(part))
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
	ofClock := isClockPart(part)
	if !ofClock {
		v = b.argument("EXTRACT", v, 'd')
	}
	v = b.argument("EXTRACT", v, 't')
	if ofClock && !b.InUTC() {
		v = b.asTimestamp(v)
	}
	if function == "second" && !b.asFlink(at, secondPart) {
		v = b.local(v)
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
func (b *binder) asTimestamp(v value) value {
	if isDate(v.t) {
		return b.to(v, b.scope().plainTimestamp()).withDigits(6)
	}
	return v
}

// typedLike gives a timestamp that is computed from another value the type of that, or its digits.
func (b *binder) typedLike(v, other value) value { return b.to(v, other.t).withDigitsOf(other) }

// unlessNull returns a value that is not computed, and so cannot fail, where one of some others is null.
func (b *binder) unlessNull(v value, others ...value) value {
	for _, other := range others {
		if v.e.Op != "col" && !v.t.IsVoid() && !v.t.IsVariant() &&
			v.mayBeNull() && other.mayBeNull() && !other.random {
			v = nullWhere(isNull(other), v)
		}
	}
	return v
}

func (c *call) timestampAdd() value {
	u, from := c.unit(c.word(0)), c.args[2]
	by := operation("*", u.interval().t, u.interval(), c.args[1])
	if x, ok := by.constant(); ok {
		by = literal(x)
	}
	if !c.flinkTypes || !u.wholeDays() {
		from = c.asTimestamp(from)
	}
	start := c.unlessNull(c.asTimestamp(from), c.args[1])
	if u.wholeDays() {
		return c.typedLike(c.moved("+", start.t, start, by), from)
	}
	return c.typedLike(operation("+", start.t, start, by), from)
}

func (c *call) timestampDiff() value {
	u, from, to := c.unit(c.word(0)), c.args[1], c.args[2]
	if !c.flinkTypes {
		from, to = c.instant(from), c.instant(to)
	}
	from, to = c.spanned(from, c.unlessNull(to, from))
	span := operation("-", bigint, apply("unix_micros", bigint, to), apply("unix_micros", bigint, from))
	if u.months > 0 {
		c.args = []value{from, to}
		span = c.byDialect("months_until", bigint, monthCount, false)
	}
	v := apply("div", bigint, span, integerLiteral(u.months+u.micros))
	if c.flinkTypes {
		return cast(v, integer)
	}
	return v
}

// timeBucket counts months and whole days in the session's zone, and shorter sizes in elapsed time.
func (c *call) timeBucket() value {
	t := c.asTimestamp(c.args[1])
	c.orElse(2, textLiteral("1970-01-01"))
	size, isConstant := c.args[0].constant()
	if !isConstant || !c.args[0].t.IsInterval() || size.Int <= 0 || c.args[2].varies {
		c.fail(c.x, InvalidConstant, "time_bucket needs a constant positive interval, and a constant origin")
	}
	origin := c.to(c.args[2], t.t)
	op := func(a value, op string, b value) value { return operation(op, bigint, cast(a, bigint), b) }
	unit, n, count := "MICROSECOND", size.Int, func(v value) value { return apply("unix_micros", bigint, v) }
	switch {
	case c.args[0].t.CountsMonths():
		unit = "MONTH"
		count = func(v value) value { return op(op(c.as("year", v), "*", integerLiteral(12)), "+", c.as("month", v)) }
	case n%column.MicrosPerDay == 0:
		unit, n = "DAY", n/column.MicrosPerDay
		count = func(v value) value { return c.as("unix_date", c.to(v, date)) }
	case n > column.MicrosPerDay && isInstant(t.t) && !c.InUTC():
		c.fail(c.x, expr.Unsupported, "outside of UTC, time_bucket takes either whole days or less than a day")
	}
	after := func(units value) value { return c.as("timestampadd", textLiteral(unit), units, origin) }
	step, passed := cast(integerLiteral(n), bigint), op(count(t), "-", count(origin))
	whole := op(passed, "-", c.as("pmod", passed, step))
	// On its first day or in its first month, a bucket may start after the timestamp.
	return operation("case", t.t, condition(">", after(whole), t), after(op(whole, "-", step)), after(whole))
}

// roundTime binds FLOOR(t TO unit) and CEIL(t TO unit), which only Flink has. Its weeks start on Sunday, and for units
// beyond a day it looks only at the date.
func (c *call) roundTime(v value, unit string, up bool) value {
	u, t := c.unit(unit), c.local(c.asTimestamp(v))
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
	return c.typedLike(t, v)
}

// readTime returns the first argument as a timestamp, by the pattern in the second if there is one. In Flink's
// to_timestamp, a string of another form is null.
func (c *call) readTime() value {
	if !isNumber(c.args[0].t) && c.name != "unix_timestamp" {
		c.args[0] = c.timeOrText(c.args[0])
	} else if isNumber(c.args[0].t) && c.name == "unix_timestamp" && c.NonANSI {
		c.fail(c.x, TypeMismatch, "unix_timestamp takes no number: cast it to STRING")
	}
	v, toTimestamp := c.args[0], strings.HasPrefix(c.name, "to_timestamp")
	if len(c.args) == 2 {
		c.args[1] = c.pattern(v, c.args[1])
	}
	differs := len(c.args) == 1 && (v.e.Op != "fn:from_unixtime" || len(v.e.Args) > 1) && !v.isConstant(lacks("TZ+"))
	switch {
	case isText(v.t) && toTimestamp && (c.flinkValues || differs && c.asFlink(c.x, isoTime)):
		t := c.scope().plainTimestamp()
		if c.name == "to_timestamp_ltz" { // which reads UTC
			t = timestamp
		}
		return apply("truncate_time", t, apply("flink_to_timestamp", timestamp, c.args...),
			integerLiteral(1000)).withDigits(3)
	case len(c.args) == 2 && (isText(v.t) || isNumber(v.t)):
		return c.parseTime("to_timestamp", timestamp)
	case isNumber(v.t) && toTimestamp:
		return c.to(v, timestamp)
	case len(c.args) == 2 && isTimestamp(v.t): // With a pattern, Spark takes a TIMESTAMP_NTZ to be in UTC.
		return cast(v, timestamp)
	}
	return c.to(c.argument(c.name, v, 't'), timestamp)
}

var adjacentFraction = regex.Lazy(`yyyy[MdHhms\[\]]*S`)

// pattern checks the pattern by which a value is read. A date or a timestamp ignores it.
func (c *call) pattern(of, pattern value) value {
	if c.name == "unix_timestamp" && isNumber(pattern.t) {
		c.sparkRefuses(pattern.at, "the pattern of %s must be a STRING", c.name)
	}
	if isMoment(of.t) || knownNull(of) {
		return c.argument(c.name, pattern, 's')
	}
	if c.warn != nil && pattern.isConstant(func(x column.Scalar) bool { return adjacentFraction().MatchString(x.Str) }) {
		c.sparkRefuses(pattern.at, "a pattern needs a separator somewhere between the year and the fraction of a second")
	}
	return c.argument(c.name, pattern, 'f')
}

func (c *call) parseTime(function string, t *column.Type) value {
	v, pattern := c.to(c.args[0], text), c.args[1]
	if x, ok := pattern.constant(); ok && !knownNull(v) {
		c.check(c.x, InvalidConstant, spark.CheckParsePattern(x.Str))
	}
	switch {
	case isInstant(t) && c.NonANSI:
		return c.zoned("try_local_parse", t, v, pattern)
	case isInstant(t) && !c.InUTC():
		return c.zoned("local_parse", t, v, pattern)
	}
	return c.nullOnFailure(func(args []value) value { return apply(function, t, args...) }, v, pattern)
}

// timeOrText casts a value that is no date or timestamp to a string.
func (c *call) timeOrText(v value) value {
	if isMoment(v.t) || v.t.IsVoid() || v.t.IsVariant() {
		return v
	}
	return c.argument(c.name, v, 's')
}

func (c *call) toTimestampNTZ() value {
	if isNumber(c.args[0].t) && len(c.args) == 1 && (c.warn != nil || c.lenientChecks) && c.Settings == (Settings{}) &&
		c.to(c.to(c.args[0], text), timestampNTZ).mayBeNull() {
		c.sparkRefuses(c.x, "to_timestamp_ntz reads a number as a text, and not as seconds: use timestamp_seconds")
	} else {
		c.args[0] = c.timeOrText(c.args[0])
	}
	v := c.args[0]
	if len(c.args) == 2 {
		c.args[1] = c.pattern(v, c.args[1])
	}
	switch {
	case len(c.args) == 2 && isText(v.t):
		return c.parseTime("to_local_timestamp", timestampNTZ)
	case len(c.args) == 2 && (isInstant(v.t) || isDate(v.t)): // With a pattern, Spark returns the time in UTC.
		return cast(c.instant(v), timestampNTZ)
	}
	return c.to(v, timestampNTZ)
}

// triedTime is tried for the functions that read a time.
func (c *call) triedTime() value {
	switch v := c.args[0]; {
	case knownNull(v):
		return null(c.f.returns)
	case isNumber(v.t) && len(c.args) == 1 && isInstant(c.f.returns):
		return apply("legacy_cast", timestamp, v)
	}
	return c.tried()
}

func (c *call) toTimestampLTZ() value {
	v := c.args[0]
	if !isNumber(v.t) || !c.epochMillis && len(c.args) == 1 {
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
	v := c.nullOnFailure(func(a []value) value {
		micros := c.arithmetic(c.x, "*", c.to(a[5], column.DecimalOf(16, 6)), integerLiteral(column.MicrosPerSecond))
		on := c.unlessNull(apply("make_date", date, a[:3]...), a[3:]...)
		return apply("make_timestamp", timestamp, on, a[3], a[4], cast(micros, bigint))
	}, c.args[:6]...)
	switch {
	case len(c.args) == 7:
		return apply("to_utc_timestamp", timestamp, v, c.args[6])
	case c.InUTC():
		return cast(v, c.f.returns)
	}
	return c.to(cast(v, timestampNTZ), c.f.returns)
}

func (b *binder) today() value {
	if b.InUTC() {
		return changing(apply("current_date", date))
	}
	return b.to(currentTime("current_timestamp"), date)
}

var timeOfDay = regex.Lazy(`^(?:T\d\d?$|T?\d\d?:)[\d:.]*(.*)$`)

// relativeTime binds the constant strings that Spark reads by the clock: now, today, yesterday, tomorrow, and a time
// without a date. It also knows epoch.
func (b *binder) relativeTime(written string, t *column.Type) (_ value, ok bool) {
	word := strings.ToLower(strings.TrimSpace(written))
	if n, ok := map[string]int64{"yesterday": -1, "today": 0, "tomorrow": 1}[word]; ok {
		return b.to(operation("+", date, b.today(), integerLiteral(n)), t), true
	}
	switch word {
	case "epoch":
		return cast(epoch, t), true
	case "now":
		return b.to(currentTime("current_timestamp"), t), true
	}
	m := timeOfDay().FindStringSubmatch(strings.TrimSpace(written))
	if m == nil || !isInstant(t) || m[0][0] == 'T' && written[0] != 'T' {
		return value{}, false
	}
	rest, there := " "+strings.TrimPrefix(m[0], "T"), *b
	if _, ok := spark.ReadText("2000-01-01"+rest, t); !ok {
		return value{}, false
	}
	there.Zone = cmp.Or(strings.TrimSpace(m[1]), b.Zone)
	return b.to(operation("||", text, b.to(there.today(), text), textLiteral(rest)), t), true
}

func (c *call) truncateTime() value {
	unit, _ := c.args[0].constant()
	v := c.instant(c.args[1])
	_, unknown := column.Truncation(unit.Str)
	switch u := timeUnits[strings.ToLower(unit.Str)]; {
	case u.micros > 0 && u.micros < column.MicrosPerSecond:
		return apply("truncate_time", timestamp, v, integerLiteral(u.micros))
	case !c.InUTC() || unknown != nil:
		return c.zoned("local_trunc", timestamp, c.args[0], v)
	}
	c.tryConstant(c.args[0], apply(c.name, timestamp, c.args[0], epoch))
	return apply(c.name, timestamp, c.args...)
}

func (c *call) dateFormat() value {
	v, pattern := c.args[0], c.args[1]
	format := func(v value) value { return apply("date_format", text, v, pattern) }
	switch {
	case c.flinkValues && !pattern.isConstant(lacks("Yw")):
		format = func(v value) value { return apply("flink_date_format", text, c.local(v), pattern) }
	case c.flinkValues && !isInstant(v.t):
	case c.InUTC() && !format(epoch).mayBeNull() && c.zoned("local_format", text, epoch, pattern).mayBeNull():
		c.sparkRefuses(pattern.at, "the pattern letter V must be doubled: write VV")
	case !c.InUTC() || !pattern.isConstant(lacks("Vz")):
		format = func(v value) value { return c.zoned("local_format", text, c.instant(v), pattern) }
	}
	c.tryConstant(pattern, format(epoch))
	return format(v)
}

func (c *call) fromUnixTime() value {
	if c.InUTC() {
		return apply(c.name, text, c.args...)
	}
	c.orElse(1, textLiteral("yyyy-MM-dd HH:mm:ss"))
	c.args[0] = apply("timestamp_seconds", timestamp, c.args[0])
	return c.dateFormat()
}

func (c *call) sinceEpoch() value {
	if !isInstant(c.args[0].t) {
		Scope{Dialect: c.dialect, Warn: c.warn}.WarnOfSpark(c.name + " takes only a TIMESTAMP: cast its argument")
	}
	return apply(c.name, bigint, c.instant(c.args[0]))
}

// knownNull reports whether one of some values is null in all rows. Spark then computes none of the others.
func knownNull(values ...value) bool {
	return slices.ContainsFunc(values, func(v value) bool {
		if v.varies || v.size > maxOperations {
			return false
		}
		x, err := v.evaluate()
		return err == nil && x.Kind == column.NullScalar
	})
}

// foldsToNull reports whether Spark's optimizer replaces the call by null. Unless that is written as such, it computes
// the other constant arguments first.
func (c *call) foldsToNull() bool {
	written := func(v value) bool { return v.size <= 2 && knownNull(v) }
	failing := func(v value) bool { return !v.varies && v.mayBeNull() && !knownNull(v) }
	return slices.ContainsFunc(c.args, written) || knownNull(c.args...) && !slices.ContainsFunc(c.args, failing)
}

func (c *call) shiftByZone() value {
	if c.foldsToNull() {
		return null(timestamp)
	}
	return apply(c.name, timestamp, c.instant(c.args[0]), c.argument(c.name, c.args[1], 'z'))
}

func (c *call) convertTimezone() value {
	nested := func(v value) bool { return !v.t.Primitive() }
	if c.foldsToNull() && !slices.ContainsFunc(c.args, nested) {
		return null(timestampNTZ)
	}
	if len(c.args) == 2 {
		c.args = slices.Insert(c.args, 0, textLiteral(c.ZoneName()))
	}
	from, to, v := c.argument(c.name, c.args[0], 'z'), c.argument(c.name, c.args[1], 'z'), c.args[2]
	if isText(v.t) {
		v = c.to(v, timestampNTZ)
	}
	return apply(c.name, timestampNTZ, from, to, c.local(c.argument(c.name, v, 't')))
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
