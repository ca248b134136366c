package dialect

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// A binder turns syntax into values. It stops at a mistake by a panic with a *syntax.Error.
type binder struct {
	dialect Dialect
	*Rules
	Settings
	in       *column.Schema
	declared expr.Functions // by users
	warn     func(string)   // see Scope.Warn
	operands *[]value       // that have been bound for the nodes which are not yet complete
	records  *Records
	mixed    *mixed // nil if all operations are static

	variables  []variable // of the enclosing lambdas, innermost last
	parameters int        // that those have in package expr
}

// spark returns the binder for a part of an expression that has Spark's meaning in every dialect.
func (b *binder) spark() *binder { return b.using(Spark) }

// using returns the binder with the rules of another dialect.
func (b *binder) using(d Dialect) *binder {
	other := *b
	other.dialect, other.Rules = d, d.Rules()
	return &other
}

// A value is an expression with what is known of it. The type of the literal NULL is void.
type value struct {
	e  *expr.Expr
	t  *column.Type
	at syntax.Node // for errors; nil if the binder made the value

	nulls   nulls // of a value that bind returns
	size    int   // operations, with repetitions
	varies  bool  // from row to row
	random  bool
	precise bool // it is a timestamp whose type in Flink is known to have so many digits
	digits  int

	fields []value // of a value that is written (a, b) or ROW(a, b)
	// retyped says that the value is an integer in only one of the dialects, as floor(2.5) is.
	retyped bool
}

// maxOperations bounds an expression. IN, BETWEEN and other forms repeat an operand, which grows exponentially when
// they nest.
const maxOperations = 1 << 20

func (b *binder) fail(at syntax.Node, code syntax.Code, format string, args ...any) {
	refusal := &syntax.Error{Code: code, Message: fmt.Sprintf(format, args...)}
	if at != nil { // a value that the binder made has no place in the text
		refusal.Pos = at.Pos().From
	}
	panic(refusal)
}

func (b *binder) unsupported(x syntax.Node) value {
	b.fail(x, expr.Unsupported, "%.80s is not supported in this dialect", syntax.Print(x, syntax.Spark))
	return value{}
}

// check stops at an error of package expr.
func (b *binder) check(at syntax.Node, code syntax.Code, err error) {
	if located, ok := errors.AsType[*syntax.Error](err); ok {
		panic(&syntax.Error{Code: located.Code, Pos: at.Pos().From, Name: located.Name, Message: located.Message})
	}
	if err != nil {
		b.fail(at, code, "%s", strings.ReplaceAll(err.Error(), "deltalake: ", ""))
	}
}

func (b *binder) bind(x syntax.Expr) value {
	if b.mixed != nil {
		return b.bindMixed(x)
	}
	return b.bindStatic(x)
}

func (b *binder) bindStatic(x syntax.Expr) value {
	first := len(*b.operands)
	v := b.convert(x)
	if v.size > maxOperations {
		b.fail(x, syntax.TooDeep,
			"IN, BETWEEN and CASE repeat their operands into more than %d operations: split the expression", maxOperations)
	}
	e := *v.e
	e.Pos = x.Pos().From
	v.e, v.at, v.nulls = &e, x, b.nullability(x, v, (*b.operands)[first:])
	*b.operands = append((*b.operands)[:first], v)
	return v
}

func (b *binder) all(xs ...syntax.Expr) []value {
	values := make([]value, len(xs))
	for i, x := range xs {
		values[i] = b.bind(x)
	}
	return values
}

