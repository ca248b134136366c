package dialect

import (
	"math"
	"math/big"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/expr"
)

// This file has what Spark does without ANSI mode, which it calls legacy behavior.
//
//	i + j           =>  wrapping_add(i, j)
//	x / y           =>  x / null_if_zero(y)
//	CAST(s AS INT)  =>  legacy_cast(s)

// ansi returns the binder for an operation that fails in both modes.
func (b *binder) ansi() *binder {
	other := *b
	other.NonANSI = false
	return &other
}

// nullOnFailure applies an operation that is null without ANSI mode where it otherwise fails.
func (b *binder) nullOnFailure(operation func(operands []value) value, operands ...value) value {
	if b.NonANSI {
		return b.orNull(operation, operands...)
	}
	return operation(operands)
}

// lenient binds a function whose kernel is such an operation.
func (c *call) lenient() value {
	return c.nullOnFailure(func(args []value) value { return apply(c.name, c.f.returns, args...) }, c.args...)
}

// legacyCast binds the casts that differ from those of ANSI mode.
func (b *binder) legacyCast(v value, t *column.Type) (_ value, ok bool) {
	from := v.t
	switch {
	case from.Equal(t), from.IsVoid(), from.IsInterval(), t.IsInterval(), !legacyCasts(from, t),
		isMoment(from) && isMoment(t), isInteger(t) && holds(t, from), isNumber(from) && (isFloating(t) || isBoolean(t)),
		isDecimal(t) && !castAddsNulls(from, t), isText(t) && from.Primitive() && from.Scale <= 6:
		return v, false
	case t.Key != nil && castAddsNulls(from.Key, t.Key):
		b.fail(v.at, TypeMismatch, "without ANSI mode, a cast to %s could make a key null: use transform_keys", typeName(t))
	case isNumber(from) && isDecimal(t):
		return b.cast(v, t, true), true
	case !b.InUTC() && (hasInstant(from) || hasInstant(t)):
		return b.zoned("legacy_cast", t, v), true
	}
	return settled(apply("legacy_cast", t, v)), true
}

// legacyCasts is sparkCasts with the further casts that Spark has without ANSI mode.
func legacyCasts(from, to *column.Type) bool {
	if !from.Primitive() && from.Kind == to.Kind && !from.IsVariant() && !to.IsVariant() {
		return slices.EqualFunc(partsOf(from), partsOf(to), legacyCasts)
	}
	return sparkCasts(from, to) || isDate(from) && (isNumber(to) || isBoolean(to)) || isInstant(from) && isBoolean(to) ||
		isBoolean(from) && isInstant(to) || isInteger(from) && to.Kind == column.KindBinary
}

// legacyOperands casts the operands of a comparison. A boolean equals the number 0 or 1.
func (b *binder) legacyOperands(op string, left, right value) (value, value) {
	beside := func(v value, other *column.Type) value {
		equality := op == "=" || op == "!=" || op == "<=>"
		if equality && isBoolean(v.t) && isNumber(other) || isInteger(v.t) && other.Kind == column.KindFloat {
			return b.to(v, other)
		}
		return v
	}
	return beside(left, right.t), beside(right, left.t)
}

var wrappingOperators = map[string]string{"+": "wrapping_add", "-": "wrapping_subtract", "*": "wrapping_multiply"}

// legacyArithmetic applies an operator to two numbers.
func (b *binder) legacyArithmetic(op string, t *column.Type, left, right value) value {
	compute := func(operands []value) value { return operation(op, nil, operands...).as(t) }
	switch {
	case op == "/" || op == "%":
		right = nullIfZero(right)
	case isInteger(t):
		return apply(wrappingOperators[op], t, left, right)
	}
	if t.Precision == column.MaxPrecision && op != "%" { // A narrower type holds every result.
		return b.orNull(compute, left, right)
	}
	return compute([]value{left, right})
}

func nullIfZero(v value) value {
	if v.isConstant(func(x column.Scalar) bool { return x.Float() != 0 }) {
		return v
	}
	return apply("null_if_zero", v.t, v)
}

// nullOnOverflow reports whether the call is of decimals whose sum can exceed its type, and is then null.
func (c *aggregateCall) nullOnOverflow() bool {
	lenient := c.NonANSI || strings.HasPrefix(c.name, "try_") && !c.entryAggregates
	return lenient && c.args[0].t.Precision+10 > column.MaxPrecision
}

// sumOrNull adds the calls of a sum of decimals that is null on overflow, and returns how their results make it. The
// high and the low digits have a sum each, which cannot overflow.
func (c *aggregateCall) sumOrNull(v value) func(results []value) value {
	t, half := column.DecimalOf(column.MaxPrecision, v.t.Scale), column.DecimalOf(halfDigits, 0)
	if c.x.Distinct { // Distinct values can have equal halves.
		c.add("sorted_values", v)
		return func(r []value) value { return apply("array_sum_or_null", t, r[0]) }
	}
	c.add("sum", apply("decimal_half", half, v, integerLiteral(1)))
	c.add("sum", apply("decimal_half", half, v, integerLiteral(0)))
	return func(r []value) value { return apply("decimal_of_halves", t, r[0], r[1]) }
}

