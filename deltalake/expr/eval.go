package expr

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
)

// Truth values of a condition; SQL's third one is unknown.
const (
	False, True, Unknown = int8(0), int8(1), int8(2)
)

// function returns the function that an expression calls, or that computes its operator.
func (e *Expr) function() *Function {
	switch e.Op {
	case "||":
		return concat
	case "like":
		return likeFunction
	}
	return e.fn
}

// compute is the row form of an operation: it applies it to the values of its operands in one row.
func (e *Expr) compute(args []column.Scalar, mode Mode) (column.Scalar, error) {
	fn := e.function()
	for _, a := range args {
		if a.Kind == column.NullScalar && e.Op == "<=>" {
			return column.BoolOf(args[0].Kind == args[1].Kind), nil
		}
		if a.Kind == column.NullScalar && (fn == nil || !fn.Nulls) {
			return column.Scalar{}, nil
		}
	}
	if fn == nil {
		return e.apply(args, mode)
	}
	for _, a := range args {
		if a.Kind == column.OtherScalar && !fn.Nested {
			return a, fmt.Errorf("deltalake: %s takes no arrays and objects", strings.TrimPrefix(e.Op, "fn:"))
		}
	}
	return fn.Row(args, mode)
}

// without is the error of an operation that has no result; nil where that means null.
func (m Mode) without(format string, args ...any) error {
	if m == TableRules {
		return nil
	}
	return fmt.Errorf("deltalake: "+format, args...)
}

// apply computes an operator whose arguments are not null.
func (e *Expr) apply(a []column.Scalar, mode Mode) (column.Scalar, error) {
	switch e.Op {
	case "index":
		return e.member(a[0], a[1], mode)
	case "=", "!=", "<", "<=", ">", ">=", "<=>":
		c, ok := a[0].Compare(a[1])
		if !ok {
			return column.Scalar{}, e.incomparable(a)
		}
		return column.BoolOf(holds(e.Op, c)), nil
	case "neg":
		return negated(a[0])
	case "+", "-", "*", "/", "%":
		if in := e.inferred(); in.fixed {
			return arith(e.Op, a[0], a[1], in.typ, mode)
		}
		return arith(e.Op, a[0], a[1], nil, mode)
	}
	return column.Scalar{}, fmt.Errorf("deltalake: operation %q is not known", e.Op)
}

// incomparable says which operands of a comparison have no order, and of what types.
func (e *Expr) incomparable(a []column.Scalar) error {
	var sides [2]string
	hint := ""
	for i, x := range e.Args {
		typ := [...]string{column.NullScalar: "void", column.BoolScalar: "boolean", column.IntScalar: "long", column.FloatScalar: "double", column.DecimalScalar: "decimal", column.TextScalar: "string", column.DateScalar: "date", column.TimeScalar: "timestamp", column.OtherScalar: "nested", column.IntervalScalar: "interval"}[a[i].Kind]
		text := a[i].Text()
		if a[i].Kind == column.TextScalar {
			text = strconv.Quote(text[:min(len(text), 100)])
		}
		sides[i] = text + " (" + typ + ")"
		if x.Op == "col" {
			sides[i] = fmt.Sprintf("column %q (%s), which holds %s,", strings.Join(x.Name, "."), x.Field, text)
		}
		if other := e.Args[1-i]; x.Op == "col" && a[i].Kind == column.TextScalar && other.Op == "lit" {
			hint = "; in quotes, '" + a[1-i].Text() + "', it is compared as text"
		}
	}
	return fmt.Errorf("deltalake: %s and %s cannot be compared%s", sides[0], strings.TrimSuffix(sides[1], ","), hint)
}

func negated(x column.Scalar) (column.Scalar, error) {
	v, ok := x.Negate()
	switch {
	case !ok:
		return v, fmt.Errorf("deltalake: -%s is not a number", x.Text())
	case x.Int == math.MinInt64:
		return v, fmt.Errorf("deltalake: -(%s) overflows", x.Text())
	}
	return v, nil
}

