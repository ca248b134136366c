// Package calendar says when something is due that comes again and again.
//
// A rule is read off the clock on the wall of its zone, which now and then is put forward or back:
//
//   - A rule that names hours (0 2 * * *, @daily, 0 */6 * * *, every 6h) is due once for each time
//     that it names. One that the clock leaves out is due at the first instant after the gap, one
//     that it shows twice the first time.
//   - A rule for every hour (*/15 * * * *, @hourly, every 15m) is due whenever the clock shows one
//     of its times: twice where that comes twice, not at all where it does not come.
//
// On all other days instants are those of croniter and of Airflow 3 (testdata/reference.py compares
// them). On days on which the clock moves Airflow takes other ones for rules that name hours: 02:30
// comes at 03:30 where it is left out, and the second time where it comes twice. Rule.AsAirflow does the same.
//
// Concurrency: a Rule is immutable. Durability: none.
package calendar

import (
	"fmt"
	"strings"
	"time"
)

// A Rule says when something is due. The zero Rule: never.
type Rule struct {
	face face
	zone *time.Location
	once bool // a time that the clock leaves out or shows twice is due once
	late bool // see AsAirflow
}

// A face is a clock's, with the times of a rule marked on it. It counts the seconds that the clock
// has shown since it showed the start of 1970, and knows nothing of zones.
type face interface {
	next(from int64) (int64, bool)   // the first marked time, not before from
	prev(before int64) (int64, bool) // the last one before
}

var presets = map[string]string{
	"@hourly": "0 * * * *", "@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@weekly": "0 0 * * 0", "@monthly": "0 0 1 * *",
	"@quarterly": "0 0 1 */3 *", "@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *",
}

// Parse reads a rule for the clocks of zone (nil: UTC). It is one of
//
//   - cron's five fields: minute, hour, day of the month, month, day of the week. Each is *, a
//     value, a range 1-5, either with a step */15, or a list of those; months and weekdays have
//     names too. L is the last day of the month, 5#2 its second Friday, 5L its last. Where both a
//     day of the month and one of the week are given, either will do.
//   - @hourly, @daily, @weekly, @monthly, @quarterly or @yearly
//   - "every 15m": each time that is a whole number of 15 minutes after the start of 1970 on the
//     zone's clock. Where the interval divides a day that counts from midnight.
//
// A rule that no day can meet is an error.
func Parse(rule string, zone *time.Location) (Rule, error) {
	if zone == nil {
		zone = time.UTC
	}
	text := strings.TrimSpace(rule)
	if interval, ok := strings.CutPrefix(text, "every "); ok {
		d, err := time.ParseDuration(strings.TrimSpace(interval))
		if err != nil || d < time.Second || d%time.Second != 0 {
			return Rule{}, fmt.Errorf("%q: want an interval of whole seconds, such as every 15m, every 6h or every 1h30m", rule)
		}
		return Rule{face: every(d / time.Second), zone: zone, once: time.Hour%d != 0}, nil
	}
	if strings.HasPrefix(text, "@") {
		fields, ok := presets[strings.ToLower(text)]
		if !ok {
			return Rule{}, fmt.Errorf("%q is not known: want @hourly, @daily, @weekly, @monthly, @quarterly or @yearly", rule)
		}
		text = fields
	}
	c, err := parseCron(text)
	if err != nil {
		return Rule{}, fmt.Errorf("%q: %w", rule, err)
	}
	if _, ok := c.next(0); !ok {
		return Rule{}, fmt.Errorf("%q never comes: no month that it names has such a day", rule)
	}
	return Rule{face: c, zone: zone, once: c.hours != 1<<24-1}, nil
}

// Every returns the interval of a rule such as "every 15m", and 0 for other rules.
func (r Rule) Every() time.Duration {
	seconds, _ := r.face.(every)
	return time.Duration(seconds) * time.Second
}

// Next returns the first instant after the given one at which the rule is due, in its zone; the
// zero time if there is none.
func (r Rule) Next(after time.Time) time.Time {
	if r.face == nil {
		return time.Time{}
	}
	if r.late {
		return r.nextLate(after)
	}
	p := r.period(after)
	from := max(after.Unix()+1+p.offset, p.first)
	for {
		shown, ok := r.face.next(from)
		switch {
		case !ok:
			return time.Time{}
		case p.end.IsZero() || shown-p.offset < p.end.Unix():
			return r.at(shown - p.offset)
		}
		end := p.end
		p = r.period(end)
		if r.once && shown < end.Unix()+p.offset {
			return end.In(r.zone) // the clock went past it
		}
		from = p.first
	}
}

// Prev returns the last instant before the given one at which the rule was due, in its zone; the
// zero time if there is none.
func (r Rule) Prev(before time.Time) time.Time {
	if r.face == nil {
		return time.Time{}
	}
	if r.late {
		return r.prevLate(before)
	}
	last := before.Add(-1)
	p := r.period(last)
	to := last.Unix() + 1 + p.offset
	for {
		shown, ok := r.face.prev(to)
		switch {
		case !ok:
			return time.Time{}
		case p.start.IsZero() || shown >= p.first:
			return r.at(shown - p.offset)
		}
		start := p.start
		p = r.period(start.Add(-1))
		to = start.Unix() + p.offset
		if r.once && shown >= to {
			return start.In(r.zone) // the clock went past it
		}
	}
}

func (r Rule) at(unix int64) time.Time { return time.Unix(unix, 0).In(r.zone) }

// A period is a time during which nobody moves the clock.
type period struct {
	start, end time.Time // the zero time: there is none
	offset     int64     // what the clock shows, less the time in UTC
	first      int64     // the first time it shows that counts for the rule
}

func (r Rule) period(t time.Time) period {
	t = t.In(r.zone)
	p := period{offset: offset(t)}
	p.start, p.end = t.ZoneBounds()
	if !p.start.IsZero() {
		p.first = p.start.Unix() + p.offset
		if r.once { // what it showed before it was put back does not count again
			p.first = max(p.first, p.start.Unix()+offset(p.start.Add(-1)))
		}
	}
	return p
}

func offset(t time.Time) int64 {
	_, seconds := t.Zone()
	return int64(seconds)
}

// every marks each time that is a multiple of so many seconds.
type every int64

func (e every) next(from int64) (int64, bool) { return -floor(-from, int64(e)) * int64(e), true }

func (e every) prev(before int64) (int64, bool) { return floor(before-1, int64(e)) * int64(e), true }

// floor divides, towards the past.
func floor(a, b int64) int64 {
	q := a / b
	if a%b < 0 {
		q--
	}
	return q
}
