package external

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

const (
	overwriteModeOption = "partitionoverwritemode"
	textWriteOptions    = "compression dateFormat timestampFormat timestampNTZFormat timeZone encoding lineSep "
)

// writeOptions has the formats that can be written, and their options.
var writeOptions = map[string]string{
	"parquet": "compression",
	"text":    "compression lineSep",
	"json":    textWriteOptions + "ignoreNullFields",
	"csv": textWriteOptions + "header sep delimiter quote escape quoteAll escapeQuotes nullValue emptyValue " +
		"ignoreLeadingWhiteSpace ignoreTrailingWhiteSpace",
}

// otherOptions are those that do not affect the bytes of a new file.
var otherOptions = []string{
	"path", "serialization.format", "inferschema", "mergeschema", "multiline", "mode", overwriteModeOption,
}

var parquetCodecs = map[string]deltalake.Compression{
	"": deltalake.Snappy, "snappy": deltalake.Snappy, "zstd": deltalake.Zstd,
	"none": deltalake.Uncompressed, "uncompressed": deltalake.Uncompressed,
}

// IsWritable reports whether tables can be written in a file format. A folder can also have text.
func IsWritable(format string) bool {
	return writeOptions[strings.ToLower(format)] != "" && !strings.EqualFold(format, "text")
}

type batches = iter.Seq2[*deltalake.Batch, error]

// An encoder writes data files as Spark does. A line of text is the value of to_csv or to_json for its row.
type encoder struct {
	format, compression string
	schema              *deltalake.Schema
	lines               lineFunc // nil for Parquet
	lineEnd             string
	header              string // with its line end
	nullLine            string // for a row of one null, because readers skip an empty line
}

type lineFunc func(*deltalake.Batch) (*deltalake.Vector, error)

// newEncoder checks that some columns can be written with a format and its options.
func (e *Reader) newEncoder(format string, options map[string]string, fields []deltalake.Field) (*encoder, error) {
	if writeOptions[format] == "" {
		return nil, fmt.Errorf("weir sql does not write the format %s: use PARQUET, CSV or JSON", format)
	}
	c := &encoder{format: format, lineEnd: "\n", schema: deltalake.NewSchema(fields...)}
	known, given := strings.Fields(writeOptions[format]), map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		switch key := strings.ToLower(name); {
		case key == "compression", key == "codec":
			c.compression = strings.ToLower(options[name])
		case key == "linesep" && format != "parquet":
			c.lineEnd = cmp.Or(options[name], c.lineEnd)
		case column.ContainsFold(known, key):
			given[key] = options[name]
		case !slices.Contains(otherOptions, key):
			return nil, fmt.Errorf("the option %s is not supported for writing %s, which has these: %s",
				name, format, strings.Join(known, ", "))
		}
	}
	if _, ok := parquetCodecs[c.compression]; ok && format == "parquet" {
		return c, nil
	}
	if format == "parquet" || !slices.Contains([]string{"", "none", "uncompressed", "gzip"}, c.compression) {
		return nil, fmt.Errorf("the compression %s is not supported: use snappy or zstd for Parquet, gzip for text, or none",
			c.compression)
	}
	if format == "text" {
		if !isOneString(fields) {
			return nil, errNotOneString
		}
		c.lines = func(b *deltalake.Batch) (*deltalake.Vector, error) { return b.Columns[0], nil }
		return c, nil
	}
	return c, c.prepareText(dialect.Scope{Dialect: dialect.Spark, Settings: e.printer.Settings}, given)
}

func (c *encoder) prepareText(scope dialect.Scope, options map[string]string) (err error) {
	header := &deltalake.Batch{Schema: deltalake.NewSchema(), Len: 1}
	for _, f := range c.schema.Fields {
		if c.format == "csv" && !isParsed(f.Type) {
			return &FileError{"UNSUPPORTED_DATA_TYPE_FOR_DATASOURCE", fmt.Sprintf(
				"CSV cannot hold the column %s of type %s: make it a string, or use JSON or PARQUET", f.Name, f.Type)}
		}
		name := column.NewVector(stringType)
		name.AppendString(f.Name)
		header.Columns = append(header.Columns, name)
		header.Schema.Fields = append(header.Schema.Fields, deltalake.Col(f.Name, stringType))
	}
	c.nullLine = strings.Repeat(cmp.Or(options["quote"], `"`), 2)
	c.lines, err = compileLines(scope, c.format, options, c.schema)
	if err != nil || !strings.EqualFold(options["header"], "true") {
		return err
	}
	lines, err := compileLines(scope, c.format, options, header.Schema)
	if err != nil {
		return err
	}
	line, err := lines(header)
	if err == nil {
		c.header = line.StringAt(0) + c.lineEnd
	}
	return err
}

// compileLines compiles to_FORMAT(record, map(OPTIONS)).
func compileLines(scope dialect.Scope, format string, options map[string]string, of *column.Schema) (lineFunc, error) {
	record := deltalake.Col("record", deltalake.StructOf(of.Fields...))
	in := deltalake.NewSchema(record)
	args := []syntax.Expr{&syntax.Column{Name: syntax.NewName(record.Name)}}
	var pairs []syntax.Expr
	for _, name := range slices.Sorted(maps.Keys(options)) {
		pairs = append(pairs, sqltext.StringNode(name), sqltext.StringNode(options[name]))
	}
	if pairs != nil {
		args = append(args, &syntax.Call{Name: syntax.NewName("map"), Args: pairs})
	}
	bound, err := scope.Expr(&syntax.Call{Name: syntax.NewName("to_" + format), Args: args}, in)
	if err != nil {
		return nil, fmt.Errorf("the rows cannot be written as %s: %s", format, sqltext.WithoutPosition(err))
	}
	program, err := bound.Compile(in, expr.ANSI)
	return func(b *deltalake.Batch) (*deltalake.Vector, error) {
		records := []*deltalake.Vector{{Type: record.Type, Len: b.Len, Children: b.Columns}}
		return program.Column(&deltalake.Batch{Schema: in, Len: b.Len, Columns: records}, stringType, record.Name)
	}, err
}

func (c *encoder) extension() string {
	extension := "." + strings.Replace(c.format, "text", "txt", 1)
	if c.compression == "gzip" {
		return extension + ".gz"
	}
	return extension
}

// encode writes one file.
func (c *encoder) encode(w io.Writer, rows batches) error {
	switch {
	case c.lines == nil:
		_, err := deltalake.WriteParquetWith(w, c.schema, rows, parquetCodecs[c.compression])
		return err
	case c.compression == "gzip":
		z := gzip.NewWriter(w)
		return cmp.Or(c.encodeText(z, rows), z.Close())
	}
	return c.encodeText(w, rows)
}

func (c *encoder) encodeText(to io.Writer, rows batches) error {
	w := bufio.NewWriter(to) // It keeps its first error.
	w.WriteString(c.header)
	for b, err := range rows {
		if err != nil {
			return err
		}
		lines, err := c.lines(b)
		if err != nil {
			return err
		}
		for i := range b.Len {
			if lines.Null(i) {
				w.WriteString(c.nullLine)
			} else {
				w.Write(lines.Bytes(i))
			}
			if _, err := w.WriteString(c.lineEnd); err != nil {
				return err
			}
		}
	}
	return w.Flush()
}