// arith computes a op b. The decimal type t sets the scale. Without it, the quotient and the
// remainder of decimals are doubles.
func arith(op string, a, b column.Scalar, t *column.Type, mode Mode) (column.Scalar, error) {
	if isMoment(a.Kind) || isMoment(b.Kind) || a.Kind == column.IntervalScalar || b.Kind == column.IntervalScalar {
		if temporal := timeOpOf(op, literalType(a), literalType(b)); temporal.result != nil {
			return temporal.compute(op, a, b, mode)
		}
		return column.Scalar{}, fmt.Errorf("deltalake: %s %s %s has no meaning for a %s and a %s", a.Text(), op, b.Text(), literalType(a), literalType(b))
	}
	for _, p := range [...]*column.Scalar{&a, &b} {
		if p.Kind == column.TextScalar {
			if v, ok := p.Cast(double); ok {
				*p = v
			}
		}
		if !isNumber(p.Kind) {
			return column.Scalar{}, fmt.Errorf("deltalake: %s is not a number", p.Text())
		}
	}
	typed := t != nil
	switch {
	case a.Kind == column.FloatScalar || b.Kind == column.FloatScalar || op == "/" && !typed:
	case a.Kind == column.IntScalar && b.Kind == column.IntScalar && !typed:
		return arithInt(op, a.Int, b.Int, mode)
	case typed:
		return arithDecimal(op, a, b, t.Scale, mode)
	case op == "*":
		return arithDecimal(op, a, b, column.MaxPrecision, mode)
	default:
		v, err := arithDecimal(op, a, b, max(a.Scale, b.Scale), mode)
		if op == "%" && v.Kind == column.DecimalScalar {
			v = column.Scalar{Kind: column.FloatScalar, Real: v.Float()}
		}
		return v, err
	}
	x, y := a.Float(), b.Float()
	v := column.Scalar{Kind: column.FloatScalar}
	switch op {
	case "+":
		v.Real = x + y
	case "-":
		v.Real = x - y
	case "*":
		v.Real = x * y
	case "/":
		if y == 0 {
			return column.Scalar{}, mode.without("%s / 0 has no result", a.Text())
		}
		v.Real = x / y
	case "%":
		if y == 0 {
			return column.Scalar{}, mode.without("%s %% 0 has no result", a.Text())
		}
		v.Real = math.Mod(x, y)
	}
	return v, nil
}

func arithInt(op string, a, b int64, mode Mode) (column.Scalar, error) {
	v, ok := column.Scalar{Kind: column.IntScalar}, true
	switch {
	case op == "+":
		v.Int, ok = addInt(a, b)
	case op == "-":
		v.Int, ok = subInt(a, b)
	case op == "*":
		v.Int, ok = mulInt(a, b)
	case b == 0:
		return column.Scalar{}, mode.without("%d %% 0 has no result", a)
	default:
		v.Int = a % b
	}
	if !ok {
		return v, fmt.Errorf("deltalake: %d %s %d overflows", a, op, b)
	}
	return v, nil
}

func arithDecimal(op string, a, b column.Scalar, scale int, mode Mode) (column.Scalar, error) {
	x, xScale := a.Exact()
	y, yScale := b.Exact()
	switch op { // an operand without a static type may have fewer digits after the point than its column
	case "*":
		scale = min(scale, xScale+yScale)
	case "/":
		scale = max(scale, xScale-yScale)
	}
	d, ok := decimalOp(op[0], x, y, xScale, yScale, scale)
	switch {
	case ok:
		return column.Scalar{Kind: column.DecimalScalar, Decimal: d, Scale: scale}, nil
	case y == column.Decimal{} && (op == "/" || op == "%"):
		return column.Scalar{}, mode.without("%s %s 0 has no result", a.Text(), op)
	}
	return column.Scalar{}, fmt.Errorf("deltalake: %s %s %s overflows", a.Text(), op, b.Text())
}
