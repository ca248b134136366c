package expr

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

// Type is the type of a bound expression's values, into which Program.Column brings all of
// them. It is nil where rows may have values without a common type, as a number in one
// branch of CASE and a date in another; CAST helps.
func (e *Expr) Type() *column.Type { return e.inferred().typ }

var (
	boolean, long, double = column.Of(column.KindBoolean), column.Of(column.KindLong), column.Of(column.KindDouble)
	text, date, timestamp = column.Of(column.KindString), column.Of(column.KindDate), column.Of(column.KindTimestamp)
)

// An inference is what is known of an expression's values before it runs.
//
// Sums and products of decimals have the type decimal(38, s) and keep all their digits. A quotient has Spark's
// precision and scale, which depend on the precision that Spark gives its operands, so that is tracked in whole. What
// is computed from a quotient follows Spark too: beyond 38 digits it gives up digits after the point, down to six.
type inference struct {
	typ      *column.Type
	whole    int  // of an integer or a decimal: the most digits before the point
	quotient bool // it is computed from a division of decimals
	fixed    bool // the operator must give its result the scale of typ, rather than the scale that its operands lead to
}

func (e *Expr) inferred() inference {
	if e.known != nil {
		return *e.known
	}
	args := make([]inference, len(e.Args))
	for i, a := range e.Args {
		args[i] = a.inferred()
	}
	in := inference{typ: e.plainType(args)}
	kind, scale := kindOf(in.typ)
	switch {
	case !isExact(kind):
	case e.Op == "lit":
		d, _ := e.Val.Exact()
		in.whole = max(0, len(d.Abs().Text(0))-scale)
	case e.typ != nil && kind == column.DecimalScalar:
		in.whole, in.fixed = in.typ.Precision-scale, true
	case e.Op == "fn:nullif": // its value is the first argument or null
		in.whole, in.quotient = args[0].whole, args[0].quotient
	case kind == column.IntScalar:
		in.whole = [...]int{column.KindByte: 3, column.KindShort: 5, column.KindInteger: 10, column.KindLong: 20}[in.typ.Kind]
	case e.Op == "col" || e.Op == "index" || e.fn != nil && (e.fn.Type != nil || e.fn.TypeOf != nil),
		slices.ContainsFunc(args, func(a inference) bool { return a.typ == nil || a.typ.IsVariant() }) && e.Op != "case":
		in.whole = in.typ.Precision - scale
	default:
		result := decimalResult(e.Op, args, scale)
		if !result.quotient && (e.Op == "case" || e.fn != nil) {
			result.typ = in.typ
		}
		return result
	}
	return in
}

// decimalResult applies Spark's rules to an operator, or to a choice among the arguments that has the given scale.
func decimalResult(op string, args []inference, scale int) inference {
	in := inference{quotient: op == "/"}
	for _, a := range args {
		in.whole, in.quotient = max(in.whole, a.whole), in.quotient || a.quotient
	}
	a, b := args[0], args[len(args)-1]
	switch op {
	case "+", "-":
		in.whole++
	case "*":
		in.whole, scale = a.whole+b.whole+1, a.typ.Scale+b.typ.Scale
	case "/":
		in.whole, scale = a.whole+b.typ.Scale, max(6, a.typ.Scale+b.whole+b.typ.Scale+1)
	case "%":
		in.whole = min(a.whole, b.whole)
	}
	in.fixed = in.quotient || scale > column.MaxPrecision || op == "%"
	if in.quotient || scale > column.MaxPrecision {
		scale = min(scale, max(column.MaxPrecision-in.whole, 6))
	}
	in.whole = min(in.whole, column.MaxPrecision-scale)
	in.typ = column.DecimalOf(column.MaxPrecision, scale)
	if in.quotient {
		in.typ.Precision = max(1, in.whole+scale)
	}
	return in
}

// check infers the type of an expression whose operands are bound, and refuses what can have no meaning.
func (e *Expr) check() error {
	in := e.inferred()
	e.known = &in
	var err error
	switch e.Op {
	case "cast", "try_cast":
		err = checkCast(e.Args[0].Type(), e.typ)
	case "index":
		_, err = subscriptType(e.Args[0].Type(), e.Args[1])
	}
	if e.fn != nil && e.fn.external != nil {
		err = e.fn.external.check(e.Args)
	}
	if err != nil {
		return errorAt(WrongArguments, e.Pos, "", "%s", err)
	}
	return nil
}

