package ducksql

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

// A native prints one operation as DuckDB's own. Its methods return false where DuckDB might answer differently.
type native struct {
	in    *inputs
	e     *expr.Expr
	depth int
}

// maxRepeated is the longest text that an operation may write twice, so that nesting does not grow it exponentially.
const maxRepeated = 2000

func (n native) print() (value, bool) {
	operands := n.e.Args
	if n.e.Op == "and" || n.e.Op == "or" {
		operands = plan.Operands(n.e.Op, n.e)
	}
	dynamic := func(e *expr.Expr) bool { return e.Type() == nil || e.Type().IsVariant() || e.Op == "lambda" }
	if len(operands) == 0 || dynamic(n.e) || slices.ContainsFunc(operands, dynamic) {
		return value{}, false
	}
	args, ok := n.operands(operands)
	if !ok || n.dropsError(args) || n.addsError(args) {
		return value{}, false
	}
	switch op := n.e.Op; op {
	case "and", "or":
		return logic(strings.ToUpper(op), args)
	case "not":
		return derived("(NOT "+args[0].text+")", boolean, args...), args[0].typ.Kind == column.KindBoolean
	case "isnull":
		return derived("("+args[0].text+" IS NULL)", boolean, args...), true
	case "=", "!=", "<", "<=", ">", ">=", "<=>":
		return comparison(op, args[0], args[1])
	case "+", "-", "*", "/", "%":
		return n.arithmetic(args[0], args[1])
	case "neg":
		v, ok := convert(args[0], n.e.Type())
		return overflowing("(-"+v.text+")", v.typ, v), ok && isNumber(args[0].typ) && v.constant == nil
	case "fn:wrapping_add", "fn:wrapping_subtract", "fn:wrapping_multiply":
		return n.wrapping(args[0], args[1]), true
	case "fn:null_if_zero":
		v := derived("nullif("+args[0].text+", "+castText("0", args[0].typ)+")", args[0].typ, args...)
		return v, len(v.text) <= maxRepeated && !v.has(isRandom)
	case "cast":
		return convert(args[0], n.e.Type())
	case "case":
		return n.branches(args)
	case "index", "fn:named_struct", "fn:make_array", "fn:size":
		return n.nested(args)
	default:
		return n.function(args)
	}
}

// longList is the length from which a list is printed as IN. DuckDB computes each comparison of an OR for each row.
const longList = 8

// operands prints the operands of the operation. A long list within an OR counts as one.
func (n native) operands(all []*expr.Expr) (args []value, ok bool) {
	lists := [][]*expr.Expr{all}
	if n.e.Op == "or" {
		lists = n.e.Lists()
	}
	for _, list := range lists {
		if n.e.Op == "or" && len(list) >= longList {
			tests, ok := n.list(list)
			if !ok {
				return nil, false
			}
			args = append(args, tests...)
			continue
		}
		for _, a := range list {
			args = append(args, n.in.print(a, n.depth))
		}
	}
	return args, true
}

// list prints comparisons of one operand with constants, as an IN for each type in which they are made. DuckDB turns
// an IN into a join, which computes the operand even for rows that do not need it. So that must not be able to fail.
func (n native) list(terms []*expr.Expr) (tests []value, ok bool) {
	first := terms[0].Args[0]
	if first.Type() == nil || first.Type().IsVariant() {
		return nil, false
	}
	operand, constants := n.in.print(first, n.depth+1), map[string][]value{}
	for _, t := range terms {
		if t.Args[1].Type() == nil {
			return nil, false
		}
		pair, ok := compared(operand, n.in.print(t.Args[1], n.depth+1))
		if !ok || derived("", nil, pair...).has(fails|overflows) {
			return nil, false
		}
		if constants[pair[0].text] == nil {
			tests = append(tests, pair[0])
		} else {
			pair[1].text = withoutCast(pair[1])
		}
		constants[pair[0].text] = append(constants[pair[0].text], pair[1])
	}
	for i, v := range tests {
		tests[i] = derived("("+v.text+" IN ("+joinValues(constants[v.text], ", ")+"))", boolean, v)
	}
	return tests, true
}

