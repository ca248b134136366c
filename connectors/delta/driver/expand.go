package driver

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/infer"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/formats/rowtype"
)

// rescuedColumn holds the fields of a row that have no column or do not fit theirs, as a JSON object.
const rescuedColumn = "_rescued"

const wideningProperty = "delta.enableTypeWidening"

// The values of the option new_fields.
const (
	rejectFields = "reject"
	rescueFields = "rescue"
	addFields    = "columns"
)

// An expansion says which columns of a sink's rows hold undeclared fields, which go to the table's columns by name.
type expansion struct {
	Untyped []string `json:"untyped,omitempty"` // variant columns, each of which is one field
	Ignored []string `json:"ignored,omitempty"` // fields that are not stored

	object string // a column that holds a JSON object, beside record.Rest
	limit  int    // of the table's columns; 0 if none are added
}

func takesNewFields(v spec.Values) bool {
	return v.Has("new_fields") && v.Text("new_fields") != rejectFields
}

func declareExpansion(out *spec.Output) {
	v := out.Values
	if v.Has("max_columns") && v.Text("new_fields") != addFields {
		out.Fail("max_columns", "max_columns needs new_fields: columns")
	}
	if !takesNewFields(v) {
		if v.Has("expand") {
			out.Fail("expand", "expand needs new_fields: columns, or new_fields: rescue")
		}
		return
	}
	x := &expansion{object: v.Text("expand")}
	var declared []string
	for _, in := range out.Sources {
		for _, f := range in.Fields {
			declared = append(declared, f.Name)
		}
		for _, m := range in.Metadata {
			declared = append(declared, m.Column)
		}
		if out.Changes {
			x.Ignored = append(x.Ignored, in.ChangeFields...)
		}
	}
	for _, f := range out.Schema.Fields {
		if f.Type.IsVariant() && !x.holdsFields(f.Name) && !column.ContainsFold(declared, f.Name) {
			x.Untyped = append(x.Untyped, f.Name)
		}
	}
	for _, ref := range out.Sink.Columns(v) {
		if ref.Option != "expand" && x.holdsFields(ref.Column) {
			out.Fail(ref.Option, "%s needs the type of %s: declare it at the source, such as fields: {%[2]s: string}", ref.Option, ref.Column)
		}
	}
	_, err := x.typed(rowtype.RowColumns(out.Schema))
	out.Check("new_fields", err)
	text, err := json.Marshal(x)
	out.Check("", err)
	out.Options["expansion"] = string(text)
}

func (x *expansion) holdsFields(name string) bool {
	return name == record.Rest || strings.EqualFold(name, x.object) || column.ContainsFold(x.Untyped, name)
}

// typed returns the columns that the table has from the start: those of the rows that hold no fields, and rescuedColumn.
func (x *expansion) typed(cols []rowtype.Column) ([]rowtype.Column, error) {
	if x.object != "" {
		if c := columnFor(cols, x.object); c == nil || rowtype.TableType(c).Kind != deltalake.KindString && !rowtype.TableType(c).IsVariant() {
			return nil, fmt.Errorf("expand names %q, which must be a string or variant column of the rows", x.object)
		}
	}
	fields := slices.DeleteFunc(rowtype.TableSchema(cols).Fields, func(f deltalake.Field) bool { return x.holdsFields(f.Name) })
	if column.FieldIndex(fields, rescuedColumn) >= 0 {
		return nil, fmt.Errorf("the rows have a column %s, which new_fields needs for values that do not fit: rename it", rescuedColumn)
	}
	return rowtype.RowColumns(column.NewSchema(append(fields, deltalake.Col(rescuedColumn, deltalake.Of(deltalake.KindString)))...)), nil
}

// An expander makes rows with the columns that a table has at one version.
type expander struct {
	*expansion
	snap   *deltalake.Snapshot
	schema *deltalake.Schema // the typed columns, and then the table's other ones
	typed  int
	reader *infer.Reader
	text   []byte
}

func newExpander(x *expansion, typed []rowtype.Column, snap *deltalake.Snapshot) *expander {
	e := &expander{expansion: x, snap: snap, schema: rowtype.TableSchema(typed), typed: len(typed)}
	reserved := []string{record.Rest}
	for _, f := range snap.Schema().Fields {
		if columnFor(typed, f.Name) != nil || makes(&f) || f.Type.IsVoid() {
			reserved = append(reserved, f.Name)
		} else {
			e.schema.Fields = append(e.schema.Fields, deltalake.Col(f.Name, f.Type))
		}
	}
	e.reader = infer.NewReader(e.schema.Fields[e.typed:], reserved, x.limit-infer.Count(snap.Schema().Struct()))
	e.reader.Widens = x.limit > 0 && strings.EqualFold(snap.Metadata().Configuration[wideningProperty], "true")
	return e
}

// expand converts a batch. rows has the envelopes of its rows. If the sink adds columns, the result ends before the
// first row that has an infer.Reader.Err.
func (e *expander) expand(in *deltalake.Batch, rows []record.Row) (*deltalake.Batch, error) {
	out := deltalake.NewBatch(e.schema)
	out.Len = in.Len
	var holders []int
	for i, f := range in.Schema.Fields {
		if e.holdsFields(f.Name) {
			holders = append(holders, i)
		} else {
			out.Columns[i-len(holders)] = in.Columns[i]
		}
	}
	for i, row := range rows {
		var types []byte
		if row.Envelope != nil {
			types = row.Envelope.Types
		}
		if err := e.reader.Begin(out.Columns[e.typed:], i, types); err != nil {
			return nil, err
		}
		for _, k := range holders {
			if err := e.read(in.Schema.Fields[k].Name, in.Columns[k], i); err != nil {
				return nil, err
			}
		}
		if rescued := e.reader.End(); rescued != nil {
			out.Columns[e.typed-1].AppendBytes(rescued)
		} else {
			out.Columns[e.typed-1].AppendNull()
		}
		if e.limit > 0 && e.reader.Err() != nil {
			return out.Slice(0, i), nil
		}
	}
	return out, nil
}

// read passes the fields in row i of a column to the reader.
func (e *expander) read(name string, v *deltalake.Vector, i int) error {
	if v.Null(i) {
		return nil
	}
	var text []byte
	switch {
	case v.Type.IsVariant():
		value, _, err := v.VariantAt(i)
		if err == nil {
			text, err = value.MarshalJSON()
		}
		if err != nil {
			return fmt.Errorf("column %s: %w", name, err)
		}
	case name == record.Rest:
		e.text = append(append(append(e.text[:0], '{'), v.Bytes(i)...), '}')
		return jsoncodec.EachMember(e.text, e.field)
	default:
		text = v.Bytes(i)
	}
	switch {
	case slices.Contains(e.Untyped, name):
		e.field(name, text)
	case jsoncodec.EachMember(text, func(string, []byte) {}) == nil:
		return jsoncodec.EachMember(text, e.field)
	case v.Type.IsVariant():
		e.reader.Rescue(name, text)
	default:
		e.reader.Rescue(name, jsoncodec.AppendString(nil, string(text)))
	}
	return nil
}

func (e *expander) field(name string, value []byte) {
	if !slices.Contains(e.Ignored, name) {
		e.reader.Field(name, value)
	}
}
