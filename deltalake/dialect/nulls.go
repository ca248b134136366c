package dialect

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// nulls says where a value cannot be null by Spark's rules. The zero value promises nothing. It is kept apart from
// the value's type, which plans store.
type nulls struct {
	never bool
	parts []nulls // in the order of partsOf; missing ones are nullable
}

func (n nulls) part(i int) nulls {
	if i < 0 || i >= len(n.parts) {
		return nulls{}
	}
	return n.parts[i]
}

// onlyIf returns the nulls of a value that is also nullable unless a condition holds.
func (n nulls) onlyIf(never bool) nulls { return nulls{n.never && never, n.parts} }

// or returns the nulls of a value that is one of two of the same type.
func (n nulls) or(other nulls) nulls {
	either := nulls{never: n.never && other.never}
	for i, part := range n.parts {
		either.parts = append(either.parts, part.or(other.part(i)))
	}
	return either
}

func nullsOf(t *column.Type, nullable bool) nulls {
	n := nulls{never: !nullable}
	if t.Key != nil {
		n.parts = append(n.parts, nullsOf(t.Key, false))
	}
	if t.Elem != nil {
		n.parts = append(n.parts, nullsOf(t.Elem, t.ContainsNull))
	}
	for _, f := range t.Fields {
		n.parts = append(n.parts, nullsOf(f.Type, f.Nullable))
	}
	return n
}

// noNulls returns the nulls of a value that has none in any part.
func noNulls(t *column.Type) nulls {
	n := nulls{never: true}
	for _, part := range partsOf(t) {
		n.parts = append(n.parts, noNulls(part))
	}
	return n
}

// field is the inverse of nullsOf.
func (n nulls) field(t *column.Type) column.Field {
	if t == nil || t.Primitive() || t.IsVariant() {
		return column.Field{Type: t, Nullable: !n.never}
	}
	marked := *t
	marked.Fields = slices.Clone(t.Fields)
	for i, part := range partsOf(t) {
		switch f := n.part(i).field(part); {
		case t.Kind == column.KindStruct:
			marked.Fields[i].Type, marked.Fields[i].Nullable = f.Type, f.Nullable
		case t.Kind == column.KindMap && i == 0:
			marked.Key = f.Type
		default:
			marked.Elem, marked.ContainsNull = f.Type, f.Nullable
		}
	}
	return column.Field{Type: &marked, Nullable: !n.never}
}

// CommonField describes a column of a type that has the values of several fields, as in UNION and VALUES.
func CommonField(t *column.Type, fields ...column.Field) column.Field {
	values := make([]value, len(fields))
	for i, f := range fields {
		values[i] = value{t: f.Type, nulls: nullsOf(f.Type, f.Nullable)}
	}
	return oneOf(t, values).field(t)
}

// nullsAs returns the nulls of a value after an implicit cast.
func (v value) nullsAs(t *column.Type) nulls {
	if v.t.Equal(t) {
		return v.nulls
	}
	if v.t.IsVoid() {
		return noNulls(t).onlyIf(v.nulls.never) // which holds for the elements of array()
	}
	n := nulls{never: v.nulls.never && !castAddsNulls(v.t, t)}
	if from, to := partsOf(v.t), partsOf(t); len(from) == len(to) {
		for i := range from {
			n.parts = append(n.parts, value{t: from[i], nulls: v.nulls.part(i)}.nullsAs(to[i]))
		}
	}
	return n
}

