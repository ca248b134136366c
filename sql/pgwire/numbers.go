package pgwire

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// PostgreSQL's numeric has as many digits as each value needs. DuckDB's decimals have a fixed scale, and its numeric
// is DECIMAL(18,3). So each cast gets a type that holds its operand, and wideNumeric if only the values could tell.
const (
	maxDigits    = 38
	numericScale = 18
	wideNumeric  = "DECIMAL(38,18)"

	duckWhole, duckScale = 15, 3
)

func isBareNumeric(t *syntax.Type) bool {
	return t != nil && t.Args == nil && (t.Name == "numeric" || t.Name == "decimal")
}

// castsTo reports whether the i-th token is one of some types without arguments, in a cast or a typed literal.
func (e *editor) castsTo(i int, names ...string) bool {
	return e.is(i, names...) && !e.is(i+1, "(") && (e.is(i-1, "::") || e.at(i+1).Kind == syntax.StringToken ||
		e.is(i-1, "as") && e.is(i+1, ")") && e.is(e.opening(i+1)-1, "cast", "try_cast"))
}

// number rewrites the casts to float and numeric, and what has to make room for their digits.
func (w *exprRewriter) number(n, parent syntax.Node) {
	switch n := n.(type) {
	case *syntax.Type:
		if first, _ := w.tokens(n); n.Name == "float" && n.Args == nil {
			w.out[first] = "DOUBLE"
		}
	case *syntax.TypedLiteral:
		if isBareNumeric(n.Type) && !w.numericConstant(n, parent, n.Value) {
			w.set(n, "invoke(%s, %s)", w.wideReader(n, false), quote(n.Value))
		}
	case *syntax.Cast:
		switch {
		case w.isNull(n.X):
		case isBareNumeric(n.Type):
			w.numericCast(n, parent)
		case isBareNumeric(n.Type.Elem):
			w.set(n, "list_transform(CAST(%s AS VARCHAR[]), %s)", n.X, w.wideReader(n, n.Try))
		}
	case *syntax.Binary:
		if n.Op == "*" && w.wide {
			w.product(n)
		}
	case *syntax.Case:
		values := []syntax.Expr{n.Else}
		for _, when := range n.Whens {
			values = append(values, when.Then)
		}
		w.keepScale(values)
	case *syntax.Call:
		if callOf(n, "coalesce", "greatest", "least") != nil {
			w.keepScale(n.Args)
		}
	case *syntax.Raw:
		w.unparsedCasts(n)
	}
}

// unparsedCasts handles text that only DuckDB parses, where the operand of a cast is not known.
func (w *exprRewriter) unparsedCasts(n *syntax.Raw) {
	for i, last := w.tokens(n); i <= last; i++ {
		if w.castsTo(i, "float") {
			w.out[i] = "DOUBLE"
		}
		if w.castsTo(i, "numeric", "decimal") && !w.dry {
			w.err = faultf("0A000", "the server cannot analyze this statement, so a cast to numeric would round to three "+
				"decimal places: name a scale, as in numeric(38,10)")
		}
	}
}

// roomFor returns a type for numbers of some digits that has at least the range and the scale of DuckDB's numeric.
func roomFor(whole, scale int) string {
	scale = max(scale, min(duckScale, maxDigits-whole))
	return fmt.Sprintf("DECIMAL(%d,%d)", min(max(whole, duckWhole)+scale, maxDigits), scale)
}

// numericConstant replaces a cast of a constant, and reports whether a decimal holds that.
func (w *exprRewriter) numericConstant(cast syntax.Expr, parent syntax.Node, text string) bool {
	whole, scale, ok := digitsOf(decimalType(text))
	if !ok || !strings.ContainsAny(text, "0123456789") {
		return false
	}
	if op, ok := parent.(*syntax.Binary); ok && op.Op != "/" && op.Op != "||" && scale > maxDigits-duckWhole {
		scale = numericScale
		if !w.dry {
			w.err = faultf("22003", "%s has too many decimal places to leave %s room for its other operand: "+
				"name a scale, as in numeric(38,%d)", text, op.Op, scale)
		}
	}
	w.set(cast, "CAST(%s AS %s)", quote(text), roomFor(whole, scale))
	w.types[cast] = roomFor(whole, scale)
	return true
}

// wideReader returns a lambda that reads a text as a wideNumeric. It fails where that would round the number, or gives
// null for TRY_CAST. A view must not begin to fail with some later row, so there the cast is refused at once.
func (w *exprRewriter) wideReader(cast syntax.Node, try bool) string {
	text := fmt.Sprintf("%.100s", cast.Pos().Of(w.src))
	const cure = ": name a scale, as in numeric(38,18) or numeric(18,3)"
	read := "CAST(v AS " + wideNumeric + ")"
	rounds := `CASE WHEN contains(lower(v), 'e') THEN TRY_CAST(v AS DOUBLE) <> TRY_` + read + `::VARCHAR::DOUBLE ` +
		`ELSE regexp_matches(v, '\.\d{18}\d*[1-9]') END`
	switch {
	case try:
		return "lambda v: CASE WHEN " + rounds + " THEN NULL ELSE TRY_" + read + " END"
	case w.stored && !w.dry:
		w.err = faultf("22003", "in a view or a function, %s may get a value with more than 18 decimal places%s", text, cure)
	}
	failure := quote(tooManyPlaces + " in " + text + cure)
	return "lambda v: CASE WHEN " + rounds + " THEN error(" + failure + ") ELSE " + read + " END"
}

