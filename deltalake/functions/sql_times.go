package functions

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/expr"
)

func (s set) sqlTimes() {
	s.kernel("flink_date_format", "ts", text, func(c *expr.Call) error { return format(c, time.UnixMicro(c.Int(0)), "Yw") })
	s.kernel("truncate_time", "ti", moment, func(c *expr.Call) error { return c.SetInt(column.FloorDiv(c.Int(0), c.Int(1)) * c.Int(1)) })
	s.kernel("months_until", "tt", long, func(c *expr.Call) error { return c.SetInt(monthsUntil(c.Int(0), c.Int(1))) })
	s.kernel("flink_months_until", "tt", long, func(c *expr.Call) error { return c.SetInt(flinkMonthsUntil(c.Int(0), c.Int(1))) })
	s.kernel("flink_to_timestamp", "s?s", moment, func(c *expr.Call) error {
		if c.Len() == 2 {
			signs, err := expr.Prepare(c, 1, spark.ParsePattern)
			if err != nil {
				return err
			}
			if t, err := spark.ParseTimeWith(string(c.Text(0)), "", signs); err == nil {
				return c.SetInt(t.UnixMicro())
			}
		}
		parts, ok := flinkTime(string(c.Text(0)))
		if !ok || parts[1] < 1 || parts[1] > 12 || parts[2] < 1 || parts[2] > 31 {
			return c.SetNull()
		}
		if c.Len() == 1 { // With a pattern, Flink lets parts that are too large carry over.
			if parts[3] > 23 || parts[4] > 59 || parts[5] > 59 {
				return c.SetNull()
			}
			_, _, last := column.CivilDate(column.DateOf(int64(parts[0]), int64(parts[1])+1, 0))
			parts[2] = min(parts[2], int(last))
		}
		return c.SetInt(parts.Time().UnixMicro())
	})
	s.add("convert_tz", "sss", text, convertTZ)
}

// monthsUntil counts the months from a to b that are complete by the day of the month and the time.
func monthsUntil(a, b int64) int64 {
	if b < a {
		return -monthsUntil(b, a)
	}
	position := func(t int64) (months, within int64) {
		days := column.FloorDiv(t, day)
		y, m, d := column.CivilDate(days)
		return 12*y + m, t - (days-d)*day
	}
	aMonths, aWithin := position(a)
	bMonths, bWithin := position(b)
	if bWithin < aWithin {
		bMonths--
	}
	return bMonths - aMonths
}

// flinkMonthsUntil also takes a month as complete on its last day, and rounds down by the time of day.
func flinkMonthsUntil(a, b int64) int64 {
	from, to := column.FloorDiv(a, day), column.FloorDiv(b, day)
	early, late := min(from, to), max(from, to)
	n := monthsUntil(early*day, late*day)
	if column.AddMonths(early, n+1) <= late {
		n++
	}
	if to < from {
		n = -n
	}
	if column.AddMonths(from, n) == to && b-to*day < a-from*day {
		n--
	}
	return n
}

// looseTime matches a date or a timestamp whose parts may lack leading zeros, or be left out from the right.
var looseTime = regexp.MustCompile(`^(\d{4})(?:-(\d\d?)(?:-(\d\d?)(?:[ T](\d\d?)(?::(\d\d?)(?::(\d\d?))?)?([^\d].*)?)?)?)?$`)

// paddedTime returns such a text in the form of ISO 8601, and any other text as it is.
func paddedTime(text string) string {
	m := looseTime.FindStringSubmatch(text)
	if m == nil {
		return text
	}
	parts := [7]int{2: 1, 3: 1}
	for i := 1; i < len(parts); i++ {
		if n, err := strconv.Atoi(m[i]); err == nil {
			parts[i] = n
		}
	}
	return fmt.Sprintf("%04d-%02d-%02d %02d:%02d:%02d%s", parts[1], parts[2], parts[3], parts[4], parts[5], parts[6], m[7])
}

// flinkTime reads a date with an optional time, as in 2026-1-31 7:05:00.5.
func flinkTime(text string) (parts spark.TimeParts, ok bool) {
	const separators = "-- ::."
	for i, most := range [...]int{4, 2, 2, 2, 2, 2, 9} {
		n := 0
		for ; n < min(len(text), most) && text[n]-'0' <= 9; n++ {
			parts[i] = 10*parts[i] + int(text[n]-'0')
		}
		for k := n; i == 6 && k < most; k++ {
			parts[i] *= 10
		}
		switch {
		case n == 0 || i == 0 && n < most:
			return parts, false
		case n == len(text):
			return parts, i == 2 || i >= 5
		case i == len(separators) || text[n] != separators[i]:
			return parts, false
		}
		text = text[n+1:]
	}
	return parts, false
}

// convertTZ moves the text of a timestamp from one zone to another. A time that clocks show twice is the second one.
func convertTZ(a []column.Scalar) (column.Scalar, error) {
	from, err := spark.Zone(a[1].Str)
	if err != nil {
		return a[0], err
	}
	to, err := spark.Zone(a[2].Str)
	if err != nil {
		return a[0], err
	}
	parts, ok := flinkTime(a[0].Str)
	if !ok || !strings.Contains(a[0].Str, " ") {
		return column.Scalar{}, nil
	}
	shown := parts.Time().Unix()
	utc := shown - spark.LocalOffset(from, shown)
	if later := shown - spark.LocalOffset(from, shown+86_400); shown-later == spark.OffsetAt(from, later) {
		utc = later
	}
	return column.TextOf(time.Unix(utc, 0).In(to).Format(time.DateTime)), nil
}
