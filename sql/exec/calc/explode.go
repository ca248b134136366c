package calc

import (
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file has two stateless operators that multiply rows. Explode is SQL's UNNEST of an array or a map:
//
//	SELECT id, tag FROM t CROSS JOIN UNNEST(tags) AS u(tag)  -- (1, [a, b]) becomes (1, a) and (1, b)
//
// Repeat emits a number of copies of a row. The data decides how large the output is, so both reserve its memory before
// they produce it. An oversized result then fails the job at its memory limit instead of exhausting the process.

// AddExplode adds the operator that makes a row of each element of an array or a map.
func (b *Builder) AddExplode(n *plan.Node, op plan.Explode, rows Rows) (Rows, error) {
	at, err := n.Indexes([]string{op.Column, op.Position})
	if err != nil {
		return rows, err
	}
	// expand returns the output rows, and for each the position of its input row in the run. The output has the input's
	// columns, and then the element's position, the key of a map, and the element.
	expand := func(run record.Run) (made *column.Batch, parents []int32) {
		made = column.NewBatch(n.Schema)
		all, added := run.Batch.Columns[at[0]], made.Columns[at[1]:]
		// sources is like parents, but has positions in the input's batch.
		var sources []int32
		for i, row := range run.At {
			from, to := all.Offsets[row], all.Offsets[row+1]
			if all.Null(int(row)) {
				to = from
			}
			if from == to && op.Outer {
				parents, sources = append(parents, int32(i)), append(sources, row)
				for _, v := range added {
					v.AppendNull()
				}
			}
			for k := from; k < to; k++ {
				parents, sources = append(parents, int32(i)), append(sources, row)
				added[0].AppendInt(int32(k - from))
				for c, child := range all.Children {
					added[1+c].AppendFrom(child, int(k))
				}
			}
		}
		for c, v := range made.Columns[:at[1]] {
			if c == at[0] && op.Discard {
				v.AppendNulls(len(parents))
			} else if len(sources) > 0 {
				v.Gather(run.Batch.Columns[c], sources)
			}
		}
		made.Len = len(parents)
		return made, parents
	}
	// The source uses this function to check that a row will not be rejected before it advances the watermark.
	b.AddTrialStep(func(r Row) ([]Row, error) {
		made, _ := expand(operator.RunOf(r))
		return operator.TrialRows(r, made, nil)
	})
	return b.ProcessRuns(rows, n.Name, func(out stream.Emitter[Row], rows []Row, from int, run record.Run) error {
		size, array := operator.Expansion{Reserver: out}, run.Batch.Columns[at[0]:at[0]+1]
		for _, r := range rows[from : from+len(run.At)] {
			repeated := r.Bytes()
			if op.Discard {
				repeated -= record.ValueBytes(array, r.At, r.At+1)
			}
			if !size.Add(int64(array[0].Offsets[r.At+1]-array[0].Offsets[r.At]), repeated) {
				return operator.ErrNoMemory
			}
		}
		made, parents := expand(run)
		for i, parent := range parents {
			out.For(from + int(parent))
			out.Emit(operator.Derive(rows[from+int(parent)], made, i))
		}
		return nil
	}), nil
}

// AddRepeat adds the operator that emits each row as often as one of its columns says.
func AddRepeat(n *plan.Node, op plan.Repeat, rows Rows) Rows {
	times := n.Schema.Index(op.Times)
	return stream.Process(rows, n.Name, func(out stream.Emitter[Row], r Row) {
		// If the reservation fails, it has already failed the attempt.
		if !(&operator.Expansion{Reserver: out}).Add(r.Value(times).Int, 0) {
			return
		}
		for range r.Value(times).Int {
			out.Emit(r)
		}
	})
}
