package spark

import (
	"math"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
)

// LegacyCast is Cast without ANSI mode, for types other than intervals. Where it has no result, Spark's is null.
func LegacyCast(x column.Scalar, t *column.Type) (column.Scalar, bool) {
	toInteger := t.Kind >= column.KindByte && t.Kind <= column.KindLong
	switch {
	case x.Kind == column.DateScalar && t.Kind <= column.KindDecimal:
		return x, false
	case x.Kind == column.TimeScalar && t.Kind == column.KindBoolean:
		return column.BoolOf(x.Int != 0), true
	case t.Kind == column.KindTimestamp:
		return legacyTimestamp(x, t)
	case !toInteger:
	case x.Kind == column.TextScalar:
		return ReadText(withoutFraction(x.Str), t)
	case x.Kind == column.FloatScalar && t.Kind == column.KindLong:
		return ofInt(Saturate(x.Real)), true
	case x.Kind == column.FloatScalar:
		return ofInt(Wrap(min(max(Saturate(x.Real), math.MinInt32), math.MaxInt32), t)), true
	case x.Kind == column.IntScalar:
		return ofInt(Wrap(x.Int, t)), true
	case x.Kind == column.DecimalScalar:
		whole, _ := x.Decimal.QuoRem(column.Pow10(x.Scale))
		return ofInt(Wrap(int64(whole.Lo), t)), true
	}
	return Cast(x, t)
}

func legacyTimestamp(x column.Scalar, t *column.Type) (column.Scalar, bool) {
	switch {
	case x.Kind == column.BoolScalar:
		return ofTime(x.Int), true
	case x.Kind == column.FloatScalar:
		return ofTime(Saturate(x.Real * 1e6)), !math.IsNaN(x.Real) && !math.IsInf(x.Real, 0)
	case x.Kind == column.IntScalar && x.Int > math.MaxInt64/second:
		return ofTime(math.MaxInt64), true
	case x.Kind == column.IntScalar && x.Int < math.MinInt64/second:
		return ofTime(math.MinInt64), true
	case x.Kind == column.DecimalScalar:
		d, _ := x.Decimal.QuoRem(column.Pow10(max(x.Scale-6, 0)))
		return ofTime(int64(d.Lo * column.Pow10(max(6-x.Scale, 0)).Lo)), true
	}
	return Cast(x, t)
}

// withoutFraction drops the point of a number and the digits after it.
func withoutFraction(s string) string {
	whole, fraction, hasPoint := strings.Cut(trim(s), ".")
	switch _, rest := LeadingDigits(fraction); {
	case !hasPoint || rest != "" || whole != trim(whole):
		return s
	case whole == "" || whole == "+" || whole == "-":
		return "0"
	}
	return whole
}

// IntegerBits returns the size of an integer type.
func IntegerBits(t *column.Type) int { return 8 << (t.Kind - column.KindByte) }

// Wrap returns the low bits of a number as a value of an integer type.
func Wrap(n int64, t *column.Type) int64 {
	unused := 64 - IntegerBits(t)
	return n << unused >> unused
}

// Saturate converts a number as Java's (long) does: NaN is 0, and one that is too large is the nearest limit.
func Saturate(x float64) int64 {
	switch {
	case math.IsNaN(x):
		return 0
	case x >= math.MaxInt64:
		return math.MaxInt64
	}
	return int64(max(x, math.MinInt64))
}
