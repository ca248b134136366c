package column

import (
	"cmp"
	"math"
	"math/big"
	"math/bits"
	"strconv"
	"strings"
	"time"
)

// ScalarKind says which field of a Scalar holds its value.
type ScalarKind uint8

// The kinds of scalars, each with the field that holds its value.
const (
	NullScalar     ScalarKind = iota
	BoolScalar                // Int: 1 is true
	IntScalar                 // Int
	FloatScalar               // Real
	DecimalScalar             // Decimal, with Scale digits behind the point
	TextScalar                // Str: strings and binary
	DateScalar                // Int: days since 1970
	TimeScalar                // Int: microseconds since 1970
	OtherScalar               // lists, maps, structs; those of variants have Parts
	IntervalScalar            // Int: months or microseconds; Scale stands for its IntervalType
)

// Scalar is one value of a primitive type, or the fact that a nested one is there.
// The zero value is null.
type Scalar struct {
	Kind    ScalarKind
	Int     int64
	Real    float64
	Decimal Decimal
	Scale   int
	Str     string
}

// BoolOf returns a boolean.
func BoolOf(b bool) Scalar {
	if b {
		return Scalar{Kind: BoolScalar, Int: 1}
	}
	return Scalar{Kind: BoolScalar}
}

// TextOf returns a text; binary values are texts too.
func TextOf(s string) Scalar { return Scalar{Kind: TextScalar, Str: s} }

// ScalarAt reads row i of a vector.
func ScalarAt(v *Vector, i int) Scalar {
	if v.Null(i) {
		return Scalar{}
	}
	switch v.Type.Kind {
	case KindBoolean:
		return BoolOf(v.Bools[i])
	case KindByte, KindShort, KindInteger:
		return Scalar{Kind: IntScalar, Int: int64(v.Ints[i])}
	case KindDate:
		return Scalar{Kind: DateScalar, Int: int64(v.Ints[i])}
	case KindLong:
		if v.Type.IsInterval() {
			return v.Type.Interval(v.Longs[i])
		}
		return Scalar{Kind: IntScalar, Int: v.Longs[i]}
	case KindTimestamp, KindTimestampNTZ:
		return Scalar{Kind: TimeScalar, Int: v.Longs[i]}
	case KindFloat:
		return Scalar{Kind: FloatScalar, Real: float64(v.Floats[i])}
	case KindDouble:
		return Scalar{Kind: FloatScalar, Real: v.Doubles[i]}
	case KindDecimal:
		return Scalar{Kind: DecimalScalar, Decimal: v.Decimals[i], Scale: v.Type.Scale}
	case KindString, KindBinary:
		return TextOf(v.StringAt(i))
	}
	return Scalar{Kind: OtherScalar}
}

// Negate returns -a; ok is false when a is no number.
func (a Scalar) Negate() (Scalar, bool) {
	switch a.Kind {
	case IntScalar, IntervalScalar:
		a.Int = -a.Int
	case FloatScalar:
		a.Real = -a.Real
	case DecimalScalar:
		a.Decimal = a.Decimal.Neg()
	default:
		return a, false
	}
	return a, true
}

// Float returns a number as floating point.
func (a Scalar) Float() float64 {
	switch a.Kind {
	case FloatScalar:
		return a.Real
	case DecimalScalar:
		return a.Decimal.Float(a.Scale)
	}
	return float64(a.Int)
}

// Exact returns an integer or a decimal as an unscaled value and its scale.
func (a Scalar) Exact() (d Decimal, scale int) {
	if a.Kind == DecimalScalar {
		return a.Decimal, a.Scale
	}
	return DecimalFromInt64(a.Int), 0
}

// compareExact orders two integers or decimals. One that overflows at the scale of the other is further from zero.
func (a Scalar) compareExact(b Scalar) int {
	x, from := a.Exact()
	y, to := b.Exact()
	if from > to {
		return -b.compareExact(a)
	}
	scaled, ok := x.Rescale(from, to)
	if !ok {
		return x.Cmp(Decimal{})
	}
	return scaled.Cmp(y)
}

