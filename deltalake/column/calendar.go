package column

import (
	"fmt"
	"strings"
)

// Dates are days and timestamps microseconds since 1970-01-01, in the proleptic Gregorian calendar.

// The lengths of units of time, in microseconds.
const (
	MicrosPerSecond = 1_000_000
	MicrosPerMinute = 60 * MicrosPerSecond
	MicrosPerHour   = 60 * MicrosPerMinute
	MicrosPerDay    = 24 * MicrosPerHour
)

// Calendar arithmetic is unsigned. It counts from March 1 of a year that lies this many 400-year cycles before year 0.
const (
	cycles       = 1 << 20
	daysPerCycle = 146_097
	daysTo1970   = 719_468 + cycles*daysPerCycle
)

// CivilDate returns the year, month and day of a date, by the method of Neri and Schneider.
func CivilDate(days int64) (year, month, day int64) {
	n := 4*uint64(days+daysTo1970) + 3
	inCentury := 2_939_745 * (n%daysPerCycle | 3)
	inYear := uint32(inCentury) / (4 * 2_939_745)
	monthDay := 2141*inYear + 197_913
	next := int64(305-int32(inYear)) >> 63 // -1 in January and February
	year = int64(n/daysPerCycle*100+inCentury>>32) - 400*cycles - next
	return year, int64(monthDay>>16) + 12*next, int64(monthDay&0xffff/2141) + 1
}

// DateOf returns the date of a year, a month from 1 to 13, and a day. Days beyond the month count on.
func DateOf(year, month, day int64) int64 {
	early := (month - 3) >> 63
	y, m := uint64(year+early+400*cycles), uint64(month-12*early)
	return int64(1461*y/4-y/100+y/400+(979*m-2919)/32) + day - 1 - daysTo1970
}

// AddMonths moves a date by months. A day that the new month lacks becomes its last day.
func AddMonths(days, months int64) int64 {
	year, month, day := CivilDate(days)
	months += year*12 + month - 1
	year = FloorDiv(months, 12)
	month = months - year*12 + 1
	if day <= 28 {
		return DateOf(year, month, day)
	}
	return min(DateOf(year, month, day), DateOf(year, month+1, 0))
}

// Truncation returns the function that rounds a timestamp down to a unit of Spark's date_trunc.
func Truncation(unit string) (func(micros int64) int64, error) {
	truncate := truncations[strings.ToLower(unit)]
	if truncate == nil {
		return nil, fmt.Errorf("%q is no unit of time: want year, quarter, month, week, day, hour, minute or second", unit)
	}
	return truncate, nil
}

var truncations = func() map[string]func(int64) int64 {
	months := func(first func(month int64) int64) func(int64) int64 {
		return func(t int64) int64 {
			year, month, _ := CivilDate(FloorDiv(t, MicrosPerDay))
			return DateOf(year, first(month), 1) * MicrosPerDay
		}
	}
	year := months(func(int64) int64 { return 1 })
	month := func(t int64) int64 {
		days := FloorDiv(t, MicrosPerDay)
		_, _, day := CivilDate(days)
		return (days - day + 1) * MicrosPerDay
	}
	day := func(t int64) int64 { return FloorDiv(t, MicrosPerDay) * MicrosPerDay }
	return map[string]func(int64) int64{
		"year": year, "yyyy": year, "yy": year, "month": month, "mon": month, "mm": month, "day": day, "dd": day,
		"quarter": months(func(m int64) int64 { return (m-1)/3*3 + 1 }),
		"week":    func(t int64) int64 { return (FloorDiv(FloorDiv(t, MicrosPerDay)+3, 7)*7 - 3) * MicrosPerDay },
		"hour":    func(t int64) int64 { return FloorDiv(t, MicrosPerHour) * MicrosPerHour },
		"minute":  func(t int64) int64 { return FloorDiv(t, MicrosPerMinute) * MicrosPerMinute },
		"second":  func(t int64) int64 { return FloorDiv(t, MicrosPerSecond) * MicrosPerSecond },
	}
}()

// isoTimestamp reads the usual spellings of ParseTimestamp without allocating: a date, optionally a time with seconds,
// and optionally a zone. ok is false for all other text, valid or not.
func isoTimestamp(s string) (micros int64, ok bool) {
	ok = true
	field := func(at, width int, before byte, most int64) (n int64) {
		if at+width > len(s) || at > 0 && s[at-1] != before {
			ok = false
			return 0
		}
		for i := at; i < at+width; i++ {
			n, ok = n*10+int64(s[i]-'0'), ok && s[i]-'0' <= 9
		}
		ok = ok && n <= most
		return n
	}
	year, month, day := field(0, 4, 0, 9999), field(5, 2, '-', 12), field(8, 2, '-', 31)
	if !ok || month == 0 || day == 0 || day > 28 && DateOf(year, month, day) >= DateOf(year, month+1, 1) {
		return 0, false
	}
	micros = DateOf(year, month, day) * MicrosPerDay
	if len(s) == 10 || s[10] != ' ' && s[10] != 'T' {
		return micros, len(s) == 10
	}
	micros += field(11, 2, s[10], 23)*MicrosPerHour + field(14, 2, ':', 59)*MicrosPerMinute + field(17, 2, ':', 59)*MicrosPerSecond
	at := 19
	if at+1 < len(s) && s[at] == '.' && s[at+1]-'0' <= 9 {
		at++
		for unit := int64(MicrosPerSecond / 10); at < len(s) && s[at]-'0' <= 9; at, unit = at+1, unit/10 {
			micros += int64(s[at]-'0') * unit
		}
	}
	if len(s) == at+6 && (s[at] == '+' || s[at] == '-') {
		offset := field(at+1, 2, s[at], 23)*MicrosPerHour + field(at+4, 2, ':', 59)*MicrosPerMinute
		if s[at] == '-' {
			offset = -offset
		}
		return micros - offset, ok
	}
	return micros, ok && (len(s) == at || s[at:] == "Z")
}
