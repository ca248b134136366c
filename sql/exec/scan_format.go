package exec

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/formats/sqlformat"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// sourceReader returns what reads the records of a source from an input.
func (b *builder) sourceReader(s source, in *spec.Input) *scan.Scan {
	reader := b.reader(in, s.Columns, s.Optional)
	reader.Changes, reader.Format, reader.KeyFormat = s.Changes || s.Retracts || s.Follow == plan.FollowChanges, s.Format, s.KeyFormat
	if d := s.debezium(s.Columns); d != nil {
		reader.Schema, reader.Optional = d.record, slices.Repeat([]bool{true}, len(d.record.Fields))
		reader.Changes = false
	}
	return reader
}

// timeRule returns the rule for the event time of a source, or nil.
func (s source) timeRule() (*scan.EventTime, error) {
	t := s.Time
	if t == nil {
		return nil, nil
	}
	rule := &scan.EventTime{Field: t.Field, Lag: t.Lag, Idle: t.Idle, FollowClock: t.FollowClock, MaxAhead: t.MaxAhead}
	value := t.Value
	if value == nil {
		if !s.isMetadata(t.Field) && s.debezium(s.Columns) == nil {
			return rule, nil
		}
		value = plan.Col(t.Field)
	}
	rule.Reads = &column.Schema{Fields: s.fieldsRead(value)}
	program, err := plan.Compile(value, rule.Reads)
	if err != nil {
		return nil, err
	}
	changes := s.debezium(rule.Reads)
	if changes != nil {
		rule.Reads = changes.record
	}
	if !s.Changes && !s.Retracts { // a delete needs no time
		rule.Missing = missingTime(value)
	}
	rule.Compute = func(row *column.Batch) time.Time {
		if changes != nil {
			if row = changes.newest(row); row == nil {
				return noTime
			}
		}
		v, err := program.Column(row, program.Type(), t.Field)
		if err != nil || v.Null(0) {
			return noTime
		}
		return time.UnixMicro(v.Longs[0])
	}
	return rule, nil
}

func missingTime(value *expr.Expr) error {
	return fmt.Errorf("the record has no event time, because %s is null or cannot be computed", value)
}

func (s source) isMetadata(name string) bool {
	return slices.ContainsFunc(s.input.Metadata, func(m spec.MetadataColumn) bool { return m.Column == name })
}

// fieldsRead returns the columns that an expression reads. Where they are parsed, a struct has only the fields read.
func (s source) fieldsRead(e *expr.Expr) []column.Field {
	var paths [][]string
	for todo := []*expr.Expr{e}; len(todo) > 0; todo = append(todo[1:], todo[0].Args...) {
		if path := todo[0].Name; todo[0].Op == "col" && s.input.Encoding == spec.ColumnBatches {
			paths = append(paths, path[:1])
		} else if todo[0].Op == "col" {
			paths = append(paths, path)
		}
	}
	return fieldsOn(paths, s.Columns.Fields)
}

// fieldsOn returns the parts of fields that lie on some paths. All of them may be null.
func fieldsOn(paths [][]string, fields []column.Field) (kept []column.Field) {
	for i, f := range fields {
		var within [][]string
		for _, path := range paths {
			if column.FieldIndex(fields, path[0]) == i {
				within = append(within, path[1:])
			}
		}
		switch whole := slices.ContainsFunc(within, func(path []string) bool { return len(path) == 0 }); {
		case within == nil:
		case whole || f.Type.Kind != column.KindStruct || f.Type.IsVariant():
			kept = append(kept, column.Col(f.Name, f.Type))
		default:
			kept = append(kept, column.Col(f.Name, column.StructOf(fieldsOn(within, f.Type.Fields)...)))
		}
	}
	return kept
}

// finishRows turns what the reader of a source emits into the rows of its node.
func (b *builder) finishRows(s source, rows Rows, name string) Rows {
	if d := s.debezium(s.Columns); d != nil {
		rows = b.byRuns(rows, name+" changes", d.expand)
	}
	if s.Time == nil || s.Time.Value == nil {
		return rows
	}
	field := s.node.Schema.Fields[len(s.Columns.Fields)]
	if s.Retracts { // a retraction has the time of its own row, not that of the change
		program, err := plan.Compile(s.Time.Value, s.Columns)
		must(err) // the node has derived its type
		return b.compute(rows, name+" event time", func(run record.Run) (*column.Batch, error) {
			in := run.Pick(nil)
			times, err := program.Column(in, field.Type, field.Name)
			return withColumn(s.node.Schema, in, times), err
		})
	}
	// The column is the time that the source has computed: a second evaluation may have another result.
	return b.byRuns(rows, name+" event time", func(out stream.Emitter[Row], rows []Row, from int, run record.Run) error {
		times := column.NewVector(field.Type)
		for i := range run.At {
			out.For(from + i)
			if out.Time().Equal(noTime) && !rows[from+i].Gone() {
				return missingTime(s.Time.Value)
			}
			times.AppendLong(out.Time().UnixMicro())
		}
		emitAll(out, rows, from, withColumn(s.node.Schema, run.Pick(nil), times))
		return nil
	})
}

