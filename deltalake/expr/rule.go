package expr

import (
	"math"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/internal/syntax"
)

// BindRule parses and binds an expression that a table stores: a constraint, a default or a generation expression. to
// is the type of the column that gets its values, or nil for a condition.
//
// Spark writes the same tables, so a rule gets Spark's casts and result types where those of Parse and Bind differ:
//
//	year(s) || f  =>  year(spark_cast(s AS date)) || spark_cast(f AS string)
func BindRule(source string, schema *column.Schema, to *column.Type) (*Expr, error) {
	e, err := (&binder{functions: builtin, portable: true, rule: true}).parse(source)
	if err == nil {
		e, err = e.Bind(schema)
	}
	if err != nil {
		return nil, err
	}
	e = e.asInSpark()
	if isKind(to, column.KindString) || isKind(e.Type(), column.KindString) {
		e = sparkCast(e, to, ANSI)
	}
	e.Text = source
	return e.Bind(schema)
}

var float, byteString = column.Of(column.KindFloat), column.Of(column.KindBinary)

func isKind(t *column.Type, k column.Kind) bool { return t != nil && !t.IsVoid() && t.Kind == k }

// withLiteralType gives a literal such as 1.5D or X'ff' the type that its spelling declares.
func withLiteralType(x syntax.Expr, e *Expr) *Expr {
	switch x := x.(type) {
	case *syntax.TypedLiteral:
		if x.Type.Name == "x" {
			return CastTo(e, byteString)
		}
	case *syntax.Literal:
		switch written := strings.ToUpper(x.Value); {
		case x.Kind != syntax.Number:
		case strings.HasSuffix(written, "BD"):
			if e.Val.Kind == column.IntScalar {
				e.Val = column.Scalar{Kind: column.DecimalScalar, Decimal: column.DecimalFromInt64(e.Val.Int)}
			}
		case strings.HasSuffix(written, "D"):
			return CastTo(e, double)
		case strings.HasSuffix(written, "F"):
			return CastTo(e, float)
		}
	}
	return e
}

// asInSpark rewrites a bound expression from its leaves up. It changes the expression.
func (e *Expr) asInSpark() *Expr {
	if len(e.Args) == 0 {
		return e
	}
	for i, a := range e.Args {
		e.Args[i] = a.asInSpark()
	}
	e.known = nil
	e = e.sparkOperation()
	e.known = new(e.inferred())
	return e
}

func (e *Expr) sparkOperation() *Expr {
	first := e.Args[0]
	all := func(k column.Kind) bool {
		return !slices.ContainsFunc(e.Args, func(a *Expr) bool { return !isKind(a.Type(), k) })
	}
	switch op := strings.TrimPrefix(e.Op, "fn:"); op {
	case "cast":
		e.Args[0] = sparkCast(first, e.typ, TableRules)
	case "nullif": // its type is that of the first argument
		if t := first.Type(); t != nil && t.Primitive() && !t.IsVoid() {
			return CastTo(e, t)
		}
	case "abs":
		if all(column.KindString) {
			e.Args[0] = sparkCast(first, double, ANSI)
		}
	case "+", "-", "*", "%", "neg":
		if all(column.KindFloat) {
			return CastTo(e, float)
		}
		for i, a := range e.Args {
			other, _ := kindOf(e.Args[len(e.Args)-1-i].Type())
			if other == column.IntScalar && isKind(a.Type(), column.KindString) {
				e.Args[i] = &Expr{Op: "fn:cast", Args: []*Expr{a}, fn: integerIfWhole}
			}
		}
	case "=", "!=", "<", "<=", ">", ">=", "<=>":
		for i, a := range e.Args {
			if isKind(a.Type(), column.KindString) && isKind(e.Args[1-i].Type(), column.KindDate) {
				e.Args[i] = sparkCast(a, date, ANSI)
			}
		}
	case "concat", "||":
		if all(column.KindBinary) {
			return CastTo(e, byteString)
		}
	case "length", "substring", "substr":
		if isKind(first.Type(), column.KindBinary) {
			e.fn = ofBytes[op]
		}
	}
	if fn := e.function(); fn != nil && fn.Type != nil {
		takes := fn.kernel(nil, fn.Type).Takes
		for i, a := range e.Args {
			if t := a.Type(); t != nil && t.Primitive() {
				e.Args[i] = sparkCast(a, takes[min(i, len(takes)-1)], TableRules)
			}
		}
	}
	return e
}