func (b *binder) convert(x syntax.Expr) value {
	switch x := x.(type) {
	case *syntax.Literal:
		if x.Kind == syntax.Number {
			return b.number(x, "")
		}
		return b.leaf(x)
	case *syntax.TypedLiteral:
		return b.typedLiteral(x)
	case *syntax.Interval, *syntax.Param, *syntax.Raw:
		return b.leaf(x)
	case *syntax.Column:
		return b.column(x, x.Name.Parts())
	case *syntax.Variable:
		return b.variable(x)
	case *syntax.VariantPath:
		c := &call{binder: b, x: &syntax.Call{Span: x.Span}}
		return c.as("variant_get", b.bind(x.X), textLiteral("$"+x.Steps))
	case *syntax.Field:
		return b.field(x, b.bind(x.X), x.Name.Name)
	case *syntax.Index:
		return b.index(x)
	case *syntax.Unary:
		return b.unary(x)
	case *syntax.Binary:
		return b.binary(x)
	case *syntax.Is:
		return negateIf(x.Not, b.is(x))
	case *syntax.Like:
		return b.like(x)
	case *syntax.Between:
		v := b.repeatable(b.bind(x.X))
		return negateIf(x.Not, condition("and", b.compare(x, ">=", v, b.bind(x.Low)), b.compare(x, "<=", v, b.bind(x.High))))
	case *syntax.In:
		return negateIf(x.Not, b.oneOf(x))
	case *syntax.Case:
		return b.caseWhen(x)
	case *syntax.Cast:
		return b.explicitCast(x)
	case *syntax.Extract:
		return b.extract(x, x.Part, b.bind(x.X))
	case *syntax.Row:
		return b.row(x, b.all(x.Items...))
	case *syntax.Call:
		return b.call(x)
	default:
		return b.unsupported(x)
	}
}

// leaf binds what has the same meaning in a flow.
func (b *binder) leaf(x syntax.Expr) value {
	e, err := Kernels().Bind(x)
	b.check(x, expr.BadLiteral, err)
	_, err = compile(e, b.in)
	b.check(x, expr.BadLiteral, err)
	return value{e: e, t: e.Type(), size: 1}
}

func isLeaf(x syntax.Expr) bool {
	_, err := Kernels().Bind(x)
	return err == nil
}

func (b *binder) typedLiteral(x *syntax.TypedLiteral) value {
	_, fraction, _ := strings.Cut(x.Value, ".")
	if t, err := b.scope().Type(x.Type); err == nil && isMoment(t) && !(b.plainCasts && b.InUTC() && isLeaf(x)) {
		if v, ok := b.relativeTime(x.Value, t); ok {
			return v
		}
		read, ok := b.localTime().ReadText(x.Value, t)
		if !ok {
			b.fail(x, expr.BadLiteral, "%q is not a %s", x.Value, typeName(t))
		}
		return cast(literal(read), t).withDigits(len(fraction))
	}
	if x.Type.Name == "x" && len(x.Value)%2 == 1 {
		x = &syntax.TypedLiteral{Span: x.Span, Type: x.Type, Value: "0" + x.Value}
	}
	v := b.leaf(x)
	switch x.Type.Name {
	case "x":
		return cast(v, binary)
	case "timestamp_ntz":
		return cast(v, timestampNTZ)
	}
	return v.withDigits(len(fraction))
}

var numberSuffixes = map[string]*column.Type{"L": bigint, "S": column.Of(column.KindShort),
	"Y": column.Of(column.KindByte), "F": float, "D": double}

// number binds a number with its sign, so that -2147483648 is an INT.
func (b *binder) number(x *syntax.Literal, sign string) value {
	digits := strings.TrimRight(x.Value, "LlSsYyDdFfBb")
	suffix := strings.ToUpper(x.Value[len(digits):])
	if b.flinkTypes {
		digits = strings.TrimSuffix(digits, ".")
	}
	n, ok := column.NumberOf(sign + digits)
	if !ok || n.Kind == column.FloatScalar && (suffix == "BD" || suffix == "" && !strings.ContainsAny(digits, "eE")) {
		b.fail(x, expr.BadLiteral, "%s is not a number of at most 38 digits: write a larger one with an exponent", x.Value)
	}
	switch t := numberSuffixes[suffix]; {
	case t != nil:
		if read, ok := n.Cast(t); !ok || math.IsInf(read.Real, 0) ||
			isInteger(t) && n.Kind != column.IntScalar {
			b.fail(x, expr.BadLiteral, "%s is not a %s", x.Value, typeName(t))
		}
		return cast(literal(n), t)
	case n.Kind == column.FloatScalar:
		return literal(n)
	case n.Kind == column.IntScalar && suffix == "":
		return integerLiteral(n.Int)
	}
	d, scale := n.Exact()
	precision := max(len(d.Abs().Text(0)), scale)
	if b.flinkTypes {
		precision = min(max(precision, scale+1), column.MaxPrecision)
	}
	return literal(column.Scalar{Kind: column.DecimalScalar, Decimal: d, Scale: scale}).as(column.DecimalOf(precision,
		scale))
}

