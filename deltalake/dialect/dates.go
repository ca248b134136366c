package dialect

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/expr"
)

func dateFunctions() []*function {
	return []*function{{
		names: "current_date curdate", returns: date, nulls: neverNull, label: renamed("current_date"),
		doc: "Returns today's date.", example: "typeof(current_date())",
		bind:   func(c *call) value { return c.today() },
		kernel: perRow("", date, func(c *expr.Call) error { return c.SetInt(column.FloorDiv(now(), day)) }).volatile(),
		varies: true,
	}, {
		names: "to_date date", args: "x any, [format any]", returns: date, nulls: nullsOfConversion,
		doc: "Converts to a date, by a pattern if there is one.", example: "to_date('30.07.2009', 'dd.MM.yyyy')",
		bind: func(c *call) value {
			if c.name == "to_date" {
				c.args[0] = c.timeOrText(c.args[0])
			}
			if len(c.args) == 1 {
				return c.to(c.args[0], date)
			}
			return cast(c.local(c.readTime()), date)
		},
		kernel: ofScalars("x?s", date, toDateRow).specialized(withoutPattern("d", 1)),
	}, {
		names: "try_to_date", args: "x any, [format any]", returns: date, nulls: nullsOfConversion,
		doc: "Is to_date, but null where that fails.", example: "try_to_date('soon')",
		bind: (*call).triedTime,
	}, {
		names: "make_date", args: "year int, month int, day int", returns: date, nulls: nullOnError,
		doc: "Builds a date.", example: "make_date(2026, 3, 1)",
		bind:   (*call).lenient,
		kernel: perRow("iii", date, makeDateRow),
	}, {
		names: "year", args: "t any", returns: integer, nulls: nullsOfDate,
		doc: "Returns the year.", example: "year(date '2026-03-01')",
		duck: "year({time})",
		bind: (*call).datePart,
	}, {
		names: "quarter", args: "t any", returns: integer, nulls: nullsOfDate,
		doc: "Returns the quarter.", example: "quarter(date '2026-03-01')",
		bind:   (*call).datePart,
		kernel: datePartKernel(func(days int64) int64 { _, month, _ := column.CivilDate(days); return (month + 2) / 3 }),
	}, {
		names: "month", args: "t any", returns: integer, nulls: nullsOfDate,
		doc: "Returns the month.", example: "month(date '2026-03-01')",
		duck: "month({time})",
		bind: (*call).datePart,
	}, {
		names: "weekofyear", args: "t any", returns: integer, nulls: nullsOfDate,
		doc: "Returns the ISO week.", example: "weekofyear(date '2026-03-01')",
		bind:   (*call).datePart,
		kernel: datePartKernel(func(days int64) int64 { _, week := dayOf(days).ISOWeek(); return int64(week) }),
	}, {
		names: "week", args: "t timestamp", returns: integer, nulls: nullIfAny,
		doc: "Returns the ISO week.", example: "week(date '2026-03-01')",
		bind:       func(c *call) value { return c.timePart("weekofyear", c.args[0]) },
		notInSpark: "week",
	}, {
		names: "day dayofmonth", args: "t any", returns: integer, nulls: nullsOfDate,
		doc: "Returns the day of the month.", example: "day(date '2026-03-01')",
		duck: "day({time})",
		bind: (*call).datePart,
	}, {
		names: "dayofweek", args: "t any", returns: integer, nulls: nullsOfDate,
		doc: "Returns the day of the week, from 1 on Sunday.", example: "dayofweek(date '2026-03-01')",
		bind:   (*call).datePart,
		kernel: datePartKernel(func(days int64) int64 { return (days%7+11)%7 + 1 }),
	}, {
		names: "weekday", args: "t any", returns: integer, nulls: nullsOfDate,
		doc: "Returns the day of the week, from 0 on Monday.", example: "weekday(date '2026-03-01')",
		bind:   (*call).datePart,
		kernel: datePartKernel(func(days int64) int64 { return (days%7 + 10) % 7 }),
	}, {
		names: "dayofyear", args: "t any", returns: integer, nulls: nullsOfDate,
		doc: "Returns the day of the year.", example: "dayofyear(date '2026-03-01')",
		bind:   (*call).datePart,
		kernel: datePartKernel(func(days int64) int64 { return int64(dayOf(days).YearDay()) }),
	}, {
		names: "dayname", args: "d date", returns: text, nulls: nullIfAny,
		doc: "Returns the short English name of the weekday.", example: "dayname(date '2026-03-01')",
		bind: func(c *call) value { return apply("date_format", text, c.args[0], textLiteral("E")) },
	}, {
		names: "monthname", args: "d date", returns: text, nulls: nullIfAny,
		doc: "Returns the short English name of the month.", example: "monthname(date '2026-03-01')",
		bind: func(c *call) value { return apply("date_format", text, c.args[0], textLiteral("MMM")) },
	}, {
		names: "date_add", args: "d date, days integral", returns: date, nulls: nullIfAny,
		doc: "Adds days.", example: "date_add(date '2026-03-01', 30)",
		kernel: moveDate(addDays),
		flow:   flowMoveDate(addDays),
	}, {
		names: "dateadd", args: "d date, days integral", returns: date, nulls: nullIfAny, label: renamed("date_add"),
		doc: "Adds days, or with a unit first is timestampadd.", example: "dateadd(date '2026-03-01', 30)",
		bind: sameAs("date_add"),
	}, {
		names: "date_sub", args: "d date, days integral", returns: date, nulls: nullIfAny,
		doc: "Subtracts days.", example: "date_sub(date '2026-03-01', 1)",
		kernel: moveDate(subtractDays),
		flow:   flowMoveDate(subtractDays),
	}, {
		names: "add_months", args: "d date, months int", returns: date, nulls: nullIfAny,
		doc: "Adds months, and stops at the last day of a shorter month.", example: "add_months(date '2026-01-31', 1)",
		kernel: moveDate(column.AddMonths),
		flow:   flowMoveDate(column.AddMonths),
	}, {
		names: "datediff date_diff", args: "end date, start date", returns: integer, nulls: nullIfAny,
		doc:     "Counts the days from start to end, or with a unit first is timestampdiff.",
		example: "datediff('2026-03-01', '2026-02-01')",
		duck:    "({date} - {date})",
		kernel:  perRow("dd", bigint, func(c *expr.Call) error { return c.SetInt(c.Int(0) - c.Int(1)) }),
	}, {
		names: "months_between", args: "end timestamp, start timestamp, [roundOff boolean = true]", returns: double,
		nulls:   nullIfAny,
		doc:     "Returns the months from start to end, where a month has 31 days.",
		example: "months_between('2026-03-01', '2026-01-01')",
		bind: func(c *call) value {
			c.orElse(2, integerLiteral(1))
			rounds := cast(c.args[2], integer)
			if !c.InUTC() {
				return c.zoned("local_months_between", double, c.instant(c.args[0]), c.instant(c.args[1]), rounds)
			}
			return apply(c.name, double, c.args[0], c.args[1], rounds)
		},
		kernel: perRow("tti", double, func(c *expr.Call) error { return monthsBetween(c, spark.UTC) }),
	}, {
		names: "last_day", args: "d date", returns: date, nulls: nullIfAny,
		doc: "Returns the last day of the month.", example: "last_day(date '2026-02-01')",
		kernel: perRow("d", date, func(c *expr.Call) error {
			year, month, _ := column.CivilDate(c.Int(0))
			return c.SetInt(column.DateOf(year, month+1, 0))
		}),
	}, {
		names: "next_day", args: "d date, weekday string", returns: date,
		doc: "Returns the first later date that is the given weekday.", example: "next_day(date '2026-03-01', 'TU')",
		bind:   (*call).lenient,
		kernel: perRow("ds", date, nextDayRow),
	}, {
		names: "trunc", args: "d date, unit string", returns: date,
		doc: "Truncates a date to its year, quarter, month or week.", example: "trunc(date '2026-03-18', 'month')",
		kernel: perRow("ds", date, truncRow),
		flow:   perRow("ds", date, flowTrunc),
	}, {
		names: "unix_date", args: "d date", returns: integer, nulls: nullIfAny,
		doc: "Returns the days since 1970.", example: "unix_date(date '1970-01-03')",
		kernel: datePartKernel(func(days int64) int64 { return days }),
	}, {
		names: "date_from_unix_date", args: "days int", returns: date, nulls: nullIfAny,
		doc: "Converts days since 1970 to a date.", example: "date_from_unix_date(2)",
		bind: func(c *call) value { return operation("+", date, cast(epoch, date), c.args[0]) },
	}}
}

