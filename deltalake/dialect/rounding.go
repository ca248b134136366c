package dialect

import (
	"fmt"
	"math"
	"math/big"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/expr"
)

func roundingFunctions() []*function {
	return []*function{{
		names: "round", args: "x number, [digits int = 0]", result: "type of x",
		doc: "Rounds halves away from zero.", example: "round(2.5)",
		bind:   (*call).round,
		kernel: ofScalars("x?i", nil, roundRow).typedBy(roundedType).specialized(roundKernel),
	}, {
		names: "bround", args: "x number, [digits int = 0]", result: "type of x",
		doc: "Rounds halves to the even neighbor.", example: "bround(2.5)",
		bind:   func(c *call) value { return c.roundAt(c.name, c.args[0]) },
		kernel: roundingKernel(big.ToNearestEven),
	}, {
		names: "floor", args: "x any, [digits_or_unit any]", result: "bigint, decimal or time",
		label: upperCaseOf("floor", 1),
		doc:   "Rounds down.", example: "floor(-1.5)",
		keywords: "TO",
		bind:     (*call).roundToWhole,
		kernel:   toWhole(-1, math.Floor),
		kernels: kernels{
			"floor_at":      roundingKernel(big.ToNegativeInf),
			"floor_decimal": cutDecimal(-1),
			"floor_double":  ofDouble(math.Floor),
			"saturate":      perRow("n", bigint, func(c *expr.Call) error { return c.SetInt(spark.Saturate(c.Float(0))) }),
		},
	}, {
		names: "ceil ceiling", args: "x any, [digits_or_unit any]", result: "bigint, decimal or time",
		label: upperCaseOf("ceil", 1),
		doc:   "Rounds up.", example: "ceil(1.2)",
		keywords: "TO",
		bind:     (*call).roundToWhole,
		kernel:   toWhole(1, math.Ceil),
		kernels: kernels{
			"ceil_at":      roundingKernel(big.ToPositiveInf),
			"ceil_decimal": cutDecimal(1),
			"ceil_double":  ofDouble(math.Ceil),
		},
	}, {
		names: "truncate", args: "x number, [digits int = 0]", result: "type of x",
		doc: "Rounds toward zero.", example: "truncate(2.59, 1)",
		bind:       (*call).truncate,
		kernels:    kernels{"truncate_decimal": cutDecimal(0)},
		notInSpark: "truncate",
	}, {
		names: "rint", args: "x number", returns: double,
		doc: "Rounds to a whole number, and halves to the even one.", example: "rint(2.5)",
		kernel: ofDouble(math.RoundToEven),
	}}
}

// toWhole is the kernel of floor, whose step is -1, or of ceil.
func toWhole(step int64, fn func(float64) float64) kernel {
	return ofScalars("x", bigint, func(a []column.Scalar) (column.Scalar, error) {
		x := a[0]
		if x.Kind == column.TextScalar {
			var err error
			if x, err = argument(x, 'n'); err != nil {
				return x, err
			}
		}
		if x.Kind == column.FloatScalar {
			x.Real = fn(x.Real)
		}
		n, err := argument(x, 'i')
		if err == nil || x.Kind != column.DecimalScalar {
			return n, err
		}
		n, ok := x.Cast(bigint) // which cuts the digits behind the point
		if !ok {
			return x, err
		}
		if c, _ := x.Compare(n); int64(c) == step {
			n.Int += step
		}
		return n, nil
	}).specialized(func(args []*column.Type, _ *column.Type) *expr.Kernel { return wholeKernel(args[0], step, fn) })
}

// cutDecimal rounds to the scale of its result: down for the step -1, toward zero for 0, and up for 1.
func cutDecimal(step int) kernel {
	return byTypes(1, 1, func(args []*column.Type, returns *column.Type) *expr.Kernel {
		unit := column.Pow10(args[0].Scale - returns.Scale)
		return asIs(func(c *expr.Call) error {
			q, rest := c.Decimal(0).QuoRem(unit)
			if rest.Cmp(column.Decimal{}) == step {
				q, _ = q.Add(column.DecimalFromInt64(int64(step))) // q has lost a digit
			}
			return c.SetDecimal(q)
		})
	})
}

func roundingKernel(mode big.RoundingMode) kernel {
	return ofCells("xx", func(out *column.Vector, a []cell) error {
		x, digits := a[0].scalar(), int(a[1].int())
		if !isFinite(x.Real) {
			return putScalar(out, x)
		}
		r := roundRational(rationalOf(x), digits, mode)
		needed, _ := r.FloatPrec()
		return putScalar(out, column.TextOf(r.FloatString(needed)))
	})
}

