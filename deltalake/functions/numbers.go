package functions

import (
	"errors"
	"fmt"
	"math"
	"math/big"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

func (s set) numbers() {
	whole := func(names string, step int64, fn func(float64) float64) {
		s.add(names, "x", long, func(a []column.Scalar) (column.Scalar, error) {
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
			n, ok := x.Cast(long) // which cuts the digits behind the point
			if !ok {
				return x, err
			}
			if c, _ := x.Compare(n); int64(c) == step {
				n.Int += step
			}
			return n, nil
		})
		s.alsoKernels(names, func(args []*column.Type, _ *column.Type) *expr.Kernel { return wholeKernel(args[0], step, fn) })
	}
	whole("floor", -1, math.Floor)
	whole("ceil ceiling", 1, math.Ceil)
	real := func(names string, fn func(float64) float64) {
		s.kernel(names, "n", double, func(c *expr.Call) error { return c.SetFloat(fn(c.Float(0))) })
	}
	real("sqrt", math.Sqrt)
	real("exp", math.Exp)
	real("sign signum", func(x float64) float64 {
		switch {
		case x > 0:
			return 1
		case x < 0:
			return -1
		}
		return x
	})
	for name, fn := range map[string]func(float64) float64{"ln": math.Log, "log10": log10, "log2": math.Log2} {
		s.kernel(name, "n", double, func(c *expr.Call) error {
			if c.Float(0) <= 0 {
				return c.SetNull() // as in Spark
			}
			return c.SetFloat(fn(c.Float(0)))
		})
	}
	s.kernel("pow power", "nn", double, func(c *expr.Call) error { return c.SetFloat(power(c.Float(0), c.Float(1))) })
	s.add("round", "x?i", nil, func(a []column.Scalar) (column.Scalar, error) {
		digits := int64(0)
		if len(a) == 2 {
			digits = a[1].Int
		}
		return round(a[0], digits)
	})
	s["round"].TypeOf = roundedType
	s.alsoKernels("round", roundKernel)
	s.withNulls("greatest", 2, 64, nil, func(a []column.Scalar) (column.Scalar, error) { return most(a, 1) })
	s.withNulls("least", 2, 64, nil, func(a []column.Scalar) (column.Scalar, error) { return most(a, -1) })
	s.alsoKernels("greatest", expr.Choice(extreme(1)))
	s.alsoKernels("least", expr.Choice(extreme(-1)))
}

func isInteger(t *column.Type) bool {
	return t.Kind >= column.KindByte && t.Kind <= column.KindLong && !t.IsInterval()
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

// extreme is the kernel of greatest, whose order is 1, and of least.
func extreme(order int) func(*expr.Call) error {
	return func(c *expr.Call) error {
		found := 0
		for k := 1; k < c.Len(); k++ {
			if !c.Null(k) && (c.Null(found) || c.Compare(k, found) == order) {
				found = k
			}
		}
		return c.SetArgument(found)
	}
}

// roundedType is the type of round: that of decimals and whole numbers stays.
func roundedType(args []*expr.Expr) *column.Type {
	t := args[0].Type()
	switch {
	case t == nil || t.Kind < column.KindByte || t.Kind > column.KindDecimal || t.Kind == column.KindFloat || t.Kind == column.KindDouble:
		return double
	case t.Kind != column.KindDecimal:
		return long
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

// most returns the value that is before all others in the order, or behind them.
func most(a []column.Scalar, order int) (column.Scalar, error) {
	var found column.Scalar
	for _, x := range a {
		if x.Kind == column.NullScalar {
			continue
		}
		if found.Kind == column.NullScalar {
			found = x
			continue
		}
		c, ok := x.Compare(found)
		if !ok {
			return x, errors.New(x.Text() + " and " + found.Text() + " have no order")
		}
		if c == order {
			found = x
		}
	}
	return found, nil
}
