package source

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file configures how a source decodes its records and computes their event time, and adds the operators that
// complete the decoded rows. It corresponds to the format and the WATERMARK clause of a Flink table:
//
//	ts AS to_timestamp(payload.created), WATERMARK FOR ts AS ts - INTERVAL '5' SECOND
//
// The source computes the event time itself, because only it can keep a watermark for each split. For that it parses
// only the fields that the expression reads. The event time column is then filled from that result, so the column and
// the watermark always agree. A source with retractions is the exception (see finishRows).

// sourceReader returns the reader that decodes the records of a source from an input.
func (b *Builder) sourceReader(s source, in *spec.Input) *scan.Scan {
	reader := b.newReader(in, s.Columns, s.Optional)
	reader.Changes, reader.Format, reader.KeyFormat = s.Changes || s.Retracts || s.Follow == plan.FollowChanges, s.Format, s.KeyFormat
	if s.Events {
		reader.Changes, reader.Events = true, true
	}
	// The Debezium event says what has changed, so the driver's tombstones are not deletes.
	if s.readsDebezium() {
		reader.Changes, reader.ByKey = false, s.Changes || s.Events
	}
	reader.Zone = s.Zone
	reader.Positions = b.appliesTruncates(s)
	keepsKeys := reader.Positions || b.Wanted != nil || slices.ContainsFunc(b.Plan.Nodes, normalizes)
	reader.Orders = s.Changes && in.Source.Keyed && keepsKeys
	if b.SQL && !b.Replays && len(in.Captured) == 1 && !s.readsDebezium() {
		reader.Capture = &spec.Capture{ByKey: s.Changes, Truncates: s.Changes && operator.OnlyNormalized(b.Plan, s.node)}
		for _, f := range s.Columns.Fields {
			if !s.isMetadata(f.Name) && !slices.Contains(in.ChangeFields, f.Name) {
				reader.Capture.Columns = append(reader.Capture.Columns, f.Name)
			}
		}
		b.Truncating[s.node] = reader.Capture.Truncates
	}
	return reader
}

func normalizes(n *plan.Node) bool {
	_, ok := n.Op.(plan.Normalize)
	return ok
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
		// The reader finds an ordinary field of the record without an expression.
		if !s.isMetadata(t.Field) && !s.readsDebezium() && !s.Events {
			return rule, nil
		}
		value = plan.Col(t.Field)
	}
	// Records that do not meet the condition get no time, and so do not advance the watermark.
	if t.Where != nil {
		value = plan.Apply("case", t.Where, value, plan.Null(s.node.Schema.Fields[len(s.Columns.Fields)].Type))
	}
	rule.Reads = &column.Schema{Fields: s.fieldsRead(value)}
	program, err := plan.Compile(value, rule.Reads)
	if err != nil {
		return nil, err
	}
	if !s.Changes && !s.Retracts && t.Where == nil { // in a changelog, a delete may lack its time
		rule.Missing = missingTimeError(value)
	}
	rule.Compute = func(row *column.Batch) time.Time {
		v, err := program.Column(row, program.Type(), t.Field)
		if err != nil || v.Null(0) {
			return operator.NoTime
		}
		return time.UnixMicro(v.Longs[0])
	}
	return rule, nil
}

func missingTimeError(value *expr.Expr) error {
	return fmt.Errorf("the record has no event time, because %s is null or cannot be computed", value)
}

func (s source) isMetadata(name string) bool {
	return slices.ContainsFunc(s.input.Metadata, func(m spec.MetadataColumn) bool { return m.Column == name })
}

// fieldsRead returns the columns that an expression reads. For an input that is parsed, structs are pruned to the
// fields that are read. A columnar input delivers whole columns.
func (s source) fieldsRead(e *expr.Expr) []column.Field {
	var paths [][]string
	for todo := []*expr.Expr{e}; len(todo) > 0; todo = append(todo[1:], todo[0].Args...) {
		path := todo[0].Name
		if todo[0].Op == "col" && s.input.Encoding == spec.ColumnBatches {
			paths = append(paths, path[:1])
		} else if todo[0].Op == "col" {
			paths = append(paths, path)
		}
	}
	return pruneFields(paths, s.Columns.Fields)
}

// pruneFields returns the parts of fields that lie on the given paths, all as nullable.
func pruneFields(paths [][]string, fields []column.Field) (kept []column.Field) {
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
			kept = append(kept, column.Col(f.Name, column.StructOf(pruneFields(within, f.Type.Fields)...)))
		}
	}
	return kept
}

// finishRows turns what the reader of a source emits into the rows of its node.
func (b *Builder) finishRows(s source, rows Rows, name string) Rows {
	if s.readsDebezium() { // the operator does nothing, but the stored graphs of running jobs have it
		rows = b.Rejecting(operator.PassThrough(rows, name+" changes", b.RejectTags()...))
	}
	if b.appliesTruncates(s) {
		rows = b.applyTruncates(s, rows, name)
	}
	if s.Time == nil || s.Time.Value == nil {
		return rows
	}
	field := s.node.Schema.Fields[len(s.Columns.Fields)]
	if s.Retracts { // a retraction has the time of its own row, not that of the change
		program, err := plan.Compile(s.Time.Value, s.Columns)
		operator.Must(err) // planning has already derived the expression's type
		return b.Compute(rows, name+" event time", func(run record.Run) (*column.Batch, error) {
			in := run.Pick(nil)
			times, err := program.Column(in, field.Type, field.Name)
			return operator.WithColumn(s.node.Schema, in, times), err
		})
	}
	// The column is the time that the source has computed: a second evaluation may have another result.
	return b.ProcessRuns(rows, name+" event time",
		func(out stream.Emitter[Row], rows []Row, from int, run record.Run) error {
			times := column.NewVector(field.Type)
			for i := range run.At {
				out.For(from + i)
				if out.Time().Equal(operator.NoTime) && !rows[from+i].Gone() && s.Time.Where == nil {
					return missingTimeError(s.Time.Value)
				}
				times.AppendLong(out.Time().UnixMicro())
			}
			operator.EmitAll(out, rows, from, operator.WithColumn(s.node.Schema, run.Pick(nil), times))
			return nil
		})
}

// readsDebezium reports whether the records are Debezium's change events.
func (s source) readsDebezium() bool { return s.Format != nil && s.Format.Name == record.Debezium }