// withoutCast returns the text of a constant for a list whose first item has its type. Parsing the casts would take
// most of a query's time.
func withoutCast(v value) string {
	quoted, isLiteral := strings.CutPrefix(v.text, "CAST('")
	quoted, isCast := strings.CutSuffix(quoted, "' AS "+TypeName(v.typ)+")")
	switch {
	case !isLiteral || !isCast || v.constant == nil:
		return v.text
	case isInteger(v.typ):
		return quoted
	}
	return "'" + quoted + "'"
}

// dropsError reports whether DuckDB would skip an operand that can fail, because a later constant decides the result.
func (n native) dropsError(args []value) bool {
	op, first := n.e.Op, slices.IndexFunc(args, func(v value) bool { return v.has(fails | overflows) })
	if first < 0 || slices.Contains([]string{"case", "fn:coalesce", "fn:make_array", "fn:named_struct"}, op) {
		return false
	}
	if op == "/" || op == "%" { // Spark computes the divisor first.
		return args[0].constant != nil && args[0].constant.Kind == column.NullScalar
	}
	return slices.ContainsFunc(args[first:], func(v value) bool {
		return v.constant != nil && (v.constant.Kind == column.NullScalar || (op == "and" || op == "or") && *v.constant == column.BoolOf(op == "or"))
	})
}

// addsError reports whether DuckDB would compute an operand that can fail where the evaluator does not, because an
// earlier one is null. A comparison that may join two tables stays DuckDB's all the same.
func (n native) addsError(args []value) bool {
	switch n.e.Op {
	case "and", "or", "case", "<=>", "fn:coalesce", "fn:make_array", "fn:named_struct":
		return false
	case "/", "%":
		args = []value{args[1], args[0]}
	}
	first := slices.IndexFunc(args, func(v value) bool { return v.constant == nil })
	return first >= 0 && derived("", nil, args[first+1:]...).has(fails) && !(n.in.mayJoin && n.depth == 1)
}

// wrapping prints integer arithmetic that wraps around. It computes in a wider type, and keeps the low bits.
func (n native) wrapping(a, b value) value {
	t, wide := n.e.Type(), "BIGINT"
	if t.Kind == column.KindLong {
		wide = "HUGEINT"
	}
	op := map[string]string{"fn:wrapping_add": "+", "fn:wrapping_subtract": "-", "fn:wrapping_multiply": "*"}[n.e.Op]
	half := uint64(1) << (spark.IntegerBits(t) - 1)
	text := fmt.Sprintf("((CAST(%s AS %s) %s %s + %d) & %d) - %[5]d", a.text, wide, op, b.text, half, 2*half-1)
	return derived(castText(text, t), t, a, b)
}

func overflowing(text string, t *column.Type, from ...value) value {
	v := derived(text, t, from...)
	v.traits |= when(!isFloat(t), overflows)
	return v
}

// logic prints a chain of AND or of OR. DuckDB computes all operands, so those that can fail go into a CASE.
func logic(op string, args []value) (value, bool) {
	v := derived("("+joinValues(args, " "+op+" ")+")", boolean, args...)
	if slices.ContainsFunc(args, func(a value) bool { return a.typ.Kind != column.KindBoolean }) {
		return v, false
	}
	if !derived("", nil, args[1:]...).has(fails | overflows) {
		return v, true
	}
	if len(v.text) > maxRepeated || v.has(isRandom) {
		return v, false
	}
	var b strings.Builder
	for _, a := range args[:len(args)-1] {
		fmt.Fprintf(&b, " WHEN %s = %t THEN %[2]t", a.text, op == "OR")
	}
	v.text = "CASE" + b.String() + " ELSE " + v.text + " END"
	return v, true
}

