package avro

import (
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
)

// A Reader appends values to the columns of a batch. It compiles each type once, skips the fields without a column, and
// decodes the others in place. The column record.Rest, which is JSON by definition, takes the undeclared fields.
//
// Conversions that Avro does not define, such as from a string to a date, are those of JSON records. Only such a value
// passes through its text.
type Reader struct {
	// Zoned says that the JSON reader gives local times another zone than UTC. It must be set before the first Read.
	Zoned bool

	schema   *column.Schema
	optional []bool
	json     *jsoncodec.RowReader
	rest     int // the position of record.Rest, or -1

	plans map[*Type]*recordPlan // nil for a type that is read as JSON
	in    printer               // whose output is the row's undeclared fields, each after a comma
}

// NewReader returns a reader for batches of a schema. optional says by column whether a record may lack it, and is nil
// if none may. json is a reader with the same arguments.
func NewReader(schema *column.Schema, optional []bool, json *jsoncodec.RowReader) *Reader {
	plans := map[*Type]*recordPlan{}
	return &Reader{schema: schema, optional: optional, json: json, rest: schema.Index(record.Rest), plans: plans}
}

// Read appends one row to a batch. If it fails, it appends nothing.
func (r *Reader) Read(v Value, to *column.Batch) error {
	fields, known := r.plans[v.Type]
	if !known {
		if len(r.plans) >= maxCached {
			clear(r.plans)
		}
		fields = r.planRow(v.Type)
		r.plans[v.Type] = fields
	}
	in := &r.in
	in.cursor = cursor{src: v.Data, out: in.out[:0]}
	if fields == nil {
		in.row(v.Type, r.schema.Fields)
		if in.err != nil {
			return in.result()
		}
		return r.json.Read(in.out, to)
	}
	fields.read(in, to.Columns)
	if r.rest >= 0 && in.err == nil {
		in.fail(jsoncodec.AppendMembers(to.Columns[r.rest], in.out[min(1, len(in.out)):]))
	}
	if in.err == nil {
		to.Len++
		return nil
	}
	for _, c := range to.Columns {
		c.Truncate(to.Len)
	}
	return in.result()
}

// A step appends the next value to a column. It closes the row of a nested column even after an error, so that
// truncating the column also removes the elements.
type step func(in *printer, to *column.Vector)

// A recordPlan reads the fields of a record.
type recordPlan struct {
	record  *Type
	steps   []step // by field; nil for one without a column
	at      []int  // by field: its column
	missing []int  // the columns without a field
	keeps   bool   // the fields without a column are printed
}

func (p *recordPlan) read(in *printer, to []*column.Vector) {
	for i, read := range p.steps {
		switch {
		case read != nil:
			read(in, to[p.at[i]])
		case p.keeps:
			in.out = append(append(in.out, ','), p.record.keys[i]...)
			in.value(p.record.children[i], nil)
		default:
			in.skip(p.record.children[i])
		}
		if in.failedIn(p.record.names[i]) {
			return
		}
	}
	for _, k := range p.missing {
		to[k].AppendNull()
	}
}

func (r *Reader) planRow(t *Type) *recordPlan {
	if t.kind != kindRecord || t.meaning != plain {
		return nil
	}
	return r.planRecord(t, r.schema.Fields, true)
}

// planRecord returns nil if a required field is missing or a name is ambiguous, which the JSON reader explains.
func (r *Reader) planRecord(t *Type, columns []column.Field, topLevel bool) *recordPlan {
	at, ambiguous := t.matchFields(columns, topLevel)
	if ambiguous {
		return nil
	}
	p := &recordPlan{record: t, steps: make([]step, len(at)), at: at, keeps: topLevel && r.rest >= 0}
	for k, f := range columns {
		switch i := slices.Index(at, k); {
		case i >= 0:
			p.steps[i] = r.compile(t.children[i], f)
		case topLevel && k == r.rest:
		case topLevel && r.optional != nil && r.optional[k], !topLevel && f.Nullable:
			p.missing = append(p.missing, k)
		default:
			return nil
		}
	}
	return p
}

