package operator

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
	LateDroppedMetric = "late_records_dropped_total"
	LateJoinedMetric  = "late_records_joined_total"
)

// LateRows deals with the rows that come after their windows have closed. They are counted, and go to the
// dead-letter queue if the flow has one. Otherwise the log reports them. They never fail a flow.
//
// A window gets only the columns that it needs. For a dead letter, those of the step's input follow them.
type LateRows struct {
	b     *Builder
	step  string
	Input *column.Schema // of the step's input; nil: the rows have only its columns
}

// LateRows returns the handling of the late rows of a step whose input has the columns in, which may be nil.
func (b *Builder) LateRows(step string, in *column.Schema) LateRows { return LateRows{b, step, in} }

// AreDeadLetters reports whether late rows go to the dead-letter queue.
func (l LateRows) AreDeadLetters() bool { return l.b.Action == plan.DeadLetter }

// Schema returns the columns of the rows that the window gets.
func (l LateRows) Schema(args *column.Schema) *column.Schema {
	if !l.AreDeadLetters() {
		return args
	}
	all := slices.Clone(args.Fields)
	for i, f := range l.Input.Fields {
		all = append(all, column.Col(fmt.Sprint("*input ", i), f.Type))
	}
	return &column.Schema{Fields: all}
}

// Tags returns the tags that an operator with late rows lists.
func (l LateRows) Tags() []stream.Use {
	if !l.AreDeadLetters() {
		return nil
	}
	return []stream.Use{rejectedRows}
}

// OnLate returns what a window operator over rows lists.
func (l LateRows) OnLate() stream.Use {
	return stream.OnLate(func(late stream.Late, r Row) { l.Report(late, func() Row { return r }) }, l.Tags()...)
}

// A LateContext is a stream.Late, or the context of an actor.
type LateContext interface {
	stream.Sided
	Time() time.Time
	Watermark() time.Time
}

// Drop counts and reports a row that an actor finds to be late.
func (l LateRows) Drop(ctx interface {
	LateContext
	Count(metric string, n int64)
}, r Row) {
	ctx.Count(LateDroppedMetric, 1)
	l.Report(ctx, func() Row { return r })
}

// Report logs a late row or makes a dead letter of it. row is called only for that.
func (l LateRows) Report(late LateContext, row func() Row) {
	by := l.b.shifts[l.step]
	at, watermark := late.Time().Add(-by.shift), late.Watermark().Add(-by.shift)
	why := fmt.Sprintf("the record is late: its %s is %s, and the watermark %s had already closed its window",
		cmp.Or(by.column, "event time"), at.Format(time.RFC3339Nano), watermark.Format(time.RFC3339Nano))
	if !l.AreDeadLetters() {
		l.b.LateReporter.Add(1, l.step, why)
		return
	}
	r := row()
	if l.Input != nil {
		columns := r.Batch.Columns
		r.Batch = &column.Batch{Schema: l.Input, Len: r.Batch.Len, Columns: columns[len(columns)-len(l.Input.Fields):]}
	}
	rejectedRows.Emit(late, DeadLetterRow(l.step, "", why, RowText(r), at, r.From))
}

// CollectLate sends the dead letters of a window operator to the dead-letter queue.
func CollectLate[T any](l LateRows, results stream.Stream[T]) {
	if l.AreDeadLetters() {
		l.b.Rejected = append(l.b.Rejected, stream.Side(results, rejectedRows))
	}
}