// castAddsNulls reports whether Spark takes a cast as nullable whatever its operand is. It does so in both modes.
func castAddsNulls(from, to *column.Type) bool {
	switch {
	case from.Equal(to):
		return false
	case from.IsVariant():
		return true
	case isText(from):
		return !isBytes(to)
	case isText(to):
		return false
	case from.Kind == column.KindTimestamp && isInteger(to):
		return to.Kind != column.KindLong
	case isDate(to):
		return from.Kind != column.KindTimestamp
	case isDate(from):
		return to.Kind != column.KindTimestamp
	case isDecimal(to) && (isInteger(from) || isDecimal(from)):
		d := Spark.asDecimal(from)
		spare := to.Precision - to.Scale - (d.Precision - d.Scale)
		return spare < 0 || spare == 0 && to.Scale < d.Scale
	case isDecimal(to):
		return !isBoolean(from) || to.Precision == to.Scale
	}
	return isFloating(from) && to.Kind == column.KindTimestamp || (isFloating(from) || isDecimal(from)) && isInteger(to)
}

// oneOf returns the nulls of a result that is one of some values.
func oneOf(t *column.Type, values []value) nulls {
	n := noNulls(t)
	for _, v := range values {
		n = n.or(v.nullsAs(t))
	}
	return n
}

func noneNull(values []value) bool {
	return !slices.ContainsFunc(values, func(v value) bool { return !v.nulls.never })
}

// element returns the nulls of the elements of an array, or of the values of a map.
func (v value) element() nulls { return v.nulls.part(len(partsOf(v.t)) - 1) }

// within returns the type and the nulls of a field that some names lead to.
func (v value) within(names ...string) value {
	for _, name := range names {
		switch i := column.FieldIndex(v.t.Fields, name); {
		case v.t.Kind == column.KindList:
			each := value{t: v.t.Elem, nulls: v.element()}.within(name)
			v = value{t: column.ListOf(each.t), nulls: nulls{v.nulls.never, []nulls{each.nulls}}}
		case v.t.Kind == column.KindMap:
			v = value{t: v.t.Elem, nulls: v.element().onlyIf(false)}
		case i < 0 || v.t.IsVariant():
			return value{t: variant}
		default:
			v = value{t: v.t.Fields[i].Type, nulls: v.nulls.part(i).onlyIf(v.nulls.never)}
		}
	}
	v.nulls = v.nulls.onlyIf(!v.t.IsVariant()) // Reading one makes NULL of JSON's null.
	return v
}

// nullability returns the nulls of a node's value. The operands are those that were bound for it, in their order.
func (b *binder) nullability(x syntax.Expr, v value, operands []value) nulls {
	if v.t == nil || slices.ContainsFunc(operands, func(v value) bool { return v.t == nil }) {
		return nulls{}
	}
	switch x := x.(type) {
	case *syntax.Literal, *syntax.TypedLiteral, *syntax.Interval:
		return nulls{never: !v.t.IsVoid()}
	case *syntax.Is:
		return nulls{never: true}
	case *syntax.Call, *syntax.Variable:
		return v.nulls
	case *syntax.Column:
		if i := b.in.Index(x.Name[0].Name); i >= 0 {
			f := b.in.Fields[i]
			return value{t: f.Type, nulls: nullsOf(f.Type, f.Nullable)}.within(x.Name[1:].Parts()...).nulls
		}
	case *syntax.Field:
		return operands[0].within(x.Name.Name).nulls
	case *syntax.Index:
		if name, ok := x.Index.(*syntax.Literal); ok && operands[0].t.Kind == column.KindStruct {
			return operands[0].within(name.Value).nulls
		}
		return indexedNulls(operands[0], operands[1], false, !b.NonANSI).onlyIf(!b.flinkValues)
	case *syntax.Row:
		return structOf(operands)
	case *syntax.Cast:
		if x.Try {
			return nulls{never: operands[0].nulls.never && upCasts(operands[0].t, v.t)}
		}
		return nulls{never: operands[0].nullsAs(v.t).never}
	case *syntax.Case:
		return caseNulls(x, v.t, operands)
	case *syntax.Like:
		_, several := x.Pattern.(*syntax.Quantified)
		return nulls{never: noneNull(operands) && !several}
	case *syntax.Extract:
		if isMoment(operands[0].t) && !isClockPart(x.Part) {
			return operands[0].nullsAs(date)
		}
		return nulls{never: noneNull(operands) && countTexts(operands) == 0}
	case *syntax.Unary:
		return nulls{never: noneNull(operands) && countTexts(operands) == 0}
	case *syntax.Between:
		return b.ansi().comparisonNulls(operands).onlyIf(!b.narrowsLiteral(operands))
	case *syntax.In:
		return b.comparisonNulls(operands)
	case *syntax.Binary:
		return b.binaryNulls(x.Op, v.t, operands).onlyIf(!b.NonANSI || !isMakeInterval(x.Left) && !isMakeInterval(x.Right))
	}
	return nulls{}
}

