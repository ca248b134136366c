package column

import (
	"encoding/binary"
	"math"

	"github.com/parquet-go/parquet-go/variant"
)

// A Step leads into a variant: to the member of an object that has the name, or to an
// element of an array where there is none.
type Step struct {
	Name  string
	Index int
}

// VariantAt returns what steps lead to in row i of a vector of type variant, which is not
// null there. ok is false where they lead nowhere. The bytes belong to the vector.
func (v *Vector) VariantAt(i int, steps ...Step) (x Variant, ok bool, err error) {
	return Variant{v.Children[0].Bytes(i), v.Children[1].Bytes(i)}.At(steps...)
}

// At returns what steps lead to, in the bytes of v. ok is false where they lead nowhere.
func (v Variant) At(steps ...Step) (x Variant, ok bool, err error) {
	if v = v.encoded(); len(steps) == 0 {
		return v, true, nil
	}
	r, err := newVariantReader(v)
	if err != nil {
		return x, false, err
	}
	b := v.Value
	for depth, s := range steps {
		p, err := r.part(b, depth)
		if err != nil {
			return x, false, err
		}
		at := s.Index
		if s.Name != "" {
			at = -1
			for k, name := range p.names {
				if name == s.Name {
					at = k
				}
			}
		} else if p.names != nil {
			at = -1
		}
		if at < 0 || at >= len(p.parts) {
			return x, false, nil
		}
		b = p.parts[at]
	}
	b, err = cutVariant(b)
	return Variant{b, v.Metadata}, err == nil, err
}

// Elements returns the elements of an array, in the bytes of v; ok is false where v is none.
func (v Variant) Elements() (all []Variant, ok bool, err error) {
	v = v.encoded()
	if variant.BasicType(v.Value[0]&3) != variant.BasicArray {
		return nil, false, nil
	}
	r, err := newVariantReader(v)
	if err != nil {
		return nil, false, err
	}
	p, err := r.part(v.Value, 0)
	if err != nil {
		return nil, false, err
	}
	for _, b := range p.parts {
		if b, err = cutVariant(b); err != nil {
			return nil, false, err
		}
		all = append(all, Variant{b, v.Metadata})
	}
	return all, true, nil
}

// sizes of primitive values by their type, the head included; 0: a length says it.
var variantSizes = [...]int{1, 1, 1, 2, 3, 5, 9, 9, 6, 10, 18, 5, 9, 9, 5, 0, 0, 9, 9, 9, 17}

// cutVariant drops what follows the value at the start of b.
func cutVariant(b []byte) ([]byte, error) {
	if len(b) == 0 {
		return nil, errVariant
	}
	n, head := 0, int(b[0]>>2)
	switch variant.BasicType(b[0] & 3) {
	case variant.BasicShortString:
		n = 1 + head
	case variant.BasicPrimitive:
		if head >= len(variantSizes) {
			return nil, errVariant
		}
		if n = variantSizes[head]; n == 0 && len(b) >= 5 {
			n = 5 + int(binary.LittleEndian.Uint32(b[1:]))
		}
	default:
		offsetSize, idSize, countSize, large := head&3+1, 0, 1, head>>2&1 == 1
		if variant.BasicType(b[0]&3) == variant.BasicObject {
			idSize, large = head>>2&3+1, head>>4&1 == 1
		}
		if large {
			countSize = 4
		}
		if len(b) < 1+countSize {
			return nil, errVariant
		}
		count := littleEndian(b[1:], countSize)
		last := 1 + countSize + count*idSize + count*offsetSize
		if last < 0 || last+offsetSize > len(b) {
			return nil, errVariant
		}
		n = last + offsetSize + littleEndian(b[last:], offsetSize)
	}
	if n <= 0 || n > len(b) {
		return nil, errVariant
	}
	return b[:n:n], nil
}

