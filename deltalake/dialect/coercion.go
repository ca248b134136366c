package dialect

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

// This file has Spark's implicit casts in ANSI mode.

// folds reports whether a value is a string that is read while it is bound; see foldStrings.
func (b *binder) folds(v value) bool { return b.foldStrings && isText(v.t) && !v.varies }

// castsString reports whether a value is a string that gets Spark's implicit casts.
func (b *binder) castsString(v value) bool { return isText(v.t) && !b.folds(v) }

// promoted returns the type to which a string is cast beside a value of another type, or nil.
func promoted(other *column.Type) *column.Type {
	switch {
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
	switch t := b.dialect.CommonType(x, y); {
	case t != nil:
		return t
	case isText(x):
		return promoted(y)
	case isText(y):
		return promoted(x)
	}
	return commonNested(x, y, b.commonType)
}

// coerced casts an argument to the type of a parameter, if Spark does.
func (b *binder) coerced(v value, letter byte) value {
	switch p := parameterTypes[letter]; {
	case p.accepts(v.t) || !v.t.Primitive() || !p.null.Primitive():
		return v
	case isText(v.t) && isInteger(p.null):
		return b.cast(v, bigint, false)
	case isText(v.t) || isText(p.null):
		return b.cast(v, p.null, false)
	case isNumber(v.t) && letter == 'i':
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

func sparkCast(v value, t *column.Type, try bool) value {
	if try {
		return apply("spark_try_cast", t, v)
	}
	return apply("spark_cast", t, v)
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
