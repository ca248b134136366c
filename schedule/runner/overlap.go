package runner

import (
	"time"

	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
)

// scheduledStart returns where the interval of the scheduled run that is due at end starts, or false if
// no run is to start. After a change of the schedule, the first run starts where the earlier runs ended,
// so that no time is repeated or lost. A remainder that would have the same day as the following
// interval gets no run of its own and becomes part of that interval.
func scheduledStart(b *book.State, name string, times schedule.Times, end int64) (int64, bool) {
	from, to := times.Interval(time.UnixMicro(end))
	start := from.UnixMicro()
	if b.HasRun(name, start, end) {
		return 0, false
	}
	reached, ok := b.DAGs[name].Ran.Reached(end)
	if !ok {
		return start, true
	}
	if reached > start {
		return reached, reached < end && !times.SameDay(time.UnixMicro(reached), to)
	}
	if previous, _ := times.Interval(from); reached > previous.UnixMicro() && times.SameDay(time.UnixMicro(reached), from) {
		return reached, true
	}
	return start, true
}
