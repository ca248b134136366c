package cell

import (
	"bytes"
	"fmt"
	"strings"
	"time"
)

// Dates says how a column orders the days and months of dates such as 03/04/2026.
type Dates uint8

// The orders of dates. Dates that begin with the year, have points or name the
// month need none.
const (
	Unordered  Dates = iota // 31/01/2026 is clear by itself, 03/04/2026 is refused
	DayFirst                // 03/04/2026 is in April
	MonthFirst              // 03/04/2026 is in March
)

// ParseDates returns the order of a name: day-first, month-first, or "" for none.
func ParseDates(name string) (Dates, error) {
	switch name {
	case "":
		return Unordered, nil
	case "day-first":
		return DayFirst, nil
	case "month-first":
		return MonthFirst, nil
	}
	return Unordered, fmt.Errorf("%q is no order of dates: want day-first or month-first", name)
}

// A Moment is what a text says of a time.
type Moment struct {
	time.Time               // in UTC
	Clock     bool          // there is a time of day
	Zone      bool          // there is a zone
	Offset    time.Duration // by which that is ahead of UTC
}

// Time reads a date, with or without a time of day. Without a zone it is UTC.
func (d Dates) Time(text []byte) (Moment, error) {
	if t, ok := ParseTime(text); ok {
		m := Moment{Time: t, Clock: true, Zone: text[len(text)-1] == 'Z'}
		if end := (cursor{text[len(text)-len("+01:00"):]}); end.b[0] == '+' || end.b[0] == '-' {
			m.Offset, m.Zone, _ = end.zone(false)
		}
		return m, nil
	}
	if len(text) == len(time.DateOnly) && text[4] == '-' {
		var room [len(time.DateTime)]byte
		if t, ok := ParseTime(append(append(room[:0], text...), " 00:00:00"...)); ok {
			return Moment{Time: t}, nil
		}
	}
	c := cursor{b: Trim(text)}
	c.weekday()
	year, month, day, fault := c.date(d)
	if fault == "" && (month < 1 || month > 12 || day < 1 || day > daysIn(year, month)) {
		fault = "names no day of the calendar"
	}
	var m Moment
	var clock time.Duration
	if fault == "" && len(c.b) > 0 {
		if clock, fault = c.clock(&m); fault == "" && len(c.b) > 0 {
			fault = "has more behind its time"
		}
		m.Clock = true
	}
	if fault != "" {
		return m, fmt.Errorf("%q is no time such as 2026-01-31T12:00:00Z: it %s", Clip(text), fault)
	}
	m.Time = time.Unix(daysSinceEpoch(year, month, day)*86400, 0).Add(clock).UTC()
	return m, nil
}

// A cursor is the rest of a text. Its methods take what they can and return what is
// wrong, "" if nothing.
type cursor struct{ b []byte }

// next takes the byte c if it comes next.
func (c *cursor) next(b byte) bool {
	if len(c.b) == 0 || c.b[0] != b {
		return false
	}
	c.b = c.b[1:]
	return true
}

func (c *cursor) spaces() bool {
	n := len(c.b)
	c.b = bytes.TrimLeft(c.b, " \t")
	return len(c.b) < n
}

// digits takes up to most digits.
func (c *cursor) digits(most int) (v, n int) {
	for n < len(c.b) && n < most && c.b[n]-'0' <= 9 {
		v = v*10 + int(c.b[n]-'0')
		n++
	}
	c.b = c.b[n:]
	return v, n
}

// word takes letters, in lower case.
func (c *cursor) word() string {
	n := 0
	for n < len(c.b) && c.b[n]|0x20 >= 'a' && c.b[n]|0x20 <= 'z' {
		n++
	}
	w := strings.ToLower(string(c.b[:n]))
	c.b = c.b[n:]
	return w
}

// weekday takes "Sat, " and "Saturday ".
func (c *cursor) weekday() {
	start := c.b
	if w := c.word(); len(w) >= 3 {
		for day := time.Sunday; day <= time.Saturday; day++ {
			if name := strings.ToLower(day.String()); w == name || w == name[:3] {
				c.next(',')
				c.spaces()
				return
			}
		}
	}
	c.b = start
}

// month takes the English name of a month, whole or of three letters.
func (c *cursor) month() int {
	w := c.word()
	if len(w) < 3 {
		return 0
	}
	for m := time.January; m <= time.December; m++ {
		if name := strings.ToLower(m.String()); w == name || w == name[:3] || w == "sept" && m == time.September {
			return int(m)
		}
	}
	return 0
}

const (
	noDate   = "has no date that is known"
	twoDigit = "has a year of two digits"
)

