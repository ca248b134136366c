package lower

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/codec"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/rel"
	"github.com/weirstream/weir/stream"
)

// encode adds the operator that gives rows the columns of rel.Write.Encoded.
func (b *builder) encode(n *rel.Node, op rel.Write, rows Rows) (Rows, error) {
	schema, formats := op.Encoded(n.Schema), []*rel.Format{op.Format, op.KeyFormat}
	formats = slices.DeleteFunc(formats, func(f *rel.Format) bool { return f == nil })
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
	return b.byRuns(rows, n.Name+" encoded", func(out stream.Emitter[Row], rows []Row, from int, run record.Run) (err error) {
		own, batch := rows[from:from+len(run.At)], &column.Batch{Schema: schema, Len: len(run.At)}
		var text []byte
		for k, f := range formats {
			v := column.NewVector(column.Of(column.KindString))
			for _, r := range own {
				if text, err = codec.AppendFormat(text[:0], f, r, columns[k]); err != nil {
					return err
				}
				v.AppendBytes(text)
			}
			batch.Columns = append(batch.Columns, v)
		}
		batch.Columns = append(batch.Columns, run.Pick(nil).Columns...)
		for i, r := range own {
			if op.Format.Name == record.Debezium { // the text has the change
				r.Change = stream.Insert
			}
			out.For(from + i)
			out.Emit(derived(r, batch, i))
		}
		return nil
	}), nil
}
