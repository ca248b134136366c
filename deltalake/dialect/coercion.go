package dialect

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

// This file has Spark's implicit casts.

// promoted returns the type to which a string is cast beside a value of another type, or nil.
func (b *binder) promoted(other *column.Type) *column.Type {
	switch {
	case b.NonANSI && (isNumber(other) && !isDecimal(other) || other.IsInterval()):
		return other
	case isInteger(other):
		return bigint
	case isNumber(other):
		return double
	case !other.Primitive() || other.IsInterval() || other.IsVoid():
		return nil
	}
	return other
}

// CommonType is Dialect.CommonType with the implicit casts of the scope.
func (s Scope) CommonType(a, b *column.Type) *column.Type { return s.binder(nil).commonType(a, b) }

func (b *binder) commonType(x, y *column.Type) *column.Type {
	if t := b.commonWithUntyped(x, y); t != nil {
		return t
	}
	if t := b.widerType(x, y); t != nil {
		return t
	}
	if isText(y) {
		x, y = y, x
	}
	switch {
	case !isText(x):
		return commonNested(x, y, b.commonType)
	case !b.NonANSI:
		return b.promoted(y)
	case y.Primitive() && !isBoolean(y) && y.Kind != column.KindBinary:
		return text
	}
	return nil
}

// widerType is commonType without the casts of strings. Without ANSI mode, a FLOAT is wider than every integer.
func (b *binder) widerType(x, y *column.Type) *column.Type {
	switch {
	case !b.NonANSI:
	case isInteger(x) && y.Kind == column.KindFloat, isInteger(y) && x.Kind == column.KindFloat:
		return float
	case !x.Primitive() && !y.Primitive() && !x.Equal(y):
		return commonNested(x, y, b.widerType)
	}
	return b.dialect.CommonType(x, y)
}

// coerced casts an argument to the type of a parameter, if Spark does.
func (b *binder) coerced(v value, letter byte) value {
	switch p := b.parameter(letter); {
	case letter == 'd' && isInstant(v.t):
		return b.local(v)
	case b.NonANSI && isText(v.t) && v.varies && (letter == 'I' || letter == 'B'):
		return v
	case letter == 'i' && b.NonANSI && (isText(v.t) || isNumber(v.t) && !holds(integer, v.t)),
		letter == 'S' && (isText(v.t) || isNumber(v.t) && !isInteger(v.t)):
		return b.cast(v, integer, false)
	case p.accepts(v.t) || !v.t.Primitive() || !p.null.Primitive():
		return v
	case isText(v.t) && isInteger(p.null):
		return b.cast(v, bigint, false)
	case isText(v.t) || isText(p.null):
		return b.cast(v, p.null, false)
	case isNumber(v.t) && (letter == 'i' || letter == 'g'):
		return b.cast(v, bigint, false)
	}
	return v
}

// to returns an argument as a value of exactly one type.
func (b *binder) to(v value, t *column.Type) value { return b.spark().cast(v, t, false) }

// sparkCasts reports whether Spark has a cast between two types.
func sparkCasts(from, to *column.Type) bool {
	exact := func(t *column.Type) bool { return isInteger(t) || isDecimal(t) }
	counts := func(a, b *column.Type) bool {
		return isNumber(a) && (isNumber(b) || isBoolean(b) || b.Kind == column.KindTimestamp) || exact(a) && b.IsInterval()
	}
	switch {
	case from.IsVoid() || from.Equal(to):
		return true
	case from.IsVariant() || to.IsVariant() || to.IsVoid():
		return false
	case isText(to):
		return !slices.ContainsFunc(partsOf(from), func(part *column.Type) bool { return !sparkCasts(part, to) })
	case !from.Primitive() || !to.Primitive():
		return from.Kind == to.Kind && slices.EqualFunc(partsOf(from), partsOf(to), sparkCasts)
	case from.IsInterval() && to.IsInterval():
		return from.CountsMonths() == to.CountsMonths()
	}
	return isText(from) || counts(from, to) || counts(to, from) || isMoment(from) && isMoment(to)
}

// castDiffers reports whether the CAST of package expr differs from Spark's for unusual values of two types.
func castDiffers(from, to *column.Type) bool {
	return !from.Primitive() || isText(from) && (isFloating(to) || isDecimal(to) || isMoment(to)) ||
		isMoment(from) && isText(to) || isFloating(from) && isDecimal(to)
}

func sparkCast(v value, t *column.Type, try bool) value { return apply(castKernelName(try), t, v) }

func castKernelName(try bool) string {
	if try {
		return "spark_try_cast"
	}
	return "spark_cast"
}

// asDecimal is the implicit cast of a number to a parameter of any decimal type.
func (b *binder) asDecimal(v value) value {
	switch v.t.Kind {
	case column.KindFloat:
		return b.to(v, column.DecimalOf(14, 7))
	case column.KindDouble:
		return b.to(v, column.DecimalOf(30, 15))
	default:
		return cast(v, Spark.asDecimal(v.t))
	}
}