// sparkCast returns Spark's cast of a bound expression, or the expression itself where the plain cast is the same.
func sparkCast(e *Expr, to *column.Type, mode Mode) *Expr {
	from := e.Type()
	a, _ := kindOf(from)
	b, _ := kindOf(to)
	var fn *Function
	switch {
	case a == b, a == mixed, a == column.NullScalar, b == mixed, b == column.OtherScalar:
		return e
	case b == column.TextScalar && (a == column.FloatScalar || a == column.OtherScalar):
		fn = sparkText(from)
	case b == column.TextScalar, a == column.OtherScalar, isExact(a) && isNumber(b), isMoment(a) && isMoment(b),
		a == column.TextScalar && b == column.IntScalar:
		return e
	default:
		fn = &Function{Least: 1, Most: 1, Type: to, Row: func(args []column.Scalar, _ Mode) (column.Scalar, error) {
			return sparkConvert(args[0], to, mode)
		}}
	}
	return &Expr{Op: "fn:cast", Args: []*Expr{e}, fn: fn, Pos: e.Pos}
}

func sparkConvert(x column.Scalar, to *column.Type, mode Mode) (column.Scalar, error) {
	if y, ok := spark.Cast(x, to); ok {
		return convert(y, to, mode)
	}
	if strings.Contains(x.Str, ":") { // Spark lacks some forms of ISO 8601, such as 2026-01-31T08:00Z
		return convert(x, to, mode)
	}
	return column.Scalar{}, mode.without("%q is no %s", x.Text(), to)
}

// integerIfWhole reads a string beside an integer as one. Any other string stays, and is computed with as a double.
var integerIfWhole = &Function{
	Least: 1, Most: 1, TypeOf: func([]*Expr) *column.Type { return nil },
	Row: func(args []column.Scalar, _ Mode) (column.Scalar, error) {
		if n, ok := args[0].Cast(long); ok {
			return n, nil
		}
		return args[0], nil
	},
}

// sparkText returns the cast of a floating-point number or a nested value to a string.
func sparkText(from *column.Type) *Function {
	row := func(c *Call) error {
		if from.Primitive() {
			c.Out = spark.AppendFloat(c.Out, c.Float(0), spark.FloatBits(from))
		} else {
			v, i := c.Nested(0)
			c.Out = spark.AppendText(c.Out, v, i)
		}
		return c.SetText(nil)
	}
	return (&Kernel{Takes: []*column.Type{from}, Row: row}).Function("cast", 1, 1, text)
}

// ofBytes has the functions that count bytes in a binary value, and characters in a string.
var ofBytes = func() Functions {
	takes := []*column.Type{byteString, long}
	length := &Kernel{Takes: takes, Row: func(c *Call) error { return c.SetInt(int64(len(c.Text(0)))) }}
	slice := (&Kernel{Takes: takes, Row: sliceBytes}).Function("substring", 2, 3, byteString)
	return Functions{"length": length.Function("length", 1, 1, long), "substring": slice, "substr": slice}
}()

func sliceBytes(c *Call) error {
	size := int64(len(c.Text(0)))
	from, to := min(max(c.Int(1), 1)-1, size), size
	if c.Int(1) < 0 {
		from = size + c.Int(1)
	}
	if c.Len() == 3 {
		to = min(from+min(max(c.Int(2), 0), math.MaxInt32), size)
	}
	return c.SetText(c.Text(0)[max(from, 0):max(to, 0)])
}
