package spark

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/weirstream/weir/deltalake/column"
)

const second, day = column.MicrosPerSecond, column.MicrosPerDay

// intervalSizes are the months or microseconds of the fields of intervals.
var intervalSizes = [...]int64{
	column.Years: 12, column.Months: 1, column.Days: day, column.Hours: 3600 * second, column.Minutes: 60 * second, column.Seconds: second,
}

// Cast returns a value of which Scalar.Cast makes Spark's result.
func Cast(x column.Scalar, t *column.Type) (column.Scalar, bool) {
	isNumber := x.Kind == column.IntScalar || x.Kind == column.FloatScalar || x.Kind == column.DecimalScalar
	toNumber := t.Kind >= column.KindByte && t.Kind <= column.KindDecimal && !t.IsInterval()
	seconds := column.Scalar{Kind: column.DecimalScalar, Decimal: column.DecimalFromInt64(x.Int), Scale: 6}
	d, scale := x.Exact()
	switch {
	case x.Kind == column.TextScalar:
		return ReadText(x.Str, t)
	case x.Kind == column.BoolScalar:
		return ofInt(x.Int), true
	case isNumber && t.Kind == column.KindBoolean:
		return column.BoolOf(x.Float() != 0), true
	case x.Kind == column.FloatScalar && t.Kind == column.KindTimestamp:
		micros, ok := ofFloat(x.Real * 1e6).Cast(column.Of(column.KindLong))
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
	case x.Kind == column.TimeScalar && toNumber && t.Kind > column.KindLong:
		return seconds, true
	case x.Kind == column.FloatScalar && t.Kind == column.KindDecimal:
		if math.IsNaN(x.Real) || math.IsInf(x.Real, 0) {
			return column.Scalar{}, true
		}
		return column.TextOf(FloatDigits(x.Real, 64)), true
	}
	return x, true
}

func trim(s string) string {
	return strings.TrimFunc(s, func(r rune) bool { return r <= ' ' || r == 0x7f })
}

// ReadText is Spark's cast of a string to a primitive type, in UTC.
func ReadText(s string, t *column.Type) (x column.Scalar, ok bool) { return UTC.ReadText(s, t) }

// ReadText is Spark's cast of a string to a primitive type. A timestamp that names no zone is in this one.
func (z *LocalTime) ReadText(s string, t *column.Type) (x column.Scalar, ok bool) {
	if t.Kind == column.KindString || t.Kind == column.KindBinary {
		return column.TextOf(s), true
	}
	s = trim(s)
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
		if s == "-NaN" || s == "+NaN" {
			s = s[1:]
		}
		f, err := strconv.ParseFloat(s, FloatBits(t))
		return ofFloat(f), (err == nil || errors.Is(err, strconv.ErrRange)) && !strings.Contains(s, "_")
	case column.KindDecimal:
		s = strings.Map(asciiDigit, s)
		if strings.Trim(s, "0123456789+-.eE") != "" {
			return x, false
		}
	case column.KindDate, column.KindTimestamp, column.KindTimestampNTZ:
		return z.readMoment(s, t.Kind)
	}
	if t.IsInterval() {
		return readInterval(s, t)
	}
	return column.TextOf(s).Cast(t)
}

// asciiDigit returns a digit of another script as one of 0 to 9. Java's decimals accept those of 16 bits.
func asciiDigit(r rune) rune {
	if r <= unicode.MaxASCII {
		return r
	}
	for _, digits := range unicode.Nd.R16 {
		if r >= rune(digits.Lo) && r <= rune(digits.Hi) {
			return '0' + (r-rune(digits.Lo))%10
		}
	}
	return r
}

// FloatBits returns the size of a floating-point type.
func FloatBits(t *column.Type) int {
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

// LeadingDigits splits a text after the digits at its start.
func LeadingDigits(s string) (digits, rest string) {
	n := 0
	for n < len(s) && s[n]-'0' <= 9 {
		n++
	}
	return s[:n], s[n:]
}

// DigitsValue returns the value of a few digits.
func DigitsValue(digits string) (n int) {
	for i := range len(digits) {
		n = 10*n + int(digits[i]-'0')
	}
	return n
}

// readMoment reads [+-]yyyy[-m[-d[ h[:m[:s[.fraction][zone]]]]]]. A date ignores what follows the day, and a timestamp
// without a time zone ignores the zone.
func (z *LocalTime) readMoment(s string, kind column.Kind) (x column.Scalar, ok bool) {
	s, negative := strings.CutPrefix(s, "-")
	if !negative {
		s = strings.TrimPrefix(s, "+")
	}
	parts := TimeParts{1: 1, 2: 1}
	var digits string
	yearDigits := 6
	if kind == column.KindDate {
		yearDigits++
	}
	for i, separators := range [...]string{"-", "-", " T", ":", ":", ""} {
		digits, s = LeadingDigits(s)
		if n := len(digits); i == 0 && (n < 4 || n > yearDigits) || i > 0 && (n < 1 || n > 2) {
			return x, false
		}
		parts[i] = DigitsValue(digits)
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
		days := column.FloorDiv(parts.Time().Unix(), 86_400)
		return column.Scalar{Kind: column.DateScalar, Int: days}, parts.exist() && days == int64(int32(days))
	}
	if rest, ok := strings.CutPrefix(s, "."); ok {
		digits, s = LeadingDigits(rest)
		parts[6] = 1000 * DigitsValue((digits + "000000")[:6])
	}
	x, ok = ofTime(parts.Time().UnixMicro()), parts.Valid()
	if s != "" {
		var err error
		if z, err = LocalTimeOf(strings.TrimSpace(s)); err != nil {
			return x, false
		}
	}
	if kind == column.KindTimestamp {
		local := x.Int
		x.Int = z.Instant(local)
		ok = ok && (x.Int > local) == (x.Int-local > 0)
	}
	return x, ok
}

// TimeParts are a year, month, day, hour, minute, second and nanosecond.
type TimeParts [7]int

// Time returns the time in UTC.
func (p TimeParts) Time() time.Time {
	return time.Date(p[0], time.Month(p[1]), p[2], p[3], p[4], p[5], p[6], time.UTC)
}

// maxYear keeps the microseconds of a time within 64 bits.
const maxYear = 290_000

// Valid reports whether the parts, none of which but the year is negative, are those of a timestamp.
func (p TimeParts) Valid() bool {
	return p.exist() && (max(p[0], -p[0]) < maxYear || time.UnixMicro(p.Time().UnixMicro()).Unix() == p.Time().Unix())
}

// exist reports whether the calendar and the clock have the parts.
func (p TimeParts) exist() bool {
	_, month, day := p.Time().Date()
	return int(month) == p[1] && day == p[2] && p[3] < 24 && p[4] < 60 && p[5] < 60
}

func ofInt(n int64) column.Scalar     { return column.Scalar{Kind: column.IntScalar, Int: n} }
func ofFloat(x float64) column.Scalar { return column.Scalar{Kind: column.FloatScalar, Real: x} }
func ofTime(us int64) column.Scalar   { return column.Scalar{Kind: column.TimeScalar, Int: us} }
