package dialect

import (
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

func (b *binder) explicitCast(x *syntax.Cast) value {
	t, err := b.scope().Type(x.Type)
	if interval := intervalType(x.Type.Name); interval != nil {
		t, err = interval, nil
	}
	b.check(x.Type, expr.UnknownType, err)
	v := b.bind(x.X)
	v.at = x
	if x.Try && isInteger(t) && (isText(v.t) || isNumber(v.t) && !holds(t, v.t)) && b.asFlink(x, tryInteger) &&
		!isText(v.t) {
		return cast(v, t) // It fails where Flink wraps around.
	}
	v = b.cast(v, t, x.Try)
	n := -1
	if len(x.Type.Args) == 1 {
		n, _ = strconv.Atoi(x.Type.Args[0]) //nolint:errcheck // a length that is too large limits nothing
	}
	switch {
	case isTimestamp(t) && n < 0:
		return v.withDigits(6)
	case isTimestamp(t) && n < 6:
		unit, _ := column.Pow10(6 - n).Int64()
		return apply("truncate_time", t, v, integerLiteral(unit)).withDigits(n)
	case isTimestamp(t):
		return v.withDigits(n)
	case t.Kind == column.KindBinary && n >= 0:
		b.fail(x.Type, expr.Unsupported, "a cast to a binary type cannot have a length: write BYTES")
	case x.Type.Name == "char" || x.Type.Name == "character":
		if b.asFlink(x, textLength) {
			return apply("rpad", text, v, integerLiteral(int64(max(n, 1))))
		}
	case isText(t) && n >= 0 && b.asFlink(x, textLength):
		return apply("left", text, v, integerLiteral(int64(n)))
	}
	return v
}

// holds reports whether an integer type holds the whole part of every number of another type.
func holds(t, from *column.Type) bool {
	return isInteger(from) && from.Kind <= t.Kind ||
		isDecimal(from) && from.Precision-from.Scale < Flink.asDecimal(t).Precision
}

// cast converts a value as CAST does, or with try as TRY_CAST does. It refuses types that have no conversion.
func (b *binder) cast(v value, t *column.Type, try bool) value {
	if b.holdsUntyped(v) || b.records != nil && t.Elem != nil && t.Elem.IsVariant() {
		return b.castUntyped(v, t, try)
	}
	if isText(v.t) && isMoment(t) && !b.plainCasts {
		x, _ := v.constant()
		if relative, ok := b.relativeTime(x.Str, t); ok {
			return relative
		}
	}
	if b.NonANSI && !try {
		if converted, ok := b.legacyCast(v, t); ok {
			return converted
		}
	}
	if converted, ok := b.zonedCast(v, t, try); ok {
		return converted
	}
	ofNumber := isNumber(v.t) && t.Equal(timestampNTZ) || v.t.Equal(timestampNTZ) && isNumber(t)
	if ofNumber && (b.NonANSI || !b.InUTC()) { // Releases have this cast with the default settings.
		b.fail(v.at, TypeMismatch, "there is no cast from %s to %s: cast to TIMESTAMP_LTZ first", typeName(v.t), typeName(t))
	}
	return b.castInUTC(v, t, try)
}

// castInUTC is cast in ANSI mode and UTC.
func (b *binder) castInUTC(v value, t *column.Type, try bool) value {
	plain := func(v value) value {
		if !try || v.t.Equal(t) {
			return cast(v, t)
		}
		return made(expr.TryCastTo(v.e, t), t, []value{v})
	}
	switch from := v.t; {
	case from.IsVariant() != t.IsVariant() && !from.IsVoid() && !b.plainVariants && fitsVariant(from) && fitsVariant(t):
		return b.variantCast(v, t, try)
	case from.Equal(t), from.IsVoid(), from.IsVariant(), t.IsVariant():
		return plain(v)
	case !b.plainCasts && castDiffers(from, t) && sparkCasts(from, t):
		return sparkCast(v, t, try)
	case !from.Primitive() || !t.Primitive():
		if common := b.dialect.CommonType(t, from); castsNested(from, t) && (!try || common != nil && common.Equal(t)) {
			return apply("cast_nested", t, v)
		}
	case isText(t):
		return b.toText(v)
	case isText(from) && !t.IsInterval():
		return plain(b.fromText(v, t, try))
	case isNumber(from) && isNumber(t), isMoment(from) && isMoment(t), isTimestamp(from) && isInteger(t),
		from.IsInterval() && t.IsInterval() && from.CountsMonths() == t.CountsMonths():
		return plain(v)
	case isBoolean(from) && isNumber(t):
		return plain(cast(v, integer))
	case isNumber(from) && isBoolean(t):
		return condition("!=", v, integerLiteral(0))
	case isInteger(from) && isTimestamp(t):
		return apply("timestamp_seconds", t, v)
	case isTimestamp(from) && isNumber(t):
		return plain(operation("/", nil, apply("unix_micros", bigint, v),
			integerLiteral(column.MicrosPerSecond)).as(column.DecimalOf(20, 6)))
	}
	// Flink writes arrays, maps and rows in its own way.
	if sparkCasts(v.t, t) && !(isText(t) && (b.flinkValues || b.refuseDifferences)) {
		return sparkCast(v, t, try)
	}
	b.fail(v.at, TypeMismatch, "there is no cast from %s to %s", typeName(v.t), typeName(t))
	return v
}

// castsNested reports whether the parts of an array, a map or a struct have casts that are the same in all dialects.
func castsNested(from, to *column.Type) bool {
	switch {
	case from.IsVoid() || from.Equal(to):
		return true
	case from.Primitive():
		exact := isInteger(from) || isDecimal(from)
		return isNumber(from) && isNumber(to) || isMoment(from) && isMoment(to) || isText(to) && (exact || isDate(from)) ||
			isText(from) && isNumber(to)
	}
	return from.Kind == to.Kind && !from.IsVariant() && !to.IsVariant() &&
		slices.EqualFunc(partsOf(from), partsOf(to), castsNested)
}

func (b *binder) toText(v value) value {
	switch {
	case isFloating(v.t):
		return apply("float_text", text, v)
	case isBoolean(v.t) && b.asFlink(v.at, booleanText):
		return apply("upper", text, cast(v, text))
	case isTimestamp(v.t) && !(v.precise && v.digits == 0) && b.asFlink(v.at, timestampText):
		if !v.precise {
			b.fail(v.at, expr.Unsupported,
				"Flink prints as many digits as the type of a timestamp declares, which Weir does not keep: "+
					"write CAST(CAST(x AS TIMESTAMP(3)) AS STRING), or use DATE_FORMAT")
		}
		return apply("date_format", text, v, textLiteral("yyyy-MM-dd HH:mm:ss."+strings.Repeat("S", min(v.digits, 9))))
	}
	return cast(v, text)
}

// fromText returns what the CAST of package expr must read for a string.
func (b *binder) fromText(v value, t *column.Type, try bool) value {
	switch {
	case isBoolean(t):
		return apply("boolean_input", text, v)
	case isMoment(t) && try && b.asFlink(v.at, isoTime):
		read := apply("flink_to_timestamp", timestamp, v)
		if isDate(t) { // Flink moves February 30 only in a timestamp.
			return nullWhere(isNull(read), apply("time_input", text, v))
		}
		return read
	case isMoment(t):
		return apply("time_input", text, v)
	case isInteger(t) && b.flinkValues:
		return apply("flink_integer_input", text, v)
	case isDecimal(t):
		return apply("trim", text, v)
	}
	return v
}
