package functions

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
)

// sparkCasts adds Spark's CAST and TRY_CAST, for the pairs of types in which those of package expr differ or are missing.
func (s set) sparkCasts() {
	s.cells("spark_cast", "x", func(out *column.Vector, a []cell) error { return putCast(out, a[0], false) })
	s.cells("spark_try_cast", "x", func(out *column.Vector, a []cell) error { return putCast(out, a[0], true) })
}

// putCast appends a value as one of the vector's type. With try, each part that has no such value is null.
func putCast(out *column.Vector, c cell, try bool) error {
	switch t := out.Type; {
	case c.null() || c.v.Type.Equal(t):
		return putCell(out, c)
	case isText(t):
		out.AppendBytes(appendDisplay(nil, c))
		return nil
	case t.Primitive():
		x, ok := castScalar(c.scalar(), t)
		switch {
		case ok && out.AppendScalar(x):
			return nil
		case try:
			return putNull(out)
		}
		return fmt.Errorf("%q is no %s", c.scalar().Text(), t)
	}
	for k, child := range out.Children {
		parts := []cell{c.field(k)}
		if out.Type.Kind != column.KindStruct {
			parts = c.slots(k)
		}
		for _, part := range parts {
			if err := putCast(child, part, try && (out.Type.Kind != column.KindMap || k == 1)); err != nil {
				return err
			}
		}
	}
	return putBuilt(out)
}

// intervalSizes are the months or microseconds of the fields of intervals.
var intervalSizes = [...]int64{
	column.Years: 12, column.Months: 1, column.Days: day, column.Hours: 3600 * second, column.Minutes: 60 * second, column.Seconds: second,
}

// castScalar returns a value of which Scalar.Cast makes Spark's result.
func castScalar(x column.Scalar, t *column.Type) (column.Scalar, bool) {
	isNumber := x.Kind == column.IntScalar || x.Kind == column.FloatScalar || x.Kind == column.DecimalScalar
	toNumber := t.Kind >= column.KindByte && t.Kind <= column.KindDecimal && !t.IsInterval()
	seconds := column.Scalar{Kind: column.DecimalScalar, Decimal: column.DecimalFromInt64(x.Int), Scale: 6}
	d, scale := x.Exact()
	switch {
	case x.Kind == column.TextScalar:
		return ReadSparkText(x.Str, t)
	case x.Kind == column.BoolScalar:
		return ofInt(x.Int), true
	case isNumber && t.Kind == column.KindBoolean:
		return column.BoolOf(x.Float() != 0), true
	case x.Kind == column.FloatScalar && t.Kind == column.KindTimestamp:
		micros, ok := ofFloat(x.Real * 1e6).Cast(long)
		return ofTime(micros.Int), ok
	case isNumber && t.Kind == column.KindTimestamp:
		d, fits := d.Mul(column.Pow10(max(6-scale, 0)), 0)
		d, _ = d.QuoRem(column.Pow10(scale - 6))
		micros, ok := d.Int64()
		return ofTime(micros), ok && fits
	case isNumber && t.IsInterval():
		_, last := t.IntervalUnits()
		d, fits := d.Mul(column.DecimalFromInt64(intervalSizes[last]), scale)
		n, ok := d.Int64()
		return t.Interval(n), ok && fits && (!t.CountsMonths() || n == int64(int32(n)))
	case x.Kind == column.IntervalScalar && toNumber:
		if _, last := x.IntervalType().IntervalUnits(); last != column.Seconds {
			return ofInt(x.Int / intervalSizes[last]), true
		}
		return seconds, true
	case x.Kind == column.TimeScalar && toNumber && !isInteger(t):
		return seconds, true
	case x.Kind == column.FloatScalar && t.Kind == column.KindDecimal:
		if !isFinite(x.Real) {
			return column.Scalar{}, true
		}
		return column.TextOf(javaDigits(x.Real, 64)), true
	}
	return x, true
}

func isFinite(x float64) bool { return !math.IsNaN(x) && !math.IsInf(x, 0) }

// ReadSparkText is Spark's cast of a string to a primitive type.
func ReadSparkText(s string, t *column.Type) (x column.Scalar, ok bool) {
	if isText(t) {
		return column.TextOf(s), true
	}
	s = strings.TrimFunc(s, func(r rune) bool { return r <= ' ' || r == 0x7f })
	switch t.Kind {
	case column.KindBoolean:
		switch strings.ToLower(s) {
		case "y", "yes":
			s = "t"
		case "n", "no":
			s = "f"
		}
	case column.KindFloat, column.KindDouble:
		if n := len(s) - 1; n > 0 && strings.IndexByte("dDfF", s[n]) >= 0 && s[n-1] <= '9' {
			s = s[:n]
		}
		f, err := strconv.ParseFloat(s, bitsOf(t))
		return ofFloat(f), (err == nil || errors.Is(err, strconv.ErrRange)) && !strings.Contains(s, "_")
	case column.KindDecimal:
		if strings.Trim(s, "0123456789+-.eE") != "" {
			return x, false
		}
	case column.KindDate, column.KindTimestamp, column.KindTimestampNTZ:
		return readMoment(s, t.Kind)
	}
	if t.IsInterval() {
		return readInterval(s, t)
	}
	return column.TextOf(s).Cast(t)
}