func withColumn(schema *column.Schema, in *column.Batch, v *column.Vector) *column.Batch {
	return &column.Batch{Schema: schema, Len: in.Len, Columns: append(slices.Clone(in.Columns), v)}
}

// A debezium reads the changes of a table from records in Debezium's format.
type debezium struct {
	record  *column.Schema // the metadata columns, and then before, after and op, or a payload with these three
	rows    *column.Schema
	from    []int // for each column of rows: its field in before and after, or -1 for metadata
	wrapped bool
	byKey   bool // the row before an update need not be known
}

// debezium returns the reader of rows with some columns, or nil if the source has another format.
func (s source) debezium(rows *column.Schema) *debezium {
	if s.Format == nil || s.Format.Name != record.Debezium {
		return nil
	}
	d := &debezium{record: new(column.Schema), rows: rows, wrapped: s.Format.Wrapped, byKey: s.Changes}
	var fields []column.Field
	for _, f := range rows.Fields {
		if s.isMetadata(f.Name) {
			d.record.Fields, d.from = append(d.record.Fields, f), append(d.from, -1)
		} else {
			d.from, fields = append(d.from, len(fields)), append(fields, column.Col(f.Name, f.Type))
		}
	}
	if fields == nil { // a struct has at least one field
		fields = []column.Field{column.Col(plan.Rest, column.Of(column.KindString))}
	}
	row := column.StructOf(fields...)
	change := []column.Field{column.Col("before", row), column.Col("after", row), column.Col("op", column.Of(column.KindString))}
	if d.wrapped {
		change = []column.Field{column.Col("payload", column.StructOf(change...))}
	}
	d.record.Fields = append(d.record.Fields, change...)
	return d
}

func (d *debezium) parts(records *column.Batch) (before, after, op *column.Vector) {
	all := records.Columns
	if d.wrapped {
		all = all[len(all)-1].Children
	}
	all = all[len(all)-3:]
	return all[0], all[1], all[2]
}

// appendRow adds the row before or after the change of record at.
func (d *debezium) appendRow(to, records *column.Batch, side *column.Vector, at int) {
	metadata := records.Columns
	for i, v := range to.Columns {
		if d.from[i] >= 0 {
			v.AppendFrom(side.Children[d.from[i]], at)
		} else {
			v.AppendFrom(metadata[0], at)
			metadata = metadata[1:]
		}
	}
	to.Len++
}

// newest returns the row after the change of a single record, or else the one before it, or nil.
func (d *debezium) newest(records *column.Batch) *column.Batch {
	before, side, _ := d.parts(records)
	if side.Null(0) {
		side = before
	}
	if side.Null(0) {
		return nil
	}
	row := column.NewBatch(d.rows)
	d.appendRow(row, records, side, 0)
	return row
}

var errNoBefore = errors.New(`the change lacks the row in "before": give the table a PRIMARY KEY, or give a PostgreSQL table REPLICA IDENTITY FULL`)

// expand is the runFunc that emits the rows of changes.
func (d *debezium) expand(out stream.Emitter[Row], rows []Row, from int, run record.Run) error {
	type change struct {
		record int
		kind   stream.ChangeKind
	}
	var changes []change
	made := column.NewBatch(d.rows)
	before, after, op := d.parts(run.Batch)
	for i, at := range run.At {
		add := func(side *column.Vector, kind stream.ChangeKind) {
			d.appendRow(made, run.Batch, side, int(at))
			changes = append(changes, change{from + i, kind})
		}
		switch name, lacksBefore := string(op.Bytes(int(at))), before.Null(int(at)); {
		case name != "c" && name != "r" && name != "u" && name != "d":
			return fmt.Errorf(`"op" is %q, and a Debezium change has c, r, u or d; if it is within "payload", set 'debezium-json.schema-include' = 'true'`, name)
		case name != "d" && after.Null(int(at)):
			return errors.New(`the change lacks the row in "after"`)
		case lacksBefore && (name == "d" || name == "u" && !d.byKey):
			return errNoBefore
		case name == "d":
			add(before, stream.Delete)
		case name != "u":
			add(after, stream.Insert)
		default:
			if !d.byKey {
				add(before, stream.UpdateBefore)
			} else if !lacksBefore { // the key may have changed
				add(before, stream.Delete)
			}
			add(after, stream.UpdateAfter)
		}
	}
	for i, c := range changes {
		if d.byKey && c.kind == stream.Delete { // only its key is used
			continue
		}
		for k, v := range made.Columns {
			if sqlformat.HasPlaceholder(v, i) {
				return fmt.Errorf("field %s: %w", d.rows.Fields[k].Name, sqlformat.ErrPlaceholder)
			}
		}
	}
	for i, c := range changes {
		r := derived(rows[c.record], made, i)
		r.Change = c.kind
		out.For(c.record)
		out.Emit(r)
	}
	return nil
}