// Compare orders two values that are not null, as Spark does (NaN is the largest
// number); ok is false when the types do not compare.
func (a Scalar) Compare(b Scalar) (int, bool) {
	num := func(k ScalarKind) bool { return k == IntScalar || k == FloatScalar || k == DecimalScalar }
	switch {
	case a.Kind == b.Kind && a.Kind == TextScalar:
		return strings.Compare(a.Str, b.Str), true
	case a.Kind == b.Kind && (a.Kind == IntScalar || a.Kind == BoolScalar || a.Kind == DateScalar || a.Kind == TimeScalar):
		return cmp.Compare(a.Int, b.Int), true
	case a.Kind == DateScalar && b.Kind == TimeScalar:
		return cmp.Compare(a.Int*86_400_000_000, b.Int), true
	case a.Kind == TimeScalar && b.Kind == DateScalar:
		return cmp.Compare(a.Int, b.Int*86_400_000_000), true
	case num(a.Kind) && num(b.Kind):
		if a.Kind == FloatScalar || b.Kind == FloatScalar {
			x, y := a.Float(), b.Float()
			switch {
			case math.IsNaN(x) && math.IsNaN(y):
				return 0, true
			case math.IsNaN(x):
				return 1, true
			case math.IsNaN(y):
				return -1, true
			case x < y:
				return -1, true
			case x > y:
				return 1, true
			}
			return 0, true
		}
		return a.compareExact(b), true
	case a.Kind == IntervalScalar && b.Kind == IntervalScalar:
		return cmp.Compare(a.Int, b.Int), a.IntervalType().CountsMonths() == b.IntervalType().CountsMonths()
	case a.Kind == TextScalar && b.Kind != OtherScalar:
		if c, ok := a.castLike(b); ok {
			return c.Compare(b)
		}
	case b.Kind == TextScalar && a.Kind != OtherScalar:
		if c, ok := b.castLike(a); ok {
			return a.Compare(c)
		}
	}
	return 0, false
}

// castLike reads a text as the kind of b.
func (a Scalar) castLike(b Scalar) (Scalar, bool) {
	switch b.Kind {
	case IntScalar, FloatScalar, DecimalScalar:
		v, ok := NumberOf(strings.TrimPrefix(strings.TrimSpace(a.Str), "-"))
		if ok && strings.HasPrefix(strings.TrimSpace(a.Str), "-") {
			v, ok = v.Negate()
		}
		return v, ok
	case DateScalar:
		return a.Cast(&Type{Kind: KindDate})
	case TimeScalar:
		return a.Cast(&Type{Kind: KindTimestamp})
	case BoolScalar:
		return a.Cast(&Type{Kind: KindBoolean})
	}
	return a, false
}

// Text writes the value as Spark's CAST to string does.
func (a Scalar) Text() string {
	if a.Kind == TextScalar {
		return a.Str
	}
	var buf [48]byte
	return string(a.AppendText(buf[:0]))
}

// AppendText appends what Text returns.
func (a Scalar) AppendText(dst []byte) []byte {
	switch a.Kind {
	case BoolScalar:
		return strconv.AppendBool(dst, a.Int == 1)
	case IntScalar:
		return strconv.AppendInt(dst, a.Int, 10)
	case FloatScalar:
		if math.IsNaN(a.Real) || math.IsInf(a.Real, 0) {
			return append(dst, FormatFloat(a.Real, 64)...)
		}
		var buf [32]byte
		return append(dst, AppendFloat(buf[:0], a.Real, 64)...)
	case DecimalScalar:
		return a.Decimal.AppendText(dst, a.Scale)
	case TextScalar:
		return append(dst, a.Str...)
	case DateScalar:
		return time.Unix(a.Int*86400, 0).UTC().AppendFormat(dst, time.DateOnly)
	case TimeScalar:
		return time.UnixMicro(a.Int).UTC().AppendFormat(dst, "2006-01-02 15:04:05.999999")
	case IntervalScalar:
		return a.appendInterval(dst)
	case OtherScalar:
		if v, ok := a.nested(); ok {
			return append(dst, v.String()...)
		}
	}
	return append(dst, "NULL"...)
}

