package dialect

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/internal/syntax"
)

// withoutCalendarStep drops the step of a sequence if that is make_interval(..), which timeSequence binds itself.
func withoutCalendarStep(args []syntax.Expr) []syntax.Expr {
	if len(args) == 3 && isMakeInterval(args[2]) {
		return args[:2]
	}
	return args
}

// timeSequence binds a sequence between two dates or timestamps of one type.
func (c *call) timeSequence(bounds []value) value {
	t, zone := bounds[0].t, textLiteral(c.ZoneName())
	if t.Kind == column.KindTimestampNTZ {
		zone = textLiteral("UTC")
	}
	step := c.args[2:]
	belowDay := isDate(t) && len(step) == 1 && !step[0].t.CountsMonths() &&
		step[0].isConstant(func(x column.Scalar) bool { return x.Int != 0 && x.Int/day == 0 }) && c.warn != nil
	if belowDay {
		c.sparkRefuses(c.x, "the step between dates must be a day or more: cast them to TIMESTAMP")
	}
	if len(c.x.Args) > len(c.args) {
		step = calendarParts(c.calendarAmounts(c.x.Args[2]))
	} else if belowDay && c.InUTC() {
		c.args[0], c.args[1] = c.asTimestamp(bounds[0]), c.asTimestamp(bounds[1])
		return apply(c.name, column.ListOf(t), c.args...)
	}
	return apply("time_sequence", column.ListOf(t), slices.Concat(bounds, []value{zone}, step)...)
}

// makeTimeSequence takes two bounds, a zone, and as its step nothing, an interval or the three calendarParts.
func makeTimeSequence(out *column.Vector, a []cell) error {
	z, err := spark.LocalTimeOf(a[2].text())
	if err != nil {
		return err
	}
	start, stop, ofDates := a[0].int(), a[1].int(), isDate(a[0].v.Type)
	months, days, micros := sequenceStep(a[3:], start <= stop)
	if ofDates && months == 0 && days == 0 {
		return errors.New("the step between dates must be a day or more: cast them to TIMESTAMP")
	}
	if ofDates {
		if months == 0 && micros == 0 {
			z = spark.UTC
		}
		start, stop = z.Reaches(start*day), z.Reaches(stop*day)
	}
	about := float64(micros) + float64(28*months+days)*float64(day)
	if start < stop && about <= 0 || start > stop && about >= 0 {
		return fmt.Errorf("the step does not lead from %s to %s", a[0].scalar().Text(), a[1].scalar().Text())
	}
	if about < 0 && months|days != 0 && stop > math.MinInt64 {
		stop-- // Spark goes one microsecond too far.
	}
	for n := int64(0); n == 0 || about != 0; n++ {
		t, ok := z.Add(start, n*months, n*days, n*micros)
		switch {
		case n > 0 && n*micros/n != micros, !ok && max(n*days, -n*days) > math.MaxInt64/day:
			return errTimeRange
		case !ok || about > 0 && t > stop || about < 0 && t < stop:
			return putBuilt(out)
		case n > maxElements || !fits(out, 1):
			return errElements
		case ofDates:
			out.Children[0].AppendScalar(ofDate(z.Date(t)))
		default:
			out.Children[0].AppendLong(t)
		}
	}
	return putBuilt(out)
}

func sequenceStep(given []cell, ascending bool) (months, days, micros int64) {
	switch {
	case len(given) == 3:
		return given[0].int(), given[1].int() / day, given[2].int()
	case len(given) == 0 && ascending:
		return 0, 1, 0
	case len(given) == 0:
		return 0, -1, 0
	case given[0].v.Type.CountsMonths():
		return given[0].int(), 0, 0
	}
	return 0, given[0].int() / day, given[0].int() % day
}
