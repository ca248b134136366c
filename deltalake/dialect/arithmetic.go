package dialect

import (
	"math/big"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

func arithmeticFunctions() []*function {
	return []*function{{
		names: "mod", args: "x any, y any", result: "common type",
		doc: "Returns the remainder, as the operator % does.", example: "mod(7, 3)",
		bind: func(c *call) value { return c.remainder(c.binder) },
	}, {
		names: "pmod", args: "x any, y any", result: "common type",
		doc: "Returns the remainder that is not negative.", example: "pmod(-7, 3)",
		bind: (*call).positiveRemainder,
	}, {
		names: "positive", args: "x quantity", result: "type of x", nulls: nullIfAny, label: template("(+ $1)"),
		doc: "Returns its argument.", example: "positive(1)",
		bind: func(c *call) value { return c.args[0] },
	}, {
		names: "negative", args: "x quantity", result: "type of x", nulls: nullIfAny,
		doc: "Changes the sign.", example: "negative(1)",
		bind: func(c *call) value { return c.negated(c.args[0]) },
		kernels: kernels{
			"round_significant": ofCells("xx", func(out *column.Vector, a []cell) error {
				x := a[0].scalar()
				excess := len(x.Decimal.Abs().Text(0)) - int(a[1].int())
				return putScalar(out,
					column.TextOf(roundRational(rationalOf(x), x.Scale-excess, big.ToNearestEven).FloatString(x.Scale)))
			}),
		},
	}, {
		names: "try_add", args: "x any, y any", result: "type of x + y",
		doc: "Returns x + y, or null on overflow.", example: "try_add(2147483647, 1)",
		bind: tryOperator("+"),
	}, {
		names: "try_subtract", args: "x any, y any", result: "type of x - y",
		doc: "Returns x - y, or null on overflow.", example: "try_subtract(2, 1)",
		bind: tryOperator("-"),
	}, {
		names: "try_multiply", args: "x any, y any", result: "type of x * y",
		doc: "Returns x * y, or null on overflow.", example: "try_multiply(2, 3)",
		bind: tryOperator("*"),
	}, {
		names: "try_divide", args: "x any, y any", result: "type of x / y",
		doc: "Returns x / y, or null if y is zero.", example: "try_divide(1, 0)",
		bind: tryOperator("/"),
	}, {
		names: "try_mod", args: "x any, y any", result: "type of x % y",
		doc: "Returns x % y, or null if y is zero.", example: "try_mod(1, 0)",
		bind: tryOperator("%"),
	}}
}

// remainder binds the operator % for the arguments, and leaves them as numbers.
func (c *call) remainder(b *binder) value {
	c.args[0], c.args[1] = b.numbers(c.name, c.args[0], c.args[1])
	return b.arithmetic(c.x, "%", c.args[0], c.args[1])
}

func (c *call) positiveRemainder() value {
	b := c.spark()
	rest, divisor := c.repeatable(c.remainder(b)), c.args[1]
	sum := b.arithmetic(c.x, "+", rest, divisor)
	if isInteger(rest.t) && !divisor.isConstant(positive) { // Spark never checks this sum.
		sum = apply("wrapping_add", Spark.CommonType(rest.t, integer), rest, divisor)
	}
	moved := b.to(b.arithmetic(c.x, "%", sum, divisor), rest.t)
	return c.choose(c.name, []value{condition("<", rest, integerLiteral(0))}, []value{moved, rest})
}

// tryOperator binds try_add and the like.
func tryOperator(op string) func(*call) value {
	return func(c *call) value {
		compute := func(a []value) value {
			if isInteger(a[0].t) && isInteger(a[1].t) {
				return c.spark().ansi().arithmetic(c.x, op, a[0], a[1])
			}
			return c.spark().arithmetic(c.x, op, a[0], a[1])
		}
		divisor := c.args[1]
		if op == "/" && isNumber(c.args[0].t) && isNumber(divisor.t) && !divisor.random && isFloating(compute(c.args).t) {
			return nullWhere(isZero(divisor), compute(c.args))
		}
		if op != "/" && op != "%" {
			c.args[1] = c.unlessNull(c.args[1], c.args[0])
		}
		return c.orNull(compute, c.args...)
	}
}

func (b *binder) unary(x *syntax.Unary) value {
	if n, ok := x.X.(*syntax.Literal); ok && n.Kind == syntax.Number && x.Op == "-" {
		if parenthesized := n.To-n.From >= len(n.Value)+2; !parenthesized {
			return b.number(n, "-")
		}
	}
	v := b.bind(x.X)
	switch {
	case x.Op == "NOT":
		return condition("not", b.argument("NOT", v, 'B'))
	case x.Op == "~":
		v = b.argument("~", v, 'I')
		return apply("bitwise_not", v.t, v)
	case x.Op != "-" && x.Op != "+":
		return b.unsupported(x)
	case !v.t.IsInterval():
		v = b.argument(x.Op, v, 'n')
	}
	if x.Op == "+" {
		return v
	}
	return b.negated(v)
}

// negatedDigits is the number of digits to which Spark rounds a decimal when it changes its sign.
const negatedDigits = 34

func (b *binder) roundsNegated(v value) bool {
	return v.t.Precision > negatedDigits && !v.random
}

func (b *binder) negated(v value) value {
	switch {
	case v.t.CountsMonths(): // which checks the range
		return operation("-", v.t, literal(v.t.Interval(0)), v)
	case v.t.IsInterval():
		return operation("neg", v.t, v)
	case b.NonANSI && isInteger(v.t):
		return b.legacyArithmetic("-", v.t, integerLiteral(0), v)
	}
	exact := operation("neg", nil, v).as(v.t)
	if !b.roundsNegated(v) {
		return exact
	}
	limit := literal(column.Scalar{Kind: column.DecimalScalar, Decimal: column.Pow10(negatedDigits), Scale: v.t.Scale})
	rounded := apply("round_significant", v.t, exact, integerLiteral(negatedDigits))
	return operation("case", nil, condition(">", apply("abs", v.t, v), limit), rounded, exact).as(v.t)
}

var (
	comparisons = map[string]string{"=": "=", "<>": "!=", "<": "<", "<=": "<=", ">": ">", ">=": ">=",
		"IS NOT DISTINCT FROM": "<=>", "IS DISTINCT FROM": "<=>"}
	bitwise = map[string]string{"&": "bitwise_and", "|": "bitwise_or", "^": "bitwise_xor"}
)

func (b *binder) binary(x *syntax.Binary) value {
	if v, ok := b.calendarArithmetic(x); ok {
		return v
	}
	left, right := b.bind(x.Left), b.bind(x.Right)
	if op := comparisons[x.Op]; op != "" {
		return negateIf(x.Op == "IS DISTINCT FROM", b.compare(x, op, left, right))
	}
	switch x.Op {
	case "AND", "OR":
		return condition(strings.ToLower(x.Op), b.argument(x.Op, left, 'B'), b.argument(x.Op, right, 'B'))
	case "||":
		return b.concat(x.Op, []value{left, right}, func(texts []value) value { return operation("||", text, texts...) })
	case "+", "-", "*", "/", "%":
		return b.arithmetic(x, x.Op, left, right)
	case "DIV":
		return b.div(left, right)
	case "&", "|", "^":
		left, right = b.argument(x.Op, left, 'I'), b.argument(x.Op, right, 'I')
		return apply(bitwise[x.Op], b.dialect.CommonType(left.t, right.t), left, right)
	case "<<":
		return shift("shiftleft", b.argument(x.Op, left, 'I'), b.argument(x.Op, right, 'I'))
	case ">>>":
		return shift("shiftrightunsigned", b.argument(x.Op, left, 'I'), b.argument(x.Op, right, 'I'))
	case ">>":
		return shift("shiftright", b.argument(x.Op, left, 'I'), b.argument(x.Op, right, 'I'))
	default:
		return b.unsupported(x)
	}
}

func (b *binder) arithmetic(at syntax.Node, op string, left, right value) value {
	if isMoment(left.t) || isMoment(right.t) || left.t.IsInterval() || right.t.IsInterval() {
		return b.timeArithmetic(at, op, left, right)
	}
	if isText(left.t) || isText(right.t) {
		b = b.using(Spark)
	}
	left, right = b.numbers(op, left, right)
	t := b.widerType(left.t, right.t)
	switch {
	case op == "/" && left.integerInFlink() && right.integerInFlink() && b.asFlink(at, integerDivision):
		return cast(apply("div", bigint, left, right), t)
	case op == "%" && b.flinkTypes && !isFloating(t) && left.t.Scale == 0 && right.t.Scale == 0:
		if isDecimal(t) {
			return cast(operation(op, nil, left, right).as(t), right.t)
		}
		t = right.t
	case isDecimal(t):
		t = decimalResult(op, b.decimalOperand(left), b.decimalOperand(right))
	case op == "/" && b.flinkValues:
		return cast(apply("flink_divide", double, cast(left, t), cast(right, t)), t)
	case op == "/":
		t = double
	case t.Kind == column.KindFloat:
		left, right = cast(left, t), cast(right, t)
	}
	if b.NonANSI {
		return b.legacyArithmetic(op, t, left, right)
	}
	return operation(op, nil, left, right).as(t)
}

// numbers returns the operands of arithmetic as numbers. Without ANSI mode, a string is always a DOUBLE.
func (b *binder) numbers(op string, left, right value) (value, value) {
	if !b.NonANSI && (isText(left.t) || isText(right.t)) {
		left, right = b.beside(left, right.t), b.beside(right, left.t)
	}
	switch {
	case left.t.IsVoid() && isNumber(right.t):
		left = cast(left, right.t)
	case right.t.IsVoid() && isNumber(left.t):
		right = cast(right, left.t)
	}
	return b.argument(op, left, 'n'), b.argument(op, right, 'n')
}

// integerInFlink reports whether the value is an integer by Flink's rules.
func (v value) integerInFlink() bool { return isInteger(v.t) != v.retyped }

// decimalOperand returns the type of an operand beside a decimal. Spark gives an integer literal no spare digits.
func (b *binder) decimalOperand(v value) *column.Type {
	_, wasCast := v.at.(*syntax.Cast)
	_, isCall := v.at.(*syntax.Call)
	wasCast = wasCast || isCall || v.t.Kind == column.KindByte
	v.e = v.uncast()
	if v.e.Op == "lit" && !wasCast && isInteger(v.t) && !b.flinkTypes {
		return column.DecimalOf(len(strings.TrimPrefix(strconv.FormatInt(v.e.Val.Int, 10), "-")), 0)
	}
	return b.dialect.asDecimal(v.t)
}

// decimalResult has the rules that Spark and Flink share. Beyond 38 digits, the scale shrinks down to six.
func decimalResult(op string, a, b *column.Type) *column.Type {
	aWhole, bWhole := a.Precision-a.Scale, b.Precision-b.Scale
	whole, scale := max(aWhole, bWhole)+1, max(a.Scale, b.Scale)
	switch op {
	case "*":
		whole, scale = aWhole+bWhole+1, a.Scale+b.Scale
	case "/":
		whole, scale = aWhole+b.Scale, max(6, a.Scale+b.Precision+1)
	case "%":
		whole = min(aWhole, bWhole)
	}
	scale = min(scale, max(column.MaxPrecision-whole, 6))
	return column.DecimalOf(min(whole+scale, column.MaxPrecision), scale)
}

func (b *binder) div(left, right value) value {
	if left.t.IsInterval() && right.t.IsInterval() && left.t.CountsMonths() == right.t.CountsMonths() {
		left, right = intervalLength(left), intervalLength(right)
	}
	if !b.NonANSI {
		left, right = b.beside(left, right.t), b.beside(right, left.t)
	}
	left, right = b.numbers("DIV", left, right)
	operands, t := b.unify("DIV", left, right)
	if isFloating(t) {
		b.fail(left.at, TypeMismatch, "DIV takes integers and decimals, not a %s: cast it", typeName(t))
	}
	if b.NonANSI {
		return apply("wrapping_div", bigint, left, right)
	}
	return apply("div", bigint, operands...)
}

// timeArithmetic binds an operator with a date, a timestamp or an interval.
func (b *binder) timeArithmetic(at syntax.Node, op string, left, right value) value {
	if right.t.IsVoid() && left.t.IsInterval() && (op == "+" || op == "-") {
		return null(left.t)
	}
	left, right = b.timeOperand(op, left, right.t), b.timeOperand(op, right, left.t)
	if op == "+" && !isMoment(left.t) && !(left.t.IsInterval() && right.t.IsInterval()) && !isText(left.t) {
		left, right = right, left
	}
	switch {
	case isText(left.t) && right.t.IsInterval() && !right.t.CountsMonths() && (op == "+" || op == "-"):
		return b.to(b.timeArithmetic(at, op, b.to(left, timestamp), right), text)
	case op == "-" && (isDate(right.t) || !b.NonANSI && (isMoment(right.t) || isMoment(left.t))):
		left, right = b.beside(left, right.t), b.beside(right, left.t)
	}
	t := expr.Binary(op, stub(left), stub(right)).Type()
	moves := (op == "+" || op == "-") && (isMoment(left.t) && right.t.IsInterval() || isDate(left.t) && isInteger(right.t))
	spans := op == "-" && isMoment(left.t) && isMoment(right.t) ||
		(op == "+" || op == "-") && left.t.IsInterval() && right.t.IsInterval()
	scales := (op == "*" || op == "/") && left.t.IsInterval() && isNumber(right.t) ||
		op == "*" && isNumber(left.t) && right.t.IsInterval()
	if t == nil || !moves && !spans && !scales {
		b.fail(at, TypeMismatch, "%s %s %s has no meaning: cast an operand, or use an interval such as INTERVAL '1' DAY",
			typeName(left.t), op, typeName(right.t))
	}
	if isDate(left.t) && isTimestamp(t) && b.asFlink(at, dateInterval) {
		micros := apply("unix_micros", bigint, operation("+", timestamp, epoch, right))
		return operation(op, date, left, apply("div", bigint, micros, integerLiteral(column.MicrosPerDay)))
	}
	if moves {
		return b.moved(op, t, left, right).withDigitsOf(left)
	}
	left, right = b.spanned(left, right)
	return operation(op, t, left, right)
}

// timeOperand gives a type to NULL beside a time or an interval, and to a string that scales an interval.
func (b *binder) timeOperand(op string, v value, other *column.Type) value {
	switch {
	case other.IsInterval() && (op == "*" || op == "/") && (v.t.IsVoid() || isText(v.t)):
		return b.argument(op, v, 'n')
	case !v.t.IsVoid():
		return v
	case op == "+" && isMoment(other):
		return null(column.IntervalOf(column.Days, column.Seconds))
	}
	return null(other)
}
