package dialect

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// This file writes the session time zone into expressions. In UTC its functions add nothing, because package expr
// converts between dates and the two kinds of timestamps as UTC does.
//
//	hour(ts)              =>  hour(local_time(ts, 'Europe/Oslo'))
//	ts + INTERVAL 1 DAY   =>  local_add(ts, INTERVAL 1 DAY, 'Europe/Oslo')
//	ts >= DATE '2026-07-01'  =>  ts >= TIMESTAMP '2026-06-30 22:00:00Z'

func isInstant(t *column.Type) bool { return t.Kind == column.KindTimestamp }

func hasInstant(t *column.Type) bool {
	return anyPart(t, isInstant)
}

func (b *binder) localTime() *spark.LocalTime { return spark.NewLocalTime(b.Location()) }

// zoned calls a kernel whose last argument is the session time zone.
func (b *binder) zoned(name string, t *column.Type, args ...value) value {
	return settled(apply(name, t, append(slices.Clip(args), textLiteral(b.ZoneName()))...))
}

// settled returns a constant time as a literal, by which files can be pruned.
func settled(v value) value {
	if !isMoment(v.t) {
		return v
	}
	if x, ok := v.constant(); ok {
		v.e = cast(literal(x), v.t).e
	}
	return v
}

// local returns a TIMESTAMP as the TIMESTAMP_NTZ that the session's clocks show, and any other value as it is.
func (b *binder) local(v value) value {
	if b.InUTC() || !isInstant(v.t) {
		return v
	}
	return b.zoned("local_time", timestampNTZ, v).withDigitsOf(v)
}

// instant returns a DATE or a TIMESTAMP_NTZ as a TIMESTAMP, and any other value as it is.
func (b *binder) instant(v value) value {
	switch {
	case b.InUTC():
	case isDate(v.t):
		return b.zoned("local_midnight", timestamp, v).withDigits(6)
	case v.t.Kind == column.KindTimestampNTZ:
		return b.zoned("local_instant", timestamp, v).withDigitsOf(v)
	}
	return v
}

// plainTimestamp returns the type that the word TIMESTAMP names. In Flink that has no zone, which matters only outside
// of UTC.
func (s Scope) plainTimestamp() *column.Type {
	if s.Rules().flinkTypes && !s.InUTC() {
		return timestampNTZ
	}
	return timestamp
}

func (b *binder) scope() Scope { return Scope{Dialect: b.dialect, Settings: b.Settings} }

// Shown returns a value for printing. Outside of UTC, a TIMESTAMP becomes its local time with the offset, and a
// nested value that has one becomes JSON.
func (s Settings) Shown(e *expr.Expr, t *column.Type) *expr.Expr {
	if s.InUTC() || !hasInstant(t) {
		return e
	}
	c := &call{binder: Scope{Settings: s}.binder(new(column.Schema)), x: new(syntax.Call)}
	v := value{e: e, t: t, varies: true}
	if !t.Primitive() {
		return formatted(c.as("to_json", v).e)
	}
	return formatted(operation("||", text, c.to(v, text), c.zoned("local_format", text, v, textLiteral("xxxxx"))).e)
}

// zonedCast binds the casts that depend on the time zone.
func (b *binder) zonedCast(v value, t *column.Type, try bool) (_ value, ok bool) {
	switch from := v.t; {
	case b.InUTC() || from.IsVoid() || from.Equal(t) || isNumber(from) || isNumber(t):
	case isMoment(from) && isInstant(t):
		return b.instant(v), true
	case isInstant(from) && (isMoment(t) || isText(t) && b.plainCasts):
		return b.cast(b.local(v), t, try), true
	case isText(from) && isInstant(t) && try && b.flinkValues:
		return b.instant(b.cast(v, timestampNTZ, try)), true
	case (hasInstant(from) || hasInstant(t)) && sparkCasts(from, t):
		return b.zoned(castKernelName(try), t, v), true
	}
	return v, false
}

// comparedTimes returns two values that compare in UTC as the given ones do in the session's zone. Where it can, it
// converts a constant and leaves the column as it is.
func (b *binder) comparedTimes(left, right value) (value, value) {
	if b.InUTC() || isInstant(left.t) == isInstant(right.t) {
		return left, right
	}
	// Just after a clock change, two local times can be one instant, or one local time two.
	unambiguous := func(x column.Scalar) bool {
		z := b.localTime()
		change := z.Offset(x.Int) - z.Offset(x.Int-2*day)
		return z.Offset(x.Int-max(change, -change)) == z.Offset(x.Int)
	}
	if isInstant(left.t) && left.isConstant(unambiguous) || isInstant(right.t) && right.isConstant(unambiguous) {
		return b.local(left), b.local(right)
	}
	return b.instant(left), b.instant(right)
}

// moved returns a timestamp plus or minus an interval. Months are those of the local calendar, and so are Spark's days.
func (b *binder) moved(op string, t *column.Type, v, by value) value {
	belowDay := func(x column.Scalar) bool { return x.Int > -day && x.Int < day }
	if b.InUTC() || !isInstant(t) {
		return operation(op, t, v, by)
	}
	v = b.instant(v)
	if !by.t.CountsMonths() && (b.flinkValues || by.isConstant(belowDay)) {
		return operation(op, t, v, by)
	}
	if op == "-" {
		by = operation("neg", by.t, by)
	}
	if by.t.CountsMonths() {
		return b.zoned("local_add_months", t, v, by)
	}
	return b.zoned("local_add", t, v, by)
}