// roundToWhole binds floor and ceil. Flink keeps the type of a number.
func (c *call) roundToWhole() value {
	name := strings.TrimSuffix(c.name, "ing")
	if len(c.args) == 2 && isInteger(c.args[1].t) {
		if c.args[1].t.Kind != column.KindInteger || c.args[1].mayBeNull() {
			c.sparkRefuses(c.args[1].at, "the digits of %s must be a constant of type INT", c.name)
		}
		if c.args[0].t.IsVoid() {
			c.args[0] = null(column.DecimalOf(column.MaxPrecision, 18))
		}
		return c.roundAt(name+"_at", c.asDecimal(c.argument(c.name, c.args[0], 'n')))
	}
	if len(c.args) == 2 {
		return c.roundTime(c.argument(c.name, c.args[0], 't'), c.word(1), name == "ceil")
	}
	v := c.argument(c.name, c.args[0], 'n')
	switch t := v.t; {
	case isDecimal(t) && t.Scale == 0, isInteger(t) && c.flinkTypes:
		return v
	case isDecimal(t) && c.flinkTypes:
		return apply(name+"_decimal", column.DecimalOf(t.Precision, 0), v)
	case isDecimal(t):
		return apply(name+"_decimal", column.DecimalOf(t.Precision-t.Scale+1, 0), v)
	case c.flinkTypes:
		return apply(name+"_double", t, v)
	}
	whole := apply(name, bigint, v)
	if isFloating(v.t) {
		whole = apply("saturate", bigint, apply(name+"_double", double, v))
	}
	whole.retyped = !v.integerInFlink()
	return whole
}

// places returns the constant number of digits to which a call rounds.
func (c *call) places() int {
	c.orElse(1, integerLiteral(0))
	if knownNull(c.args[1]) {
		return 0
	}
	x, ok := c.args[1].constant()
	if !ok {
		c.fail(c.args[1].at, expr.WrongArguments,
			"the digits of %s must be a constant here, because they decide the type of the result", c.name)
	}
	return int(min(max(x.Int, -2*column.MaxPrecision), 2*column.MaxPrecision))
}

// roundedType is the type of a decimal that is rounded.
func (c *call) roundedType(t *column.Type, places int) *column.Type {
	whole, scale := t.Precision-t.Scale+1, min(max(places, 0), t.Scale)
	switch {
	case c.flinkTypes && places >= t.Scale:
		return t
	case !c.flinkTypes:
		whole = max(whole, 1-places)
	}
	return column.DecimalOf(min(whole+scale, column.MaxPrecision), scale)
}

func (c *call) round() value {
	switch t := c.args[0].t; {
	case c.NonANSI && isInteger(t), knownNull(c.args[1:]...):
		return c.roundAt("round", c.args[0])
	case isDecimal(t):
		places := c.places()
		return apply("round", c.roundedType(t, places), c.args[0], integerLiteral(int64(places)))
	case isInteger(t):
		return cast(apply("round", bigint, c.args...), t)
	default:
		return cast(apply("round", double, c.args...), t)
	}
}

func (c *call) truncate() value {
	v, places := c.args[0], c.places()
	switch {
	case knownNull(c.args[1]):
		return null(v.t)
	case places < 0 || isFloating(v.t) && places > 18:
		c.fail(c.args[1].at, expr.Unsupported, "truncate takes 0 to 18 digits, not %d", places)
	case isFloating(v.t):
		exact := cast(cast(v, double), column.DecimalOf(column.MaxPrecision, 20))
		return cast(apply("truncate_decimal", column.DecimalOf(column.MaxPrecision, places), exact), v.t)
	case isDecimal(v.t) && places < v.t.Scale:
		return apply("truncate_decimal", c.roundedType(v.t, places), v)
	}
	return v
}

// roundAt calls a function that rounds to the constant digits of the second argument.
func (c *call) roundAt(name string, v value) value {
	t, places := v.t, c.places()
	if isDecimal(t) {
		t = c.roundedType(t, places)
	}
	switch {
	case knownNull(c.args[1]):
		return null(t)
	case c.NonANSI && isInteger(t): // which may wrap around
		return c.to(c.roundAt(name, c.asDecimal(v)), t)
	}
	return apply(name, t, v, integerLiteral(int64(places)))
}

// wholeKernel chooses the kernel of floor, whose step is -1, or of ceil.
func wholeKernel(t *column.Type, step int64, fn func(float64) float64) *expr.Kernel {
	switch {
	case t == nil:
	case isInteger(t):
		return kernelOf("i", func(c *expr.Call) error { return c.SetInt(c.Int(0)) })
	case t.Kind == column.KindDecimal:
		return asIs(func(c *expr.Call) error {
			q, rest := c.Decimal(0).QuoRem(column.Pow10(t.Scale))
			if int64(rest.Cmp(column.Decimal{})) == step {
				q, _ = q.Add(column.DecimalFromInt64(step)) // q has at most 37 digits
			}
			n, ok := q.Int64()
			if !ok {
				return fmt.Errorf("%q is no long", c.Decimal(0).Text(t.Scale))
			}
			return c.SetInt(n)
		})
	case t.Kind == column.KindFloat || t.Kind == column.KindDouble:
		return kernelOf("n", func(c *expr.Call) error {
			x := fn(c.Float(0))
			if !(x >= math.MinInt64 && x < math.MaxInt64) {
				return fmt.Errorf("%q is no long", column.FormatFloat(x, 64))
			}
			return c.SetInt(int64(x))
		})
	}
	return nil
}

