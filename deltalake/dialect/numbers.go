package dialect

import (
	"math"
	"math/big"

	"github.com/weirstream/weir/deltalake/expr"
)

func numberFunctions() []*function {
	return []*function{{
		names: "abs", args: "x any", result: "type of x", nulls: nullIfAny,
		doc: "Returns the absolute value.", example: "abs(-3)",
		bind: func(c *call) value {
			v := c.args[0]
			if !v.t.IsInterval() {
				v = c.argument(c.name, v, 'n')
			}
			if c.NonANSI && isInteger(v.t) {
				return apply("wrapping_abs", v.t, v)
			}
			if v.t.CountsMonths() { // The sum checks the range.
				return operation("+", v.t, apply(c.name, v.t, v), literal(v.t.Interval(0)))
			}
			if c.roundsNegated(v) {
				return c.choose(c.name, []value{condition("<", v, integerLiteral(0))}, []value{c.negated(v), v})
			}
			return apply(c.name, v.t, v)
		},
	}, {
		names: "sign signum", args: "x quantity", returns: double, label: upperCaseOf("signum", 1),
		doc: "Returns -1, 0 or 1.", example: "sign(-2.5)",
		bind: func(c *call) value {
			if c.args[0].t.IsInterval() {
				return apply("sign", double, intervalLength(c.args[0]))
			}
			v := apply("sign", double, c.args...)
			if t := c.args[0].t; c.flinkTypes && (!isDecimal(t) || t.Precision > t.Scale) {
				return cast(v, t)
			}
			v.retyped = c.args[0].integerInFlink()
			return v
		},
		kernel: ofDouble(signOf),
	}, {
		names: "sqrt", args: "x number", returns: double, label: upperCase,
		doc: "Returns the square root.", example: "sqrt(9)",
		kernel: ofDouble(math.Sqrt),
	}, {
		names: "cbrt", args: "x number", returns: double, label: upperCase,
		doc: "Returns the cube root.", example: "cbrt(27)",
		kernel: ofDouble(math.Cbrt),
	}, {
		names: "pow power", args: "x number, y number", returns: double, nulls: nullIfAny, label: upperCaseOf("power", 2),
		doc: "Raises x to the power y.", example: "pow(2, 3)",
		kernel: perRow("nn", double, func(c *expr.Call) error { return c.SetFloat(power(c.Float(0), c.Float(1))) }),
	}, {
		names: "exp", args: "x number", returns: double, label: upperCase,
		doc: "Raises e to the power x.", example: "exp(0)",
		kernel: ofDouble(math.Exp),
	}, {
		names: "expm1", args: "x number", returns: double, label: upperCase,
		doc: "Returns exp(x) - 1.", example: "expm1(0)",
		kernel: ofDouble(math.Expm1),
	}, {
		names: "ln", args: "x number", returns: double,
		doc: "Returns the natural logarithm, or null unless x is positive.", example: "ln(1)",
		bind:    (*call).namedLogarithm,
		kernel:  logarithmKernel(math.Log),
		kernels: kernels{"flink_ln": ofDouble(math.Log)},
	}, {
		names: "log10", args: "x number", returns: double, label: upperCase,
		doc: "Returns the logarithm to base 10, or null unless x is positive.", example: "log10(100)",
		bind:    (*call).namedLogarithm,
		kernel:  logarithmKernel(log10),
		kernels: kernels{"flink_log10": ofDouble(log10)},
	}, {
		names: "log2", args: "x number", returns: double, label: upperCase,
		doc: "Returns the logarithm to base 2, or null unless x is positive.", example: "log2(8)",
		bind:    (*call).namedLogarithm,
		kernel:  logarithmKernel(math.Log2),
		kernels: kernels{"flink_log2": ofDouble(math.Log2)},
	}, {
		names: "log", args: "base_or_x number, [x number]", returns: double, label: logLabel,
		doc: "Returns the logarithm to a base, or the natural one.", example: "log(2, 4)",
		bind: func(c *call) value {
			if len(c.args) == 1 {
				return c.logarithm("ln", c.args[0])
			}
			return apply("flink_divide", double, c.logarithm("ln", c.args[1]), c.logarithm("ln", c.args[0]))
		},
	}, {
		names: "log1p", args: "x number", returns: double, label: upperCase,
		doc: "Returns ln(1 + x).", example: "log1p(0)",
		bind: func(c *call) value {
			return nullWhere(condition("<=", c.repeatable(c.args[0]), integerLiteral(-1)), apply(c.name, double, c.args...))
		},
		kernel: ofDouble(math.Log1p),
	}, {
		names: "sin", args: "x number", returns: double, label: upperCase,
		doc: "Returns the sine.", example: "sin(0)",
		kernel: ofDouble(math.Sin),
	}, {
		names: "cos", args: "x number", returns: double, label: upperCase,
		doc: "Returns the cosine.", example: "cos(0)",
		kernel: ofDouble(math.Cos),
	}, {
		names: "tan", args: "x number", returns: double, label: upperCase,
		doc: "Returns the tangent.", example: "tan(0)",
		kernel: ofDouble(math.Tan),
	}, {
		names: "cot", args: "x number", returns: double, label: upperCase,
		doc: "Returns the cotangent.", example: "cot(0)",
		bind: reciprocalOf("tan"),
	}, {
		names: "sec", args: "x number", returns: double, label: upperCase,
		doc: "Returns the secant.", example: "sec(0)",
		bind: reciprocalOf("cos"),
	}, {
		names: "csc", args: "x number", returns: double, label: upperCase,
		doc: "Returns the cosecant.", example: "csc(0)",
		bind: reciprocalOf("sin"),
	}, {
		names: "asin", args: "x number", returns: double, label: upperCase,
		doc: "Returns the inverse sine.", example: "asin(0)",
		kernel: ofDouble(math.Asin),
	}, {
		names: "acos", args: "x number", returns: double, label: upperCase,
		doc: "Returns the inverse cosine.", example: "acos(1)",
		kernel: ofDouble(math.Acos),
	}, {
		names: "atan", args: "x number", returns: double, label: upperCase,
		doc: "Returns the inverse tangent.", example: "atan(0)",
		kernel: ofDouble(math.Atan),
	}, {
		names: "atan2", args: "y number, x number", returns: double, nulls: nullIfAny, label: upperCase,
		doc: "Returns the angle of a point, in radians.", example: "atan2(0, 1)",
		kernel: perRow("nn", double, atan2),
	}, {
		names: "sinh", args: "x number", returns: double, label: upperCase,
		doc: "Returns the hyperbolic sine.", example: "sinh(0)",
		kernel: ofDouble(math.Sinh),
	}, {
		names: "cosh", args: "x number", returns: double, label: upperCase,
		doc: "Returns the hyperbolic cosine.", example: "cosh(0)",
		kernel: ofDouble(math.Cosh),
	}, {
		names: "tanh", args: "x number", returns: double, label: upperCase,
		doc: "Returns the hyperbolic tangent.", example: "tanh(0)",
		kernel: ofDouble(math.Tanh),
	}, {
		names: "asinh", args: "x number", returns: double, label: upperCase,
		doc: "Returns the inverse hyperbolic sine.", example: "asinh(0)",
		kernel: ofDouble(math.Asinh),
	}, {
		names: "acosh", args: "x number", returns: double, label: upperCase,
		doc: "Returns the inverse hyperbolic cosine.", example: "acosh(1)",
		kernel: ofDouble(math.Acosh),
	}, {
		names: "atanh", args: "x number", returns: double, label: upperCase,
		doc: "Returns the inverse hyperbolic tangent.", example: "atanh(0)",
		kernel: ofDouble(math.Atanh),
	}, {
		names: "degrees", args: "x number", returns: double, label: upperCase,
		doc: "Converts radians to degrees.", example: "degrees(pi())",
		kernel: ofDouble(func(x float64) float64 { return x * (180 / math.Pi) }),
	}, {
		names: "radians", args: "x number", returns: double, label: upperCase,
		doc: "Converts degrees to radians.", example: "radians(0)",
		kernel: ofDouble(func(x float64) float64 { return x * (math.Pi / 180) }),
	}, {
		names: "hypot", args: "x number, y number", returns: double, nulls: nullIfAny, label: upperCase,
		doc: "Returns the length of the hypotenuse.", example: "hypot(3, 4)",
		kernel: perRow("nn", double, func(c *expr.Call) error { return c.SetFloat(math.Hypot(c.Float(0), c.Float(1))) }),
	}, {
		names: "pi", returns: double, nulls: neverNull, label: upperCase,
		doc: "Returns π.", example: "pi()",
		bind: func(*call) value { return doubleLiteral(math.Pi) },
	}, {
		names: "e", returns: double, nulls: neverNull, label: upperCase,
		doc: "Returns Euler's number.", example: "e()",
		bind: func(*call) value { return doubleLiteral(math.E) },
	}, {
		names: "factorial", args: "n int", returns: bigint,
		doc: "Returns the factorial of 0 to 20, and otherwise null.", example: "factorial(5)",
		kernel: perRow("i", bigint, func(c *expr.Call) error {
			if c.Int(0) < 0 || c.Int(0) > 20 {
				return c.SetNull()
			}
			return c.SetInt(new(big.Int).MulRange(1, c.Int(0)).Int64())
		}),
	}, {
		names: "width_bucket", args: "x number, low number, high number, buckets bigint", returns: bigint,
		doc: "Returns the number of the bucket in a histogram of equal widths.", example: "width_bucket(5, 0, 10, 4)",
		kernel: perRow("nnni", bigint, widthBucket),
	}}
}

