package column

import (
	"slices"
	"strings"

	"github.com/parquet-go/parquet-go/variant"
)

// Lists, maps and structs convert to variants and back. A list is an array. A struct or a map is an object, and the
// keys of a map are written as text.

// NestedAt is ScalarAt that also reads lists, maps, structs and variants, as a Scalar that has Parts. A variant that
// holds a single value gives that value.
func (v *Vector) NestedAt(i int) (Scalar, error) {
	switch {
	case v.Null(i) || v.Type.Primitive():
		return ScalarAt(v, i), nil
	case v.Type.variant:
		return Variant{v.Children[0].Bytes(i), v.Children[1].Bytes(i)}.Scalar()
	}
	var b variant.Builder
	if err := v.build(&b, i); err != nil {
		return Scalar{}, err
	}
	metadata, value, err := b.Finish()
	return nestedOf(Variant{value, metadata}), err
}

// build adds row i to a variant that is being made.
func (v *Vector) build(b *variant.Builder, i int) error {
	var err error
	switch kind := v.Type.Kind; {
	case v.Null(i):
		b.Null()
	case v.Type.variant:
		x, err := v.NestedAt(i)
		if err != nil {
			return err
		}
		return x.build(b)
	case kind == KindStruct:
		b.BeginObject()
		for k := 0; k < len(v.Children) && err == nil; k++ {
			b.Field(v.Type.Fields[k].Name)
			err = v.Children[k].build(b, i)
		}
		b.EndObject()
	case kind == KindMap:
		b.BeginObject()
		for k := int(v.Offsets[i]); k < int(v.Offsets[i+1]) && err == nil; k++ {
			b.Field(ScalarAt(v.Children[0], k).Text())
			err = v.Children[1].build(b, k)
		}
		b.EndObject()
	case kind == KindList:
		b.BeginArray()
		for k := int(v.Offsets[i]); k < int(v.Offsets[i+1]) && err == nil; k++ {
			err = v.Children[0].build(b, k)
		}
		b.EndArray()
	case kind == KindBinary:
		b.Binary(v.Bytes(i))
	case kind == KindFloat:
		b.Float(v.Floats[i])
	case kind == KindTimestampNTZ:
		b.TimestampNTZ(v.Longs[i])
	default:
		return ScalarAt(v, i).build(b)
	}
	return err
}

// appendParts adds a value that is not null to a list, map, struct or variant vector. The fields of a struct are
// matched by name: missing ones are null, and other members of the object are dropped, as in Spark.
func (v *Vector) appendParts(a Scalar) bool {
	if v.Type.variant {
		x, ok := a.Variant()
		if ok {
			v.AppendVariant(x)
		}
		return ok
	}
	names, values, err := a.Parts()
	ok := err == nil && (names == nil) == (v.Type.Kind == KindList)
	if v.Type.Kind == KindStruct {
		for k, f := range v.Type.Fields {
			at := slices.Index(names, f.Name)
			if at < 0 {
				at = slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, f.Name) })
			}
			var x Scalar
			if at >= 0 {
				x = values[at]
			}
			ok = ok && v.Children[k].AppendScalar(x)
		}
	} else {
		for k, x := range values {
			ok = ok && (names == nil || v.Children[0].AppendScalar(TextOf(names[k]))) && v.Children[len(v.Children)-1].AppendScalar(x)
		}
	}
	if ok {
		v.AppendElements()
		return true
	}
	slots := v.Len
	if v.Type.Kind != KindStruct {
		slots = int(v.Offsets[v.Len])
	}
	for _, c := range v.Children {
		c.Truncate(slots)
	}
	return false
}
