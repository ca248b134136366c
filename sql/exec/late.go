package exec

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

const lateMessage = "late records were dropped: raise out_of_order, or name a sink under errors to keep them"

// lateRowsMessage is lateMessage for SQL.
const lateRowsMessage = "late rows were dropped: give their watermark a longer delay, or keep them as dead letters"

// The counters of keyed operators.
const (
	lateDroppedMetric = "late_records_dropped_total"
	lateJoinedMetric  = "late_records_joined_total"
)

// lateRows deals with the rows that come after their windows have closed. They are counted, and go to the
// dead-letter queue if the flow has one. Otherwise the log reports them. They never fail a flow.
//
// A window gets only the columns that it needs. For a dead letter, those of the step's input follow them.
type lateRows struct {
	b    *opBuilder
	step string
	in   *column.Schema // of the step's input; nil: the rows have only its columns
}

// lateRows returns the handling of the late rows of a step whose input has the columns in, which may be nil.
func (b *opBuilder) lateRows(step string, in *column.Schema) lateRows { return lateRows{b, step, in} }

func (l lateRows) kept() bool { return l.b.action == plan.DeadLetter }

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

// tags returns the tags that an operator with late rows lists.
func (l lateRows) tags() []stream.Use {
	if !l.kept() {
		return nil
	}
	return []stream.Use{rejectedRows}
}

// use returns what a window operator over rows lists.
func (l lateRows) use() stream.Use {
	return stream.OnLate(func(late stream.Late, r Row) { l.report(late, func() Row { return r }) }, l.tags()...)
}

// A lateContext is a stream.Late, or the context of an actor.
type lateContext interface {
	stream.Sided
	Time() time.Time
	Watermark() time.Time
}

// drop counts and reports a row that an actor finds to be late.
func (l lateRows) drop(ctx interface {
	lateContext
	Count(metric string, n int64)
}, r Row) {
	ctx.Count(lateDroppedMetric, 1)
	l.report(ctx, func() Row { return r })
}

// report logs a late row or makes a dead letter of it. row is called only for that.
func (l lateRows) report(late lateContext, row func() Row) {
	by := l.b.shifts[l.step]
	at, watermark := late.Time().Add(-by.shift), late.Watermark().Add(-by.shift)
	why := fmt.Sprintf("the record is late: its %s is %s, and the watermark %s had already closed its window",
		cmp.Or(by.column, "event time"), at.Format(time.RFC3339Nano), watermark.Format(time.RFC3339Nano))
	if !l.kept() {
		l.b.late.add(1, l.step, why)
		return
	}
	r := row()
	if l.in != nil {
		columns := r.Batch.Columns
		r.Batch = &column.Batch{Schema: l.in, Len: r.Batch.Len, Columns: columns[len(columns)-len(l.in.Fields):]}
	}
	rejectedRows.Emit(late, deadLetter(l.step, "", why, text(r), at, r.From))
}

// collectLate sends the dead letters of a window operator to the dead-letter queue.
func collectLate[T any](l lateRows, results stream.Stream[T]) {
	if l.kept() {
		l.b.rejected = append(l.b.rejected, stream.Side(results, rejectedRows))
	}
}
