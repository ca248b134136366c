package pgwire

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

var comparisons = []string{"=", "<>", "<", "<=", ">", ">="}

// operator gives a node PostgreSQL's meaning, or refuses an undecided write whose rows depend on that.
func (w *exprRewriter) operator(n, parent syntax.Node) {
	switch n := n.(type) {
	case *syntax.Binary:
		w.binary(n)
	case *syntax.Like:
		w.like(n)
	case *syntax.Order:
		if n.Direction == "DESC" && n.Nulls == "" && (w.postgres || !w.onlySorts(parent)) &&
			w.adoptsForNulls(descendingNulls, w.keyOf(n.X)) {
			w.appendTo(n, " NULLS FIRST")
		}
	case *syntax.Is:
		w.rowIsNull(n)
	case *syntax.In:
		w.unquoteDecimals(n.X, n.List...)
		w.rowIn(n)
	case *syntax.Between:
		w.unquoteDecimals(n.X, n.Low, n.High)
		w.widenReal(n.X, n.Low)
		w.widenReal(n.X, n.High)
	case *syntax.Index:
		w.subscripts(n.X, n.Index)
	case *syntax.Slice:
		w.subscripts(n.X, n.Low, n.High)
	case *syntax.Call, *syntax.Extract:
		if x := n.(syntax.Expr); w.postgres && w.resultType(x) != "" {
			w.convert(x, w.resultType(x))
		}
	case *syntax.Raw:
		w.unparsed(n)
	}
}

// onlySorts reports whether the ORDER BY of a node has no say in which rows are written.
func (w *exprRewriter) onlySorts(n syntax.Node) bool {
	q, ok := n.(*syntax.Query)
	return ok && q == w.written && q.Limit == nil && q.Offset == nil && w.selected().DistinctOn == nil
}

// differingOperators are the tokens that begin an operator with two meanings.
var differingOperators = []string{
	"/", "^", ">>", "~", "!~", "~~", "!~~", "~~*", "!~~*", "@>", "<@", "desc", "like", "ilike", "similar", "zone",
}

// unparsed refuses text that only DuckDB parses, if that may need PostgreSQL's meaning, which it cannot be given.
func (w *exprRewriter) unparsed(n *syntax.Raw) {
	differs := w.c.settings.operators() == postgresOperators && n.Err != nil
	for i, last := w.tokens(n); i <= last; i++ {
		differs = differs || i > 0 && w.is(i, differingOperators...)
	}
	switch {
	case differs && n.Err != nil:
		w.err = faultf("42601", "%v; syntax that only DuckDB has needs SET operators = duckdb", n.Err.In(w.src))
	case differs:
		w.err = faultf("42601", "syntax that only DuckDB has needs SET operators = duckdb")
	}
}

// adoptsForNulls is adopts for a difference that shows if one of some values is null.
func (w *exprRewriter) adoptsForNulls(d difference, values ...syntax.Expr) bool {
	return w.postgres || w.adopts(d, slices.ContainsFunc(values, w.mayBeNull))
}

func (w *exprRewriter) binary(n *syntax.Binary) {
	switch n.Op {
	case "/":
		w.divide(n)
	case "+", "-", "*":
		w.widenReal(n.Left, n.Right)
	case "=", "<>", "<", "<=", ">", ">=":
		w.unquoteDecimals(n.Left, n.Right)
		w.unquoteDecimals(n.Right, n.Left)
		w.compare(n)
	case "^":
		w.power(n)
	case ">>":
		w.shift(n)
	case "~", "!~":
		w.match(n)
	case "~~", "!~~", "~~*", "!~~*":
		if w.escape(n.Right) {
			_, last := w.tokens(n.Left)
			w.out[last+1] = likeKeywords.Replace(n.Op)
		}
	case "||":
		w.concatenate(n)
	case "@>":
		w.contains(n, n.Right)
	case "<@":
		w.contains(n, n.Left)
	case "AT TIME ZONE":
		if zone, _ := w.constant(n.Right); posixZone.MatchString(zone) && w.adopts(zoneSign, true) {
			w.set(n.Right, "%s", quote(strings.NewReplacer("+", "-", "-", "+").Replace(zone)))
		}
	}
}

// unquoteDecimals makes numbers of the strings that have more places than the decimal that they are compared with.
func (w *exprRewriter) unquoteDecimals(x syntax.Expr, others ...syntax.Expr) {
	for _, other := range others {
		s, ok := other.(*syntax.Literal)
		if !ok || s.Kind != syntax.String || decimalType(s.Value) == "DOUBLE" {
			continue
		}
		_, places := mostDigits([]*string{&s.Value})
		if places == 0 {
			continue
		}
		if _, scale, exact := digitsOf(w.typeOf(x)); exact && places > scale && w.adopts(quotedDecimal, true) {
			w.set(s, "%s", withoutExponent(s.Value))
		}
	}
}

var posixZone = regexp.MustCompile(`^(?i:UTC|GMT)[-+][0:]*[1-9]`)