// column binds a column, or fields within it. What a variant lacks is null.
func (b *binder) column(at syntax.Node, names []string) value {
	e := &expr.Expr{Op: "col", Name: names, Text: strings.Join(names, ".")}
	p, err := compile(e, b.in)
	if last := len(names) - 1; err != nil && last > 0 {
		if of := b.column(at, names[:last]); of.t.Kind == column.KindList {
			return b.field(at, of, names[last])
		}
	}
	b.check(at, expr.UnknownColumn, err)
	e.Maybe = p.Type().IsVariant() && len(names) > 1
	return value{e: e, t: p.Type(), size: 1, varies: true}
}

func (b *binder) field(at syntax.Node, of value, name string) value {
	if of.t.Kind == column.KindList && of.t.Elem.Kind == column.KindStruct {
		return b.each(of, func(element value) value { return b.field(at, element, name) })
	}
	if of.e.Op == "col" && of.t.Kind != column.KindList {
		return b.column(at, append(slices.Clone(of.e.Name), name))
	}
	return b.member(at, of, textLiteral(name), true)
}

// member reads an element, a map's value or a field. If orNull is set, what is not there is null.
func (b *binder) member(at syntax.Node, of, key value, orNull bool) value {
	probe, err := compile(expr.Binary("index", stub(of), stub(key)), b.in)
	b.check(at, TypeMismatch, err)
	v := operation("index", probe.Type(), of, key)
	v.e.Maybe = orNull
	return v
}

// valueAt returns the value of a map for a key, or null.
func (b *binder) valueAt(at syntax.Node, of, key value) value {
	key = b.beside(key, of.t.Key)
	b.comparedAs(at, null(of.t.Key), key)
	return b.member(at, of, b.cast(key, of.t.Key, true), false)
}

func (b *binder) index(x *syntax.Index) value {
	of, key := b.bind(x.X), b.bind(x.Index)
	switch {
	case of.t.Kind == column.KindMap:
		return b.valueAt(x, of, key)
	case of.t.Kind != column.KindList:
		return b.member(x, of, key, true)
	}
	key = b.argument("an array index", key, 'I')
	if !b.asFlink(x, arrayIndex) {
		return b.member(x, of, key, b.NonANSI)
	}
	if n, ok := key.constant(); ok && n.Kind == column.IntScalar && n.Int < 1 {
		b.fail(x.Index, InvalidConstant, "array indexes count from 1 in the dialect flink, so there is no element %d", n.Int)
	}
	return b.member(x, of, operation("-", bigint, key, integerLiteral(1)), true)
}

// repeatable returns a value that is about to be used several times, each of which computes it again.
func (b *binder) repeatable(v value) value {
	if v.random {
		b.fail(v.at, expr.Unsupported, "a random value would be drawn several times here: compute it in a subquery")
	}
	return v
}

// The functions below make values without checking their types.

func made(e *expr.Expr, t *column.Type, args []value) value {
	v := value{e: e, t: t, size: 1}
	for _, a := range args {
		v.size, v.varies, v.random = min(v.size+a.size, 2*maxOperations), v.varies || a.varies, v.random || a.random
		if v.at == nil {
			v.at = a.at
		}
	}
	return v
}

func exprsOf(values []value) []*expr.Expr {
	all := make([]*expr.Expr, len(values))
	for i, v := range values {
		all[i] = v.e
	}
	return all
}

