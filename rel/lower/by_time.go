package lower

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/rel"
	"github.com/weirstream/weir/stream"
)

// byTime gives each row the value of a time attribute, plus the returned lag, as its event time. Moving the rows
// forward has the effect of holding the watermark back, so no row becomes late, and it needs no operator of its own
// chain. For processing time, the rows and the watermark follow the clock from here on.
func (b *builder) byTime(rows Rows, name string, in *rel.Node, column string) (Rows, time.Duration) {
	t := in.TimeAttribute(column)
	if t.Kind == rel.ProcessingTime {
		return byClock(rows, name), 0
	}
	return b.stamp(rows, name, in, column, t.Lag), t.Lag
}

// byWindowEnd gives each row the last microsecond of its window, plus the column's lag, as its event time.
func (b *builder) byWindowEnd(rows Rows, name string, in *rel.Node, end string) Rows {
	return b.stamp(rows, name, in, end, in.TimeAttribute(end).Lag-time.Microsecond)
}

// assignedWindows are the windows of the rows that byWindowEnd returns.
var assignedWindows = stream.Tumbling(time.Microsecond)

func byClock(rows Rows, name string) Rows {
	return stream.AssignTime(rows, name+" clock", stream.ProcessingTime[Row]())
}

// A timeShift says which column the event times of an operator's rows come from, and what was added to it.
type timeShift struct {
	column string
	shift  time.Duration
}

// stamp sets the event time of each row to a column plus shift. It rejects the rows in which the column is null.
func (b *builder) stamp(rows Rows, name string, in *rel.Node, column string, shift time.Duration) Rows {
	b.shifts[name] = timeShift{column, shift}
	step, at, by := b.step, in.Schema.Index(column), shift.Microseconds()
	return b.rejecting(stream.ProcessMany(rows, name+" time", func(out stream.Emitter[Row], rows []Row) error {
		for i, r := range rows {
			out.For(i)
			if times := r.Batch.Columns[at]; !times.Null(int(r.At)) {
				out.SetTime(time.UnixMicro(times.Longs[r.At] + by))
				out.Emit(r)
			} else if err := b.reject(out, step, text(r), r.From, nullTimeError(column)); err != nil {
				return err
			}
		}
		return nil
	}, b.uses()...))
}

func nullTimeError(column string) error {
	return fmt.Errorf("the time column %s is null: filter such rows out with IS NOT NULL, or give them a time", column)
}