// compile returns the step from a type to a column. The recursion ends because the column's type is finite.
func (r *Reader) compile(t *Type, f column.Field) step {
	if f.Type == TaggedJSON {
		return taggedStep(t)
	}
	if k := t.asBranch(f.Type); k >= 0 {
		return r.member(t, f.Type, k)
	}
	switch {
	case t.isNull() && f.Nullable:
		return func(_ *printer, to *column.Vector) { to.AppendNull() }
	case t.kind == kindUnion:
		return r.union(t, f)
	case t.kind == kindArray && is(f.Type, column.KindList),
		t.kind == kindMap && is(f.Type, column.KindMap) && is(f.Type.Key, column.KindString):
		return r.collection(t, f.Type)
	case t.kind == kindRecord && is(f.Type, column.KindStruct):
		if fields := r.planRecord(t, f.Type.Fields, false); fields != nil {
			return func(in *printer, to *column.Vector) {
				fields.read(in, to.Children)
				to.AppendElements()
			}
		}
	}
	decode, convert := r.leaf(t, f.Type), r.convert(t, f)
	if decode == nil {
		return convert
	}
	return func(in *printer, to *column.Vector) {
		if from := in.at; !decode(&in.cursor, to) && in.err == nil {
			in.at = from
			convert(in, to)
		}
	}
}

// convert returns the step that reads the JSON of a value, or explains why it does not fit.
func (r *Reader) convert(t *Type, f column.Field) step {
	return func(in *printer, to *column.Vector) {
		start := len(in.out)
		in.value(t, f.Type)
		if in.err == nil {
			path, err := r.json.ReadField(in.out[start:], &f, to)
			in.path = path
			in.fail(err)
		}
		in.out = in.out[:start]
	}
}

func (r *Reader) union(t *Type, f column.Field) step {
	branches, convert := make([]step, len(t.children)), r.convert(t, f)
	for i, branch := range t.children {
		if to := t.route(i, f.Type); to == direct {
			branches[i] = r.compile(branch, f)
		} else if to >= 0 {
			branches[i] = r.member(branch, f.Type, to)
		}
	}
	return func(in *printer, to *column.Vector) {
		from := in.at
		if read := branches[in.branch(t)]; read != nil {
			read(in, to)
		} else if in.err == nil {
			in.at = from
			convert(in, to)
		}
	}
}

// member returns the step to one member of a struct, whose other members are null.
func (r *Reader) member(t *Type, want *column.Type, k int) step {
	read := r.compile(t, want.Fields[k])
	return func(in *printer, to *column.Vector) {
		for i, child := range to.Children {
			switch f := &want.Fields[i]; {
			case i == k:
				read(in, child)
			case f.Nullable:
				child.AppendNull()
			default:
				in.fail(fmt.Errorf("it has no field %q, which is declared NOT NULL", f.Name))
			}
		}
		to.AppendElements()
	}
}

func (r *Reader) collection(t *Type, want *column.Type) step {
	item := r.compile(t.children[0], column.Col("", want.Elem))
	seen := map[string]bool{} // the keys of the current map
	return func(in *printer, to *column.Vector) {
		for left := int64(0); in.more(&left); {
			if t.kind == kindMap {
				key := in.sized()
				if !utf8.Valid(key) {
					in.fail(errors.New(cell.NotUTF8(key)))
				} else if seen[view(key)] {
					in.fail(fmt.Errorf("the key %q comes twice, and a map holds each key once", cell.Clip(key)))
				}
				seen[view(key)] = true
				to.Children[0].AppendBytes(key)
			}
			item(in, to.Children[len(to.Children)-1])
		}
		clear(seen)
		to.AppendElements()
	}
}
