package spark

import (
	"math"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/deltalake/column"
)

// A LocalTime converts between instants and the wall-clock times of a zone, by the rules of java.time. Both count
// microseconds from 1970-01-01 00:00. It is immutable, and a conversion takes a few array accesses.
type LocalTime struct {
	zone    *time.Location
	periods []period // in order
	first   []uint16 // for each bucket of time, the period in which it starts; nil if there is only one period
}

// A period is a stretch of time with one offset from UTC.
type period struct{ end, offset int64 }

// The table of periods covers the years 1791 to 2326, in buckets of 51 days. Package time answers for other years.
const (
	bucketBits = 42
	buckets    = 3840
	tableStart = -1280 << bucketBits
	tableEnd   = tableStart + buckets<<bucketBits
)

var localTimes sync.Map // of *LocalTime, by *time.Location and by name

// UTC is the LocalTime that changes nothing.
var UTC = NewLocalTime(time.UTC)

// NewLocalTime returns the conversions of a zone. They are kept for good, so callers reuse a zone, as Zone does.
func NewLocalTime(zone *time.Location) *LocalTime {
	if z, ok := localTimes.Load(zone); ok {
		return z.(*LocalTime) //nolint:forcetypeassert // it holds nothing else
	}
	z := &LocalTime{zone: zone}
	for at := int64(tableStart); at < tableEnd; {
		p := z.lookUp(at)
		z.periods, at = append(z.periods, p), p.end
	}
	if len(z.periods) > 1 {
		z.first = make([]uint16, buckets)
	}
	var k uint16
	for i := range z.first {
		for z.periods[k].end <= tableStart+int64(i)<<bucketBits {
			k++
		}
		z.first[i] = k
	}
	localTimes.Store(zone, z)
	return z
}

// LocalTimeOf is NewLocalTime for a name that Zone knows.
func LocalTimeOf(name string) (*LocalTime, error) {
	if z, ok := localTimes.Load(name); ok {
		return z.(*LocalTime), nil //nolint:forcetypeassert // it holds nothing else
	}
	zone, err := Zone(name)
	if err != nil {
		return nil, err
	}
	z := NewLocalTime(zone)
	localTimes.Store(strings.Clone(name), z)
	return z, nil
}

// Location returns the zone.
func (z *LocalTime) Location() *time.Location { return z.zone }

// Fixed reports whether the zone's offset never changes.
func (z *LocalTime) Fixed() bool { return z.first == nil }

func (z *LocalTime) lookUp(instant int64) period {
	t := time.UnixMicro(instant).In(z.zone)
	_, offset := t.Zone()
	p := period{math.MaxInt64, second * int64(offset)}
	if _, end := t.ZoneBounds(); !end.IsZero() && end.Year() < maxYear {
		p.end = end.UnixMicro()
		if p.end <= instant { // ZoneBounds ends a leap year one day early.
			p.end += day
		}
	}
	return p
}

func (z *LocalTime) periodAt(instant int64) period {
	switch {
	case z.first == nil:
		return z.periods[0]
	case instant < tableStart || instant >= tableEnd:
		return z.lookUp(instant)
	}
	k := z.first[(instant-tableStart)>>bucketBits]
	for z.periods[k].end <= instant {
		k++
	}
	return z.periods[k]
}

// Offset returns how far the clocks are ahead of UTC at an instant.
func (z *LocalTime) Offset(instant int64) int64 { return z.periodAt(instant).offset }

// Local returns what the clocks show at an instant.
func (z *LocalTime) Local(instant int64) int64 { return instant + z.Offset(instant) }

// resolve returns the first period whose clocks reach a time, and the one before it if they skip that time.
func (z *LocalTime) resolve(local int64) (p period, skipped bool) {
	p = z.periodAt(max(local, math.MinInt64+day) - day)
	for p.end != math.MaxInt64 && local-p.offset >= p.end {
		next := z.periodAt(p.end)
		if local-next.offset < p.end {
			return p, true
		}
		p = next
	}
	return p, false
}

// Instant returns when the clocks show a time. A repeated time is its first occurrence, and a skipped one moves
// forward by the length of the gap.
func (z *LocalTime) Instant(local int64) int64 {
	p, _ := z.resolve(local)
	return local - p.offset
}

// InstantLike is Instant, but chooses the occurrence of a repeated time that has the offset of another instant.
func (z *LocalTime) InstantLike(local, other int64) int64 {
	if offset := z.Offset(other); z.Offset(local-offset) == offset {
		return local - offset
	}
	return z.Instant(local)
}

// Reaches returns the first instant at which the clocks show a time or a later one. For a midnight that is the start
// of the day.
func (z *LocalTime) Reaches(local int64) int64 {
	p, skipped := z.resolve(local)
	if skipped {
		return p.end
	}
	return local - p.offset
}

// Latest returns the latest time that the clocks have shown up to an instant. Unlike Local, it never goes back.
func (z *LocalTime) Latest(instant int64) int64 {
	local := z.Local(instant)
	if p, _ := z.resolve(local); p.end <= instant {
		return p.end - 1 + p.offset
	}
	return local
}

// Date returns the local date of an instant.
func (z *LocalTime) Date(instant int64) int64 {
	return instant/day + column.FloorDiv(instant%day+z.Offset(instant), day)
}

// Offsets returns the offsets that the zone has had since 1970, with repetitions.
func (z *LocalTime) Offsets() (offsets []int64) {
	for _, p := range z.periods {
		if p.end > 0 {
			offsets = append(offsets, p.offset)
		}
	}
	return offsets
}

// Add moves an instant by months and then by days of the local calendar, and then by elapsed microseconds.
func (z *LocalTime) Add(instant, months, days, micros int64) (moved int64, ok bool) {
	ok = true
	plus := func(a, b int64) int64 {
		ok = ok && (a+b > a) == (b > 0)
		return a + b
	}
	byDays := func(n int64) {
		ok = ok && max(n, -n) <= math.MaxInt64/day
		instant = z.InstantLike(plus(instant, z.Offset(instant)+n*day), instant)
	}
	if date := z.Date(instant); months != 0 {
		byDays(column.AddMonths(date, months) - date)
	}
	if days != 0 {
		byDays(days)
	}
	moved = plus(instant, micros)
	return moved, ok
}

// wallClock returns the time in UTC that has the fields of an instant's local time.
func (z *LocalTime) wallClock(instant int64) time.Time {
	return time.UnixMicro(instant).UTC().Add(time.Duration(z.Offset(instant)) * time.Microsecond)
}
