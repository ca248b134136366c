package pgwire

import "github.com/jackc/pgx/v5/pgproto3"

// Until the connection or the server has chosen a meaning for the operators, a query gets PostgreSQL's, which its
// client expects. A write may also come from a script for weir sql, which expects DuckDB's, and wrong rows would last.
// So a write runs only if the meaning makes no difference to its rows.

const postgresOperators = "postgresql"

// Operators are the values of the setting operators.
var Operators = []string{postgresOperators, "duckdb"}

// A difference says how an operator of DuckDB's differs from PostgreSQL's.
type difference string

const (
	integerDivision difference = "/ of integers keeps the fraction, where PostgreSQL drops it"
	decimalDivision difference = "/ of decimals gives a double, where PostgreSQL gives a decimal"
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

func (c *conn) warn(text string) {
	c.Send(&pgproto3.NoticeResponse{Severity: "WARNING", SeverityUnlocalized: "WARNING", Code: "01000", Message: text})
}

// errUnchosen has the SQLSTATE object_not_in_prerequisite_state.
func errUnchosen(why string) error {
	return faultf("55000", "%s: choose with SET operators = postgresql or SET operators = duckdb, "+
		"or start the server with --operators", why)
}

// adopts reports whether to give an operator PostgreSQL's meaning. It refuses an undecided write that is affected.
func (w *exprRewriter) adopts(d difference, affected bool) bool {
	if w.undecided && affected && w.err == nil {
		w.err = errUnchosen("the rows of this statement depend on the meaning of its operators, because in DuckDB " + string(d))
	}
	return w.postgres
}