func datePartKernel(part func(days int64) int64) kernel {
	return perRow("d", bigint, func(c *expr.Call) error { return c.SetInt(part(c.Int(0))) })
}

func addDays(days, n int64) int64      { return days + n }
func subtractDays(days, n int64) int64 { return days - n }

func moveDate(move func(days, n int64) int64) kernel {
	return perRow("di", date, func(c *expr.Call) error {
		n := c.Int(1)
		days := move(c.Int(0), n)
		if n != int64(int32(n)) || days != int64(int32(days)) {
			return fmt.Errorf("%d leads out of the calendar", n)
		}
		return c.SetInt(days)
	})
}

// flowMoveDate stays within the years 1 to 9999.
func flowMoveDate(by func(days, n int64) int64) kernel {
	return perRow("di", date, func(c *expr.Call) error {
		n := c.Int(1)
		d := by(c.Int(0), n)
		if n > lastDay-firstDay || n < firstDay-lastDay || d < firstDay || d > lastDay {
			return fmt.Errorf("%d leads out of the calendar", n)
		}
		return c.SetInt(d)
	})
}

func weekdayOf(name string) (time.Weekday, error) {
	name = strings.ToUpper(name)
	for d := time.Sunday; d <= time.Saturday; d++ {
		if full := d.String(); strings.EqualFold(name, full) || strings.EqualFold(name, full[:2]) ||
			strings.EqualFold(name, full[:3]) {
			return d, nil
		}
	}
	return 0, fmt.Errorf("%q is not a day of the week: write one such as MO, MON or MONDAY", name)
}

