package column

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"slices"
)

// There is one encoding of keys, for grouping, joining and sorting. The keys of two values are equal exactly when the
// values are, and their bytes compare as the values do. No key is the beginning of another, so the keys of several
// columns can be concatenated. docs/internals/format/packed.md has the bytes.
//
// Numbers are normalized. Integers of all widths share one encoding, and so do floats and doubles, and decimals of
// all scales. -0.0 equals 0.0, and NaN equals itself and is the largest number, as in Spark.

// An Order says how the values of a column are sorted. The zero Order is ASC NULLS FIRST.
type Order struct {
	Descending bool `plan:"Descending"`
	NullsLast  bool `plan:"NullsLast"`
}

// The first byte of a key.
const (
	keyNullFirst = iota
	keyValue
	keyNullLast
)

// Keyed reports whether the type is primitive and has only one representation of each value.
func (t *Type) Keyed() bool {
	switch t.Kind {
	case KindBoolean, KindByte, KindShort, KindInteger, KindLong, KindString, KindBinary, KindDate, KindTimestamp, KindTimestampNTZ:
		return true
	}
	return false
}

// Ordered reports whether values of the type can be compared by their keys. Maps and variants cannot, because equal
// ones may be stored in different ways.
func (t *Type) Ordered() bool {
	switch t.Kind {
	case KindList:
		return t.Elem.Ordered()
	case KindStruct:
		return !t.variant && !slices.ContainsFunc(t.Fields, func(f Field) bool { return !f.Type.Ordered() })
	}
	return t.Kind != KindMap
}

// AppendKey appends the key of row i. For null, which equals nothing, it appends nothing and returns false.
func (v *Vector) AppendKey(b []byte, i int) ([]byte, bool) {
	if v.Null(i) {
		return b, false
	}
	return v.AppendSortKey(b, i, Order{}), true
}

// AppendSortKey appends the key of row i, which may be null, for an order. The type must be Ordered.
func (v *Vector) AppendSortKey(b []byte, i int, o Order) []byte {
	switch {
	case v.Null(i) && o.NullsLast:
		return append(b, keyNullLast)
	case v.Null(i):
		return append(b, keyNullFirst)
	}
	b = append(b, keyValue)
	start := len(b)
	switch v.Type.Kind {
	case KindBoolean:
		b = append(b, boolByte(v.Bools[i]))
	case KindByte, KindShort, KindInteger, KindDate:
		b = binary.BigEndian.AppendUint64(b, uint64(v.Ints[i])^signBit)
	case KindLong, KindTimestamp, KindTimestampNTZ:
		b = binary.BigEndian.AppendUint64(b, uint64(v.Longs[i])^signBit)
	case KindFloat:
		b = binary.BigEndian.AppendUint64(b, floatKey(float64(v.Floats[i])))
	case KindDouble:
		b = binary.BigEndian.AppendUint64(b, floatKey(v.Doubles[i]))
	case KindDecimal:
		b = appendDecimalKey(b, v.Decimals[i], v.Type.Scale)
	case KindString, KindBinary:
		b = appendBytesKey(b, v.Bytes(i))
	case KindStruct:
		for _, c := range v.Children {
			b = c.AppendSortKey(b, i, Order{})
		}
	default:
		for k := v.Offsets[i]; k < v.Offsets[i+1]; k++ {
			b = append(b, 1)
			for _, c := range v.Children {
				b = c.AppendSortKey(b, int(k), Order{})
			}
		}
		b = append(b, 0)
	}
	if o.Descending {
		invert(b[start:])
	}
	return b
}

const signBit = 1 << 63

func boolByte(x bool) byte {
	if x {
		return 1
	}
	return 0
}

func invert(b []byte) {
	for i := range b {
		b[i] = ^b[i]
	}
}

func floatKey(x float64) uint64 {
	switch {
	case x == 0:
		return signBit
	case math.IsNaN(x):
		return math.MaxUint64
	case x < 0:
		return ^math.Float64bits(x)
	}
	return math.Float64bits(x) | signBit
}

// The first byte of a decimal's key is decimalZero, or decimalExponent plus the number of digits before the point.
const (
	decimalZero     = 0x80
	decimalExponent = 0xc0
)

