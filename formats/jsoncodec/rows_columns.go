package jsoncodec

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/record"
)

// A ColumnReader converts batches with any columns to a schema. It follows the rules by which a RowReader would read
// their rows as JSON objects, but a column that has the wanted type already is shared and not copied.
//
// It is not safe for concurrent use.
type ColumnReader struct {
	rows *RowReader
	json rowJSON
	text []byte

	// The plan for batches of the schema from.
	from   *column.Schema
	source []int // by wanted column: its index in from, or -1
	order  []int // the wanted columns, in the order in which a RowReader would meet them
	others []int // the columns of from that are not wanted
	byRow  bool  // the columns cannot be converted one by one

	errs []error // by row of the current batch; nil while all fit
}

// A BadRow is a row that does not fit the schema.
type BadRow struct {
	Row  int
	Text string // the row as JSON
	Err  error
}

// NewColumnReader is like NewRowReader.
func NewColumnReader(schema *column.Schema, spare []bool) *ColumnReader {
	return &ColumnReader{rows: NewRowReader(schema, spare)}
}

func (x *ColumnReader) plan(from *column.Schema) {
	if x.from == from {
		return
	}
	wanted := x.rows.schema.Fields
	x.from, x.source, x.order, x.others, x.byRow = from, make([]int, len(wanted)), nil, nil, x.rows.whole
	names := make([]string, len(wanted))
	for k, f := range wanted {
		x.source[k], names[k] = -1, f.Name
	}
	var unmatched []int
	for i, f := range from.Fields {
		if k := slices.Index(names, f.Name); k >= 0 && k != x.rows.rest {
			x.source[k], x.order = i, append(x.order, k)
		} else {
			unmatched = append(unmatched, i)
		}
	}
	exact, similar := len(x.order), cell.NamesOf(wanted)
	for _, i := range unmatched {
		switch k := similar.Like([]byte(from.Fields[i].Name)); {
		case slices.Contains(x.order[exact:], k):
			x.byRow = true // the RowReader refuses the ambiguity
		case k < 0 || k == x.rows.rest || x.source[k] >= 0:
			x.others = append(x.others, i)
		default:
			x.source[k], x.order = i, append(x.order, k)
		}
	}
	for k := range wanted {
		if x.source[k] < 0 && k != x.rows.rest && (x.rows.spare == nil || !x.rows.spare[k]) {
			x.byRow = true // the RowReader says which field is missing
		}
	}
}

// Unchanged returns the column of a batch that is column k of the schema as it stands, or nil if there is none.
func (x *ColumnReader) Unchanged(in *column.Batch, k int) *column.Vector {
	x.plan(in.Schema)
	if x.byRow || x.source[k] < 0 {
		return nil
	}
	if v := in.Columns[x.source[k]]; !v.Type.IsVariant() && v.Type.Equal(x.rows.schema.Fields[k].Type) {
		return v
	}
	return nil
}

// Read returns the rows of a batch that fit the schema, and the others. It fails if a value that has to become JSON,
// as those in the column record.Rest do, cannot.
func (x *ColumnReader) Read(in *column.Batch) (out *column.Batch, bad []BadRow, err error) {
	if x.plan(in.Schema); x.byRow {
		return x.readRows(in)
	}
	x.errs = nil
	wanted := x.rows.schema
	out = &column.Batch{Schema: wanted, Len: in.Len, Columns: make([]*column.Vector, len(wanted.Fields))}
	for _, k := range x.order {
		if out.Columns[k], err = x.convert(in, k); err != nil {
			return nil, nil, fmt.Errorf("field %s: %w", wanted.Fields[k].Name, err)
		}
	}
	for k, f := range wanted.Fields {
		switch {
		case k == x.rows.rest:
			if out.Columns[k], err = x.rest(in); err != nil {
				return nil, nil, err
			}
		case x.source[k] < 0:
			out.Columns[k] = column.NewVector(f.Type)
			out.Columns[k].AppendNulls(in.Len)
		}
	}
	if x.errs == nil {
		return out, nil, nil
	}
	var good []int32
	for i, why := range x.errs {
		if why == nil {
			good = append(good, int32(i))
		} else if x.encode(in, i) == nil {
			bad = append(bad, BadRow{i, string(x.text), why})
		} else {
			bad = append(bad, BadRow{i, record.Row{Batch: in, At: int32(i)}.String(), why})
		}
	}
	kept := column.NewBatch(wanted)
	kept.Gather(out, good)
	return kept, bad, nil
}

