// Package arrowcol converts between Arrow's arrays and the vectors of package column.
//
// Concurrency: it has no state. Durability: none.
package arrowcol

import (
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/weirstream/weir/deltalake/column"
)

var arrowPrimitives = map[column.Kind]arrow.DataType{
	column.KindBoolean: arrow.FixedWidthTypes.Boolean, column.KindByte: arrow.PrimitiveTypes.Int8, column.KindShort: arrow.PrimitiveTypes.Int16,
	column.KindInteger: arrow.PrimitiveTypes.Int32, column.KindLong: arrow.PrimitiveTypes.Int64, column.KindFloat: arrow.PrimitiveTypes.Float32,
	column.KindDouble: arrow.PrimitiveTypes.Float64, column.KindString: arrow.BinaryTypes.String, column.KindBinary: arrow.BinaryTypes.Binary,
	column.KindDate: arrow.FixedWidthTypes.Date32, column.KindTimestamp: &arrow.TimestampType{Unit: arrow.Microsecond, TimeZone: "UTC"},
	column.KindTimestampNTZ: &arrow.TimestampType{Unit: arrow.Microsecond},
}

// Type returns the Arrow type of a column. It is nil for variants, intervals, void and structs with required fields.
func Type(t *column.Type) arrow.DataType {
	switch {
	case t.IsVariant() || t.IsInterval() || t.IsVoid():
	case t.Kind == column.KindDecimal:
		return &arrow.Decimal128Type{Precision: int32(t.Precision), Scale: int32(t.Scale)}
	case t.Kind == column.KindList:
		if element := Type(t.Elem); element != nil {
			return arrow.ListOf(element)
		}
	case t.Kind == column.KindMap:
		if key, value := Type(t.Key), Type(t.Elem); key != nil && value != nil {
			return arrow.MapOf(key, value)
		}
	case t.Kind == column.KindStruct:
		if fields := Fields(t.Fields); !slices.ContainsFunc(fields, func(f arrow.Field) bool { return f.Type == nil || !f.Nullable }) {
			return arrow.StructOf(fields...)
		}
	default:
		return arrowPrimitives[t.Kind]
	}
	return nil
}

// Fields is Type for the fields of a schema or a struct.
func Fields(of []column.Field) []arrow.Field {
	fields := make([]arrow.Field, len(of))
	for i, f := range of {
		fields[i] = arrow.Field{Name: f.Name, Type: Type(f.Type), Nullable: f.Nullable}
	}
	return fields
}

// FromVector returns a vector as an array, which shares its memory where the layouts agree.
func FromVector(v *column.Vector, t arrow.DataType) arrow.ArrayData {
	buffers, nulls := []*memory.Buffer{nil}, 0
	if v.Valid != nil {
		buffers[0] = memory.NewBufferBytes(bitmap(v.Valid))
		nulls = v.Len - bitutil.CountSetBits(buffers[0].Bytes(), 0, v.Len)
	}
	add := func(b []byte) { buffers = append(buffers, memory.NewBufferBytes(b)) }
	var children []arrow.ArrayData
	switch t := t.(type) {
	case *arrow.NullType:
		buffers[0], nulls = nil, v.Len
	case *arrow.MonthIntervalType:
		add(arrow.GetBytes(converted[int32](v.Longs)))
	case *arrow.BooleanType:
		add(bitmap(v.Bools))
	case *arrow.Int8Type:
		add(arrow.GetBytes(converted[int8](v.Ints)))
	case *arrow.Int16Type:
		add(arrow.GetBytes(converted[int16](v.Ints)))
	case *arrow.Int32Type, *arrow.Date32Type:
		add(arrow.GetBytes(v.Ints))
	case *arrow.Int64Type, *arrow.TimestampType, *arrow.DurationType:
		add(arrow.GetBytes(v.Longs))
	case *arrow.Float32Type:
		add(arrow.GetBytes(v.Floats))
	case *arrow.Float64Type:
		add(arrow.GetBytes(v.Doubles))
	case *arrow.Decimal128Type:
		values := make([]decimal128.Num, v.Len)
		for i, d := range v.Decimals {
			values[i] = decimal128.New(d.Hi, d.Lo)
		}
		add(arrow.GetBytes(values))
	case *arrow.StringType, *arrow.BinaryType:
		add(arrow.GetBytes(v.Offsets))
		add(v.Data)
	case *arrow.ListType:
		add(arrow.GetBytes(v.Offsets))
		children = append(children, FromVector(v.Children[0], t.Elem()))
	case *arrow.MapType:
		add(arrow.GetBytes(v.Offsets))
		children = append(children, FromVector(&column.Vector{Len: v.Children[0].Len, Children: v.Children}, t.Elem()))
	case *arrow.StructType:
		for i, member := range v.Children {
			children = append(children, FromVector(member, t.Field(i).Type))
		}
	default:
		panic(fmt.Sprintf("arrowcol: unexpected type %s", t))
	}
	return array.NewData(t, v.Len, buffers, children, nulls, 0)
}

