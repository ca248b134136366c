package external

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/textfile"
)

// Avro files are decoded into temporary Parquet files, which DuckDB queries.

const (
	avroBatchRows  = 8192
	avroBatchBytes = 4 << 20
)

// withAvroFile calls read with a file and the records that it can have. A file without bytes has none.
func withAvroFile(path, readerSchema string, read func(*avro.File, []*avro.Type) error) error {
	in, err := textfile.Open(path, "", true)
	if err != nil {
		return err
	}
	defer in.Close()
	file := avro.NewFile(in, readerSchema)
	switch schema, err := file.Schema(); {
	case errors.Is(err, io.EOF):
		return read(file, nil)
	case err != nil:
		return err
	default:
		return read(file, slices.DeleteFunc(slices.Clone(schema.Types()), func(t *avro.Type) bool {
			return len(t.Parsed().Names) == 0
		}))
	}
}

var errNoRecords = errors.New("the Avro values are not records with fields, so they are not rows")

// decodeAvro yields the rows of a file. Their variants are JSON text. The zone is that of local times, or nil for UTC.
func decodeAvro(
	ctx context.Context, file *avro.File, fields []column.Field, zone *time.Location, yield func(*column.Batch) bool,
) error {
	schema, optional := column.NewSchema(fields...), slices.Repeat([]bool{true}, len(fields))
	converter := jsoncodec.NewRowReader(schema, optional)
	reader, b, size := avro.NewReader(schema, optional, converter), column.NewBatch(schema), 0
	converter.Values.Zone, reader.Zoned = zone, zone != nil
	for n := 1; ctx.Err() == nil; n++ {
		value, err := file.Next()
		ended := errors.Is(err, io.EOF)
		if err == nil {
			err, size = reader.Read(value, b), size+len(value.Data)
		}
		if err != nil && !ended {
			return fmt.Errorf("record %d: %w", n, err)
		}
		if !ended && b.Len < avroBatchRows && size < avroBatchBytes {
			continue
		}
		rows, err := variantsAsText(&column.Vector{Type: schema.Struct(), Len: b.Len, Children: b.Columns})
		if err != nil || b.Len == 0 {
			return err
		}
		if !yield(&column.Batch{Schema: column.NewSchema(rows.Type.Fields...), Len: b.Len, Columns: rows.Children}) {
			return nil
		}
		b, size = column.NewBatch(schema), 0
	}
	return ctx.Err()
}

// withTextVariants returns a type that has strings in place of variants.
func withTextVariants(t *column.Type) *column.Type {
	switch {
	case t == nil || t.Primitive():
		return t
	case t.IsVariant():
		return stringType
	}
	out := *t
	out.Elem, out.Fields = withTextVariants(t.Elem), slices.Clone(t.Fields)
	for i, f := range t.Fields {
		out.Fields[i].Type = withTextVariants(f.Type)
	}
	return &out
}

// variantsAsText converts a vector to withTextVariants. It may change the vector.
func variantsAsText(v *column.Vector) (_ *column.Vector, err error) {
	if !v.Type.IsVariant() {
		v.Type = withTextVariants(v.Type)
		for i := 0; i < len(v.Children) && err == nil; i++ {
			v.Children[i], err = variantsAsText(v.Children[i])
		}
		return v, err
	}
	texts := column.NewVector(stringType)
	for i := 0; i < v.Len && err == nil; i++ {
		if v.Null(i) {
			texts.AppendNull()
			continue
		}
		var value column.Variant
		value, _, err = v.VariantAt(i)
		texts.AppendString(value.String())
	}
	return texts, err
}

// planAvro plans the format avro. Unless columns are declared, the rows have the fields of all files.
func (src *FileSource) planAvro(p *textPlan, files []textFile, partitions []column.Field) error {
	readerSchema, found := src.options["avroschema"], column.StructOf()
	for _, f := range files {
		err := withAvroFile(f.local, readerSchema, func(_ *avro.File, records []*avro.Type) error {
			for _, t := range records {
				found = combined(found, t.Column(), true)
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("%s: %w", f.location, err)
		}
	}
	if len(found.Fields) == 0 {
		return errNoRecords
	}
	fields := combined(found, column.StructOf(src.Target...), false).Fields
	if src.Columns != nil {
		fields = src.Columns
	}
	fields = without(fields, partitions)
	p.fields = withTextVariants(column.StructOf(fields...)).Fields
	p.binary = func(ctx context.Context, path string, yield func(*column.Batch) bool) error {
		return withAvroFile(path, readerSchema, func(file *avro.File, _ []*avro.Type) error {
			return decodeAvro(ctx, file, fields, p.rules.Zone, yield)
		})
	}
	return nil
}

// combined returns the type that values of a are read as. With merge, it also holds the values of b, which is another
// version of the schema. Otherwise b is that of a table, whose types replace those of the same fields.
func combined(a, b *column.Type, merge bool) *column.Type {
	promotions := []column.Kind{column.KindInteger, column.KindLong, column.KindFloat, column.KindDouble}
	from, to := slices.Index(promotions, a.Kind), slices.Index(promotions, b.Kind)
	switch {
	case b.IsVariant() && !merge, a.IsVariant() && merge:
		return a
	case a.Kind == b.Kind && !a.Primitive() && !a.IsVariant() && !b.IsVariant():
	case !merge, b.Kind == column.KindStruct, column.Widens(a, b):
		return b
	case from >= 0 && to >= 0 && !column.Widens(b, a):
		return column.Of(column.KindDouble)
	case a.Kind == column.KindString && b.Kind == column.KindBinary:
		return b
	default: // a value of b that does not fit is an error
		return a
	}
	out := *a
	if a.Elem != nil {
		out.Elem = combined(a.Elem, b.Elem, merge)
	}
	out.Fields = slices.Clone(a.Fields)
	for _, f := range b.Fields {
		if i := column.FieldIndex(out.Fields, f.Name); i >= 0 {
			out.Fields[i].Type = combined(out.Fields[i].Type, f.Type, merge)
		} else if merge {
			out.Fields = append(out.Fields, f)
		}
	}
	return &out
}
