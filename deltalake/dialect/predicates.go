package dialect

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// comparedAs returns the common type of two values, and refuses those that cannot be compared.
func (b *binder) comparedAs(at syntax.Node, left, right value) *column.Type {
	t := b.commonType(left.t, right.t)
	if b.NonANSI {
		t = b.widerType(left.t, right.t)
	}
	switch {
	case t == nil:
		b.fail(at, TypeMismatch, "%s and %s cannot be compared: cast one of them", typeName(left.t), typeName(right.t))
	case !t.Ordered():
		b.fail(at, TypeMismatch, "values of type %s cannot be compared: cast them, or compare their parts", typeName(t))
	}
	return t
}

// beside returns a string as a value of the type that it is compared with, and any other value as it is.
func (b *binder) beside(v value, other *column.Type) value {
	switch t := b.promoted(other); {
	case !isText(v.t):
	case t != nil:
		return b.to(v, t)
	case !v.varies && !other.IsVoid():
		b.fail(v.at, TypeMismatch, "a STRING stands where a value of type %s is needed", typeName(other))
	}
	return v
}

// compare binds a comparison. Primitive operands get no casts, which would hide their columns from the optimizer.
func (b *binder) compare(at syntax.Node, op string, left, right value) value {
	left, right = b.beside(left, right.t), b.beside(right, left.t)
	if b.NonANSI {
		left, right = b.legacyOperands(op, left, right)
	}
	t := b.comparedAs(at, left, right)
	left, right = b.comparedTimes(left, right)
	if !b.exactComparisons && isDecimal(t) && t.Scale < max(left.t.Scale, right.t.Scale) &&
		(isDecimal(left.t) || left.varies) && (isDecimal(right.t) || right.varies) {
		left, right = cast(left, t), cast(right, t) // beyond 38 digits, Spark rounds
	}
	if t.Primitive() {
		return condition(op, left, right)
	}
	lefts, rights := left.fields, right.fields
	if (op == "=" || op == "!=") && lefts != nil && rights != nil && b.asFlink(at, rowEquality) {
		equal := b.compare(at, "=", lefts[0], rights[0])
		for i := 1; i < len(lefts); i++ {
			equal = condition("and", equal, b.compare(at, "=", lefts[i], rights[i]))
		}
		if op == "!=" {
			return condition("not", condition("<=>", equal, literal(column.BoolOf(true))))
		}
		return equal
	}
	return condition(op, apply("sort_key", binary, b.cast(left, t, false)),
		apply("sort_key", binary, b.cast(right, t, false)))
}

func (b *binder) oneOf(x *syntax.In) value {
	if len(x.List) == 0 {
		return b.unsupported(x)
	}
	v := b.bind(x.X)
	if len(x.List) > 1 {
		b.repeatable(v)
	}
	all := append([]value{v}, b.all(x.List...)...)
	needsCasts := func(v value) bool { return isText(v.t) || isFloating(v.t) || b.NonANSI && !isNumber(v.t) }
	if slices.ContainsFunc(all, needsCasts) {
		all, _ = b.unify("IN", all...)
	}
	found := b.compare(x.List[0], "=", all[0], all[1])
	for i, item := range x.List[1:] {
		found = condition("or", found, b.compare(item, "=", all[0], all[i+2]))
	}
	return found
}

// jsonStarts has the first characters of the texts for which IS JSON holds.
var jsonStarts = map[string]string{"JSON": `^.`, "JSON SCALAR": `^[^\[{]`, "JSON ARRAY": `^\[`, "JSON OBJECT": `^\{`}

func (b *binder) is(x *syntax.Is) value {
	v, truth := b.bind(x.X), literal(column.BoolOf(x.What != "FALSE"))
	switch x.What {
	case "NULL":
		return isNull(b.exactVariant(v))
	case "UNKNOWN":
		return isNull(b.argument("IS UNKNOWN", v, 'B'))
	case "TRUE", "FALSE":
		return condition("<=>", b.argument("IS "+x.What, v, 'B'), truth)
	}
	if jsonStarts[x.What] == "" {
		return b.unsupported(x)
	}
	start := apply("json_start", text, b.argument("IS JSON", v, 's'))
	return condition("<=>", apply("regexp_like", boolean, start, textLiteral(jsonStarts[x.What])), truth)
}

func (b *binder) like(x *syntax.Like) value {
	v, patterns, op := b.argument(x.Op, b.bind(x.X), 's'), []syntax.Expr{x.Pattern}, ""
	if q, ok := x.Pattern.(*syntax.Quantified); ok {
		v, patterns[0], op = b.repeatable(v), q.X, map[string]string{"ANY": "or", "ALL": "and"}[q.Quantifier]
		if row, ok := q.X.(*syntax.Row); ok {
			patterns = row.Items
		}
	}
	test := func(pattern syntax.Expr) value {
		return negateIf(x.Not, b.matches(x, v, b.argument(x.Op, b.bind(pattern), 's')))
	}
	result := test(patterns[0])
	for _, pattern := range patterns[1:] {
		result = condition(op, result, test(pattern))
	}
	return result
}

func (b *binder) matches(x *syntax.Like, v, pattern value) value {
	escape := textLiteral("")
	if x.Escape != nil {
		escape = b.argument("ESCAPE", b.bind(x.Escape), 's')
	}
	switch {
	case x.Op == "RLIKE" && x.Escape == nil:
		return apply("regexp_like", boolean, v, b.argument(x.Op, pattern, 'r'))
	case x.Op == "SIMILAR TO":
		return apply("regexp_like", boolean, v,
			b.argument(x.Op, b.folded(apply("similar_pattern", text, pattern, escape)), 'r'))
	case x.Op != "LIKE" && x.Op != "ILIKE":
		return b.unsupported(x)
	case x.Escape != nil || !pattern.isConstant(lacks(`\`)):
		if x.Escape == nil && (x.Op == "ILIKE" || !b.asFlink(x, likeEscape)) {
			escape = textLiteral(`\`)
		}
		pattern = b.folded(apply("like_pattern", text, pattern, escape))
	}
	if x.Op == "ILIKE" {
		v, pattern = apply("lower", text, v), apply("lower", text, pattern)
	}
	return condition("like", v, pattern)
}

func lacks(characters string) func(column.Scalar) bool {
	return func(x column.Scalar) bool { return !strings.ContainsAny(x.Str, characters) }
}

// folded replaces a constant string by its literal, and stops if that has an error.
func (b *binder) folded(v value) value {
	if v.varies {
		return v
	}
	x, err := v.evaluate()
	b.check(v.at, InvalidConstant, err)
	v.e = cast(literal(x), text).e
	return v
}
