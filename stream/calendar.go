package stream

import (
	"errors"
	"math"
	"time"
)

// A calendarUnit is a length that clocks and calendars change.
type calendarUnit uint8

const (
	unitDay calendarUnit = iota + 1
	unitWeek
	unitMonth
)

func (u calendarUnit) String() string { return [...]string{"", "day", "week", "month"}[u] }

// Days cuts event time at midnight in a zone: a day in which clocks change has 23 or 25
// hours there.
func Days(zone *time.Location) Window { return Window{unit: unitDay, zone: zone} }

// Weeks cuts event time at midnight before Monday in a zone.
func Weeks(zone *time.Location) Window { return Window{unit: unitWeek, zone: zone} }

// Months cuts event time at midnight before the first in a zone.
func Months(zone *time.Location) Window { return Window{unit: unitMonth, zone: zone} }

// A Calendar gives the bounds of windows whose lengths vary. Times are microseconds since 1970. Its methods always give
// the same answers, and are called concurrently. Its type must be comparable, as a pointer is.
type Calendar interface {
	// Starts returns the last start of a window that is not after a time, and the next one.
	Starts(at int64) (last, next int64)
	// End returns the end of the window with a start. It is not before the next start, or before an earlier end.
	End(start int64) int64
	// Slice returns the step that contains a time. Only cumulative windows call it.
	Slice(at int64) (from, to int64)
	// String names the calendar. State is restored only under the same name.
	String() string
}

// On lets a calendar set the bounds of Tumbling, Sliding or Cumulative windows, whose lengths and offset then only
// describe them. Only Windowed takes such windows, without CombineFirst.
func (w Window) On(c Calendar) Window { w.calendar = c; return w }

var errCalendar = errors.New("only Windowed without CombineFirst takes a calendar: use Days, Weeks or Months")

// Times beyond these have no calendar; all of them share a window.
var (
	firstDay = time.Date(1, 1, 1, 0, 0, 0, 0, time.UTC).UnixMicro()
	lastDay  = time.Date(9999, 12, 1, 0, 0, 0, 0, time.UTC).UnixMicro()
)

// cut returns the window of a time in microseconds.
func (w Window) cut(t int64) (start, end int64) {
	start, end = w.cutAtMidnight(t)
	if w.offset == 0 || start <= firstDay || end >= lastDay {
		return start, end
	}
	switch from, to := w.moved(start), w.moved(end); {
	case t < from:
		before, _ := w.cutAtMidnight(start - 1)
		return w.moved(before), from
	case t >= to:
		_, next := w.cutAtMidnight(end)
		return to, w.moved(next)
	default:
		return from, to
	}
}

// moved returns when clocks first show the offset from the midnight of a day that begins at t, or more.
func (w Window) moved(t int64) int64 {
	if t <= firstDay || t >= lastDay {
		return t
	}
	y, m, d := time.UnixMicro(t).In(w.zone).Date()
	shows := time.Date(y, m, d, 0, 0, 0, 0, time.UTC).Add(w.offset)
	for at := shows.Add(-24 * time.Hour).In(w.zone); ; {
		_, offset := at.Zone()
		_, until := at.ZoneBounds()
		if then := shows.Add(-time.Duration(offset) * time.Second); until.IsZero() || then.Before(until) {
			return max(then.UnixMicro(), at.UnixMicro())
		}
		at = until.In(w.zone)
	}
}

func (w Window) cutAtMidnight(t int64) (start, end int64) {
	switch {
	case t < firstDay:
		return math.MinInt64, firstDay
	case t >= lastDay:
		return lastDay, math.MaxInt64
	}
	y, m, d := time.UnixMicro(t).In(w.zone).Date()
	from, to := d, d+1
	switch w.unit {
	case unitWeek:
		from = d - (int(time.Date(y, m, d, 12, 0, 0, 0, time.UTC).Weekday())+6)%7
		to = from + 7
	case unitMonth:
		from, to = 1, 32
		for time.Date(y, m, to-1, 0, 0, 0, 0, time.UTC).Month() != m {
			to--
		}
	}
	start, end = dayBegins(y, m, from, w.zone).UnixMicro(), dayBegins(y, m, to, w.zone).UnixMicro()
	return max(start, firstDay), min(end, lastDay)
}

// dayBegins returns the first moment of a day, which is not always midnight: clocks may
// be put forward over it, or back so that it comes twice.
func dayBegins(y int, m time.Month, d int, zone *time.Location) time.Time {
	noon := time.Date(y, m, d, 12, 0, 0, 0, zone)
	y, m, d = noon.Date()
	first := noon
	for {
		from, _ := first.ZoneBounds()
		_, offset := first.Zone()
		midnight := time.Date(y, m, d, 0, 0, 0, 0, time.FixedZone("", offset))
		if from.IsZero() || midnight.After(from) {
			return midnight
		}
		before := from.Add(-time.Nanosecond).In(zone)
		if by, bm, bd := before.Date(); by != y || bm != m || bd != d {
			return from // clocks went from another day into this one
		}
		first = before
	}
}