// encode puts a row into x.text, as JSON.
func (x *ColumnReader) encode(in *column.Batch, i int) (err error) {
	row := record.Row{Batch: in, At: int32(i)}
	x.text, err = x.json.Append(x.text[:0], unsafe.Pointer(&row))
	return err
}

func (x *ColumnReader) readRows(in *column.Batch) (out *column.Batch, bad []BadRow, err error) {
	out = column.NewBatch(x.rows.schema)
	for i := range in.Len {
		if err := x.encode(in, i); err != nil {
			return nil, nil, err
		}
		if why := x.rows.Read(x.text, out); why != nil {
			bad = append(bad, BadRow{i, string(x.text), why})
		}
	}
	return out, bad, nil
}

// convert returns column k of the schema. It has a null in the place of a value that does not fit.
func (x *ColumnReader) convert(in *column.Batch, k int) (*column.Vector, error) {
	f, from := x.rows.schema.Fields[k], in.Columns[x.source[k]]
	if x.Unchanged(in, k) != nil && (f.Nullable || !slices.Contains(from.Valid, false)) {
		return from, nil
	}
	to, same := column.NewVector(f.Type), x.Unchanged(in, k) != nil
	variant, kind := f.Type.IsVariant(), from.Type.Kind
	// A float keeps its decimal digits, which only its text has.
	widens := f.Type.Primitive() && kind != column.KindFloat && column.Widens(from.Type, f.Type)
	for i := range in.Len {
		switch present := !from.Null(i); {
		case present && same:
			to.AppendFrom(from, i)
		case present && kind == column.KindInteger && f.Type.Kind == column.KindLong:
			to.AppendLong(int64(from.Ints[i]))
		case present && widens && to.AppendScalar(column.ScalarAt(from, i)):
		case present && variant && kind == column.KindLong:
			to.AppendVariantInt(from.Longs[i])
		case present && variant && kind == column.KindString && utf8.Valid(from.Bytes(i)):
			to.AppendVariantText(from.Bytes(i))
		default:
			if err := x.cast(from, i, f, to); err != nil {
				return nil, err
			}
		}
	}
	return to, nil
}

// cast appends one value by way of its JSON text.
func (x *ColumnReader) cast(from *column.Vector, i int, f column.Field, to *column.Vector) error {
	w := jsonWriter{b: x.text[:0]}
	if err := w.cell(from, i); err != nil {
		return err
	}
	x.text = w.b
	path, err := x.rows.ReadField(x.text, &f, to)
	if err == nil {
		return nil
	}
	to.Truncate(i)
	to.AppendNull()
	if x.errs == nil {
		x.errs = make([]error, from.Len)
	}
	x.errs[i] = cmp.Or(x.errs[i], fmt.Errorf("field %s%s: %w", f.Name, path, err))
	return nil
}

// ReadField appends one JSON value to a column. After an error the column must be truncated, and path is the place
// within the value, such as ".a".
func (x *RowReader) ReadField(value []byte, f *column.Field, to *column.Vector) (path string, err error) {
	r := &x.json
	r.Src, r.Depth, r.Path = value, 0, ""
	if x.value(0, f, to) < 0 {
		return r.Path, errors.New(r.Message)
	}
	return "", nil
}

// rest returns the column record.Rest: the columns that are not wanted, as members of a JSON object.
func (x *ColumnReader) rest(in *column.Batch) (*column.Vector, error) {
	keys := make([][]byte, len(x.others))
	for n, c := range x.others {
		if n > 0 {
			keys[n] = []byte{','}
		}
		keys[n] = append(AppendString(keys[n], in.Schema.Fields[c].Name), ':')
	}
	to, w := column.NewVector(x.rows.schema.Fields[x.rows.rest].Type), jsonWriter{b: x.text}
	for i := range in.Len {
		w.b = w.b[:0]
		for n, c := range x.others {
			w.b = append(w.b, keys[n]...)
			if err := w.cell(in.Columns[c], i); err != nil {
				return nil, fmt.Errorf("field %s: %w", in.Schema.Fields[c].Name, err)
			}
		}
		if err := AppendMembers(to, w.b); err != nil {
			return nil, err
		}
	}
	x.text = w.b
	return to, nil
}
