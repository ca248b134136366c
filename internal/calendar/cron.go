package calendar

import (
	"fmt"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A cron marks the minutes that cron's five fields name. Sets are bits.
type cron struct {
	minutes, hours, months uint64
	days                   uint64   // of the month; bit 0: its last
	weekdays               [7]uint8 // from Sunday; bit n: the month's n-th, bit 0: its last
	either                 bool     // one of days and weekdays will do
}

const (
	anyWeek = 1<<6 - 1<<1
	dayLen  = 24 * 60
	// seekDays bounds the search: a 29 February that is a given weekday comes every 28 years, or
	// 40 where a century has no leap day.
	seekDays = 41 * 366
)

type field struct {
	name      string
	low, high int
	names     []string // of low and those after it
	example   string
}

var fields = []field{
	{"minute", 0, 59, nil, "30, 0,30 or */15"},
	{"hour", 0, 23, nil, "2, 8-17 or */6"},
	{"day", 1, 31, nil, "1, 1,15 or L for the month's last"},
	{"month", 1, 12, strings.Fields("jan feb mar apr may jun jul aug sep oct nov dec"), "1, JAN or */3"},
	{"weekday", 0, 6, strings.Fields("sun mon tue wed thu fri sat"), "1 or MON, MON-FRI, 5#2 for the month's second Friday, 5L for its last"},
}

func parseCron(rule string) (*cron, error) {
	texts := strings.Fields(rule)
	if len(texts) != len(fields) {
		return nil, fmt.Errorf("want five fields, minute hour day month weekday, as in 0 2 * * *; or @daily, or every 15m")
	}
	c := &cron{either: !anything(texts[2]) && !anything(texts[4])}
	sets := []*uint64{&c.minutes, &c.hours, &c.days, &c.months}
	for i, text := range texts {
		for part := range strings.SplitSeq(strings.ToLower(text), ",") {
			ok := true
			switch {
			case i == 4:
				ok = c.addWeekday(part)
			case i == 2 && part == "l":
				c.days |= 1
			default:
				ok = fields[i].add(part, func(v int) { *sets[i] |= 1 << v })
			}
			if !ok {
				return nil, fmt.Errorf("%s %q: want %d to %d, such as %s", fields[i].name, text, fields[i].low, fields[i].high, fields[i].example)
			}
		}
	}
	return c, nil
}

func anything(text string) bool { return text == "*" || text == "?" }

// add calls set with each value of *, 5, 1-5, */2, 5/2 or 1-5/2. A range may go over the end, as
// FRI-MON does.
func (f field) add(part string, set func(int)) bool {
	span, by, stepped := strings.Cut(part, "/")
	step := 1
	if stepped {
		var err error
		if step, err = strconv.Atoi(by); err != nil || step < 1 {
			return false
		}
	}
	from, to := f.low, f.high
	if !anything(span) {
		first, last, ranged := strings.Cut(span, "-")
		var ok bool
		if from, ok = f.value(first); !ok {
			return false
		}
		switch {
		case ranged:
			if to, ok = f.value(last); !ok {
				return false
			}
		case !stepped:
			to = from
		}
	}
	size := f.high - f.low + 1
	if to < from {
		to += size
	}
	for v := from; v <= to; v += min(step, 2*size) { // a huge step must not overflow
		set(f.low + (v-f.low)%size)
	}
	return true
}

func (f field) value(text string) (int, bool) {
	if i := slices.Index(f.names, text); i >= 0 {
		return f.low + i, true
	}
	v, err := strconv.Atoi(text)
	sunday := f.name == "weekday" && v == 7
	return v, err == nil && v >= f.low && (v <= f.high || sunday)
}

// addWeekday reads 5#2 and 5L (croniter has L5) besides what all fields have.
func (c *cron) addWeekday(part string) bool {
	f, which := fields[4], uint8(anyWeek)
	if day, nth, ok := strings.Cut(part, "#"); ok {
		n, err := strconv.Atoi(nth)
		if err != nil || n < 1 || n > 5 {
			return false
		}
		part, which = day, 1<<n
	} else if day := strings.Trim(part, "l"); day != part {
		part, which = day, 1
	}
	if _, ok := f.value(part); which != anyWeek && !ok {
		return false
	}
	return f.add(part, func(v int) { c.weekdays[v] |= which })
}

func (c *cron) next(from int64) (int64, bool) { return c.seek(-floor(-from, 60), 1) }

func (c *cron) prev(before int64) (int64, bool) { return c.seek(floor(before-1, 60), -1) }

// seek returns the first marked time from a minute on, going forward or back.
func (c *cron) seek(minute, step int64) (int64, bool) {
	leave := func(unit int64) { minute = floor(minute, unit)*unit + max(step*unit, -1) }
	for range seekDays {
		day := floor(minute, dayLen)
		if !c.onDay(day) {
			leave(dayLen)
			continue
		}
		for floor(minute, dayLen) == day {
			switch of := minute - day*dayLen; {
			case c.hours>>(of/60)&1 == 0:
				leave(60)
			case step == 1 && c.minutes>>(of%60)&1 == 0: // on to the next minute of the rule, or the next hour
				minute += min(int64(bits.TrailingZeros64(c.minutes>>(of%60))), 60-of%60)
			case c.minutes>>(of%60)&1 == 0:
				minute += step
			default:
				return minute * 60, true
			}
		}
	}
	return 0, false
}

func (c *cron) onDay(day int64) bool {
	t := time.Unix(day*dayLen*60, 0).UTC()
	_, month, date := t.Date()
	if c.months>>month&1 == 0 {
		return false
	}
	amongLast := func(days int) bool { return date+days > 28 && t.AddDate(0, 0, days).Month() != month }
	week := c.weekdays[t.Weekday()]
	inMonth := c.days>>date&1 == 1 || c.days&1 == 1 && amongLast(1)
	inWeek := week>>((date+6)/7)&1 == 1 || week&1 == 1 && amongLast(7)
	if c.either {
		return inMonth || inWeek
	}
	return inMonth && inWeek
}
