package functions

import (
	"errors"
	"fmt"
	"math"
	"math/bits"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

var errZeroDivisor = errors.New("division by zero")

func (s set) sqlNumbers() {
	for name, fn := range map[string]func(float64) float64{
		"sin": math.Sin, "cos": math.Cos, "tan": math.Tan, "asin": math.Asin, "acos": math.Acos, "atan": math.Atan,
		"sinh": math.Sinh, "cosh": math.Cosh, "tanh": math.Tanh, "cbrt": math.Cbrt,
		"degrees": func(x float64) float64 { return x * (180 / math.Pi) }, "radians": func(x float64) float64 { return x * (math.Pi / 180) },
		"floor_double": math.Floor, "ceil_double": math.Ceil, "flink_ln": math.Log, "flink_log10": log10, "flink_log2": math.Log2,
	} {
		s.kernel(name, "n", double, func(c *expr.Call) error { return c.SetFloat(fn(c.Float(0))) })
	}
	// Adding zero makes -0.0 positive, as Spark does.
	s.kernel("atan2", "nn", double, func(c *expr.Call) error { return c.SetFloat(math.Atan2(c.Float(0)+0, c.Float(1)+0)) })
	s.kernel("flink_divide", "nn", double, func(c *expr.Call) error { return c.SetFloat(c.Float(0) / c.Float(1)) })
	s.declared("div", 2, 2, divKernel)
	for name, step := range map[string]int{"floor_decimal": -1, "ceil_decimal": 1, "truncate_decimal": 0} {
		s.declared(name, 1, 1, func(args []*column.Type, returns *column.Type) *expr.Kernel {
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
	s.bits()
}

// divKernel divides two integers, or two decimals of one scale, and drops the fraction.
func divKernel(args []*column.Type, _ *column.Type) *expr.Kernel {
	if args[0].Kind == column.KindDecimal {
		return asIs(func(c *expr.Call) error {
			if c.Decimal(1) == (column.Decimal{}) {
				return errZeroDivisor
			}
			q, _ := c.Decimal(0).QuoRem(c.Decimal(1))
			n, ok := q.Int64()
			if !ok {
				return fmt.Errorf("the quotient %s overflows the type long", q.Text(0))
			}
			return c.SetInt(n)
		})
	}
	return kernelOf("i", func(c *expr.Call) error {
		a, b := c.Int(0), c.Int(1)
		switch {
		case b == 0:
			return errZeroDivisor
		case a == math.MinInt64 && b == -1:
			return fmt.Errorf("%d / -1 overflows", a)
		}
		return c.SetInt(a / b)
	})
}

func (s set) bits() {
	s.kernel("bitwise_and", "ii", long, func(c *expr.Call) error { return c.SetInt(c.Int(0) & c.Int(1)) })
	s.kernel("bitwise_or", "ii", long, func(c *expr.Call) error { return c.SetInt(c.Int(0) | c.Int(1)) })
	s.kernel("bitwise_xor", "ii", long, func(c *expr.Call) error { return c.SetInt(c.Int(0) ^ c.Int(1)) })
	s.kernel("bitwise_not", "i", long, func(c *expr.Call) error { return c.SetInt(^c.Int(0)) })
	s.kernel("bit_count", "i", long, func(c *expr.Call) error { return c.SetInt(int64(bits.OnesCount64(uint64(c.Int(0))))) })
	shift := func(name string, by func(x int64, n, unused uint) int64) {
		s.declared(name, 2, 2, func(_ []*column.Type, returns *column.Type) *expr.Kernel {
			width := uint(32)
			if returns.Kind == column.KindLong {
				width = 64
			}
			return kernelOf("i", func(c *expr.Call) error { return c.SetInt(by(c.Int(0), uint(c.Int(1))%width, 64-width)) })
		})
	}
	shift("shiftleft", func(x int64, n, unused uint) int64 { return x << (n + unused) >> unused })
	shift("shiftrightunsigned", func(x int64, n, unused uint) int64 { return int64(uint64(x)<<unused>>n) >> unused })
	shift("shiftright", func(x int64, n, _ uint) int64 { return x >> n })
}
