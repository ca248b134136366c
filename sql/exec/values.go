package exec

import (
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

func (b *sourceBuilder) constantRows(n *plan.Node, op plan.Values) (Rows, error) {
	batch, err := op.Batch()
	if err != nil {
		return Rows{}, err
	}
	source := gen.Sequence(int64(batch.Len), func(i int64) Row { return Row{Batch: batch, At: int32(i)} }, gen.Splits(1))
	return stream.Read(b.g, n.Name, source), nil
}

func repeat(n *plan.Node, op plan.Repeat, rows Rows) Rows {
	times := n.Schema.Index(op.Times)
	return stream.Process(rows, n.Name, func(out stream.Emitter[Row], r Row) {
		if !(&expansion{out: out}).add(r.Value(times).Int, 0) {
			return
		}
		for range r.Value(times).Int {
			out.Emit(r)
		}
	})
}
