package arrowcol

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/weirstream/weir/deltalake/column"
)

// variantMark is on the field metadata of the struct in which Spark sends a variant.
var variantMark = arrow.NewMetadata([]string{"variant"}, []string{"true"})

// sparkType is Type for all types, as Spark sends them. It does not tell which fields are required.
func sparkType(t *column.Type) arrow.DataType {
	switch {
	case t.IsVoid():
		return arrow.Null
	case t.CountsMonths():
		return arrow.FixedWidthTypes.MonthInterval
	case t.IsInterval():
		return arrow.FixedWidthTypes.Duration_us
	case t.IsVariant():
		return arrow.StructOf(arrow.Field{Name: "value", Type: arrow.BinaryTypes.Binary},
			arrow.Field{Name: "metadata", Type: arrow.BinaryTypes.Binary, Metadata: variantMark})
	case t.Kind == column.KindList:
		return arrow.ListOf(sparkType(t.Elem))
	case t.Kind == column.KindMap:
		return arrow.MapOf(sparkType(t.Key), sparkType(t.Elem))
	case t.Kind == column.KindStruct:
		return arrow.StructOf(sparkFields(t.Fields)...)
	}
	return Type(t)
}

func sparkFields(of []column.Field) []arrow.Field {
	return each(len(of), func(i int) arrow.Field {
		return arrow.Field{Name: of[i].Name, Type: sparkType(of[i].Type), Nullable: true}
	})
}

// SparkRecord returns a batch of any types as Spark's clients expect it.
func SparkRecord(b *column.Batch) arrow.RecordBatch { return Record(b, sparkFields(b.Schema.Fields)) }

// Record returns a batch as a record with some fields.
func Record(b *column.Batch, fields []arrow.Field) arrow.RecordBatch {
	columns := each(len(fields), func(i int) arrow.Array {
		return array.MakeFromData(FromVector(b.Columns[i], fields[i].Type))
	})
	return array.NewRecordBatch(arrow.NewSchema(fields, nil), columns, int64(b.Len))
}

// Encode returns a record as an IPC stream.
func Encode(record arrow.RecordBatch) ([]byte, error) {
	var out bytes.Buffer
	w := ipc.NewWriter(&out, ipc.WithSchema(record.Schema()))
	err := errors.Join(w.Write(record), w.Close())
	return out.Bytes(), err
}

// DecodeSpark returns the rows of an IPC stream from a client of Spark. limit bounds their bytes and their number.
func DecodeSpark(stream []byte, limit int) (schema *column.Schema, batches []*column.Batch, err error) {
	r, err := ipc.NewReader(bytes.NewReader(stream), ipc.WithAllocator(&budget{memory.NewGoAllocator(), limit}))
	if err != nil {
		return nil, nil, err
	}
	defer r.Release()
	row, err := columnType(arrow.StructOf(r.Schema().Fields()...))
	if err != nil {
		return nil, nil, err
	}
	schema = column.NewSchema(row.Fields...)
	for r.Next() {
		b := &column.Batch{Schema: schema, Len: int(r.RecordBatch().NumRows())}
		for i, a := range r.RecordBatch().Columns() {
			if a.Len() != b.Len || !fits(a.Data(), &limit) {
				return nil, nil, errTooLarge
			}
			v := ToVector(a, row.Fields[i].Type)
			if err := v.Check(row.Fields[i].Name); err != nil {
				return nil, nil, err
			}
			b.Columns = append(b.Columns, v)
		}
		batches = append(batches, b)
	}
	return schema, batches, r.Err()
}

var errTooLarge = errors.New("the Arrow data is damaged or too large")

// A budget is an allocator for sizes that a client states. The reader of a stream turns its panic into an error.
type budget struct {
	memory.Allocator
	left int
}

func (b *budget) Allocate(size int) []byte {
	if size < 0 || size > b.left {
		panic(errTooLarge)
	}
	b.left -= size
	return b.Allocator.Allocate(size)
}

// fits deducts the values of an array from left. Their number is independent of its bytes, as for nulls.
func fits(a arrow.ArrayData, left *int) bool {
	if a.Len() < 0 || a.Len() > *left {
		return false
	}
	*left -= a.Len()
	return !slices.ContainsFunc(a.Children(), func(child arrow.ArrayData) bool { return !fits(child, left) })
}

// columnType is the inverse of sparkType.
func columnType(t arrow.DataType) (*column.Type, error) {
	switch t := t.(type) {
	case *arrow.NullType:
		return column.VoidType(), nil
	case *arrow.LargeStringType:
		return column.Of(column.KindString), nil
	case *arrow.LargeBinaryType:
		return column.Of(column.KindBinary), nil
	case *arrow.Decimal128Type:
		return column.ParsePrimitive(fmt.Sprintf("decimal(%d,%d)", t.Precision, t.Scale))
	case *arrow.DurationType:
		if t.Unit == arrow.Microsecond {
			return column.IntervalOf(column.Days, column.Seconds), nil
		}
	case *arrow.TimestampType:
		if t.Unit == arrow.Microsecond && t.TimeZone != "" {
			return column.Of(column.KindTimestamp), nil
		}
	case *arrow.ListType:
		elem, err := columnType(t.Elem())
		return &column.Type{Kind: column.KindList, Elem: elem, ContainsNull: t.ElemField().Nullable}, err
	case *arrow.MapType:
		key, keyErr := columnType(t.KeyType())
		value, err := columnType(t.ItemType())
		m := &column.Type{Kind: column.KindMap, Key: key, Elem: value, ContainsNull: t.ItemField().Nullable}
		return m, cmp.Or(keyErr, err)
	case *arrow.StructType:
		if t.NumFields() == 2 && t.Field(1).Metadata.Equal(variantMark) {
			return column.VariantType(), nil
		}
		fields := make([]column.Field, t.NumFields())
		for i, f := range t.Fields() {
			of, err := columnType(f.Type)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", f.Name, err)
			}
			fields[i] = column.Field{Name: f.Name, Type: of, Nullable: f.Nullable}
		}
		return column.StructOf(fields...), nil
	}
	for kind, primitive := range arrowPrimitives {
		if arrow.TypeEqual(t, primitive) {
			return column.Of(kind), nil
		}
	}
	return nil, fmt.Errorf("the Arrow type %s is not supported: pass a schema", t)
}
