package functions

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/expr"
)

func (s set) sparkTimes() {
	s.kernel("yearofweek", "d", long, func(c *expr.Call) error {
		year, _ := dayOf(c.Int(0)).ISOWeek()
		return c.SetInt(int64(year))
	})
	s.kernel("next_day", "ds", date, func(c *expr.Call) error {
		wanted, err := expr.Prepare(c, 1, weekdayOf)
		if err != nil {
			return err
		}
		return c.SetInt(c.Int(0) + int64(wanted-dayOf(c.Int(0)).Weekday()+6)%7 + 1)
	})
	s.kernel("months_between", "tti", double, monthsBetween)
	s.kernel("make_timestamp", "diii", moment, func(c *expr.Call) error {
		hour, minute, micros := c.Int(1), c.Int(2), c.Int(3)
		if min(hour, minute, micros) < 0 || hour > 23 || minute > 59 || micros > 60*second || max(c.Int(0), -c.Int(0)) >= math.MaxInt64/day {
			return fmt.Errorf("there is no time %02d:%02d:%02d on %s", hour, minute, micros/second, ofDate(c.Int(0)).Text())
		}
		return c.SetInt(c.Int(0)*day + (hour*60+minute)*60*second + micros)
	})
	// Unlike those of flows, these go beyond the year 9999, and are null for a unit that they lack.
	for name, move := range dateMoves {
		s.kernel(name, "di", date, func(c *expr.Call) error {
			n := c.Int(1)
			days := move(c.Int(0), n)
			if n != int64(int32(n)) || days != int64(int32(days)) {
				return fmt.Errorf("%d leads out of the calendar", n)
			}
			return c.SetInt(days)
		})
	}
	s.kernel("trunc", "ds", date, func(c *expr.Call) error {
		truncate, err := expr.Prepare(c, 1, column.Truncation)
		if err != nil || truncate(day) == day { // a day or less
			return c.SetNull()
		}
		return c.SetInt(truncate(c.Int(0)*day) / day)
	})
	// to_local_timestamp ignores the zone of a text.
	for name, local := range map[string]bool{"to_timestamp": false, "to_local_timestamp": true} {
		s.kernel(name, "ss", moment, func(c *expr.Call) error {
			signs, err := expr.Prepare(c, 1, spark.ParsePattern)
			if err != nil {
				return err
			}
			t, err := spark.ParseTimeWith(string(c.Text(0)), string(c.Text(1)), signs)
			if err != nil {
				return err
			}
			if _, offset := t.Zone(); local {
				t = t.Add(time.Duration(offset) * time.Second)
			}
			return c.SetInt(t.UnixMicro())
		})
	}
}

func weekdayOf(name string) (time.Weekday, error) {
	for d := time.Sunday; d <= time.Saturday; d++ {
		if full := d.String(); strings.EqualFold(name, full) || strings.EqualFold(name, full[:2]) || strings.EqualFold(name, full[:3]) {
			return d, nil
		}
	}
	return 0, fmt.Errorf("%q is not a day of the week: write one such as MO, MON or MONDAY", name)
}

// monthsBetween is whole for equal days of the month and for two last days. Otherwise a month has 31 days.
func monthsBetween(c *expr.Call) error {
	position := func(micros int64) (months, dayOfMonth, seconds int64, last bool) {
		days := column.FloorDiv(micros, day)
		y, m, d := column.CivilDate(days)
		return 12*y + m, d, (micros - (days-d)*day) / second, days == column.DateOf(y, m+1, 0)
	}
	aMonths, aDay, aSeconds, aLast := position(c.Int(0))
	bMonths, bDay, bSeconds, bLast := position(c.Int(1))
	months := float64(aMonths - bMonths)
	if aDay != bDay && !(aLast && bLast) {
		months += float64(aSeconds-bSeconds) / (31 * 86_400)
	}
	if c.Int(2) != 0 {
		months = math.Floor(months*1e8+0.5) / 1e8
	}
	return c.SetFloat(months)
}
