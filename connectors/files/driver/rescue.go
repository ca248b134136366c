package driver

// The option rescued_column keeps what does not fit the declared fields, as a JSON object in one more field.

import (
	"errors"
	"fmt"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/csvcodec"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/stream/spi"
)

const rescuedOption = "rescued_column"

func checkRescued(in *spec.Input, format string) {
	name := in.Values.Text(rescuedOption)
	switch i := column.FieldIndex(in.Fields, name); {
	case name == "":
	case format != "" && format != "json" && format != "csv":
		in.Fail(rescuedOption, "%s belongs to format: json or csv", rescuedOption)
	case i < 0 || in.Fields[i].Type.Kind != column.KindString || !in.Fields[i].Nullable:
		in.Fail(rescuedOption, "declare %s as a string that may be null", name)
	}
}

// rescueIn prepares the reader for the option.
func (r *reader) rescueIn(name string) error {
	decoding, err := spec.DecodingOf(r.env)
	switch {
	case name == "" || err != nil:
	case r.columns != nil && r.columns.format == nil:
		r.columns.rescued = name
	case decoding.JSON && r.csv == nil:
		r.rescuer = newJSONRescuer(name, decoding.Fields)
	default:
		err = fmt.Errorf("%s: %s needs JSON, or CSV with the connector files", sourceWho, rescuedOption)
	}
	return err
}

// A jsonRescuer rewrites the objects that do not fit some fields. It looks at all fields, so its result does not depend
// on which of them a job reads.
type jsonRescuer struct {
	column          string
	strict, lenient *jsoncodec.RowReader // the first also refuses unknown fields, at any depth
	scratch         *column.Batch
}

var errUnknownField = errors.New("the field is not declared")

func newJSONRescuer(name string, fields []column.Field) *jsonRescuer {
	schema := new(column.Schema)
	for _, f := range fields {
		schema.Fields = append(schema.Fields, column.Col(f.Name, f.Type))
	}
	reader := func() *jsoncodec.RowReader {
		x := jsoncodec.NewRowReader(schema, slices.Repeat([]bool{true}, len(fields)))
		x.ObjectsAsText = true
		return x
	}
	r := &jsonRescuer{column: name, strict: reader(), lenient: reader(), scratch: column.NewBatch(schema)}
	r.strict.Unknown = func(string, []column.Field) error { return errUnknownField }
	return r
}

func (r *jsonRescuer) fits(x *jsoncodec.RowReader, object []byte) bool {
	r.scratch.Reset()
	return x.Read(object, r.scratch) == nil
}

// rewrite returns a record as it is if it fits or is no object. A struct with an unknown field is kept and rescued.
func (r *jsonRescuer) rewrite(record []byte) []byte {
	if r.fits(r.strict, record) {
		return record
	}
	kept, rescued := []byte{'{'}, []byte{'{'}
	err := jsoncodec.EachMember(record, func(name string, value []byte) {
		alone := slices.Concat(jsoncodec.AppendName([]byte{'{'}, name), value, []byte{'}'})
		if string(value) != "null" && (name == r.column || !r.fits(r.strict, alone)) {
			rescued = append(jsoncodec.AppendName(rescued, name), value...)
		}
		if name != r.column && r.fits(r.lenient, alone) {
			kept = append(jsoncodec.AppendName(kept, name), value...)
		}
	})
	if err != nil || len(rescued) == 1 {
		return record
	}
	return append(jsoncodec.AppendString(jsoncodec.AppendName(kept, r.column), string(rescued)+"}"), '}')
}

// A csvRescuer is the cellReader of a file whose unknown and unreadable cells are rescued.
type csvRescuer struct {
	columnReader
	index      []int // by cell: its column, or -1
	unreadable []int // the columns of the current record
	scratch    []byte
}

// cellName returns the name of a cell in the header, or Spark's name for one that has none.
func cellName(form *textfile.Form, i int) string {
	if i < len(form.Header) && form.Header[i] != "" {
		return form.Header[i]
	}
	return fmt.Sprint("_c", i)
}

func (c *csvColumns) rescuerFor(form *textfile.Form) *csvRescuer {
	r := &csvRescuer{columnReader: columnReader{csvColumns: c, form: form}, index: slices.Clone(form.Index)}
	for i := 0; form.Index == nil && i < len(c.schema.Fields); i++ {
		r.index = append(r.index, i)
	}
	for i, at := range r.index {
		if byPosition := c.schema.Index(cellName(form, i)); at < 0 && !slices.Contains(r.index, byPosition) {
			r.index[i] = byPosition
		}
		if r.index[i] == c.schema.Index(c.rescued) {
			r.index[i] = -1
		}
	}
	rules := c.rules
	rules.BadCell = func(at int, _ error) { r.unreadable = append(r.unreadable, at) }
	r.decoder = csvcodec.NewDecoder(form, rules, c.schema, r.index)
	return r
}

func (r *csvRescuer) Decode(line []byte, p unsafe.Pointer, a *spi.Arena) (empty bool, err error) {
	r.unreadable = r.unreadable[:0]
	row := r.batch.Len
	empty, err = r.columnReader.Decode(line, p, a)
	if r.batch.Len == row || len(r.unreadable) == 0 && !slices.Contains(r.index, -1) {
		return empty, err
	}
	rescued := []byte{'{'}
	r.scratch = r.scratch[:0]
	for i, more := 0, true; more && i < len(r.index); i++ {
		var text []byte
		text, _, line, more, _ = r.form.Cell(line, &r.scratch) // the decoder has read these cells
		name := cellName(r.form, i)
		if at := r.index[i]; slices.Contains(r.unreadable, at) {
			name = r.schema.Fields[at].Name
		} else if at >= 0 || len(text) == 0 {
			continue
		}
		rescued = jsoncodec.AppendString(jsoncodec.AppendName(rescued, name), string(text))
	}
	if len(rescued) > 1 {
		v := r.batch.Column(r.rescued)
		v.Truncate(row)
		v.AppendBytes(append(rescued, '}'))
	}
	return false, nil
}