// spanned returns the two times of a difference. Spark subtracts what the clocks show, and Flink the instants.
func (b *binder) spanned(x, y value) (value, value) {
	switch {
	case !isInstant(x.t) && !isInstant(y.t):
		return x, y
	case b.flinkValues:
		return b.instant(x), b.instant(y)
	case isDate(x.t) || isDate(y.t):
		x, y = b.instant(x), b.instant(y)
	}
	return b.local(x), b.local(y)
}

// zoneKernels take the name of a time zone as their last argument.
func zoneKernels() kernels {
	return kernels{
		"local_time":    convertTime((*spark.LocalTime).Local),
		"local_instant": convertTime((*spark.LocalTime).Instant),
		"local_midnight": inZone("d", func(c *expr.Call, z *spark.LocalTime) error {
			return setTime(c, z.Reaches(c.Int(0)*day), max(c.Int(0), -c.Int(0)) < math.MaxInt64/day)
		}),
		"local_add": inZone("tx", func(c *expr.Call, z *spark.LocalTime) error {
			t, ok := z.Add(c.Int(0), 0, c.Int(1)/day, c.Int(1)%day)
			return setTime(c, t, ok)
		}),
		"local_add_months": inZone("tx", func(c *expr.Call, z *spark.LocalTime) error {
			t, ok := z.Add(c.Int(0), c.Int(1), 0, 0)
			return setTime(c, t, ok)
		}),
		"local_months_between": inZone("tti", monthsBetween),
		"local_trunc":          inZone("st", truncateLocal),
		"local_format":         inZone("ts", formatLocal),
		"local_parse":          inZone("ss", parseLocal(false)),
		"try_local_parse":      inZone("ss", parseLocal(true)),
	}
}

// inZone is perRow with a zone after the arguments. It looks the zone up only when the name changes.
func inZone(takes string, row func(*expr.Call, *spark.LocalTime) error) kernel {
	type named struct {
		name string
		zone *spark.LocalTime
	}
	return byTypes(len(takes)+1, len(takes)+1, func([]*column.Type, *column.Type) *expr.Kernel {
		var last atomic.Pointer[named] // A program may run on several goroutines.
		return kernelOf(takes+"s", func(c *expr.Call) error {
			known, name := last.Load(), c.Text(len(takes))
			if known == nil || known.name != string(name) {
				zone, err := spark.LocalTimeOf(string(name))
				if err != nil {
					return err
				}
				known = &named{string(name), zone}
				last.Store(known)
			}
			return row(c, known.zone)
		})
	})
}

// convertTime moves a time by the offset of a zone.
func convertTime(convert func(*spark.LocalTime, int64) int64) kernel {
	return perRow("ts", timestamp, func(c *expr.Call) error {
		z, err := expr.Prepare(c, 1, spark.LocalTimeOf)
		if err != nil {
			return err
		}
		from := c.Int(0)
		to := convert(z, from)
		return setTime(c, to, (to > from) == (to-from > 0))
	})
}

var errTimeRange = errors.New("the result is beyond the range of timestamps")

func setTime(c *expr.Call, t int64, inRange bool) error {
	if !inRange {
		return errTimeRange
	}
	return c.SetInt(t)
}

// truncateLocal is date_trunc. It is null for an unknown unit.
func truncateLocal(c *expr.Call, z *spark.LocalTime) error {
	truncate, err := expr.Prepare(c, 0, localTruncation)
	if err != nil {
		return c.SetNull()
	}
	return c.SetInt(truncate(z, c.Int(1)))
}

func localTruncation(unit string) (func(*spark.LocalTime, int64) int64, error) {
	if size := timeUnits[strings.ToLower(unit)].micros; size > 0 && size <= second {
		return func(_ *spark.LocalTime, t int64) int64 { return column.FloorDiv(t, size) * size }, nil
	}
	truncate, err := column.Truncation(unit)
	if err == nil && truncate(day) == day { // a day or less
		return func(z *spark.LocalTime, t int64) int64 { return z.InstantLike(truncate(z.Local(t)), t) }, nil
	}
	return func(z *spark.LocalTime, t int64) int64 { return z.Reaches(truncate(z.Local(t))) }, err
}

func formatLocal(c *expr.Call, z *spark.LocalTime) error {
	f, err := expr.Prepare(c, 1, func(pattern string) (*formatter, error) {
		signs, err := spark.ParsePattern(pattern)
		return &formatter{signs: signs, fraction: signs.HasFraction()}, cmp.Or(err, signs.CheckZone(z.Location()))
	})
	if err != nil {
		return err
	}
	if t := time.UnixMicro(c.Int(0)); f.text == nil || f.fraction || f.second != t.Unix() {
		f.second, f.text = t.Unix(), z.AppendTime(f.text[:0], c.Int(0), f.signs)
	}
	return c.SetText(f.text)
}

// parseLocal reads a text by a pattern. With try, a text of another form is null, while an invalid pattern fails.
func parseLocal(try bool) func(*expr.Call, *spark.LocalTime) error {
	return func(c *expr.Call, z *spark.LocalTime) error {
		signs, err := expr.Prepare(c, 1, func(pattern string) (spark.Pattern, error) {
			signs, _ := spark.ParsePattern(pattern)
			return signs, spark.CheckParsePattern(pattern)
		})
		if err != nil {
			return err
		}
		t, err := z.ParseTime(string(c.Text(0)), string(c.Text(1)), signs)
		switch {
		case err == nil:
			return c.SetInt(t.UnixMicro())
		case try:
			return c.SetNull()
		}
		return err
	}
}
