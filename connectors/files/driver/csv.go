package driver

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/csvcodec"
	"github.com/weirstream/weir/formats/infer"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/formats/sqlformat"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/stream/spi"
)

// csvObjects is the content of CSV files without declared fields, whose records become JSON objects.
const csvObjects = "csv_objects"

var errNoHeader = errors.New("the file has no header yet")

// quotingOf returns the syntax for the options quote and escape, which may be empty.
func quotingOf(quote, escape string) (textfile.Syntax, error) {
	if quote == "" && escape == "" {
		return textfile.Syntax{}, nil
	}
	d, err := textfile.NewDialect(",", cmp.Or(quote, `"`), escape)
	return textfile.Syntax{Quote: d.Quote, Escape: d.Escape}, err
}

// csvRules returns the rules of flows with the option null_value.
func (r *reader) csvRules() csvcodec.Rules {
	rules := csvcodec.FlowRules()
	if r.cellRules.null != "" {
		rules.Nulls = append(rules.Nulls, r.cellRules.null)
	}
	return rules
}

// cellReader returns the reader of the records in a CSV file, or nil for another format.
func (v *visit) cellReader(form *textfile.Form) (cellReader, error) {
	switch {
	case v.columns != nil && v.columns.rescued != "":
		return v.columns.rescuerFor(form), nil
	case v.columns != nil:
		return v.columns.forFile(form), nil
	case v.asJSON.row != nil:
		return structJSON{v.csv.For(form), v.asJSON.row, v.asJSON.json}, nil
	case v.csv != nil:
		return v.csv.For(form), nil
	case v.content != csvObjects:
		return nil, nil
	case form.Header == nil, form.Unfinished && !v.final:
		return nil, errNoHeader
	}
	return v.cellRules.forFile(form, v.env.Value)
}

// csvColumns makes record.Rows of the CSV records of a flow or a SQL table. The rows of one Poll share a batch.
type csvColumns struct {
	schema *column.Schema
	format *record.Format // of a SQL table
	rules  csvcodec.Rules // of a flow
	count  func(metric string, n int64)

	rescued string    // see rescuedOption
	json    spi.Codec // of the rows, once dropsLine has needed it

	batch   *column.Batch
	origins []record.Origin // for the rows to come
}

// readColumns prepares the reader for the columns of a SQL table, or else for the declared ones.
func (r *reader) readColumns(d spec.Decoding, declared string) error {
	c := &csvColumns{schema: column.NewSchema(d.Fields...), format: d.CSV, rules: r.csvRules(), count: r.env.Count}
	r.columns, c.rules.Zone, c.rules.Base64 = c, sqlformat.Zone(d.Zone), true
	if d.CSV != nil {
		r.form = sqlformat.CSVOptions(d.CSV, r.form)
		r.form.AnyBytes, r.decodes = true, true
		return nil
	}
	if err := json.Unmarshal([]byte(declared), c.schema); err != nil {
		return fmt.Errorf("%s: option \"columns\": %w", sourceWho, err)
	}
	r.form.Cells, r.form.Columns, r.form.Of = true, textfile.ColumnsOf(c.schema.Fields), "the record"
	if r.env.Elem != typeRow {
		r.columns = nil
		return r.readStructJSON(c.schema.Fields)
	}
	for i, f := range c.schema.Fields {
		if !f.Type.Primitive() {
			return noCellType(f)
		}
		c.schema.Fields[i].Nullable = true // the next operator rejects a null, as a dead letter that can be replayed
	}
	return nil
}

func noCellType(f column.Field) error {
	return fmt.Errorf("%s: column %s is %s, which has no place in a CSV line", sourceWho, f.Name, f.Type)
}

// begin starts a batch for up to n rows, with as much room for text as the last one needed.
func (c *csvColumns) begin(n int) {
	last := c.batch
	c.batch, c.origins = column.NewBatch(c.schema), make([]record.Origin, n)
	for i, v := range c.batch.Columns {
		if v.Offsets == nil {
			v.Reserve(n)
		} else if last != nil {
			perRow := len(last.Columns[i].Data)/max(last.Len, 1) + 1
			v.Offsets, v.Data = slices.Grow(v.Offsets, n), make([]byte, 0, min(n*(perRow+perRow/8), chunkBytes))
		}
	}
}

