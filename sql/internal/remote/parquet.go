package remote

import (
	"cmp"
	"fmt"
	"io"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/parquetfile"
	"github.com/weirstream/weir/sql/internal/arrowcol"
)

// A parquetFile writes Spark's answer as Parquet.
type parquetFile struct {
	writer      *parquetfile.Writer
	schema      *column.Schema
	annotations parquetfile.Annotations
}

func newParquetFile(w io.Writer, schema *arrow.Schema) (*parquetFile, error) {
	p := &parquetFile{annotations: parquetfile.Annotations{}}
	fields, err := p.fields(schema.Fields()...)
	if err != nil {
		return nil, err
	}
	p.schema = column.NewSchema(fields...)
	p.writer, err = p.annotations.NewWriter(w, p.schema, "zstd", 0)
	return p, err
}

func (p *parquetFile) write(batch arrow.RecordBatch) error {
	b := &column.Batch{Schema: p.schema, Len: int(batch.NumRows())}
	for i, f := range p.schema.Fields {
		b.Columns = append(b.Columns, arrowcol.ToVector(batch.Column(i), f.Type))
	}
	return p.writer.Write(b)
}

func (p *parquetFile) fields(of ...arrow.Field) ([]column.Field, error) {
	fields := make([]column.Field, len(of))
	for i, f := range of {
		t, err := p.typeOf(f.Type)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.Name, err)
		}
		fields[i] = column.Field{Name: f.Name, Type: t, Nullable: f.Nullable}
	}
	return fields, nil
}

var arrowKinds = map[arrow.Type]column.Kind{
	arrow.BOOL: column.KindBoolean, arrow.INT8: column.KindByte, arrow.INT16: column.KindShort,
	arrow.INT32: column.KindInteger, arrow.INT64: column.KindLong, arrow.DATE32: column.KindDate,
	arrow.FLOAT32: column.KindFloat, arrow.FLOAT64: column.KindDouble,
	arrow.STRING: column.KindString, arrow.LARGE_STRING: column.KindString,
	arrow.BINARY: column.KindBinary, arrow.LARGE_BINARY: column.KindBinary,
}

// typeOf takes the types that Spark sends, except for intervals and empty structs.
func (p *parquetFile) typeOf(t arrow.DataType) (*column.Type, error) {
	if kind, ok := arrowKinds[t.ID()]; ok {
		return column.Of(kind), nil
	}
	switch t := t.(type) {
	case *arrow.NullType:
		return p.annotated(column.KindInteger, parquetfile.Null), nil
	case *arrow.Time64Type:
		if t.Unit == arrow.Nanosecond {
			return p.annotated(column.KindLong, parquetfile.TimeNanos), nil
		}
		return p.annotated(column.KindLong, parquetfile.TimeMicros), nil
	case *arrow.Decimal128Type:
		return column.DecimalOf(int(t.Precision), int(t.Scale)), nil
	case *arrow.TimestampType:
		if t.Unit != arrow.Microsecond {
			break
		}
		if t.TimeZone == "" {
			return column.Of(column.KindTimestampNTZ), nil
		}
		return column.Of(column.KindTimestamp), nil
	case *arrow.ListType:
		elem, err := p.typeOf(t.Elem())
		return &column.Type{Kind: column.KindList, Elem: elem, ContainsNull: t.ElemField().Nullable}, err
	case *arrow.MapType:
		key, keyErr := p.typeOf(t.KeyType())
		value, err := p.typeOf(t.ItemType())
		m := &column.Type{Kind: column.KindMap, Key: key, Elem: value, ContainsNull: t.ItemField().Nullable}
		return m, cmp.Or(keyErr, err)
	case *arrow.StructType:
		if t.NumFields() > 0 {
			fields, err := p.fields(t.Fields()...)
			return column.StructOf(fields...), err
		}
	}
	return nil, fmt.Errorf("the type %s cannot be written as Parquet: cast it to another", t)
}

func (p *parquetFile) annotated(kind column.Kind, as parquetfile.Annotation) *column.Type {
	t := &column.Type{Kind: kind}
	p.annotations[t] = as
	return t
}
