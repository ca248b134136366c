package functions

import (
	"fmt"
	"math"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/expr"
)

const (
	second = int64(1_000_000) // in the microseconds that times count
	day    = 86_400 * second
)

// A year of more digits than a date is written with ends what dates can be moved to.
var firstDay, lastDay = time.Date(1, 1, 1, 0, 0, 0, 0, time.UTC).Unix() / 86_400, time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC).Unix() / 86_400

func dayOf(days int64) time.Time { return time.Unix(days*86_400, 0).UTC() }

// asDate returns the day of a time.
func asDate(t time.Time) column.Scalar { return ofDate(column.FloorDiv(t.Unix(), 86_400)) }

func (s set) times() {
	s.dates()
	s.kernel("date_format", "ts", text, func(c *expr.Call) error { return format(c, time.UnixMicro(c.Int(0)), "") })
	s.add("to_date date", "x?s", date, func(a []column.Scalar) (column.Scalar, error) {
		if len(a) == 1 {
			return argument(a[0], 'd')
		}
		t, err := spark.ParseTime(a[0].Text(), a[1].Str)
		return asDate(t), err
	})
	s.add("to_timestamp", "x?s", moment, func(a []column.Scalar) (column.Scalar, error) { return readTime(a) })
	s.add("unix_timestamp", "x?s", long, func(a []column.Scalar) (column.Scalar, error) {
		t, err := readTime(a)
		return ofInt(t.Int / second), err // towards 1970, other than unix_seconds
	})
	s.alsoKernels("to_date date", withoutPattern("d", 1))
	s.alsoKernels("to_timestamp", withoutPattern("t", 1))
	s.alsoKernels("unix_timestamp", withoutPattern("t", second))
	s.kernel("from_unixtime", "i?s", text, func(c *expr.Call) error {
		if n := c.Int(0); n > math.MaxInt64/second || n < math.MinInt64/second {
			return fmt.Errorf("%d is no time", n)
		}
		return format(c, time.Unix(c.Int(0), 0), "")
	})
	for name, micros := range map[string]int64{"seconds": second, "millis": 1000, "micros": 1} {
		least, most := math.MinInt64/micros, math.MaxInt64/micros
		s.kernel("timestamp_"+name, "i", moment, func(c *expr.Call) error {
			n := c.Int(0)
			if n > most || n < least {
				return fmt.Errorf("%d is no time", n)
			}
			return c.SetInt(n * micros)
		})
		s.kernel("unix_"+name, "t", long, func(c *expr.Call) error { return c.SetInt(column.FloorDiv(c.Int(0), micros)) })
	}
	s.kernel("trunc", "ds", date, func(c *expr.Call) error {
		truncate, err := expr.Prepare(c, 1, column.Truncation)
		if err != nil {
			return err
		}
		return c.SetInt(truncate(c.Int(0)*day) / day)
	})
}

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
	f, err := expr.Prepare(c, 1, func(pattern string) (*formatter, error) {
		signs, err := spark.ParsePatternWith(pattern, more)
		return &formatter{signs: signs, fraction: signs.HasFraction()}, err
	})
	if err != nil {
		return err
	}
	if f.text == nil || f.fraction || f.second != t.Unix() {
		f.second, f.text = t.Unix(), spark.AppendTime(f.text[:0], t.UTC(), f.signs)
	}
	return c.SetText(f.text)
}

// readTime reads a time, by a pattern if there is one.
func readTime(a []column.Scalar) (column.Scalar, error) {
	if len(a) == 1 || a[0].Kind != column.TextScalar {
		return argument(a[0], 't')
	}
	t, err := spark.ParseTime(a[0].Str, a[1].Str)
	return ofTime(t.UnixMicro()), err
}

var dateMoves = map[string]func(days, n int64) int64{
	"date_add":   func(days, n int64) int64 { return days + n },
	"date_sub":   func(days, n int64) int64 { return days - n },
	"add_months": column.AddMonths,
}

func (s set) dates() {
	for name, by := range dateMoves {
		s.kernel(name, "di", date, func(c *expr.Call) error {
			n := c.Int(1)
			d := by(c.Int(0), n)
			if n > lastDay-firstDay || n < firstDay-lastDay || d < firstDay || d > lastDay {
				return fmt.Errorf("%d leads out of the calendar", n)
			}
			return c.SetInt(d)
		})
	}
	s.kernel("datediff date_diff", "dd", long, func(c *expr.Call) error { return c.SetInt(c.Int(0) - c.Int(1)) })
	s.kernel("last_day", "d", date, func(c *expr.Call) error {
		year, month, _ := column.CivilDate(c.Int(0))
		return c.SetInt(column.DateOf(year, month+1, 0))
	})
	s.kernel("make_date", "iii", date, func(c *expr.Call) error {
		y, m, d := c.Int(0), c.Int(1), c.Int(2)
		days := column.DateOf(y, m, d)
		year, month, day := column.CivilDate(days)
		if year != y || month != m || day != d || y > 5_000_000 || y < -5_000_000 {
			return fmt.Errorf("\"%04d-%02d-%02d\" is not a date", y, m, d)
		}
		return c.SetInt(days)
	})
	for name, part := range map[string]func(days int64) int64{
		"unix_date":  func(days int64) int64 { return days },
		"weekday":    func(days int64) int64 { return (days%7 + 10) % 7 },
		"dayofweek":  func(days int64) int64 { return (days%7+11)%7 + 1 },
		"dayofyear":  func(days int64) int64 { return int64(dayOf(days).YearDay()) },
		"quarter":    func(days int64) int64 { _, month, _ := column.CivilDate(days); return (month + 2) / 3 },
		"weekofyear": func(days int64) int64 { _, week := dayOf(days).ISOWeek(); return int64(week) },
	} {
		s.kernel(name, "d", long, func(c *expr.Call) error { return c.SetInt(part(c.Int(0))) })
	}
}

// CheckParsePattern refuses a date pattern that is invalid, or that only serves for writing.
func CheckParsePattern(pattern string) error { return spark.CheckParsePattern(pattern) }