// date takes a date.
func (c *cursor) date(order Dates) (year, month, day int, fault string) {
	if len(c.b) > 0 && c.b[0]-'0' > 9 { // Jan 31, 2026
		if month = c.month(); month == 0 {
			return 0, 0, 0, noDate
		}
		c.spaces()
		day, _ = c.digits(2)
		c.next(',')
		if !c.spaces() {
			return 0, 0, 0, noDate
		}
		year, fault = c.year()
		return year, month, day, fault
	}
	if len(bytes.Trim(c.b, "0123456789.")) == 0 && bytes.Count(c.b, []byte{'.'}) < 2 {
		return 0, 0, 0, "is a number"
	}
	first, n := c.digits(4)
	if n == 0 || n == 3 || len(c.b) == 0 {
		return 0, 0, 0, noDate
	}
	mark := c.b[0]
	if c.b = c.b[1:]; strings.IndexByte("-/. ", mark) < 0 {
		return 0, 0, 0, noDate
	}
	if n < 4 && len(c.b) > 0 && c.b[0]-'0' > 9 { // 31 Jan 2026, 31-Jan-2026, 31. January 2026
		c.spaces()
		if month = c.month(); month == 0 {
			return 0, 0, 0, noDate
		}
		if !c.next(mark) && !c.spaces() {
			return 0, 0, 0, noDate
		}
		c.spaces()
		year, fault = c.year()
		return year, month, first, fault
	}
	second, n2 := c.digits(2)
	if n2 == 0 || mark == ' ' || !c.next(mark) {
		return 0, 0, 0, noDate
	}
	if n == 4 {
		if day, n = c.digits(2); n == 0 {
			return 0, 0, 0, noDate
		}
		return first, second, day, ""
	}
	if year, fault = c.year(); fault != "" {
		return 0, 0, 0, fault
	}
	month, day, fault = order.order(first, second, mark)
	return year, month, day, fault
}

func (c *cursor) year() (int, string) {
	switch y, n := c.digits(4); n {
	case 4:
		return y, ""
	case 2:
		return 0, twoDigit
	}
	return 0, noDate
}

// eitherOrder is the fault of a date such as 03/04/2026. Only CSV has an option for it.
const eitherOrder = "has the day or the month first: in CSV, set dates to day-first or month-first; " +
	"otherwise read it as a string, and call to_date or to_timestamp with a pattern"

// order tells day and month apart.
func (d Dates) order(first, second int, mark byte) (month, day int, fault string) {
	switch {
	case d == DayFirst, mark == '.':
		return second, first, ""
	case d == MonthFirst:
		return first, second, ""
	case first > 12, first == second:
		return second, first, ""
	case second > 12:
		return first, second, ""
	}
	return 0, 0, eitherOrder
}

// clock takes a time of day to the end, and notes its zone in m.
func (c *cursor) clock(m *Moment) (since time.Duration, fault string) {
	const noClock = "has no time of day that is known"
	c.next(',')
	if !c.next('T') && !c.next('t') && !c.spaces() {
		return 0, noClock
	}
	c.spaces()
	hour, n := c.digits(2)
	if n == 0 || !c.next(':') {
		return 0, noClock
	}
	minute, n := c.digits(2)
	if n != 2 {
		return 0, noClock
	}
	second, nanos := 0, 0
	if c.next(':') {
		if second, n = c.digits(2); n != 2 {
			return 0, noClock
		}
		if c.next('.') || c.next(',') {
			if nanos, n = c.digits(9); n == 0 {
				return 0, noClock
			}
			nanos *= nanosPer[n]
			for n > 0 { // finer than a nanosecond
				_, n = c.digits(9)
			}
		}
	}
	space := c.spaces()
	if half := halfOfDay(c.b); half != 0 {
		if c.b = c.b[2:]; hour < 1 || hour > 12 {
			return 0, noClock
		}
		hour = hour%12 + half - 1
		space = c.spaces()
	}
	if hour > 23 || minute > 59 || second > 59 {
		return 0, noClock
	}
	offset, zone, ok := c.zone(space)
	if !ok {
		return 0, "has a zone that is not known: write it as +01:00"
	}
	m.Offset, m.Zone = offset, zone
	since = time.Duration(hour)*time.Hour + time.Duration(minute)*time.Minute + time.Duration(second)*time.Second
	return since + time.Duration(nanos) - offset, ""
}

// halfOfDay returns 1 for AM and 13 for PM at the beginning of b, else 0.
func halfOfDay(b []byte) int {
	if len(b) < 2 || b[1]|0x20 != 'm' || len(b) > 2 && b[2] != ' ' {
		return 0
	}
	switch b[0] | 0x20 {
	case 'a':
		return 1
	case 'p':
		return 13
	}
	return 0
}

// zone takes what may follow a time of day: nothing, Z, UTC, GMT, +01:00, +0100, +01,
// or an offset and UTC, as Go prints it.
func (c *cursor) zone(space bool) (offset time.Duration, told, ok bool) {
	if len(c.b) == 0 {
		return 0, false, true
	}
	if c.b[0] != '+' && c.b[0] != '-' {
		switch c.word() {
		case "z", "utc", "gmt":
			return 0, true, true
		}
		return 0, false, false
	}
	sign := time.Duration(1)
	if c.b[0] == '-' {
		sign = -1
	}
	c.b = c.b[1:]
	hours, n := c.digits(2)
	if n != 2 {
		return 0, false, false
	}
	minutes := 0
	if c.next(':') || len(c.b) > 0 && c.b[0]-'0' <= 9 {
		if minutes, n = c.digits(2); n != 2 {
			return 0, false, false
		}
	}
	offset = sign * (time.Duration(hours)*time.Hour + time.Duration(minutes)*time.Minute)
	if space && c.spaces() { // 2026-01-31 12:00:00 +0000 UTC
		if w := c.word(); w != "utc" || offset != 0 {
			return 0, false, false
		}
	}
	return offset, true, hours <= 24 && minutes <= 60 // as package time has it
}