func countTexts(values []value) (n int) {
	for _, v := range values {
		if isText(v.t) {
			n++
		}
	}
	return n
}

// comparisonNulls takes the casts to a common type into account.
func (b *binder) comparisonNulls(operands []value) nulls {
	t := operands[0].t
	for _, v := range operands[1:] {
		t = cmp.Or(b.commonType(t, v.t), t)
	}
	return nulls{never: oneOf(t, operands).never}
}

func (b *binder) binaryNulls(op string, t *column.Type, operands []value) nulls {
	switch {
	case strings.HasSuffix(op, "DISTINCT FROM"):
		return nulls{never: true}
	case slices.Contains([]string{"+", "-", "*", "=", "<>"}, op) && b.narrowsLiteral(operands):
		return nulls{}
	case comparisons[op] != "" && b.narrowsLiteral(operands) && !slices.ContainsFunc(operands, isDecimalLiteral):
		return nulls{}
	case comparisons[op] != "", op == "-" && isMoment(operands[0].t) && isMoment(operands[len(operands)-1].t):
		return b.ansi().comparisonNulls(operands)
	case op == "||":
		return oneOf(t, operands)
	case op == "/" && !t.IsInterval(), op == "%", op == "DIV", isDecimal(t) && b.NonANSI:
		return nulls{}
	}
	return nulls{never: noneNull(operands) && countTexts(operands) == 0}
}

// caseNulls ignores whether the branches after a literal TRUE are null.
func caseNulls(x *syntax.Case, t *column.Type, operands []value) nulls {
	var results []value
	reached := 0
	add := func(result syntax.Expr) {
		for len(operands) > 1 && operands[0].at != result {
			operands = operands[1:]
		}
		results = append(results, operands[0])
	}
	for _, w := range x.Whens {
		add(w.Then)
		test, ok := w.If.(*syntax.Literal)
		if ok && reached == 0 && x.Operand == nil && test.Kind == syntax.Bool && test.Value == "TRUE" {
			reached = len(results)
		}
	}
	if x.Else != nil {
		add(x.Else)
		reached = cmp.Or(reached, len(results))
	}
	return nulls{reached > 0 && oneOf(t, results[:reached]).never, oneOf(t, results).parts}
}

func structOf(fields []value) nulls {
	n := nulls{never: true}
	for _, f := range fields {
		n.parts = append(n.parts, f.nulls)
	}
	return n
}

// indexedNulls returns the nulls of an element of an array, or of a value of a map. An index may count from 1, and one
// that is out of range may fail.
func indexedNulls(of, index value, fromOne, fails bool) nulls {
	if of.t.Kind != column.KindList || of.t.Elem.IsVariant() || !of.nulls.never || !index.nulls.never {
		return of.element().onlyIf(false)
	}
	at, isConstant := index.constant()
	x, isCall := of.at.(*syntax.Call)
	if !isConstant || !isCall || functionName(x) != "ARRAY" || at.Kind != column.IntScalar {
		return of.element().onlyIf(fails && !isConstant && isInteger(index.t))
	}
	switch {
	case !fromOne:
		at.Int++
	case at.Int < 0:
		at.Int += int64(len(x.Args)) + 1
	}
	return nulls{at.Int > 0 && of.nulls.part(int(at.Int)).never, of.element().parts}
}
