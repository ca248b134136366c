package pgwire

import (
	"math"

	"github.com/jackc/pgx/v5/pgproto3"
)

const postgresOperators = "postgresql"

// Operators are the values of the setting operators. The first is the default.
var Operators = []string{"duckdb", postgresOperators}

// A difference says how an operator of DuckDB's differs from PostgreSQL's.
type difference string

const (
	integerDivision difference = "/ of integers keeps the fraction, where PostgreSQL drops it"
	decimalDivision difference = "/ of decimals gives a double, where PostgreSQL gives a decimal"
	zeroDivisor     difference = "division by zero gives Infinity or NaN, where PostgreSQL fails"
	undefinedPower  difference = "an undefined power gives Infinity or NaN, where PostgreSQL fails"
	realOperand     difference = "a number beside a real is rounded to 32 bits, where PostgreSQL widens both"
	quotedDecimal   difference = "a quoted number is rounded to the scale of a decimal, where PostgreSQL compares exactly"
	longShift       difference = ">> beyond the width of an integer gives 0, where PostgreSQL wraps the count around"
	likeEscape      difference = "a backslash in a LIKE pattern is an ordinary character, where in PostgreSQL it escapes"
	similarPattern  difference = "SIMILAR TO takes a regular expression, where PostgreSQL has the wildcards % and _"
	regexpSyntax    difference = `in the pattern of ~, the dot, \b, \w and classes of letters differ from PostgreSQL's`
	descendingNulls difference = "DESC sorts nulls last, where PostgreSQL sorts them first"
	rowNulls        difference = "a null within a row counts as a value, where in PostgreSQL it is unknown"
	nullArrayJoined difference = "|| with a null array gives null, where PostgreSQL gives the other array"
	nullArrayAny    difference = "ANY and ALL take a null array as empty, where PostgreSQL gives null"
	nullContained   difference = "@> and <@ ignore null elements, where in PostgreSQL no array contains one"
	negativeIndex   difference = "a negative subscript counts from the end, where in PostgreSQL it is before the start"
	zoneSign        difference = "AT TIME ZONE 'UTC+3' is east of Greenwich, where in PostgreSQL it is west"
)

// maxWarningProbes bounds the types that are looked up in one statement only to decide on warnings.
const maxWarningProbes = 8

// differences is what a connection knows of the operators that it has used with DuckDB's meaning.
type differences struct {
	reported  map[difference]bool
	suspected []difference // are reported if the statement returns Infinity or NaN

	roundingCasts map[string]bool // the texts of the casts to numeric that have got a warning
}

func (c *conn) warn(text string) {
	c.Send(&pgproto3.NoticeResponse{Severity: "WARNING", SeverityUnlocalized: "WARNING", Code: "01000", Message: text})
}

// report warns of a difference, once.
func (c *conn) report(d difference) {
	if !c.differences.reported[d] {
		c.differences.reported[d] = true
		c.warn(string(d) + ": SET operators = postgresql gives PostgreSQL's result, " +
			"and SET operators = duckdb keeps this one without a warning")
	}
}

// confirm reports the suspected differences if a value of the result shows them.
func (c *conn) confirm(value any) {
	x, _ := value.(float64)
	if single, ok := value.(float32); ok {
		x = float64(single)
	}
	if math.IsInf(x, 0) || math.IsNaN(x) {
		for _, d := range c.differences.suspected {
			c.report(d)
		}
	}
}

// warns reports whether the statement may get warnings: it runs, and nobody has chosen a meaning.
func (w *exprRewriter) warns() bool { return !w.dry && w.c.settings.operators() == "" }

// examines reports whether a difference is worth looking up types for.
func (w *exprRewriter) examines(d difference) bool {
	return w.postgres || !w.c.differences.reported[d] && w.probes < maxWarningProbes
}

// adopts reports whether to rewrite an operator. Otherwise it warns, if the statement is affected.
func (w *exprRewriter) adopts(d difference, affected bool) bool {
	if !w.postgres && affected {
		w.c.report(d)
	}
	return w.postgres
}

// suspect is for an operator that may give Infinity or NaN. Where the client gets its values, they decide.
func (w *exprRewriter) suspect(d difference) {
	if w.returned {
		w.c.differences.suspected = append(w.c.differences.suspected, d)
	} else {
		w.c.report(d)
	}
}
