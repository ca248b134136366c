package column

import (
	"encoding/binary"
	"fmt"
	"unicode/utf8"

	"github.com/parquet-go/parquet-go/variant"
)

// A Scalar of kind OtherScalar that comes from a variant has its bytes in Str: the length of
// the metadata, the metadata and the value. One of another column has nothing there.

// nestedOf returns an object or an array as a scalar.
func nestedOf(v Variant) Scalar {
	b := binary.AppendUvarint(make([]byte, 0, len(v.Metadata)+len(v.Value)+3), uint64(len(v.Metadata)))
	return Scalar{Kind: OtherScalar, Str: string(append(append(b, v.Metadata...), v.Value...))}
}

// nested returns the object or array that nestedOf was given.
func (a Scalar) nested() (v Variant, ok bool) {
	b := []byte(a.Str)
	n, size := binary.Uvarint(b)
	if a.Kind != OtherScalar || size <= 0 {
		return v, false
	}
	b = b[size:]
	return Variant{Metadata: b[:n:n], Value: b[n:]}, true
}

// Variant returns the value as one of a column of type variant; ok is false for nested
// values of other columns.
func (a Scalar) Variant() (v Variant, ok bool) {
	if a.Kind == OtherScalar {
		return a.nested()
	}
	return built(func(b *variant.Builder) error { return a.build(b) })
}

func built(fn func(b *variant.Builder) error) (Variant, bool) {
	var b variant.Builder
	if fn(&b) != nil {
		return Variant{}, false
	}
	metadata, value, err := b.Finish()
	return Variant{value, metadata}, err == nil
}

// build adds the value to an array or object that is being made.
func (a Scalar) build(b *variant.Builder) error {
	switch a.Kind {
	case NullScalar:
		b.Null()
	case BoolScalar:
		b.Bool(a.Int == 1)
	case IntScalar:
		buildInt(b, a.Int)
	case FloatScalar:
		b.Double(a.Real)
	case DecimalScalar:
		buildDecimal(b, a.Decimal, a.Scale)
	case TextScalar:
		if utf8.ValidString(a.Str) {
			b.String(a.Str)
		} else {
			b.Binary([]byte(a.Str))
		}
	case DateScalar:
		b.Date(int32(a.Int))
	case TimeScalar:
		b.Timestamp(a.Int)
	case IntervalScalar:
		b.String(a.Text())
	default:
		if v, ok := a.nested(); ok && variant.BasicType(v.Value[0]&3) == variant.BasicPrimitive { // see ExactScalar
			x, err := variant.Decode(variant.Metadata{}, v.Value)
			x.Write(b)
			return err
		}
		names, values, err := a.Parts()
		if err != nil {
			return err
		}
		return buildParts(b, names, values)
	}
	return nil
}

func buildParts(b *variant.Builder, names []string, values []Scalar) error {
	if names == nil {
		b.BeginArray()
		defer b.EndArray()
	} else {
		b.BeginObject()
		defer b.EndObject()
	}
	for i, x := range values {
		if names != nil {
			b.Field(names[i])
		}
		if err := x.build(b); err != nil {
			return err
		}
	}
	return nil
}

// Nest makes an array of values, or an object where they have names. It is null if one of
// them is a nested value of a column that is no variant.
func Nest(names []string, values []Scalar) Scalar {
	v, ok := built(func(b *variant.Builder) error { return buildParts(b, names, values) })
	if !ok {
		return Scalar{}
	}
	return nestedOf(v)
}

// Parts returns what an array or object of a variant has in it. Names are nil for an array.
func (a Scalar) Parts() (names []string, values []Scalar, err error) {
	v, ok := a.nested()
	if !ok {
		return nil, nil, fmt.Errorf("deltalake: %s is no array or object", a.Text())
	}
	r, err := newVariantReader(v)
	if err != nil {
		return nil, nil, err
	}
	p, err := r.part(v.Value, 0)
	if err != nil {
		return nil, nil, err
	}
	if variant.BasicType(v.Value[0]&3) == variant.BasicObject {
		names = append([]string{}, p.names...)
	}
	for _, b := range p.parts {
		if b, err = cutVariant(b); err != nil {
			return nil, nil, err
		}
		x, err := Variant{b, v.Metadata}.Scalar()
		if err != nil {
			return nil, nil, err
		}
		values = append(values, x)
	}
	return names, values, nil
}
