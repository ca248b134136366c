package plan

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
)

// In returns the windows aligned to the local time of a zone.
//
// Windows that a clock change does not misalign only get an Offset, and so keep their exact length: a repeated hour
// has two hourly windows. The others, and all that are whole days long, follow the clocks; see LocalWindows.
func (w Window) In(zone *time.Location) Window {
	slide := cmp.Or(w.Slide, w.Size).Microseconds()
	if slide <= 0 {
		return w
	}
	z := spark.NewLocalTime(zone)
	first := z.Offset(0)
	misaligns := func(offset int64) bool { return (offset-first)%slide != 0 }
	if !z.Fixed() && (w.Size%(24*time.Hour) == 0 || slices.ContainsFunc(z.Offsets(), misaligns)) {
		w.Zone = zone.String()
		return w
	}
	w.Offset -= time.Duration(first%slide) * time.Microsecond
	return w
}

// LocalWindows are fixed windows whose bounds are wall-clock times. A bound is the instant at which the clocks first
// reach its time. So the window around a clock change is shorter or longer, and windows never go back in time.
// Of the windows that would start within a gap, only the last exists. It implements stream.Calendar.
type LocalWindows struct {
	zone                      *spark.LocalTime
	size, slide, step, offset int64
	shift                     int64
}

// Local returns the windows of a checked Window for times that are moved by shift. It returns nil without a Zone.
func (w *Window) Local(shift time.Duration) *LocalWindows {
	zone, err := spark.LocalTimeOf(cmp.Or(w.Zone, "UTC"))
	if w.Zone == "" || err != nil {
		return nil
	}
	return &LocalWindows{
		zone: zone, size: w.Size.Microseconds(), slide: cmp.Or(w.Slide, w.Size).Microseconds(),
		step: w.Step.Microseconds(), offset: w.Offset.Microseconds(), shift: shift.Microseconds(),
	}
}

// String returns the zone. It is stored with the state of the windows.
func (l *LocalWindows) String() string { return l.zone.Location().String() }

// span returns the window of a length that starts at the last multiple of a period in local time.
func (l *LocalWindows) span(at, period, length int64) (from, to int64) {
	local := floorTo(l.zone.Latest(at-l.shift)-l.offset, period) + l.offset
	return l.zone.Reaches(local) + l.shift, l.zone.Reaches(local+length) + l.shift
}

// Starts returns the last start of a window that is not after a time, and the next one.
func (l *LocalWindows) Starts(at int64) (last, next int64) { return l.span(at, l.slide, l.slide) }

// End returns the end of the window with a start.
func (l *LocalWindows) End(start int64) int64 {
	_, end := l.span(start, l.slide, l.size)
	return end
}

// Slice returns a span around a time within which no window starts or ends. Of cumulative windows that is a step.
// Steps that divide an hour keep their length, so that results keep coming in a repeated hour.
func (l *LocalWindows) Slice(at int64) (from, to int64) {
	if l.step != 0 && column.MicrosPerHour%l.step == 0 {
		start, end := l.Starts(at)
		from = start + floorTo(at-start, l.step)
		return from, min(from+l.step, end)
	}
	length := l.size
	for rest := cmp.Or(l.step, l.slide); rest != 0; {
		length, rest = rest, length%rest
	}
	return l.span(at, length, length)
}

func (l *LocalWindows) covering(at int64, yield func(start, end int64) bool) {
	start, end := l.span(at, l.slide, l.size)
	for l.step != 0 && at < end {
		_, at = l.Slice(at)
		if !yield(start, at) {
			return
		}
	}
	for end > at && yield(start, end) && l.slide < l.size {
		start, end = l.span(start-1, l.slide, l.size)
	}
}
