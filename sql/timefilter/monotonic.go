package timefilter

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/regex"
	"github.com/weirstream/weir/sql/plan"
)

// These operators and kernels only rise or only fall with one operand while the others are fixed.
var (
	monotonicInEach = strings.Fields(`+ - * wrapping_add wrapping_subtract wrapping_multiply greatest least
		datediff date_add date_sub add_months months_until flink_months_until`)
	monotonicInFirst = strings.Fields(`neg / div wrapping_div saturate round bround
		floor floor_at floor_decimal floor_double ceil ceil_at ceil_decimal ceil_double
		year yearofweek trunc truncate_time last_day next_day local_midnight
		unix_date unix_timestamp unix_seconds unix_millis unix_micros timestamp_seconds timestamp_millis timestamp_micros`)
	monotonicInSecond = []string{"date_trunc", "local_trunc"}

	// inLocalTime rise with their first operand, except where clocks are set back or a month is shorter.
	inLocalTime = strings.Fields(`local_time local_instant local_add local_add_months from_utc_timestamp to_utc_timestamp`)
)

// sortablePattern matches the patterns of date_format whose texts sort as their dates do.
var sortablePattern = regex.Lazy(`^yyyy([-/.]?MM([-/.]?dd)?)?$`)

var errTwice = errors.New("it has the current time more than once in one comparison: write a comparison for each")

func readsClock(e *expr.Expr) bool { return plan.Reads(e)[plan.ClockColumn] }

func nameOf(e *expr.Expr) string { return strings.TrimPrefix(e.Op, "fn:") }

// clockOperand returns the position of the only operand that reads the clock, or -1.
func clockOperand(e *expr.Expr) int {
	i := slices.IndexFunc(e.Args, readsClock)
	if slices.ContainsFunc(e.Args[i+1:], readsClock) {
		return -1
	}
	return i
}

// checkComparison refuses an inequality whose value may change more than once.
func checkComparison(e *expr.Expr, s *column.Schema) error {
	if i := clockOperand(e); i >= 0 {
		return checkMonotonic(e.Args[i], s)
	}
	for i, a := range e.Args { // now() <= coalesce(ends, now()) never changes where it has the clock twice
		if k := clockOperand(a); a.Op == "fn:coalesce" && k >= 0 && a.Args[k].Format() == e.Args[1-i].Format() {
			return checkMonotonic(a, s)
		}
	}
	return errTwice
}

// checkMonotonic refuses a value that both rises and falls with the clock.
func checkMonotonic(e *expr.Expr, s *column.Schema) error {
	if e.Op == "col" || !readsClock(e) {
		return nil
	}
	for _, a := range e.Args {
		if err := checkMonotonic(a, s); err != nil {
			return err
		}
	}
	switch i := clockOperand(e); {
	case choosesOperand(e):
	case i < 0:
		return errTwice
	case stepsBack(e, s):
		if len(plan.Reads(withoutChoices(e))) > 1 {
			return errors.New("it moves the current time by months, local days or a time zone that differ by row: " +
				"move the column instead, as in ts + n * INTERVAL 1 MONTH > now()")
		}
	case !isMonotonic(e, i, s):
		return fmt.Errorf("%s of the current time may both rise and fall: compare whole times or their difference, "+
			"as in date_trunc('month', ts) = date_trunc('month', now()) or timestampdiff(MONTH, ts, now()) < 6", nameOf(e))
	}
	return nil
}

// choosesOperand reports whether an expression is one of its operands. For each row it is the same one at all times.
func choosesOperand(e *expr.Expr) bool { return e.Op == "case" || e.Op == "fn:coalesce" }

// withoutChoices returns what an expression is in the rows where it depends on the clock.
func withoutChoices(e *expr.Expr) *expr.Expr {
	if i := clockOperand(e); choosesOperand(e) && i >= 0 {
		return withoutChoices(e.Args[i])
	}
	return mapArgs(e, withoutChoices)
}

func isMonotonic(e *expr.Expr, operand int, s *column.Schema) bool {
	switch name := nameOf(e); name {
	case "cast", "try_cast", "spark_cast", "legacy_cast":
		return keepsOrder(typeOf(e.Args[0], s), typeOf(e, s))
	case "date_format", "local_format":
		return operand == 0 && sortablePattern().MatchString(e.Args[1].Val.Str)
	default:
		return slices.Contains(monotonicInEach, name) || operand == 0 && slices.Contains(monotonicInFirst, name) ||
			operand == 1 && slices.Contains(monotonicInSecond, name)
	}
}

// keepsOrder reports whether a cast is monotonic. The only texts that it can get are dates.
func keepsOrder(from, to *column.Type) bool {
	switch to.Kind {
	case column.KindString:
		return from.Kind == column.KindDate
	case column.KindDecimal:
		return to.Precision-to.Scale >= 10 // a smaller one overflows during a search
	case column.KindBoolean, column.KindBinary:
		return false
	default:
		return to.Primitive()
	}
}

// stepsBack reports whether an expression is a time that follows the clock, but falls back now and then. One month
// before March 28 at 23:59 is later than one month before March 29 at 00:00.
func stepsBack(e *expr.Expr, s *column.Schema) bool {
	i := clockOperand(e)
	if i < 0 || e.Op != "+" && e.Op != "-" {
		return i == 0 && slices.Contains(inLocalTime, nameOf(e))
	}
	kind := typeOf(e, s).Kind
	return (kind == column.KindTimestamp || kind == column.KindTimestampNTZ) && typeOf(e.Args[1-i], s).CountsMonths()
}