func roundKernel(args []*column.Type, returns *column.Type) *expr.Kernel {
	t := args[0]
	digits := func(c *expr.Call) int64 {
		if c.Len() == 1 {
			return 0
		}
		return c.Int(1)
	}
	switch {
	case isInteger(t):
		return kernelOf("i", func(c *expr.Call) error {
			n, err := roundInt(c.Int(0), digits(c))
			if err != nil {
				return err
			}
			return c.SetInt(n)
		})
	case t.Kind == column.KindDecimal:
		return kernelOf("xi", func(c *expr.Call) error {
			n := digits(c)
			if n == int64(returns.Scale) {
				d, _ := c.Decimal(0).Round(t.Scale, returns.Scale) // it gets no more digits
				return c.SetDecimal(d)
			}
			d, err := roundDecimal(c.Decimal(0), t.Scale, n, returns.Scale)
			if err != nil {
				return err
			}
			return c.SetDecimal(d)
		})
	case t.Kind == column.KindFloat || t.Kind == column.KindDouble:
		return kernelOf("ni", func(c *expr.Call) error { return c.SetFloat(roundFloat(c.Float(0), digits(c))) })
	}
	return nil
}

// roundedType is the type of round: that of decimals and whole numbers stays.
func roundedType(args []*expr.Expr) *column.Type {
	t := args[0].Type()
	switch {
	case t == nil || t.Kind < column.KindByte || t.Kind > column.KindDecimal || t.Kind == column.KindFloat ||
		t.Kind == column.KindDouble:
		return double
	case t.Kind != column.KindDecimal:
		return bigint
	case len(args) == 1:
		return column.DecimalOf(38, 0)
	case args[1].Op == "lit" && args[1].Val.Kind == column.IntScalar:
		return column.DecimalOf(38, int(min(max(args[1].Val.Int, 0), int64(t.Scale))))
	}
	return t
}

// round rounds halves away from zero, of the digits that the number is written with.
func round(x column.Scalar, digits int64) (column.Scalar, error) {
	var err error
	switch x.Kind {
	case column.DecimalScalar:
		scale := int(min(max(digits, 0), int64(x.Scale)))
		x.Decimal, err = roundDecimal(x.Decimal, x.Scale, digits, scale)
		x.Scale = scale
	case column.IntScalar:
		x.Int, err = roundInt(x.Int, digits)
	default:
		x, err = argument(x, 'n')
		x = ofFloat(roundFloat(x.Real, digits))
	}
	return x, err
}

// roundDecimal rounds an unscaled value to digits and returns it at the scale to.
func roundDecimal(d column.Decimal, scale int, digits int64, to int) (column.Decimal, error) {
	kept := int(min(max(digits, -column.MaxPrecision-1), int64(scale)))
	r, _ := d.Round(scale, kept) // it gets no more digits
	ok := true
	if to != kept {
		r, ok = r.Round(kept, to)
	}
	if !ok {
		return r, fmt.Errorf("%s is too large", d.Text(scale))
	}
	return r, nil
}

func roundInt(n, digits int64) (int64, error) {
	if digits >= 0 {
		return n, nil
	}
	d, err := roundDecimal(column.DecimalFromInt64(n), 0, digits, 0)
	r, ok := d.Int64()
	if err != nil || !ok {
		return 0, fmt.Errorf("%d cannot be rounded to %d digits", n, digits)
	}
	return r, nil
}

func roundFloat(x float64, digits int64) float64 {
	if digits < 0 && isFinite(x) {
		x, _ = roundRational(rationalOf(ofFloat(x)), int(max(digits, -400)), big.ToNearestAway).Float64()
		return x
	}
	scale := int(min(digits, column.MaxPrecision))
	if d, ok := column.DecimalFromFloat(x, scale); ok {
		return d.Float(scale)
	}
	return x // one too large for decimals has no digits behind the point
}

// roundRational rounds to digits after the point, which may be negative.
func roundRational(r *big.Rat, digits int, mode big.RoundingMode) *big.Rat {
	unit, _ := new(big.Rat).SetString(fmt.Sprint("1e", -digits))
	r.Quo(r, unit)
	floor, rest := new(big.Int).DivMod(r.Num(), r.Denom(), new(big.Int))
	half := rest.Lsh(rest, 1).Cmp(r.Denom())
	var up bool
	switch mode {
	case big.ToNearestEven:
		up = half > 0 || half == 0 && floor.Bit(0) == 1
	case big.ToNearestAway:
		up = half > 0 || half == 0 && r.Sign() > 0
	default:
		up = mode == big.ToPositiveInf && rest.Sign() > 0
	}
	if up {
		floor.Add(floor, big.NewInt(1))
	}
	return r.Mul(r.SetInt(floor), unit)
}

func roundRow(a []column.Scalar) (column.Scalar, error) {
	digits := int64(0)
	if len(a) == 2 {
		digits = a[1].Int
	}
	return round(a[0], digits)
}
