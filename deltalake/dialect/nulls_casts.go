package dialect

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// nullsOfConversion is for to_date and the like. Without a pattern they are casts.
func nullsOfConversion(c *call, t *column.Type) nulls {
	if len(c.args) > 1 {
		return nullOnError(c, t).onlyIf(!strings.HasPrefix(c.name, "try_"))
	}
	return c.args[0].nullsAs(t).onlyIf(isMoment(c.args[0].t) || isInstant(t) && isNumber(c.args[0].t))
}

// nullsOfDate is nullIfAny for a function that casts its first argument to a date.
func nullsOfDate(c *call, _ *column.Type) nulls { return c.args[0].nullsAs(date) }

func nullsOfLocalTime(c *call, t *column.Type) nulls {
	return c.args[len(c.args)-1].nullsAs(t).onlyIf(noneNull(c.args))
}

// upCasts reports whether Spark takes a cast of a primitive value to have a result always, even as TRY_CAST.
func upCasts(from, to *column.Type) bool {
	switch {
	case from.Equal(to), isText(to) && from.Primitive(), isMoment(from) && isTimestamp(to):
		return true
	case isDecimal(from) || isDecimal(to):
		return isDecimal(to) && isNumber(from) && !castAddsNulls(from, to) && to.Scale >= from.Scale
	case isNumber(from) && isNumber(to):
		return from.Kind < to.Kind
	}
	return isInstant(from) && to.Equal(bigint) || from.Equal(bigint) && isInstant(to)
}

// narrowsLiteral reports whether an integer literal stands beside a decimal. Spark casts it to a decimal of just its
// digits, and takes that cast as nullable.
func (b *binder) narrowsLiteral(operands []value) bool {
	return slices.ContainsFunc(operands, func(v value) bool { return isDecimal(v.t) }) &&
		slices.ContainsFunc(operands, func(v value) bool { return isInteger(v.t) && castAddsNulls(v.t, b.decimalOperand(v)) })
}

// isDecimalLiteral reports whether Spark would round a value to compare it with an integer, which then needs no cast.
func isDecimalLiteral(v value) bool {
	x := v.at
	if negative, ok := x.(*syntax.Unary); ok && negative.Op == "-" {
		x = negative.X
	}
	_, ok := x.(*syntax.Literal)
	return ok && isDecimal(v.t)
}