// resultType returns PostgreSQL's type for a call that is an integer in only one of the systems, and otherwise "".
// That decides how it is divided.
func (w *exprRewriter) resultType(x syntax.Expr) string {
	if sum := callOf(x, "sum"); sum != nil && isInteger(w.typeOf(sum.Args[0])) && w.typeOf(sum.Args[0]) != "BIGINT" {
		return "BIGINT"
	}
	_, extract := x.(*syntax.Extract)
	call := callOf(x, "date_part", "round", "trunc", "sign")
	switch {
	case !extract && call == nil, !isInteger(w.typeOf(x)):
		return ""
	case extract, len(call.Args) > 1 && callOf(x, "date_part") == nil:
		return "DECIMAL(19,0)"
	}
	return "DOUBLE"
}

// constantNumber returns the value of a constant.
func (w *exprRewriter) constantNumber(x syntax.Expr) (float64, bool) {
	text, ok := w.constant(x)
	value, err := strconv.ParseFloat(text, 64)
	return value, ok && err == nil
}

// divide rewrites a / b. DuckDB's // truncates only integers, and fails for zero, so it also serves unknown types.
func (w *exprRewriter) divide(n *syntax.Binary) {
	if !w.postgres {
		w.divideUndecided(n)
		return
	}
	w.widenReal(n.Left, n.Right)
	a, b := w.typeOf(n.Left), w.typeOf(n.Right)
	_, left, exactLeft := digitsOf(a)
	_, right, exactRight := digitsOf(b)
	switch {
	case a == "INTERVAL":
	case exactLeft && exactRight && (!isInteger(a) || !isInteger(b)):
		w.quotient(n, left, right)
	default:
		w.set(n, "%s // %s", n.Left, n.Right)
	}
}

// divideUndecided lets a division pass if both meanings give the same quotient, or if PostgreSQL's fails.
func (w *exprRewriter) divideUndecided(n *syntax.Binary) {
	dividend, knownDividend := w.constantNumber(n.Left)
	divisor, knownDivisor := w.constantNumber(n.Right)
	if knownDivisor && (divisor == 1 || knownDividend && math.Mod(dividend, divisor) == 0) {
		return
	}
	w.widenReal(n.Left, n.Right)
	a, b := cmp.Or(w.resultType(n.Left), w.typeOf(n.Left)), cmp.Or(w.resultType(n.Right), w.typeOf(n.Right))
	switch {
	case a == "INTERVAL":
	case isFloat(w.typeOf(n.Left)) || isFloat(w.typeOf(n.Right)):
		w.set(n, "%s // %s", n.Left, n.Right)
	case isFloat(a) || isFloat(b): // an integer only in DuckDB, whose / makes it a double too
		w.set(n, "CAST(%s AS DOUBLE) // %s", n.Left, n.Right)
	default:
		w.adopts(integerDivision, isInteger(a) && isInteger(b))
		w.adopts(decimalDivision, true)
	}
}

// widenReal makes a double of a real that meets an integer or a decimal.
func (w *exprRewriter) widenReal(a, b syntax.Expr) {
	for _, pair := range [][2]syntax.Expr{{a, b}, {b, a}} {
		x, other := pair[0], pair[1]
		if w.typeOf(x) != "FLOAT" {
			continue
		}
		if _, _, exact := digitsOf(w.typeOf(other)); exact && w.adopts(realOperand, true) {
			w.convert(x, "DOUBLE")
		}
	}
}

func (w *exprRewriter) roundsAsReal(x syntax.Expr) bool {
	value, ok := w.constantNumber(x)
	return ok && float64(float32(value)) != value
}

func (w *exprRewriter) compare(n *syntax.Binary) {
	if q, ok := n.Right.(*syntax.Quantified); ok {
		w.quantified(n, q.X)
		return
	}
	if left, right := fieldsOf(n.Left), fieldsOf(n.Right); left != nil && len(left) == len(right) {
		if w.adoptsForNulls(rowNulls, slices.Concat(left, right)...) {
			w.set(n, "%s", w.rowComparison(left, n.Op, right))
		}
		return
	}
	for _, x := range []syntax.Expr{n.Left, n.Right} {
		if _, constant := w.constant(x); constant && !w.roundsAsReal(x) {
			return
		}
	}
	w.widenReal(n.Left, n.Right)
}

const undefinedPowerError = "the power is undefined or out of range"

func (w *exprRewriter) power(n *syntax.Binary) {
	base, knownBase := w.constantNumber(n.Left)
	exponent, knownExponent := w.constantNumber(n.Right)
	switch {
	case knownBase && base > 0, knownExponent && exponent >= 0 && exponent == math.Trunc(exponent):
	default: // the meanings differ only where PostgreSQL fails, so an undecided write gets this too
		w.set(n, "invoke(lambda a, b: CASE WHEN isfinite(a) AND isfinite(b) AND NOT isfinite(a ^ b) THEN error(%s) "+
			"ELSE a ^ b END, CAST(%s AS DOUBLE), CAST(%s AS DOUBLE))", quote(undefinedPowerError), n.Left, n.Right)
	}
}

func (w *exprRewriter) shift(n *syntax.Binary) {
	count, known := w.constantNumber(n.Right)
	if known && count >= 0 && count < 32 || !isInteger(w.typeOf(n.Left)) {
		return
	}
	of, most := w.typeOf(n.Left), 31
	if of == "BIGINT" {
		most = 63
	}
	if w.adopts(longShift, !known || count < 0 || int(count) > most) {
		w.set(n, "CAST(CAST(%s AS BIGINT) >> ((%s) & %d) AS %s)", n.Left, n.Right, most, of)
	}
}
