package expr

import (
	"math"
	"math/big"
	"math/bits"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

// arithmetic compiles + - * / % and negation.
func (c *compiler) arithmetic(e *Expr, args []*node) *node {
	t := e.Type()
	n := c.rowwise(e, t, args)
	a, b := args[0], args[len(args)-1]
	switch {
	case a.kind == column.NullScalar || b.kind == column.NullScalar:
		if n.kind == column.NullScalar {
			n.kernel = func(*step) error { return nil }
		}
	case a.kind == mixed || b.kind == mixed:
		return c.rowwise(e, nil, args)
	case e.Op == "neg":
		if !isNumber(a.kind) && a.kind != column.IntervalScalar {
			return c.rowwise(e, nil, args)
		}
		n.kernel = negate
	case !isNumber(a.kind) || !isNumber(b.kind):
		return c.temporal(e, args)
	case n.kind == column.FloatScalar:
		n.kernel, n.casts = floatKernels[e.Op], []*node{c.implicit(a, double), c.implicit(b, double)}
		n.safe = e.Op != "/" && e.Op != "%"
	case n.kind == column.IntScalar:
		n.kernel = intKernels[e.Op]
	case (e.Op == "+" || e.Op == "-") && t.Scale == max(a.typ.Scale, b.typ.Scale):
		n.kernel, n.casts = addDecimals(e.Op == "-"), []*node{c.aligned(a, t.Scale), c.aligned(b, t.Scale)}
	default:
		n.kernel, n.casts = computeDecimals(e.Op), []*node{c.aligned(a, a.typ.Scale), c.aligned(b, b.typ.Scale)}
		if e.Op == "*" && t.Scale == a.typ.Scale+b.typ.Scale {
			n.kernel = multiplyDecimals
		}
	}
	return n
}

// exceptions hands the rows that a kernel marked to the row form.
func (s *step) exceptions(ordinary []bool) error {
	combine(ordinary, ordinary, s.out.mask(s.n), false, true, false)
	if !anyFalse(ordinary) {
		return nil
	}
	for i, ok := range ordinary {
		if !ok {
			if err := s.byRow(i); err != nil {
				return err
			}
		}
	}
	return nil
}

// ordinary returns the mask in which a kernel marks the rows that it could compute.
func (s *step) ordinary() []bool { return room(&s.masks[1], s.n) }

func (s *step) intOperands() (x, y, out []int64, ok []bool) {
	return s.in[0].ints[:s.n], s.in[1].ints[:s.n], s.out.ints[:s.n], s.ordinary()[:s.n]
}

func (s *step) floatOperands() (x, y, out []float64) {
	return s.in[0].reals[:s.n], s.in[1].reals[:s.n], s.out.reals[:s.n]
}

func (s *step) decimalOperands() (x, y, out []column.Decimal, ok []bool) {
	return s.in[0].decs[:s.n], s.in[1].decs[:s.n], s.out.decs[:s.n], s.ordinary()[:s.n]
}

func addInt(a, b int64) (int64, bool) { return a + b, (a^(a+b))&(b^(a+b)) >= 0 }

func subInt(a, b int64) (int64, bool) { return a - b, (a^b)&(a^(a-b)) >= 0 }

func mulWide(a, b int64) column.Decimal {
	hi, lo := bits.Mul64(uint64(a), uint64(b))
	return column.Decimal{Hi: int64(hi) - a>>63&b - b>>63&a, Lo: lo}
}

func mulInt(a, b int64) (int64, bool) { return mulWide(a, b).Int64() }

var intKernels = map[string]func(*step) error{
	"+": func(s *step) error {
		x, y, out, ok := s.intOperands()
		for i := range out {
			out[i], ok[i] = addInt(x[i], y[i])
		}
		return s.exceptions(ok)
	},
	"-": func(s *step) error {
		x, y, out, ok := s.intOperands()
		for i := range out {
			out[i], ok[i] = subInt(x[i], y[i])
		}
		return s.exceptions(ok)
	},
	"*": func(s *step) error {
		x, y, out, ok := s.intOperands()
		for i := range out {
			out[i], ok[i] = mulInt(x[i], y[i])
		}
		return s.exceptions(ok)
	},
	"%": func(s *step) error {
		x, y, out, ok := s.intOperands()
		for i := range out {
			out[i], ok[i] = x[i]%(y[i]|int64(bit(y[i] == 0))), y[i] != 0
		}
		return s.exceptions(ok)
	},
}

var floatKernels = map[string]func(*step) error{
	"+": func(s *step) error {
		x, y, out := s.floatOperands()
		for i := range out {
			out[i] = x[i] + y[i]
		}
		return nil
	},
	"-": func(s *step) error {
		x, y, out := s.floatOperands()
		for i := range out {
			out[i] = x[i] - y[i]
		}
		return nil
	},
	"*": func(s *step) error {
		x, y, out := s.floatOperands()
		for i := range out {
			out[i] = x[i] * y[i]
		}
		return nil
	},
	"/": func(s *step) error {
		x, y, out := s.floatOperands()
		ok := s.ordinary()[:len(out)]
		for i := range out {
			out[i], ok[i] = x[i]/y[i], y[i] != 0
		}
		return s.exceptions(ok)
	},
	"%": func(s *step) error {
		x, y, out := s.floatOperands()
		ok := s.ordinary()[:len(out)]
		for i := range out {
			out[i], ok[i] = math.Mod(x[i], y[i]), y[i] != 0
		}
		return s.exceptions(ok)
	},
}

func negate(s *step) error {
	a := s.in[0]
	switch a.kind {
	case column.FloatScalar:
		for i, x := range a.reals {
			s.out.reals[i] = -x
		}
	case column.DecimalScalar:
		for i, x := range a.decs {
			s.out.decs[i] = x.Neg()
		}
	default:
		ok := s.ordinary()
		for i, x := range a.ints {
			s.out.ints[i], ok[i] = subInt(0, x)
		}
		return s.exceptions(ok)
	}
	return nil
}

// aligned returns the cast of an integer or a decimal to a scale that is at least its own, or nil if it has that
// scale. A value that overflows becomes one beyond all decimals, which compares correctly and is no ordinary operand.
func (c *compiler) aligned(a *node, scale int) *node {
	shift := scale - a.typ.Scale
	if a.kind == column.DecimalScalar && shift == 0 {
		return nil
	}
	n := c.node(column.DecimalOf(column.MaxPrecision, scale), a)
	factor, small := column.Pow10(shift).Int64()
	scaled := func(d column.Decimal) column.Decimal {
		r, ok := d.Round(0, shift)
		if !ok {
			return column.Decimal{Hi: int64(d.Cmp(column.Decimal{})) * math.MaxInt64}
		}
		return r
	}
	n.safe, n.kernel = true, func(s *step) error {
		for i, x := range s.in[0].ints {
			if small {
				s.out.decs[i] = mulWide(x, factor)
			} else {
				s.out.decs[i] = scaled(column.DecimalFromInt64(x))
			}
		}
		for i, d := range s.in[0].decs {
			if x, ok := d.Int64(); ok && small {
				s.out.decs[i] = mulWide(x, factor)
			} else {
				s.out.decs[i] = scaled(d)
			}
		}
		return nil
	}
	return c.fold(n)
}

// addDecimals adds or subtracts decimals of one scale. Two values below 2^125 have a sum of at most 38 digits.
func addDecimals(subtract bool) func(*step) error {
	flip := uint64(-bit(subtract))
	return func(s *step) error {
		x, y, out, ok := s.decimalOperands()
		for i := range out {
			a, b := x[i], y[i]
			lo, carry := bits.Add64(a.Lo, b.Lo^flip, flip&1)
			out[i] = column.Decimal{Hi: a.Hi + (b.Hi ^ int64(flip)) + int64(carry), Lo: lo}
			ok[i] = uint64((a.Hi+1<<61)|(b.Hi+1<<61)) < 1<<62
		}
		return s.exceptions(ok)
	}
}

// multiplyDecimals keeps all digits. The product of two 64-bit values has at most 38.
func multiplyDecimals(s *step) error {
	x, y, out, ok := s.decimalOperands()
	for i := range out {
		a, aSmall := x[i].Int64()
		b, bSmall := y[i].Int64()
		if aSmall && bSmall {
			out[i], ok[i] = mulWide(a, b), true
		} else {
			out[i], ok[i] = x[i].Mul(y[i], 0)
		}
	}
	return s.exceptions(ok)
}

func computeDecimals(op string) func(*step) error {
	return func(s *step) error {
		x, y, out, ok := s.decimalOperands()
		for i := range out {
			if !s.out.null(i) {
				out[i], ok[i] = decimalOp(op[0], x[i], y[i], s.in[0].scale, s.in[1].scale, s.out.scale)
			}
		}
		return s.exceptions(ok)
	}
}

// decimalOp computes x op y, rounded to a scale. ok is false for an overflow and a division by zero.
func decimalOp(op byte, x, y column.Decimal, xScale, yScale, scale int) (column.Decimal, bool) {
	switch {
	case op == '*':
		return x.Mul(y, xScale+yScale-scale)
	case op == '/':
		return x.Div(y, scale-xScale+yScale)
	case op == '%' && y == column.Decimal{}:
		return y, false
	case op == '-':
		y = y.Neg()
	}
	common := max(xScale, yScale)
	a, aFits := x.Round(xScale, common)
	b, bFits := y.Round(yScale, common)
	if aFits && bFits {
		r, ok := a.Add(b)
		if op == '%' {
			_, r = a.QuoRem(b)
		}
		if ok || op == '%' {
			return r.Round(common, scale)
		}
	}
	return decimalOpBig(op, []column.Decimal{x, y}, []int{xScale, yScale}, scale)
}

// decimalOpBig is the sum or the remainder of operands that have more than 38 digits at their common scale.
func decimalOpBig(op byte, operands []column.Decimal, scales []int, scale int) (column.Decimal, bool) {
	common := slices.Max(scales)
	var v [2]*big.Int
	for k, d := range operands {
		v[k] = new(big.Int).Mul(d.Big(), column.Pow10(common-scales[k]).Big())
	}
	if op == '%' {
		v[0].Rem(v[0], v[1])
	} else {
		v[0].Add(v[0], v[1])
	}
	text := new(big.Rat).SetFrac(v[0], column.Pow10(common).Big()).FloatString(scale)
	d, err := column.ParseDecimal(text, column.MaxPrecision, scale)
	return d, err == nil
}