// averageOrNull binds an average of decimals that is null on overflow.
func (c *aggregateCall) averageOrNull(v value) {
	t, sum := c.resultType(BasicCall{Function: "avg"}, v.t), c.sumOrNull(v)
	c.add("count", v)
	c.finish(func(r []value) value {
		return c.orNull(func(a []value) value { return operation("/", nil, a...).as(t) }, sum(r), r[len(r)-1])
	})
}

const halfDigits = column.MaxPrecision / 2

func legacyKernels() kernels {
	return kernels{
		"wrapping_add":      wrapping(2, func(c *expr.Call) int64 { return c.Int(0) + c.Int(1) }),
		"wrapping_subtract": wrapping(2, func(c *expr.Call) int64 { return c.Int(0) - c.Int(1) }),
		"wrapping_multiply": wrapping(2, func(c *expr.Call) int64 { return c.Int(0) * c.Int(1) }),
		"wrapping_abs":      wrapping(1, func(c *expr.Call) int64 { return max(c.Int(0), -c.Int(0)) }),
		"wrapping_div":      ofCells("xx", wrappingDiv),
		"null_if_zero":      byTypes(1, 1, nullIfZeroKernel),
		// decimal_half(x, 1) has the high digits of an unscaled decimal, and decimal_half(x, 0) the low ones.
		"decimal_half": byTypes(2, 2, always(asIs(func(c *expr.Call) error {
			high, low := c.Decimal(0).QuoRem(column.Pow10(halfDigits))
			return c.SetDecimal([...]column.Decimal{low, high}[c.Int(1)&1])
		}))),
		"decimal_of_halves": ofCells("xx", func(out *column.Vector, a []cell) error {
			sum := new(big.Int).Mul(a[0].scalar().Decimal.Big(), column.Pow10(halfDigits).Big())
			return putUnscaledOrNull(out, sum.Add(sum, a[1].scalar().Decimal.Big()))
		}),
		"array_sum_or_null": ofCells("x", func(out *column.Vector, a []cell) error {
			sum, all := new(big.Int), a[0].elements()
			if len(all) == 0 {
				return putNull(out)
			}
			for _, x := range all {
				sum.Add(sum, x.scalar().Decimal.Big())
			}
			return putUnscaledOrNull(out, sum)
		}),
	}
}

func putUnscaledOrNull(out *column.Vector, n *big.Int) error {
	d, err := column.ParseDecimal(n.String(), column.MaxPrecision, 0)
	if err != nil {
		return putNull(out)
	}
	out.AppendDecimal(d)
	return nil
}

// wrapping keeps the bits of a result that its declared type holds.
func wrapping(operands int, compute func(*expr.Call) int64) kernel {
	return byTypes(operands, operands, func(_ []*column.Type, returns *column.Type) *expr.Kernel {
		return kernelOf("i", func(c *expr.Call) error { return c.SetInt(spark.Wrap(compute(c), returns)) })
	})
}

// wrappingDiv divides two integers or decimals, and keeps the low 64 bits of the whole part.
func wrappingDiv(out *column.Vector, a []cell) error {
	x, y := a[0].scalar(), a[1].scalar()
	switch {
	case y.Float() == 0:
		return putNull(out)
	case x.Kind == column.IntScalar && y.Kind == column.IntScalar:
		return putScalar(out, ofInt(x.Int/y.Int))
	}
	exact := new(big.Rat).Quo(rationalOf(x), rationalOf(y))
	whole := new(big.Int).Quo(exact.Num(), exact.Denom())
	return putScalar(out, ofInt(int64(whole.And(whole, new(big.Int).SetUint64(math.MaxUint64)).Uint64())))
}

func nullIfZeroKernel(args []*column.Type, _ *column.Type) *expr.Kernel {
	zero := func(c *expr.Call) bool { return c.Int(0) == 0 }
	switch {
	case isFloating(args[0]):
		zero = func(c *expr.Call) bool { return c.Float(0) == 0 }
	case isDecimal(args[0]):
		zero = func(c *expr.Call) bool { return c.Decimal(0) == column.Decimal{} }
	}
	return asIs(func(c *expr.Call) error {
		if zero(c) {
			return c.SetNull()
		}
		return c.SetArgument(0)
	})
}

// size is -1 for null without ANSI mode.
func (c *call) size() value {
	v := apply(c.name, integer, c.args...)
	if c.NonANSI {
		return apply("coalesce", integer, v, integerLiteral(-1))
	}
	return v
}