// operation applies an operator of package expr, whose rules give it the type t.
func operation(op string, t *column.Type, args ...value) value {
	return made(&expr.Expr{Op: op, Args: exprsOf(args)}, t, args)
}

func condition(op string, args ...value) value { return operation(op, boolean, args...) }

func isNull(v value) value { return condition("isnull", v) }

func negateIf(not bool, v value) value {
	if not {
		return condition("not", v)
	}
	return v
}

// nullWhere returns CASE WHEN test THEN NULL ELSE v END.
func nullWhere(test, v value) value { return operation("case", nil, test, null(v.t), v).as(v.t) }

// apply calls a kernel, and declares the type of its result.
func apply(name string, t *column.Type, args ...value) value {
	e, err := Kernels().Call(name, exprsOf(args)...)
	if located, ok := errors.AsType[*syntax.Error](err); ok {
		panic(located)
	}
	return made(e, nil, args).as(t)
}

func cast(v value, t *column.Type) value {
	if v.t.Equal(t) {
		return v
	}
	return made(expr.CastTo(v.e, t), t, []value{v})
}

func (v value) as(t *column.Type) value {
	v.e, v.t = v.e.As(t), t
	return v
}

// uncast returns the expression without the cast by which a literal such as 12S has its type.
func (v value) uncast() *expr.Expr {
	if v.e.Op == "cast" && v.e.Args[0].Op == "lit" && v.e.Args[0].Val.Kind == column.IntScalar {
		return v.e.Args[0]
	}
	return v.e
}

func (v value) withDigits(n int) value {
	v.precise, v.digits = true, n
	return v
}

func (v value) withDigitsOf(other value) value {
	v.precise, v.digits = other.precise, other.digits
	return v
}

func literal(x column.Scalar) value {
	e := &expr.Expr{Op: "lit", Val: x}
	return value{e: e, t: e.Type(), size: 1}
}

func null(t *column.Type) value { return cast(literal(column.Scalar{}), t) }

func textLiteral(s string) value { return literal(column.TextOf(s)) }

func doubleLiteral(x float64) value { return literal(column.Scalar{Kind: column.FloatScalar, Real: x}) }

func integerLiteral(n int64) value {
	v := literal(column.Scalar{Kind: column.IntScalar, Int: n})
	if n >= math.MinInt32 && n <= math.MaxInt32 {
		return v.as(integer)
	}
	return v
}

// stub returns an expression without columns that has the type of a value, for asking package expr about types.
func stub(v value) *expr.Expr {
	if v.e.Op == "lit" {
		return v.e
	}
	return formatted(expr.CastTo(literal(column.Scalar{}).e, v.t))
}

// evaluate computes a value that does not vary.
func (v value) evaluate() (column.Scalar, error) {
	p, err := compile(v.e, new(column.Schema))
	if err != nil {
		return column.Scalar{}, err
	}
	return p.Value()
}

// constant returns the value if it is the same for all rows, and not null.
func (v value) constant() (x column.Scalar, ok bool) {
	if v.varies || v.size > maxOperations {
		return x, false
	}
	x, err := v.evaluate()
	return x, err == nil && x.Kind != column.NullScalar
}

// isConstant reports whether the value is a constant that passes a test.
func (v value) isConstant(test func(column.Scalar) bool) bool {
	x, ok := v.constant()
	return ok && test(x)
}

func (v value) mayBeNull() bool {
	_, ok := v.constant()
	return !ok
}

func notNegative(x column.Scalar) bool { return x.Float() >= 0 }
func positive(x column.Scalar) bool    { return x.Float() > 0 }
func notEmpty(x column.Scalar) bool    { return x.Str != "" }

func compile(e *expr.Expr, in *column.Schema) (*expr.Program, error) { return e.Compile(in, expr.ANSI) }

// formatted returns the expression with the Text of its tree.
func formatted(e *expr.Expr) *expr.Expr {
	c := *e
	c.Text = e.Format()
	return &c
}

func functionName(x *syntax.Call) string { return strings.ToUpper(x.Name.String()) }