func bitsOf(t *column.Type) int {
	if t.Kind == column.KindFloat {
		return 32
	}
	return 64
}

var intervalText = regexp.MustCompile(`^(?i)interval\s+'([^']*)'\s+(\w+)(?:\s+to\s+(\w+))?$`)

func readInterval(s string, t *column.Type) (column.Scalar, bool) {
	part := column.IntervalPart{Amount: s}
	part.Unit, part.To, _ = strings.Cut(strings.TrimPrefix(t.String(), "interval "), " to ")
	if m := intervalText.FindStringSubmatch(s); m != nil {
		part = column.IntervalPart{Amount: m[1], Unit: m[2], To: m[3]}
	}
	x, err := column.ParseInterval(part)
	return x, err == nil && x.IntervalType().Equal(t)
}

// leadingDigits splits a text after the digits at its start.
func leadingDigits(s string) (digits, rest string) {
	n := 0
	for n < len(s) && s[n]-'0' <= 9 {
		n++
	}
	return s[:n], s[n:]
}

// numberOf returns the value of a few digits.
func numberOf(digits string) (n int) {
	for i := range len(digits) {
		n = 10*n + int(digits[i]-'0')
	}
	return n
}

// readMoment reads [+-]yyyy[-m[-d[ h[:m[:s[.fraction][zone]]]]]]. A date ignores what follows the day, and a timestamp
// without a time zone ignores the zone.
func readMoment(s string, kind column.Kind) (x column.Scalar, ok bool) {
	s, negative := strings.CutPrefix(s, "-")
	if !negative {
		s = strings.TrimPrefix(s, "+")
	}
	parts := timeParts{1: 1, 2: 1}
	var digits string
	for i, separators := range [...]string{"-", "-", " T", ":", ":", ""} {
		digits, s = leadingDigits(s)
		if n := len(digits); i == 0 && (n < 4 || n > 6) || i > 0 && (n < 1 || n > 2) {
			return x, false
		}
		parts[i] = numberOf(digits)
		if s == "" || separators == "" {
			break
		}
		if !strings.Contains(separators, s[:1]) {
			return x, false
		}
		s = s[1:]
		if i == 2 && kind == column.KindDate {
			break
		}
	}
	if negative {
		parts[0] = -parts[0]
	}
	if kind == column.KindDate {
		return asDate(parts.time()), parts.valid()
	}
	if rest, ok := strings.CutPrefix(s, "."); ok {
		digits, s = leadingDigits(rest)
		parts[6] = 1000 * numberOf((digits + "000000")[:6])
	}
	x, ok = ofTime(parts.time().UnixMicro()), parts.valid()
	if s == "" {
		return x, ok
	}
	utc, err := between(x, strings.TrimSpace(s), "UTC")
	if kind == column.KindTimestamp {
		x = utc
	}
	return x, ok && err == nil
}

// appendDisplay writes a value as Spark's cast to a string does.
func appendDisplay(b []byte, c cell) []byte {
	if c.null() {
		return append(b, "null"...)
	}
	var parts, values []cell
	brackets := "{}"
	switch t, x := c.v.Type, c.scalar(); {
	case x.Kind == column.FloatScalar:
		return appendJavaFloat(b, x.Real, bitsOf(t))
	case x.Kind == column.DateScalar && x.Int > lastDay, x.Kind == column.TimeScalar && x.Int/day > lastDay:
		return x.AppendText(append(b, '+'))
	case t.Primitive():
		return x.AppendText(b)
	case t.Kind == column.KindList:
		parts, brackets = c.elements(), "[]"
	case t.Kind == column.KindMap:
		parts, values = c.elements(), c.values()
	default:
		for k := range t.Fields {
			parts = append(parts, c.field(k))
		}
	}
	b = append(b, brackets[0])
	for k, part := range parts {
		if k > 0 {
			b = append(b, ", "...)
		}
		b = appendDisplay(b, part)
		if values != nil {
			b = appendDisplay(append(b, " -> "...), values[k])
		}
	}
	return append(b, brackets[1])
}