// comparedAs returns the type in which DuckDB compares two values as the evaluator does, or nil.
func comparedAs(a, b value) *column.Type {
	x, y := a.typ, b.typ
	holds := func(t *column.Type, v value) bool {
		if v.constant == nil || !isExact(t) || !isExact(v.typ) {
			return false
		}
		cast, ok := v.constant.Cast(t)
		order, comparable := cast.Compare(*v.constant)
		return ok && comparable && order == 0
	}
	switch {
	case !x.Primitive() || !y.Primitive():
		return nil
	case x.Equal(y) || y.IsVoid() || holds(x, b):
		return x
	case x.IsVoid() || holds(y, a):
		return y
	case isInteger(x) && isInteger(y):
		return long
	case isExact(x) && isExact(y):
		if scale := max(x.Scale, y.Scale); max(wholeDigits(x), wholeDigits(y))+scale <= column.MaxPrecision {
			return column.DecimalOf(column.MaxPrecision, scale)
		}
	case isNumber(x) && isNumber(y):
		return double
	case isTimestamp(x) && isMoment(y):
		return x
	case isMoment(x) && isTimestamp(y):
		return y
	}
	return nil
}

func comparison(op string, a, b value) (value, bool) {
	if op == "<=>" {
		op = "IS NOT DISTINCT FROM"
	}
	args, ok := compared(a, b)
	return derived("("+joinValues(args, " "+op+" ")+")", boolean, args...), ok
}

// compared returns two values in the type of comparedAs.
func compared(a, b value) ([]value, bool) {
	if isDuration(a.typ) && isDuration(b.typ) {
		b.typ = a.typ
	}
	t := comparedAs(a, b)
	if t == nil {
		return nil, false
	}
	return convertAll(t, a, b)
}

func convertAll(t *column.Type, values ...value) (converted []value, ok bool) {
	for _, v := range values {
		if v, ok = convert(v, t); !ok {
			return nil, false
		}
		converted = append(converted, v)
	}
	return converted, true
}

func (n native) arithmetic(a, b value) (value, bool) {
	op, t := n.e.Op, n.e.Type()
	additive := op == "+" || op == "-"
	switch {
	case additive && isTimestamp(a.typ) && isDuration(b.typ):
		return overflowing(fromMicros(micros(a.text)+" "+op+" "+b.text, t), t, a, b), true
	case op == "-" && isTimestamp(a.typ) && isTimestamp(b.typ):
		return overflowing("("+micros(a.text)+" - "+micros(b.text)+")", t, a, b), true
	case !isNumber(a.typ) || !isNumber(b.typ) || !isNumber(t) || t.Kind == column.KindFloat:
		return value{}, false
	case t.Kind == column.KindDecimal && op == "*" && t.Scale == a.typ.Scale+b.typ.Scale:
		x, xOK := convert(a, column.DecimalOf(column.MaxPrecision, a.typ.Scale))
		y, yOK := convert(b, column.DecimalOf(column.MaxPrecision, b.typ.Scale))
		return overflowing(castText(x.text+" * "+y.text, t), t, a, b), xOK && yOK
	case t.Kind == column.KindDecimal && (!additive || t.Scale != max(a.typ.Scale, b.typ.Scale)):
		return value{}, false
	}
	wide := t
	if isInteger(t) {
		wide = long
	}
	args, ok := convertAll(wide, a, b)
	if !ok {
		return value{}, false
	}
	v := overflowing("("+joinValues(args, " "+op+" ")+")", t, a, b)
	if t.Kind == column.KindDecimal || wide != t {
		v.text = castText(v.text, t)
	}
	if divisor := args[1].constant; additive || op == "*" || divisor != nil && divisor.Float() > 0 {
		return v, true
	}
	// The evaluator decides about a division by zero, and about the remainder of the smallest integer and -1.
	exception := n.in.evaluated(n.e)
	v.traits |= fails
	v.text = fmt.Sprintf("CASE WHEN %s IN (0, -1) THEN %s ELSE %s END", args[1].text, exception.text, v.text)
	return v, len(v.text) <= 2*maxRepeated && !v.has(isRandom)
}

