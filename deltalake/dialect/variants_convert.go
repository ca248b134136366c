package dialect

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"time"

	encoded "github.com/parquet-go/parquet-go/variant"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
)

func (c cell) variant() column.Variant {
	return column.Variant{Value: c.v.Children[0].Bytes(c.i), Metadata: c.v.Children[1].Bytes(c.i)}
}

func (c cell) decoded() (encoded.Value, error) {
	v := c.variant()
	if _, err := v.Any(); err != nil { // which bounds the depth and the size of a damaged value
		return encoded.Null(), err
	}
	names, err := encoded.DecodeMetadata(v.Metadata)
	if err != nil {
		return encoded.Null(), err
	}
	return encoded.Decode(names, v.Value)
}

func encodeVariant(write func(b *encoded.Builder)) (v column.Variant, err error) {
	var b encoded.Builder
	write(&b)
	v.Metadata, v.Value, err = b.Finish()
	return v, err
}

var variantTypes = map[encoded.PrimitiveType]*column.Type{
	encoded.PrimitiveFloat: float, encoded.PrimitiveBinary: binary, encoded.PrimitiveTimestampNTZ: timestampNTZ,
}

// variantLeaf returns a value that is no array or object in its own type. A decimal has no trailing zeros.
func variantLeaf(v encoded.Value) cell {
	alone, _ := encodeVariant(func(b *encoded.Builder) { v.Write(b) }) //nolint:errcheck // it has been decoded
	x, _ := alone.Scalar()                                             //nolint:errcheck // as above
	t := cmp.Or(variantTypes[v.Type()], literal(x).t)
	if x.Kind == column.DecimalScalar {
		whole, fraction, _ := strings.Cut(strings.TrimLeft(x.Text(), "-0"), ".")
		scale := len(strings.TrimRight(fraction, "0"))
		t = column.DecimalOf(max(len(whole)+scale, 1), scale)
	}
	leaf := column.NewVector(t)
	leaf.AppendScalar(x)
	return cell{v: leaf}
}

// variantParts returns the elements of an array, or the members of an object.
func variantParts(v encoded.Value) (names []string, parts []encoded.Value, nested bool) {
	if v.Basic() == encoded.BasicArray {
		return nil, v.ArrayValue().Elements, true
	}
	if v.Basic() != encoded.BasicObject {
		return nil, nil, false
	}
	names = []string{}
	for _, f := range v.ObjectValue().Fields {
		names, parts = append(names, f.Name), append(parts, f.Value)
	}
	return names, parts, true
}

func variantSchema(v encoded.Value) *column.Type {
	names, parts, nested := variantParts(v)
	switch {
	case !nested:
		return variantLeaf(v).v.Type
	case names == nil:
		element := column.VoidType()
		for _, part := range parts {
			element = mergedSchema(element, variantSchema(part), variant)
		}
		return column.ListOf(element)
	}
	t := column.StructOf()
	for i, name := range names {
		t.Fields = append(t.Fields, column.Col(name, variantSchema(parts[i])))
	}
	return t
}

// appendVariantJSON writes a variant as Spark does.
func appendVariantJSON(b []byte, v encoded.Value, zone *spark.LocalTime) []byte {
	names, parts, nested := variantParts(v)
	if !nested {
		switch leaf := variantLeaf(v); {
		case leaf.v.Type.Kind == column.KindBinary:
			return appendJSONString(b, base64.StdEncoding.EncodeToString(v.Bytes()))
		case leaf.v.Type.Kind == column.KindTimestamp:
			return time.UnixMicro(leaf.int()).In(zone.Location()).AppendFormat(b, `"2006-01-02 15:04:05.999999-07:00"`)
		case leaf.v.Type.Kind <= column.KindDecimal && isFinite(leaf.scalar().Real):
			return appendDisplay(b, leaf)
		default:
			return appendJSONString(b, string(appendDisplay(nil, leaf)))
		}
	}
	brackets := "{}"
	if names == nil {
		brackets = "[]"
	}
	b = append(b, brackets[0])
	for i, part := range parts {
		if i > 0 {
			b = append(b, ',')
		}
		if names != nil {
			b = append(appendJSONString(b, names[i]), ':')
		}
		b = appendVariantJSON(b, part, zone)
	}
	return append(b, brackets[1])
}