// tooManyPlaces begins the error of such a cast.
const tooManyPlaces = "a value has more than 18 decimal places"

func (w *exprRewriter) numericCast(n *syntax.Cast, parent syntax.Node) {
	text, constant := w.constant(n.X)
	if constant && w.numericConstant(n, parent, text) {
		return
	}
	isKey := func(key syntax.Expr) bool { return w.same(w.keyOf(key), n) }
	if n.Try || slices.ContainsFunc(w.selected().GroupBy, isKey) {
		parent = nil // a key must be written alike wherever it appears
	}
	if op, ok := parent.(*syntax.Binary); ok && op.Op == "/" && !w.postgres && !w.undecided {
		w.set(n, "CAST(%s AS DOUBLE)", n.X) // as the division would do next
		w.types[n] = "DOUBLE"
		return
	}
	of := w.typeOf(n.X)
	whole, scale, exact := digitsOf(of)
	switch {
	case constant:
		text = quote(text)
	case exact:
		first, _ := w.tokens(n.Type)
		w.out[first] = roomFor(min(whole, maxDigits-numericScale), scale)
		w.types[n] = w.out[first]
		return
	case of == "DOUBLE":
		text = "printf('%.15g', " + w.sql(n.X) + ")" // the digits that PostgreSQL takes
	default:
		text = "CAST(" + w.sql(n.X) + " AS VARCHAR)"
	}
	switch {
	case of == "BOOLEAN":
		return
	case w.rounds(parent):
		w.set(n, "CAST(%s AS %s)", text, wideNumeric)
	default:
		w.set(n, "invoke(%s, %s)", w.wideReader(n, n.Try), text)
	}
	w.types[n] = wideNumeric
}

// rounds reports whether a node rounds its operand to fewer places than a wideNumeric has.
func (w *exprRewriter) rounds(n syntax.Node) bool {
	call := callOf(n, "round", "trunc")
	if call == nil || len(call.Args) == 1 {
		return call != nil
	}
	text, _ := w.constant(call.Args[1])
	places, err := strconv.Atoi(text)
	return err == nil && places < numericScale
}

// product keeps a product of decimals from spending its digits on the fraction. In DuckDB that of two wideNumerics has
// 36 places, and overflows at 100. So the whole parts and the fractions are multiplied separately.
func (w *exprRewriter) product(n *syntax.Binary) {
	_, right, _ := digitsOf(w.typeOf(n.Right))
	if right == 0 {
		return
	}
	_, left, _ := digitsOf(w.typeOf(n.Left))
	if left == 0 || left+right <= numericScale+duckScale {
		return
	}
	part := func(x string) string { return "CAST(" + x + " AS " + wideNumeric + ")" }
	sum := part("trunc(a) * b") + " + " + part("(a - trunc(a)) * trunc(b)") + " + " +
		part(part("a - trunc(a)")+" * "+part("b - trunc(b)"))
	w.set(n, "invoke(lambda a, b: %s, CAST(%s AS DECIMAL(38,%d)), CAST(%s AS DECIMAL(38,%d)))",
		sum, n.Left, left, n.Right, right)
	w.types[n] = wideNumeric
}

// quotient divides decimals of some scales. The whole part is exact, and the fraction has 15 significant digits.
// DuckDB's decimal_division cannot serve, because it refuses operands as wide as a sum.
func (w *exprRewriter) quotient(n *syntax.Binary, left, right int) {
	const whole = "CAST(trunc(a // b) AS DECIMAL(20,0))"
	const fraction = "CAST(printf('%.15g', (a - " + whole + " * b) // b) AS " + wideNumeric + ")"
	w.set(n, "invoke(lambda a, b: %s + %s, CAST(%s AS DECIMAL(38,%d)), CAST(%s AS DECIMAL(38,%d)))",
		whole, fraction, n.Left, left, n.Right, right)
	w.types[n] = wideNumeric
}

// keepScale narrows the widest of some values that get a common type. DuckDB would round the others to make room.
func (w *exprRewriter) keepScale(values []syntax.Expr) {
	values = slices.DeleteFunc(slices.Clone(values), func(x syntax.Expr) bool { return x == nil || w.isNull(x) })
	if !w.wide || len(values) < 2 {
		return
	}
	most := 0
	for _, x := range values {
		_, scale, exact := digitsOf(w.typeOf(x))
		if !exact {
			return
		}
		most = max(most, scale)
	}
	for _, x := range values {
		if whole, _, _ := digitsOf(w.typeOf(x)); whole+most > maxDigits {
			w.convert(x, fmt.Sprintf("DECIMAL(%d,%d)", maxDigits, most))
		}
	}
}