// appendDecimalKey writes a decimal in scientific notation, with a mantissa of exactly 38 digits.
func appendDecimalKey(b []byte, d Decimal, scale int) []byte {
	if d == (Decimal{}) {
		return append(b, decimalZero)
	}
	size, start := d.Abs(), len(b)
	digits, isPower := slices.BinarySearchFunc(powersOfTen[:MaxPrecision], size, Decimal.Cmp)
	if isPower {
		digits++
	}
	mantissa, _ := size.Round(digits, MaxPrecision)
	b = append(b, byte(decimalExponent+digits-scale))
	b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, uint64(mantissa.Hi)), mantissa.Lo)
	if d.Hi < 0 {
		invert(b[start:])
	}
	return b
}

// appendBytesKey writes each 0 as 0, 255, and ends with 0, 0.
func appendBytesKey(b, raw []byte) []byte {
	for i := bytes.IndexByte(raw, 0); i >= 0; i = bytes.IndexByte(raw, 0) {
		b, raw = append(append(b, raw[:i+1]...), 0xff), raw[i+1:]
	}
	return append(append(b, raw...), 0, 0)
}

// ErrDamaged is returned for a key or a packed row that does not fit its types.
var ErrDamaged = errors.New("deltalake: a stored key or row does not match its column types")

// AppendFromKey adds the value at the front of an ascending key, and returns the rest of the key.
func (v *Vector) AppendFromKey(key string) (rest string, err error) {
	r := reader{rest: key}
	r.key(v)
	return r.rest, r.err
}

// A reader takes values from the front of encoded bytes. After its first error it returns zeros.
type reader struct {
	rest string
	err  error
}

func (r *reader) take(n int) string {
	if n < 0 || n > len(r.rest) {
		r.rest, r.err = "", ErrDamaged
		return ""
	}
	s := r.rest[:n]
	r.rest = r.rest[n:]
	return s
}

func (r *reader) byte() byte {
	if s := r.take(1); s != "" {
		return s[0]
	}
	return 0
}

func (r *reader) bigEndian() uint64 {
	if s := r.take(8); s != "" {
		return binary.BigEndian.Uint64([]byte(s))
	}
	return 0
}

func (r *reader) key(v *Vector) {
	if r.byte() != keyValue {
		v.AppendNull()
		return
	}
	switch v.Type.Kind {
	case KindBoolean:
		v.AppendBool(r.byte() != 0)
	case KindByte, KindShort, KindInteger, KindDate:
		v.AppendInt(int32(r.bigEndian()))
	case KindLong, KindTimestamp, KindTimestampNTZ:
		v.AppendLong(int64(r.bigEndian() ^ signBit))
	case KindFloat:
		v.AppendFloat(float32(r.floatKey()))
	case KindDouble:
		v.AppendDouble(r.floatKey())
	case KindDecimal:
		v.AppendDecimal(r.decimalKey(v.Type.Scale))
	case KindString, KindBinary:
		for c := r.byte(); c != 0 || r.byte() != 0; c = r.byte() {
			v.Data = append(v.Data, c)
		}
		v.AppendString("")
	case KindStruct:
		for _, c := range v.Children {
			r.key(c)
		}
		v.AppendElements()
	default:
		for r.byte() != 0 {
			for _, c := range v.Children {
				r.key(c)
			}
		}
		v.AppendElements()
	}
}

func (r *reader) floatKey() float64 {
	x := r.bigEndian()
	if x&signBit == 0 {
		return math.Float64frombits(^x)
	}
	return math.Float64frombits(x ^ signBit)
}

func (r *reader) decimalKey(scale int) Decimal {
	head := r.byte()
	if head == decimalZero || r.err != nil {
		return Decimal{}
	}
	negative, d := head < decimalZero, Decimal{int64(r.bigEndian()), r.bigEndian()}
	if negative {
		head, d = ^head, Decimal{^d.Hi, ^d.Lo}.Neg()
	}
	d, ok := d.Round(MaxPrecision-(int(head)-decimalExponent), scale)
	if !ok {
		r.err = ErrDamaged
	}
	return d
}