// castVariant takes a variant, whether the cast is TRY_CAST, and a time zone.
func castVariant(out *column.Vector, a []cell) error {
	if x, err := a[0].variant().Scalar(); err == nil && isPlainCast(x, out.Type) && out.AppendScalar(x) {
		return nil
	}
	v, err := a[0].decoded()
	if err != nil {
		return err
	}
	zone, err := localTimes(a[2].text())
	if err != nil {
		return err
	}
	return putVariantAs(out, v, a[1].isTrue(), zone)
}

func isPlainCast(x column.Scalar, t *column.Type) bool {
	return x.Kind == column.TextScalar && isText(t) ||
		(x.Kind == column.IntScalar || x.Kind == column.DecimalScalar) && isNumber(t)
}

func putVariantAs(out *column.Vector, v encoded.Value, try bool, zone *spark.LocalTime) (err error) {
	names, parts, nested := variantParts(v)
	switch t := out.Type; {
	case t.IsVariant():
		whole, err := encodeVariant(func(b *encoded.Builder) { v.Write(b) })
		out.AppendVariant(whole)
		return err
	case v.IsNull():
		return putNull(out)
	case nested && isText(t):
		return putText(out, string(appendVariantJSON(nil, v, zone)))
	case !nested && sparkCasts(variantLeaf(v).v.Type, t):
		return caster{try: try, zone: zone}.put(out, variantLeaf(v))
	case !nested || t.Primitive() || (names == nil) != (t.Kind == column.KindList):
		if try {
			return putNull(out)
		}
		return fmt.Errorf("%.80s is no %s; TRY_CAST is null there", appendVariantJSON(nil, v, zone), t)
	}
	for k, f := range out.Type.Fields {
		if at := slices.Index(names, f.Name); at >= 0 {
			err = cmp.Or(err, putVariantAs(out.Children[k], parts[at], try, zone))
		} else {
			out.Children[k].AppendNull()
		}
	}
	for k := 0; k < len(parts) && out.Type.Elem != nil; k++ {
		if names != nil {
			out.Children[0].AppendString(names[k])
		}
		err = cmp.Or(err, putVariantAs(out.Children[len(out.Children)-1], parts[k], try, zone))
	}
	return cmp.Or(err, putBuilt(out))
}

func putVariant(out *column.Vector, a []cell) error {
	var failure error
	v, err := encodeVariant(func(b *encoded.Builder) { failure = buildVariant(b, a[0]) })
	out.AppendVariant(v)
	return cmp.Or(failure, err)
}

func buildVariant(b *encoded.Builder, c cell) (err error) {
	switch t := c.v.Type; {
	case c.null():
		b.Null()
	case t.IsVariant():
		v, err := c.decoded()
		v.Write(b)
		return err
	case t.Kind == column.KindFloat:
		b.Float(float32(c.scalar().Real))
	case t.Kind == column.KindBinary:
		b.Binary(c.v.Bytes(c.i))
	case t.Kind == column.KindTimestampNTZ:
		b.TimestampNTZ(c.int())
	case t.Primitive():
		leaf, _ := c.scalar().Variant()
		v, err := encoded.Decode(encoded.Metadata{}, leaf.Value)
		v.Write(b)
		return err
	case t.Kind == column.KindList:
		b.BeginArray()
		for _, element := range c.elements() {
			err = cmp.Or(err, buildVariant(b, element))
		}
		b.EndArray()
	default:
		b.BeginObject()
		for _, m := range c.members() {
			b.Field(m.name)
			err = cmp.Or(err, buildVariant(b, m.cell))
		}
		b.EndObject()
	}
	return err
}