func ofDouble(f func(float64) float64) kernel {
	return perRow("n", double, func(c *expr.Call) error { return c.SetFloat(f(c.Float(0))) })
}

func logarithmKernel(f func(float64) float64) kernel {
	return perRow("n", double, func(c *expr.Call) error {
		if c.Float(0) <= 0 {
			return c.SetNull()
		}
		return c.SetFloat(f(c.Float(0)))
	})
}

func reciprocalOf(name string) func(*call) value {
	return func(c *call) value {
		return apply("flink_divide", double, doubleLiteral(1), apply(name, double, c.args...))
	}
}

func signOf(x float64) float64 {
	if x == 0 || math.IsNaN(x) {
		return x
	}
	return math.Copysign(1, x)
}

// atan2 adds zero to make -0.0 positive, as Spark does.
func atan2(c *expr.Call) error { return c.SetFloat(math.Atan2(c.Float(0)+0, c.Float(1)+0)) }

func (c *call) logarithm(name string, v value) value {
	if !v.isConstant(positive) && c.asFlink(c.x, logarithm) {
		name = "flink_" + name
	}
	return apply(name, double, v)
}

// log10 is exact for powers of ten, which math.Log10 is not.
func log10(x float64) float64 {
	y := math.Log10(x)
	if n := math.Round(y); isFinite(y) && math.Pow10(int(n)) == x {
		return n
	}
	return y
}

func widthBucket(c *expr.Call) error {
	x, low, high, n := c.Float(0), c.Float(1), c.Float(2), c.Int(3)
	if low > high {
		x, low, high = -x, -low, -high
	}
	switch {
	case n <= 0 || n == math.MaxInt64 || math.IsNaN(x) || low == high || !isFinite(low) || !isFinite(high):
		return c.SetNull()
	case x < low:
		return c.SetInt(0)
	case x >= high:
		return c.SetInt(n + 1)
	}
	return c.SetInt(int64(float64(n)*(x-low)/(high-low)) + 1)
}

func (c *call) namedLogarithm() value { return c.logarithm(c.name, c.args[0]) }