// branches prints CASE, which DuckDB computes only for the rows that reach a branch.
func (n native) branches(args []value) (value, bool) {
	var b strings.Builder
	for i := range args {
		keyword, ok := " WHEN ", args[i].typ.Kind == column.KindBoolean
		if i%2 == 1 || i == len(args)-1 {
			keyword = [...]string{" ELSE ", " THEN "}[i%2]
			args[i], ok = convert(args[i], n.e.Type())
		}
		if !ok {
			return value{}, false
		}
		b.WriteString(keyword + args[i].text)
	}
	return derived("CASE"+b.String()+" END", n.e.Type(), args...), true
}

// nested prints the operations that make or read arrays and structs without comparing their parts.
func (n native) nested(args []value) (value, bool) {
	switch op, t, first := n.e.Op, n.e.Type(), args[0]; {
	case op == "fn:make_array":
		return listOf(args, t), true
	case op == "fn:named_struct":
		var fields []value
		for pair := range slices.Chunk(args, 2) {
			fields = append(fields, pair[1])
		}
		return structOf(fields, t), true
	case first.has(fails | overflows): // DuckDB would not compute the parts that are not read.
	case op == "fn:size" && first.typ.Kind == column.KindList:
		return derived(castText("len("+first.text+")", t), t, first), true
	case op == "index" && first.typ.Kind == column.KindStruct:
		return field(first, column.FieldIndex(first.typ.Fields, args[1].constant.Str)), true
	}
	return value{}, false
}

// spelled prints a call in one of the forms of dialect.DuckDB.
func (n native) spelled(form string, args []value) (value, bool) {
	var text, beyondASCII string
	for _, a := range args {
		before, rest, _ := strings.Cut(form, "{")
		placeholder, after, _ := strings.Cut(rest, "}")
		fits := false
		switch placeholder {
		case "string":
			fits = a.typ.Kind == column.KindString
		case "ascii":
			fits = a.typ.Kind == column.KindString && len(a.text) <= maxRepeated && !a.has(isRandom|fails)
			beyondASCII = fmt.Sprintf("strlen(%[1]s) > length(%[1]s)", a.text)
		case "positive":
			fits = a.constant != nil && a.constant.Kind == column.IntScalar && a.constant.Int > 0 && a.constant.Int <= 1<<30
		case "date":
			fits = a.typ.Kind == column.KindDate
		case "time":
			fits, a.text = isMoment(a.typ), "make_timestamp("+micros(a.text)+")"
		}
		if !fits {
			return value{}, false
		}
		text, form = text+before+a.text, after
	}
	v := derived(castText(text+form, n.e.Type()), n.e.Type(), args...)
	if beyondASCII != "" {
		v.text = fmt.Sprintf("CASE WHEN %s THEN %s ELSE %s END", beyondASCII, n.in.evaluated(n.e).text, text+form)
	}
	return v, !strings.Contains(form, "{")
}

// function prints the functions that work as operators do, and those for which the catalog has a spelling.
func (n native) function(args []value) (value, bool) {
	op, t := n.e.Op, n.e.Type()
	notString := func(v value) bool { return v.typ.Kind != column.KindString }
	switch strs := !slices.ContainsFunc(args, notString); {
	case op == "fn:coalesce" || op == "fn:nvl" || op == "fn:ifnull":
		all, ok := convertAll(t, args...)
		return derived("COALESCE("+joinValues(all, ", ")+")", t, all...), ok
	case strs && (op == "||" || op == "fn:concat"):
		return derived("("+joinValues(args, " || ")+")", t, args...), len(args) < maxDepth
	case strs && op == "like":
		pattern := args[1].constant
		return derived("("+joinValues(args, " LIKE ")+")", t, args...), pattern != nil && !strings.Contains(pattern.Str, `\`)
	case op == "fn:abs" && isNumber(t) && t.Equal(args[0].typ):
		return overflowing("abs("+args[0].text+")", t, args...), true
	}
	for _, form := range dialect.DuckDB(strings.TrimPrefix(op, "fn:")) {
		if v, ok := n.spelled(form, args); ok {
			return v, true
		}
	}
	return value{}, false
}
