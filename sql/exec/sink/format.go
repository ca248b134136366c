package sink

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/formats/sqlformat"
	"github.com/weirstream/weir/sql/exec/changelog"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file serializes rows for a sink whose SQL table has a format, such as 'format' = 'debezium-json'. It corresponds
// to Flink's SerializationSchema, but is an operator of its own before the sink. The operator puts the encoded value,
// and the encoded key if there is a key format, in front of the row's columns.
//
// A row that cannot be encoded follows the error policy. If an exactly-once sink logs changes in Debezium's format, the
// operator may encode only the net changes of each checkpoint, so that the log has no intermediate results.

// retyped returns the values of a vector under a type that differs only in whether timestamps have a zone.
func retyped(v *column.Vector, t *column.Type) *column.Vector {
	if t.IsVariant() {
		return v
	}
	out := *v
	out.Type, out.Children = t, slices.Clone(v.Children)
	for i, child := range v.Children {
		switch {
		case t.Kind == column.KindStruct:
			out.Children[i] = retyped(child, t.Fields[i].Type)
		case t.Kind == column.KindMap && i == 0:
			out.Children[i] = retyped(child, t.Key)
		default:
			out.Children[i] = retyped(child, t.Elem)
		}
	}
	return &out
}

// addEncoder adds the operator that converts rows to the schema plan.Write.Encoded.
func (b *Builder) addEncoder(n *plan.Node, op plan.Write, rows Rows) (Rows, error) {
	schema, formats := op.Encoded(n.Schema), []*plan.Format{op.Format, op.KeyFormat}
	formats = slices.DeleteFunc(formats, func(f *plan.Format) bool { return f == nil })
	columns := make([][]int, len(formats))
	for k, f := range formats {
		var names []string
		for _, field := range f.Fields {
			names = append(names, field.Name)
		}
		var err error
		if columns[k], err = n.Indexes(names); err != nil {
			return rows, err
		}
	}
	encode := func(out stream.Emitter[Row], rows []Row, from int, run record.Run) (err error) {
		own, batch := rows[from:from+len(run.At)], &column.Batch{Schema: schema, Len: len(run.At)}
		var text []byte
		for k, f := range formats {
			v, fields := column.NewVector(column.Of(column.KindString)), &column.Batch{Len: run.Batch.Len}
			for i, c := range columns[k] {
				fields.Columns = append(fields.Columns, retyped(run.Batch.Columns[c], f.Fields[i].Type))
			}
			for _, r := range own {
				r.Batch = fields
				if text, err = sqlformat.Append(text[:0], f, r); err != nil {
					return err
				}
				v.AppendBytes(text)
			}
			batch.Columns = append(batch.Columns, v)
		}
		batch.Columns = append(batch.Columns, run.Pick(nil).Columns...)
		for i, r := range own {
			if op.Format.Name == record.Debezium { // the event has the kind of change, so the sink appends it
				r.Change = stream.Insert
			}
			out.For(from + i)
			out.Emit(operator.Derive(r, batch, i))
		}
		return nil
	}
	if !b.Endpoints.NeedsNetChanges(n) {
		return b.ProcessRuns(rows, n.Name+" encoded", encode), nil
	}
	process := b.EachRun(encode)
	open := func(dir string) operator.RowProcessor { return changelog.NewNetRows(n.Inputs[0], dir, process) }
	return b.Rejecting(stream.ProcessBuffered(rows, n.Name+" encoded", open, b.RejectTags()...)), nil
}