func bitmap(set []bool) []byte {
	bits := make([]byte, (len(set)+7)/8)
	for i, is := range set {
		if is {
			bitutil.SetBit(bits, i)
		}
	}
	return bits
}

func converted[To, From ~int8 | ~int16 | ~int32 | ~int64](values []From) []To {
	out := make([]To, len(values))
	for i, x := range values {
		out[i] = To(x)
	}
	return out
}

// ToVector returns an array as a vector. Both have memory of the garbage collector, which they may share.
func ToVector(a arrow.Array, t *column.Type) *column.Vector {
	v := column.NewVector(t)
	if v.Len = a.Len(); v.Len == 0 {
		return v
	}
	if a.NullN() > 0 {
		v.Valid = each(v.Len, a.IsValid)
	}
	switch a := a.(type) {
	case *array.Null:
		v = column.NewVector(t)
		v.AppendNulls(a.Len())
	case *array.Duration:
		v.Longs = converted[int64](a.DurationValues())
	case *array.Boolean:
		v.Bools = each(v.Len, a.Value)
	case *array.Int8:
		v.Ints = converted[int32](a.Int8Values())
	case *array.Int16:
		v.Ints = converted[int32](a.Int16Values())
	case *array.Int32:
		v.Ints = a.Int32Values()
	case *array.Date32:
		v.Ints = converted[int32](a.Date32Values())
	case *array.Int64:
		v.Longs = a.Int64Values()
	case *array.Timestamp:
		v.Longs = converted[int64](a.TimestampValues())
	case *array.Time64:
		v.Longs = converted[int64](a.Time64Values())
	case *array.Float32:
		v.Floats = a.Float32Values()
	case *array.Float64:
		v.Doubles = a.Float64Values()
	case *array.Decimal128:
		v.Decimals = each(v.Len, func(i int) column.Decimal { return column.Decimal{Hi: a.Value(i).HighBits(), Lo: a.Value(i).LowBits()} })
	case *array.String:
		v.Offsets, v.Data = fromZero(a.ValueOffsets()), a.ValueBytes()
	case *array.Binary:
		v.Offsets, v.Data = fromZero(a.ValueOffsets()), a.ValueBytes()
	case *array.LargeString:
		v.Offsets, v.Data = packed(v.Len, a.Value)
	case *array.LargeBinary:
		v.Offsets, v.Data = packed(v.Len, a.Value)
	case *array.List:
		v.Offsets, v.Children[0] = a.Offsets()[:v.Len+1], ToVector(a.ListValues(), t.Elem)
	case *array.Map:
		v.Offsets, v.Children[0], v.Children[1] = a.Offsets()[:v.Len+1], ToVector(a.Keys(), t.Key), ToVector(a.Items(), t.Elem)
	case *array.Struct:
		for i, f := range t.Fields {
			v.Children[i] = ToVector(a.Field(i), f.Type)
		}
	default:
		panic(fmt.Sprintf("arrowcol: unexpected type %s", a.DataType()))
	}
	return v
}

func fromZero(offsets []int32) []int32 {
	return each(len(offsets), func(i int) int32 { return offsets[i] - offsets[0] })
}

func each[T any](n int, at func(i int) T) []T {
	out := make([]T, n)
	for i := range out {
		out[i] = at(i)
	}
	return out
}

// packed returns n values in the layout of a vector.
func packed[T string | []byte](n int, at func(i int) T) (offsets []int32, data []byte) {
	offsets = make([]int32, n+1)
	for i := range n {
		data = append(data, at(i)...)
		offsets[i+1] = int32(len(data))
	}
	return offsets, data
}
