package lower

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/rel"
	"github.com/weirstream/weir/stream"
)

const lateMessage = "late records were dropped: raise out_of_order, or name a sink under errors to keep them"

// lateRows deals with the rows that come after their windows have closed. They are counted, and go to the
// dead-letter queue if the flow has one. Otherwise the log reports them. They never fail a flow.
//
// A window gets only the columns that it needs. For a dead letter, those of the step's input follow them.
type lateRows struct {
	b    *builder
	step string
	in   *column.Schema // of the step's input
}

func (l lateRows) kept() bool { return l.b.action == rel.DeadLetter }

// schema returns the columns of the rows that the window gets.
func (l lateRows) schema(args *column.Schema) *column.Schema {
	if !l.kept() {
		return args
	}
	all := slices.Clone(args.Fields)
	for i, f := range l.in.Fields {
		all = append(all, column.Col(fmt.Sprint("*input ", i), f.Type))
	}
	return &column.Schema{Fields: all}
}

// use returns what the window operator lists.
func (l lateRows) use() stream.Use {
	if !l.kept() {
		return stream.OnLate(func(late stream.Late, _ Row) { l.b.late.add(1, l.step, lateReason(late)) })
	}
	return stream.OnLate(func(late stream.Late, r Row) {
		columns := r.Batch.Columns
		r.Batch = &column.Batch{Schema: l.in, Len: r.Batch.Len, Columns: columns[len(columns)-len(l.in.Fields):]}
		rejectedRows.Emit(late, deadLetter(l.step, lateReason(late), text(r), late.Time(), r.From))
	}, rejectedRows)
}

func lateReason(late stream.Late) string {
	return fmt.Sprintf("the record is late: its event time is %s, and the watermark %s had already closed its window",
		late.Time().Format(time.RFC3339Nano), late.Watermark().Format(time.RFC3339Nano))
}

// collectLate sends the dead letters of a window operator to the dead-letter queue.
func collectLate[T any](l lateRows, results stream.Stream[T]) {
	if l.kept() {
		l.b.rejected = append(l.b.rejected, stream.Side(results, rejectedRows))
	}
}
