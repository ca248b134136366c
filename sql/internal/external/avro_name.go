package external

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// Avro returns a query for the Avro files that a pattern names. It replaces the copies of an earlier call with the
// same number.
func (e *Reader) Avro(ctx context.Context, pattern string, number int) (string, error) {
	if e.db.Confined {
		return "", errors.New("this server keeps to the lake and reads no files")
	}
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		return "", fmt.Errorf("there is no file %s", pattern)
	}
	var parts []string
	for i, name := range files {
		if err := e.lake.MayUseFiles(ctx, name, catalog.Select); err != nil {
			return "", err
		}
		if !e.db.Reaches(name) {
			return "", duck.NotAllowed(name)
		}
		text, err := e.avroFile(ctx, name, fmt.Sprintf("avro-%d-%d.parquet", number, i))
		if err != nil {
			return "", fmt.Errorf("%s: %w", name, err)
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, " UNION ALL BY NAME "), nil
}

func (e *Reader) avroFile(ctx context.Context, name, to string) (query string, err error) {
	to = filepath.Join(e.db.Temp, to)
	err = withAvroFile(name, "", func(file *avro.File, records []*avro.Type) error {
		if len(records) != 1 {
			return errNoRecords
		}
		read, shown := duckTypeOf(records[0].Parsed(), records[0].Column())
		var items []string
		for _, f := range read.Fields {
			items = append(items, sqltext.Ident(f.Name)+" := "+sqltext.Ident(f.Name))
		}
		query = fmt.Sprintf("SELECT r.* FROM (SELECT CAST(struct_pack(%s) AS %s) AS r FROM %s)",
			strings.Join(items, ", "), shown, sqltext.ReadParquet(to))
		return writeFile(to, func(w io.Writer) error {
			return duck.ExportBytes(w, read.Fields, func(yield func(*column.Batch, error) bool) {
				err := decodeAvro(ctx, file, read.Fields, nil, func(b *column.Batch) bool { return yield(b, nil) })
				if err != nil {
					yield(nil, err)
				}
			})
		})
	})
	return query, err
}

// duckTypes has the types that the columns of a bare file name have, by Avro's type and logical type.
var duckTypes = map[string]string{
	"boolean": "BOOLEAN", "int": "INTEGER", "long": "BIGINT", "float": "FLOAT", "double": "DOUBLE", "null": "JSON",
	"string": "VARCHAR", "enum": "VARCHAR", "bytes": "BLOB", "fixed": "BLOB", "string.uuid": "UUID", "int.date": "DATE",
	"int.time-millis": "TIME", "long.time-micros": "TIME",
	"long.timestamp-millis": "TIMESTAMPTZ", "long.timestamp-micros": "TIMESTAMPTZ",
}

// encodings has the columns for the logical types that duckTypes lacks.
var encodings = map[string]column.Kind{"INTEGER": column.KindInteger, "BIGINT": column.KindLong, "BLOB": column.KindBinary}

// duckTypeOf returns the type that values are decoded into, and DuckDB's. own is the result of avro.Type.Column.
func duckTypeOf(t *codec.AvroType, own *column.Type) (read *column.Type, shown string) {
	children := slices.DeleteFunc(slices.Clone(t.Children), func(c *codec.AvroType) bool { return c.Kind == "null" })
	name, _ := t.Attributes["logicalType"].(string)
	switch {
	case t.Kind == "union" && len(children) == 1:
		return duckTypeOf(children[0], own)
	case t.Kind == "union" || own.IsVariant():
		return avro.TaggedJSON, "JSON"
	case t.Kind == "array":
		read, shown = duckTypeOf(t.Children[0], own.Elem)
		return column.ListOf(read), shown + "[]"
	case t.Kind == "map":
		read, shown = duckTypeOf(t.Children[0], own.Elem)
		return column.MapOf(stringType, read), "MAP(VARCHAR, " + shown + ")"
	case t.Kind == "record":
		fields, members := slices.Clone(own.Fields), make([]string, len(own.Fields))
		for i, f := range fields {
			fields[i].Type, shown = duckTypeOf(t.Children[i], f.Type)
			members[i] = sqltext.Ident(f.Name) + " " + shown
		}
		return column.StructOf(fields...), "STRUCT(" + strings.Join(members, ", ") + ")"
	case own.Kind == column.KindDecimal:
		return own, own.String()
	}
	shown = cmp.Or(duckTypes[t.Kind+"."+name], duckTypes[t.Kind])
	if kind, encoded := encodings[shown]; encoded && name != "decimal" {
		return column.Of(kind), shown
	}
	return own, shown
}