// Cast converts a value to a type; ok is false when it has no such value.
func (a Scalar) Cast(t *Type) (Scalar, bool) {
	if a.Kind == NullScalar {
		return a, true
	}
	if t.IsInterval() {
		return a.castInterval(t)
	}
	switch t.Kind {
	case KindString, KindBinary:
		return TextOf(a.Text()), a.Kind != OtherScalar || a.Str != ""
	case KindBoolean:
		switch a.Kind {
		case BoolScalar:
			return a, true
		case IntScalar:
			return BoolOf(a.Int != 0), true
		case TextScalar:
			s := strings.TrimSpace(a.Str)
			is := s == "1" || strings.EqualFold(s, "t") || strings.EqualFold(s, "true")
			return BoolOf(is), is || s == "0" || strings.EqualFold(s, "f") || strings.EqualFold(s, "false")
		}
	case KindByte, KindShort, KindInteger, KindLong:
		return a.castInt(t)
	case KindFloat, KindDouble:
		v := Scalar{Kind: FloatScalar}
		switch a.Kind {
		case IntScalar, FloatScalar, DecimalScalar, BoolScalar:
			v.Real = a.Float()
		case TextScalar:
			f, err := strconv.ParseFloat(strings.TrimSpace(a.Str), 64)
			if err != nil {
				return v, false
			}
			v.Real = f
		default:
			return v, false
		}
		if t.Kind == KindFloat {
			v.Real = float64(float32(v.Real))
		}
		return v, true
	case KindDecimal:
		return a.castDecimal(t)
	case KindDate:
		switch a.Kind {
		case DateScalar:
			return a, true
		case TimeScalar:
			return Scalar{Kind: DateScalar, Int: FloorDiv(a.Int, 86_400_000_000)}, true
		case TextScalar:
			s := strings.TrimSpace(a.Str)
			if us, err := ParseTimestamp(s); err == nil {
				return Scalar{Kind: DateScalar, Int: FloorDiv(us, 86_400_000_000)}, true
			}
		}
	case KindTimestamp, KindTimestampNTZ:
		switch a.Kind {
		case TimeScalar:
			return a, true
		case DateScalar:
			return Scalar{Kind: TimeScalar, Int: a.Int * 86_400_000_000}, true
		case TextScalar:
			us, err := ParseTimestamp(strings.TrimSpace(a.Str))
			return Scalar{Kind: TimeScalar, Int: us}, err == nil
		}
	}
	return a, false
}

func (a Scalar) castInt(t *Type) (Scalar, bool) {
	v := Scalar{Kind: IntScalar}
	switch a.Kind {
	case IntScalar, BoolScalar:
		v.Int = a.Int
	case FloatScalar:
		if !(a.Real >= math.MinInt64 && a.Real < math.MaxInt64) { // the upper bound is 2^63
			return v, false
		}
		v.Int = int64(a.Real)
	case DecimalScalar:
		whole, _ := a.Decimal.QuoRem(Pow10(a.Scale))
		n, ok := whole.Int64()
		if !ok {
			return v, false
		}
		v.Int = n
	case TextScalar:
		n, err := strconv.ParseInt(strings.TrimSpace(a.Str), 10, 64)
		if err != nil {
			return v, false
		}
		v.Int = n
	case TimeScalar:
		v.Int = FloorDiv(a.Int, 1_000_000)
	default:
		return v, false
	}
	switch t.Kind {
	case KindByte:
		return v, v.Int == int64(int8(v.Int))
	case KindShort:
		return v, v.Int == int64(int16(v.Int))
	case KindInteger:
		return v, v.Int == int64(int32(v.Int))
	}
	return v, true
}

