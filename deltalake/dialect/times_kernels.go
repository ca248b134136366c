package dialect

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/regex"
)

func now() int64 { return clock.Wall().Now().UnixMilli() * 1000 }

func toEpoch(micros int64) kernel {
	return perRow("t", bigint, func(c *expr.Call) error { return c.SetInt(column.FloorDiv(c.Int(0), micros)) })
}

func fromEpoch(micros int64) kernel {
	least, most := math.MinInt64/micros, math.MaxInt64/micros
	return perRow("i", timestamp, func(c *expr.Call) error {
		n := c.Int(0)
		if n > most || n < least {
			return fmt.Errorf("%d is no time", n)
		}
		return c.SetInt(n * micros)
	})
}

// parseTimeKernel reads a text by a pattern. With local it ignores the zone of the text.
func parseTimeKernel(local bool) kernel {
	return perRow("ss", timestamp, func(c *expr.Call) error {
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

const (
	second = int64(1_000_000) // in the microseconds that times count
	day    = 86_400 * second
)

// A year of more digits than a date is written with ends what dates can be moved to.
var firstDay, lastDay = time.Date(1, 1, 1, 0, 0, 0, 0, time.UTC).Unix() / 86_400,
	time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC).Unix() / 86_400

func dayOf(days int64) time.Time { return time.Unix(days*86_400, 0).UTC() }

// asDate returns the day of a time.
func asDate(t time.Time) column.Scalar { return ofDate(column.FloorDiv(t.Unix(), 86_400)) }

// withoutPattern chooses the kernel of a function that only casts a single argument, and divides it by a unit.
func withoutPattern(letter string, unit int64) func([]*column.Type, *column.Type) *expr.Kernel {
	return func(args []*column.Type, _ *column.Type) *expr.Kernel {
		if len(args) > 1 {
			return nil
		}
		return kernelOf(letter, func(c *expr.Call) error { return c.SetInt(c.Int(0) / unit) })
	}
}

// A formatter is a date pattern with its last result, which the next row of a stream usually has too.
type formatter struct {
	signs    spark.Pattern
	fraction bool // the pattern shows parts of a second
	second   int64
	text     []byte
}

// format writes a time by the pattern in the second argument, if there is one. The pattern may have more letters.
func format(c *expr.Call, t time.Time, more string) error {
	if c.Len() == 1 {
		if t.Unix()/86_400 > lastDay {
			c.Out = append(c.Out, '+')
		}
		c.Out = t.UTC().AppendFormat(c.Out, time.DateTime)
		return c.SetText(nil)
	}
	f, err := formatterOf(c, more)
	if err != nil {
		return err
	}
	return c.SetText(f.format(t))
}

// formatTimestamp is format for a first argument that is a timestamp. The next rows of the same second share its text.
func formatTimestamp(c *expr.Call, more string) error {
	f, err := formatterOf(c, more)
	if err != nil {
		return err
	}
	err = c.SetText(f.format(time.UnixMicro(c.Int(0))))
	if err == nil && !f.fraction {
		c.RepeatText(f.second*column.MicrosPerSecond, (f.second+1)*column.MicrosPerSecond) // empty if it overflows
	}
	return err
}

func formatterOf(c *expr.Call, more string) (*formatter, error) {
	return expr.Prepare(c, 1, func(pattern string) (*formatter, error) {
		signs, err := spark.ParsePatternWith(pattern, more)
		return &formatter{signs: signs, fraction: signs.HasFraction()}, err
	})
}

func (f *formatter) format(t time.Time) []byte {
	if f.text == nil || f.fraction || f.second != t.Unix() {
		f.second, f.text = t.Unix(), spark.AppendTime(f.text[:0], t.UTC(), f.signs)
	}
	return f.text
}

// readTime reads a time, by a pattern if there is one.
func readTime(a []column.Scalar) (column.Scalar, error) {
	if len(a) == 1 || a[0].Kind != column.TextScalar {
		return argument(a[0], 't')
	}
	t, err := spark.ParseTime(a[0].Str, a[1].Str)
	return ofTime(t.UnixMicro()), err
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
var looseTime = regex.Lazy(`^(\d{4})(?:-(\d\d?)(?:-(\d\d?)(?:[ T](\d\d?)(?::(\d\d?)(?::(\d\d?))?)?([^\d].*)?)?)?)?$`)

// paddedTime returns such a text in the form of ISO 8601, and any other text as it is.
func paddedTime(text string) string {
	m := looseTime().FindStringSubmatch(text)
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
	from, err := spark.LocalTimeOf(a[1].Str)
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
	shown := parts.Time().UnixMicro()
	return column.TextOf(time.UnixMicro(from.InstantLike(shown, shown+day)).In(to).Format(time.DateTime)), nil
}

func flinkToTimestampRow(c *expr.Call) error {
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
}

func makeTimestampRow(c *expr.Call) error {
	hour, minute, micros := c.Int(1), c.Int(2), c.Int(3)
	if min(hour, minute, micros) < 0 || hour > 23 || minute > 59 || micros > 60*second ||
		max(c.Int(0), -c.Int(0)) >= math.MaxInt64/day {
		return fmt.Errorf("there is no time %02d:%02d:%02d on %s", hour, minute, micros/second, ofDate(c.Int(0)).Text())
	}
	return c.SetInt(c.Int(0)*day + (hour*60+minute)*60*second + micros)
}

func convertTimezoneRow(a []column.Scalar) (column.Scalar, error) {
	from, to, t := "UTC", a[0].Str, a[1]
	if len(a) == 3 {
		from, to, t = to, a[1].Text(), a[2]
	}
	t, err := argument(t, 't')
	if err != nil {
		return t, err
	}
	return spark.ConvertZone(t, from, to)
}