// Scalar returns the value as expressions compute with it: OtherScalar for objects and
// arrays.
func (v Variant) Scalar() (Scalar, error) {
	b := v.encoded().Value
	head := b[0] >> 2
	switch basic := variant.BasicType(b[0] & 3); {
	case basic == variant.BasicShortString && len(b) > int(head):
		return TextOf(string(b[1 : 1+head])), nil
	case basic != variant.BasicPrimitive && basic != variant.BasicShortString:
		return nestedOf(v.encoded()), nil
	}
	s, err := variant.Decode(variant.Metadata{}, b)
	if err != nil {
		return Scalar{}, errVariant
	}
	switch s.Type() {
	case variant.PrimitiveNull:
		return Scalar{}, nil
	case variant.PrimitiveTrue, variant.PrimitiveFalse:
		return BoolOf(s.BoolValue()), nil
	case variant.PrimitiveInt8, variant.PrimitiveInt16, variant.PrimitiveInt32, variant.PrimitiveInt64:
		return Scalar{Kind: IntScalar, Int: s.Int()}, nil
	case variant.PrimitiveFloat, variant.PrimitiveDouble:
		return Scalar{Kind: FloatScalar, Real: s.FloatValue()}, nil
	case variant.PrimitiveDecimal4, variant.PrimitiveDecimal8:
		return Scalar{Kind: DecimalScalar, Decimal: DecimalFromInt64(s.Int()), Scale: int(s.Scale())}, nil
	case variant.PrimitiveDecimal16:
		raw := s.Decimal16Value()
		return Scalar{Kind: DecimalScalar, Decimal: Decimal{int64(binary.LittleEndian.Uint64(raw[8:])), binary.LittleEndian.Uint64(raw[:])}, Scale: int(s.Scale())}, nil
	case variant.PrimitiveDate:
		return Scalar{Kind: DateScalar, Int: s.Int()}, nil
	case variant.PrimitiveTimestamp, variant.PrimitiveTimestampNTZ:
		return Scalar{Kind: TimeScalar, Int: s.Int()}, nil
	case variant.PrimitiveString:
		return TextOf(s.Str()), nil
	case variant.PrimitiveBinary:
		return TextOf(string(s.Bytes())), nil
	}
	return TextOf(clipQuotes(scalarJSON(s))), nil
}

// ExactScalar is Scalar, but returns an OtherScalar for a value that no other kind holds without loss: JSON's null,
// a float, a binary value, and a timestamp without a zone.
func (v Variant) ExactScalar() (Scalar, error) {
	v = v.encoded()
	if variant.BasicType(v.Value[0]&3) == variant.BasicPrimitive {
		switch variant.PrimitiveType(v.Value[0] >> 2) {
		case variant.PrimitiveNull, variant.PrimitiveFloat, variant.PrimitiveBinary, variant.PrimitiveTimestampNTZ:
			return nestedOf(v), nil
		}
	}
	return v.Scalar()
}

func clipQuotes(s string) string {
	if len(s) > 1 && s[0] == '"' {
		return s[1 : len(s)-1]
	}
	return s
}

// noMetadata is that of variants without objects.
var noMetadata = []byte{1, 0, 0}

// AppendVariantText adds a text to a vector of type variant.
func (v *Vector) AppendVariantText(text []byte) {
	value := v.Children[0]
	if len(text) < 64 {
		value.Data = append(value.Data, byte(len(text))<<2|byte(variant.BasicShortString))
	} else {
		value.Data = binary.LittleEndian.AppendUint32(append(value.Data, byte(variant.PrimitiveString)<<2), uint32(len(text)))
	}
	value.AppendBytes(text)
	v.Children[1].AppendBytes(noMetadata)
	v.AppendElements()
}

// AppendVariantInt adds a whole number to a vector of type variant.
func (v *Vector) AppendVariantInt(x int64) {
	value := v.Children[0]
	switch {
	case x == int64(int8(x)):
		value.AppendBytes([]byte{byte(variant.PrimitiveInt8) << 2, byte(x)})
	case x >= math.MinInt32 && x <= math.MaxInt32:
		value.Data = append(value.Data, byte(variant.PrimitiveInt32)<<2)
		value.AppendBytes(binary.LittleEndian.AppendUint32(nil, uint32(x)))
	default:
		value.Data = append(value.Data, byte(variant.PrimitiveInt64)<<2)
		value.AppendBytes(binary.LittleEndian.AppendUint64(nil, uint64(x)))
	}
	v.Children[1].AppendBytes(noMetadata)
	v.AppendElements()
}

// Truncate drops the rows from n on.
func (v *Vector) Truncate(n int) {
	if n >= v.Len {
		return
	}
	v.Len = n
	if v.Valid != nil {
		v.Valid = v.Valid[:n]
	}
	short := func(have int) int { return min(n, have) }
	v.Bools, v.Ints, v.Longs = v.Bools[:short(len(v.Bools))], v.Ints[:short(len(v.Ints))], v.Longs[:short(len(v.Longs))]
	v.Floats, v.Doubles, v.Decimals = v.Floats[:short(len(v.Floats))], v.Doubles[:short(len(v.Doubles))], v.Decimals[:short(len(v.Decimals))]
	if v.Offsets != nil {
		v.Offsets = v.Offsets[:n+1]
		if v.Children == nil {
			v.Data = v.Data[:v.Offsets[n]]
		} else {
			n = int(v.Offsets[n])
		}
	}
	for _, c := range v.Children {
		c.Truncate(n)
	}
}