func (a Scalar) castDecimal(t *Type) (Scalar, bool) {
	var d Decimal
	var ok bool
	switch a.Kind {
	case IntScalar, DecimalScalar:
		x, scale := a.Exact()
		d, ok = x.Round(scale, t.Scale)
	case FloatScalar:
		d, ok = DecimalFromFloat(a.Real, t.Scale)
	case TextScalar:
		x, scale, plain := plainDecimal(a.Str)
		if plain {
			d, ok = x.Round(scale, t.Scale)
		} else {
			var err error
			d, err = roundDecimal(a.Str, t.Precision, t.Scale)
			ok = err == nil
		}
	}
	return Scalar{Kind: DecimalScalar, Decimal: d, Scale: t.Scale}, ok && d.Fits(t.Precision)
}

// plainDecimal reads at most 38 digits with an optional sign and point.
func plainDecimal(s string) (d Decimal, scale int, ok bool) {
	negative := strings.HasPrefix(s, "-")
	if negative || strings.HasPrefix(s, "+") {
		s = s[1:]
	}
	digits, point := 0, false
	for i := range len(s) {
		switch digit := s[i] - '0'; {
		case digit <= 9 && digits < MaxPrecision:
			hi, lo := bits.Mul64(d.Lo, 10)
			lo, carry := bits.Add64(lo, uint64(digit), 0)
			d, digits = Decimal{d.Hi*10 + int64(hi+carry), lo}, digits+1
		case s[i] == '.' && !point:
			point, scale = true, len(s)-i-1
		default:
			return d, 0, false
		}
	}
	if negative {
		d = d.Neg()
	}
	return d, scale, digits > 0
}

// roundDecimal reads a number and rounds it half up to the scale.
func roundDecimal(s string, precision, scale int) (Decimal, error) {
	if d, err := ParseDecimal(s, precision, scale); err == nil {
		return d, nil
	}
	r, ok := new(big.Rat).SetString(s)
	if !ok || len(s) > 100 {
		return ParseDecimal(s, precision, scale)
	}
	return ParseDecimal(r.FloatString(scale), precision, scale)
}

// AppendScalar adds a scalar to a vector; it converts to the vector's type and
// reports whether that was possible.
func (v *Vector) AppendScalar(a Scalar) bool {
	if a.Kind == NullScalar {
		v.AppendNull()
		return true
	}
	if !v.Type.Primitive() {
		return v.appendParts(a)
	}
	c, ok := a.Cast(v.Type)
	if !ok {
		return false
	}
	switch v.Type.Kind {
	case KindBoolean:
		v.AppendBool(c.Int == 1)
	case KindByte, KindShort, KindInteger, KindDate:
		v.AppendInt(int32(c.Int))
	case KindLong, KindTimestamp, KindTimestampNTZ:
		v.AppendLong(c.Int)
	case KindFloat:
		v.AppendFloat(float32(c.Real))
	case KindDouble:
		v.AppendDouble(c.Real)
	case KindDecimal:
		v.AppendDecimal(c.Decimal)
	case KindString, KindBinary:
		v.AppendString(c.Str)
	default:
		return false
	}
	return true
}

// NumberOf reads a numeric literal: whole numbers as long, with a point as
// decimal, with an exponent as double.
func NumberOf(s string) (Scalar, bool) {
	if !strings.ContainsAny(s, ".eE") {
		if n, err := strconv.ParseInt(s, 10, 64); err == nil {
			return Scalar{Kind: IntScalar, Int: n}, true
		}
	}
	if !strings.ContainsAny(s, "eE") {
		_, frac, _ := strings.Cut(s, ".")
		if d, err := ParseDecimal(s, 38, len(frac)); err == nil {
			return Scalar{Kind: DecimalScalar, Decimal: d, Scale: len(frac)}, true
		}
	}
	f, err := strconv.ParseFloat(s, 64)
	return Scalar{Kind: FloatScalar, Real: f}, err == nil && !math.IsInf(f, 0)
}