// plainType is the type before decimalResult refines it.
func (e *Expr) plainType(args []inference) *column.Type {
	if e.typ != nil {
		return e.typ
	}
	switch e.Op {
	case "lit":
		return literalType(e.Val)
	case "col":
		return e.Field // of what lies within a variant, too
	case "index":
		t, _ := subscriptType(args[0].typ, e.Args[1]) //nolint:errcheck // check reports it
		return t
	case "neg":
		return wide(args[0].typ)
	case "+", "-", "*", "/", "%":
		if t := timeOpOf(e.Op, args[0].typ, args[1].typ).result; t != nil {
			return t
		}
		return numberType(e.Op, wide(args[0].typ), wide(args[1].typ))
	case "||":
		return text
	case "case":
		t := args[len(args)-1].typ
		for i := 1; i < len(args); i += 2 {
			t = commonType(t, args[i].typ)
		}
		return t
	}
	if e.fn == nil {
		return boolean // a condition
	}
	if e.fn.TypeOf != nil {
		return e.fn.TypeOf(e.Args)
	}
	if e.fn.Type != nil {
		return e.fn.Type
	}
	t := column.VoidType()
	for _, a := range args {
		t = commonType(t, a.typ)
	}
	return t
}

func literalType(x column.Scalar) *column.Type {
	switch x.Kind {
	case column.NullScalar:
		return column.VoidType()
	case column.BoolScalar:
		return boolean
	case column.IntScalar:
		return long
	case column.FloatScalar:
		return double
	case column.DecimalScalar:
		return column.DecimalOf(38, x.Scale)
	case column.DateScalar:
		return date
	case column.TimeScalar:
		return timestamp
	case column.IntervalScalar:
		return x.IntervalType()
	}
	return text
}

// wide is the type that numbers of t are computed in.
func wide(t *column.Type) *column.Type {
	if t == nil || t.IsVoid() {
		return t
	}
	if t.IsVariant() {
		return nil // a row may hold a text and the next a number
	}
	switch t.Kind {
	case column.KindByte, column.KindShort, column.KindInteger:
		return long
	case column.KindFloat, column.KindString, column.KindBinary:
		return double
	case column.KindDecimal:
		return column.DecimalOf(38, t.Scale)
	}
	return t
}

// numberType is the type of a op b, whose types are wide; void stands for nothing but null.
func numberType(op string, a, b *column.Type) *column.Type {
	switch {
	case a == nil || b == nil || a.IsVoid():
		return a
	case b.IsVoid():
		return b
	case a.Kind == column.KindDate:
		return a
	case a.IsInterval() || b.IsInterval():
		return nil
	case a.Kind == column.KindDouble, b.Kind == column.KindDouble:
		return double
	case a.Kind == column.KindLong && b.Kind == column.KindLong && op != "/":
		return a
	case op == "/" && a.Kind != column.KindDecimal && b.Kind != column.KindDecimal:
		return double
	}
	return column.DecimalOf(38, max(a.Scale, b.Scale))
}

// commonType holds the values of both types; nil when there is none.
func commonType(a, b *column.Type) *column.Type {
	switch {
	case a == nil || b == nil || a.IsVariant() || b.IsVariant():
		return nil
	case a.IsVoid():
		return b
	case b.IsVoid():
		return a
	case a.Kind == b.Kind && !a.Primitive():
		return commonNested(a, b)
	case column.Widens(a, b):
		return b
	case column.Widens(b, a):
		return a
	case a.IsInterval() && b.IsInterval():
		return commonInterval(a, b)
	case a.IsInterval() || b.IsInterval():
		return nil
	}
	number := func(t *column.Type) bool { return t.Kind >= column.KindByte && t.Kind <= column.KindDecimal }
	moment := func(t *column.Type) bool {
		return t.Kind >= column.KindDate && t.Kind <= column.KindTimestampNTZ
	}
	switch {
	case number(a) && number(b):
		return numberType("+", wide(a), wide(b))
	case moment(a) && moment(b):
		return timestamp
	case a.Primitive() && b.Primitive() && (a.Kind == column.KindString || b.Kind == column.KindString):
		return text
	}
	return nil
}

// commonNested is commonType of two lists, two maps, or two structs with the same field names.
func commonNested(a, b *column.Type) *column.Type {
	inner := func(a, b *column.Type) *column.Type {
		if a.IsVariant() && b.IsVariant() {
			return a
		}
		return commonType(a, b)
	}
	if a.Kind != column.KindStruct {
		t := column.Type{Kind: a.Kind, Key: a.Key, Elem: inner(a.Elem, b.Elem), ContainsNull: true}
		if t.Elem == nil || a.Key != nil && !a.Key.Equal(b.Key) {
			return nil
		}
		return &t
	}
	if len(a.Fields) != len(b.Fields) {
		return nil
	}
	t := column.StructOf()
	for i, f := range a.Fields {
		common := inner(f.Type, b.Fields[i].Type)
		if common == nil || f.Name != b.Fields[i].Name {
			return nil
		}
		t.Fields = append(t.Fields, column.Col(f.Name, common))
	}
	return t
}