// locate gives the row at p its origin.
func (c *csvColumns) locate(p unsafe.Pointer, path string, line int64) {
	from := &c.origins[0]
	from.Split, from.Offset = path, line
	(*record.Row)(p).From, c.origins = from, c.origins[1:]
}

// A columnReader is the cellReader of csvColumns.
type columnReader struct {
	*csvColumns
	form    *textfile.Form
	decoder *csvcodec.Decoder
}

func (c *csvColumns) forFile(form *textfile.Form) *columnReader {
	if c.format != nil {
		return &columnReader{c, form, sqlformat.NewCSVDecoder(c.format, form, c.schema)}
	}
	return &columnReader{c, form, csvcodec.NewDecoder(form, c.rules, c.schema, form.Index)}
}

func (c *columnReader) Decode(line []byte, p unsafe.Pointer, _ *spi.Arena) (empty bool, err error) {
	row, at := (*record.Row)(p), c.batch.Len
	switch err = c.decoder.Read(line, c.batch); {
	case c.batch.Len > at:
		row.Batch, row.At = c.batch, int32(at)
		return false, nil
	case c.format != nil && (err == nil || c.format.IgnoreErrors):
		c.count(spec.SkippedMetric, 1)
		return true, nil
	case c.format == nil && err != nil && c.withWideDecimals(line, row):
		return false, nil
	}
	return true, err
}

// withWideDecimals reads a record whose only fault is a decimal with too many digits. The next operator rejects the
// row, as a dead letter that can be replayed once the field is wider.
func (c *columnReader) withWideDecimals(line []byte, row *record.Row) bool {
	wide := column.NewSchema(slices.Clone(c.schema.Fields)...)
	for i, f := range wide.Fields {
		if f.Type.Kind == column.KindDecimal {
			wide.Fields[i].Type = column.DecimalOf(38, max(18, f.Type.Scale))
		}
	}
	row.Batch, row.At = column.NewBatch(wide), 0
	return csvcodec.NewDecoder(c.form, c.rules, wide, c.form.Index).Read(line, row.Batch) == nil
}

// letterText returns a record as its dead letter holds it. That of a SQL table can be replayed without its file.
func (r *rows) letterText(line []byte) []byte {
	if c, ok := r.cells.(*columnReader); ok && c.format != nil {
		if object, err := sqlformat.CSVObject(c.format, c.form, line); err == nil {
			return object
		}
	}
	return line
}

// cellRules are the options for CSV without declared fields.
type cellRules struct {
	trim, infer bool
	null        string
	names       []string // in place of those in the header
}

// An objectReader is the cellReader for csvObjects.
type objectReader struct {
	untyped *csvcodec.Untyped
	value   spi.Codec
	object  []byte
}

func (r cellRules) forFile(form *textfile.Form, value spi.Codec) (cellReader, error) {
	names := form.Untrimmed
	if len(r.names) > 0 {
		names = r.names
	} else if r.trim {
		names = form.Header
	}
	untyped, err := csvcodec.NewUntyped(form, csvcodec.UntypedRules(), csvcodec.WithoutPadding(names))
	if err != nil {
		return nil, fmt.Errorf("its header: %w: rename one, or set header_names", err)
	}
	untyped.Value = r.appendValue
	return &objectReader{untyped: untyped, value: value}, nil
}

func (r cellRules) appendValue(dst []byte, _ int, text []byte) ([]byte, error) {
	if r.trim {
		text = bytes.TrimFunc(text, func(c rune) bool { return c <= ' ' })
	}
	switch {
	case len(text) == 0 || string(text) == r.null:
		return append(dst, "null"...), nil
	case r.infer:
		return infer.AppendValue(dst, text), nil
	}
	return jsoncodec.AppendString(dst, string(text)), nil
}

func (o *objectReader) Decode(line []byte, p unsafe.Pointer, a *spi.Arena) (empty bool, err error) {
	o.object, err = o.untyped.Append(o.object[:0], line)
	if err != nil || len(o.object) == 0 {
		return true, err
	}
	return false, o.value.Decode(o.object, p, a)
}