// monthsBetween is whole for equal days of the month and for two last days. Otherwise a month has 31 days.
func monthsBetween(c *expr.Call, z *spark.LocalTime) error {
	position := func(micros int64) (months, dayOfMonth, seconds int64, last bool) {
		days := z.Date(micros)
		y, m, d := column.CivilDate(days)
		return 12*y + m, d, (micros - z.Reaches(days*day) + d*day) / second, days == column.DateOf(y, m+1, 0)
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

func toDateRow(a []column.Scalar) (column.Scalar, error) {
	if len(a) == 1 {
		return argument(a[0], 'd')
	}
	t, err := spark.ParseTime(a[0].Text(), a[1].Str)
	return asDate(t), err
}

func makeDateRow(c *expr.Call) error {
	y, m, d := c.Int(0), c.Int(1), c.Int(2)
	days := column.DateOf(y, m, d)
	year, month, day := column.CivilDate(days)
	if year != y || month != m || day != d || y > 5_000_000 || y < -5_000_000 {
		return fmt.Errorf("\"%04d-%02d-%02d\" is not a date", y, m, d)
	}
	return c.SetInt(days)
}

func (c *call) datePart() value { return c.timePart(c.name, c.argument(c.name, c.args[0], 'd')) }

func nextDayRow(c *expr.Call) error {
	wanted, err := expr.Prepare(c, 1, weekdayOf)
	if err != nil {
		return err
	}
	return c.SetInt(c.Int(0) + int64(wanted-dayOf(c.Int(0)).Weekday()+6)%7 + 1)
}

func truncRow(c *expr.Call) error {
	truncate, err := expr.Prepare(c, 1, column.Truncation)
	if err != nil || truncate(day) == day { // a day or less
		return c.SetNull()
	}
	return c.SetInt(truncate(c.Int(0)*day) / day)
}

func flowTrunc(c *expr.Call) error {
	truncate, err := expr.Prepare(c, 1, column.Truncation)
	if err != nil {
		return err
	}
	return c.SetInt(truncate(c.Int(0)*day) / day)
}
