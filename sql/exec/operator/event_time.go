package operator

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file has the operators that give rows their event time before a window or another operator that depends on time.
// The time comes from a column, from the clock, or from the source. A row without a time is rejected, so the operators
// that follow never see one.
//
// The values of a time column may lag behind the watermark by a known amount. Instead of holding the watermark back,
// the event time is then set to the column's value plus that lag, which is called the shift. Whoever shows such a time
// to a user must subtract the shift again.

// NoTime is the event time of a record that has none.
var NoTime = scan.NoTime

var errNoTime = errors.New("the record belongs to no window, because its time field is missing or null: drop such records with a where step, or give them a time")

// RequireTime rejects the rows that have no event time. It adds no operator if the job cannot have such rows.
func (b *Builder) RequireTime(rows Rows) Rows {
	if !b.mayLackTime {
		return rows
	}
	step := b.Step
	return b.Rejecting(stream.ProcessMany(rows, step+" timed", func(out stream.Emitter[Row], rows []Row) error {
		for i, r := range rows {
			out.For(i)
			if !out.Time().Equal(NoTime) {
				out.Emit(r)
			} else if err := b.Reject(out, step, RowText(r), r.From, errNoTime); err != nil {
				return err
			}
		}
		return nil
	}, b.RejectTags()...))
}

// AssignTime sets the event time of each row to the value of a time attribute plus its lag, and returns that lag. No
// row becomes late by that, and unlike a delayed watermark it needs no separate operator chain. For processing time,
// the rows and the watermark follow the clock from here on.
func (b *Builder) AssignTime(rows Rows, name string, in *plan.Node, column string) (Rows, time.Duration) {
	t := in.TimeAttribute(column)
	if t.Kind == plan.ProcessingTime {
		return AssignProcessingTime(rows, name), 0
	}
	return b.SetEventTime(rows, name, in, column, t.Lag), t.Lag
}

// AssignProcessingTime gives rows the processing time as their event time, and makes the watermark follow the clock.
func AssignProcessingTime(rows Rows, name string) Rows {
	return stream.AssignTime(rows, name+" clock", stream.ProcessingTime[Row]())
}

// A timeShift says which column the event times of an operator's rows come from, and what was added to it.
type timeShift struct {
	column string
	shift  time.Duration
}

// NoteShift records that the event times of a node's rows are a column plus shift, for the messages about late rows.
func (b *Builder) NoteShift(node, column string, shift time.Duration) {
	b.shifts[node] = timeShift{column, shift}
}

// SetEventTime sets the event time of each row to a column plus shift. It rejects the rows in which the column is null.
func (b *Builder) SetEventTime(rows Rows, name string, in *plan.Node, column string, shift time.Duration) Rows {
	b.NoteShift(name, column, shift)
	step, at, by := b.Step, in.Schema.Index(column), shift.Microseconds()
	return b.Rejecting(stream.ProcessMany(rows, name+" time", func(out stream.Emitter[Row], rows []Row) error {
		for i, r := range rows {
			out.For(i)
			times := r.Batch.Columns[at]
			if !times.Null(int(r.At)) {
				out.SetTime(time.UnixMicro(times.Longs[r.At] + by))
				out.Emit(r)
			} else if err := b.Reject(out, step, RowText(r), r.From, NullTimeError(column)); err != nil {
				return err
			}
		}
		return nil
	}, b.RejectTags()...))
}

// NullTimeError returns the reason for rejecting a row whose time column is null.
func NullTimeError(column string) error {
	return fmt.Errorf("the time column %s is null: filter such rows out with IS NOT NULL, or give them a time", column)
}

// A TimeColumn reads a column as a time on the scale of the watermark.
type TimeColumn struct {
	Index int // the position of the column, or -1 if every row has the time Shift
	Shift int64
}

// Of returns the time of a row in microseconds, and false if it is null.
func (c TimeColumn) Of(r Row) (at int64, ok bool) {
	return c.At(r.Batch.Columns, r.At), c.Index < 0 || !r.Batch.Columns[c.Index].Null(int(r.At))
}

// At returns the time of a row of some columns, in microseconds. It does not check for null.
func (c TimeColumn) At(columns []*column.Vector, row int32) int64 {
	if c.Index < 0 {
		return c.Shift
	}
	return columns[c.Index].Longs[row] + c.Shift
}

// FillProcessingTime is AssignProcessingTime, and also writes each row's new event time into timeColumn. So the column
// and the watermark are based on the same reading of the clock.
func FillProcessingTime(rows Rows, name string, in *plan.Node, timeColumn string) Rows {
	at := in.Schema.Index(timeColumn)
	rows = AssignProcessingTime(rows, name)
	return stream.ProcessMany(rows, name+" time", func(out stream.Emitter[Row], rows []Row) error {
		times := &column.Vector{Type: in.Schema.Fields[at].Type, Len: len(rows), Longs: make([]int64, len(rows))}
		for i := range rows {
			out.For(i)
			times.Longs[i] = out.Time().UnixMicro()
		}
		made := &column.Batch{Schema: in.Schema, Len: len(rows), Columns: slices.Clone(record.Gather(rows).Columns)}
		made.Columns[at] = times
		EmitAll(out, rows, 0, made)
		return nil
	})
}
