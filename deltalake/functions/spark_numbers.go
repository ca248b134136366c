package functions

import (
	"fmt"
	"math"
	"math/big"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

func (s set) sparkNumbers() {
	for name, fn := range map[string]func(float64) float64{
		"acosh": math.Acosh, "asinh": math.Asinh, "atanh": math.Atanh, "expm1": math.Expm1, "log1p": math.Log1p, "rint": math.RoundToEven,
	} {
		s.kernel(name, "n", double, func(c *expr.Call) error { return c.SetFloat(fn(c.Float(0))) })
	}
	s.kernel("hypot", "nn", double, func(c *expr.Call) error { return c.SetFloat(math.Hypot(c.Float(0), c.Float(1))) })
	s.kernel("factorial", "i", long, func(c *expr.Call) error {
		if c.Int(0) < 0 || c.Int(0) > 20 {
			return c.SetNull()
		}
		return c.SetInt(new(big.Int).MulRange(1, c.Int(0)).Int64())
	})
	s.kernel("width_bucket", "nnni", long, widthBucket)
	s.cells("round_significant", "xx", func(out *column.Vector, a []cell) error {
		x := a[0].scalar()
		excess := len(x.Decimal.Abs().Text(0)) - int(a[1].int())
		return putScalar(out, column.TextOf(roundRational(rationalOf(x), x.Scale-excess, big.ToNearestEven).FloatString(x.Scale)))
	})
	s.cells("getbit", "xx", func(out *column.Vector, a []cell) error {
		if at := a[1].int(); at < 0 || at >= int64(widthOf(a[0].v.Type)) {
			return fmt.Errorf("a %s has no bit %d", a[0].v.Type, at)
		}
		return putScalar(out, ofInt(a[0].int()>>a[1].int()&1))
	})
	for name, mode := range map[string]big.RoundingMode{"bround": big.ToNearestEven, "floor_at": big.ToNegativeInf, "ceil_at": big.ToPositiveInf} {
		s.cells(name, "xx", func(out *column.Vector, a []cell) error {
			x, digits := a[0].scalar(), int(a[1].int())
			if !isFinite(x.Real) {
				return putScalar(out, x)
			}
			r := roundRational(rationalOf(x), digits, mode)
			needed, _ := r.FloatPrec()
			return putScalar(out, column.TextOf(r.FloatString(needed)))
		})
	}
}

// widthOf returns the bits of an integer type.
func widthOf(t *column.Type) int { return 8 << (t.Kind - column.KindByte) }

func unsigned(n int64, t *column.Type) uint64 {
	return uint64(n) & (math.MaxUint64 >> (64 - widthOf(t)))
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
