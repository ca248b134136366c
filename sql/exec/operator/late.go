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

// This file handles late rows, which arrive after the watermark has closed their windows. They are counted, and go to
// the dead-letter queue if the job has one. Otherwise they are dropped and reported in the log. They never fail a job,
// whatever its error policy is. Flink's counterpart is sideOutputLateData.
//
// A window operator usually gets only the columns that it needs. A dead letter must have the whole input row, so with a
// dead-letter queue all input columns are appended to those (see LateRows.Schema).

const lateMessage = "late records were dropped: raise out_of_order, or name a sink under errors to keep them"

// lateRowsMessage is lateMessage for SQL.
const lateRowsMessage = "late rows were dropped: give their watermark a longer delay, or keep them as dead letters"

// These metrics count the late rows of keyed operators.
const (
	LateDroppedMetric = "late_records_dropped_total"
	LateJoinedMetric  = "late_records_joined_total"
)

// LateRows handles the late rows of one step.
type LateRows struct {
	b     *Builder
	step  string
	Input *column.Schema // the schema of the step's input; nil if the rows have exactly those columns
}

// LateRows returns the handling of the late rows of a step whose input has the columns in, which may be nil.
func (b *Builder) LateRows(step string, in *column.Schema) LateRows { return LateRows{b, step, in} }

// AreDeadLetters reports whether late rows go to the dead-letter queue.
func (l LateRows) AreDeadLetters() bool { return l.b.Action == plan.DeadLetter }

// Schema returns the schema of the rows that the window operator gets, given the columns args that it needs.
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

// Tags returns the side outputs that an operator with late rows must declare.
func (l LateRows) Tags() []stream.Use {
	if !l.AreDeadLetters() {
		return nil
	}
	return []stream.Use{rejectedRows}
}

// OnLate returns the option that makes stream.Windowed pass its late rows to Report.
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

// Report logs a late row or emits it as a dead letter. It calls row only for a dead letter.
func (l LateRows) Report(late LateContext, row func() Row) {
	// Undo the shift of the event times, so that the message shows the values of the user's column.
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
