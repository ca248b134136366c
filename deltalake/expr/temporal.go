package expr

import (
	"fmt"
	"math"

	"github.com/weirstream/weir/deltalake/column"
)

// A timeOp is arithmetic on dates, timestamps and intervals, as in Spark's ANSI mode.
type timeOp struct {
	swap        bool         // the operands change sides first
	left, right *column.Type // that the operands are cast to; nil leaves one as it is
	result      *column.Type
	apply       func(x, y int64) (int64, bool) // nil for an interval that is multiplied or divided
	plain       bool                           // apply is the + or - of integers
}

// timeOpOf returns the meaning of a op b; its result is nil if there is none. Text and variants that are moved by an
// interval are read as timestamps.
func timeOpOf(op string, a, b *column.Type) timeOp {
	x, _ := kindOf(a)
	y, _ := kindOf(b)
	additive := op == "+" || op == "-"
	add, months := addInt, addMonths
	if op == "-" {
		add, months = subInt, subMonths
	}
	movable := func(k column.ScalarKind) bool { return isMoment(k) || k == column.TextScalar || k == mixed }
	switch {
	case op == "+" && (x == column.IntervalScalar && movable(y) || x == column.IntScalar && y == column.DateScalar),
		op == "*" && y == column.IntervalScalar && x != y:
		t := timeOpOf(op, b, a)
		t.swap = true
		return t
	case (op == "*" || op == "/") && x == column.IntervalScalar && (isNumber(y) || y == mixed):
		if a.CountsMonths() {
			return timeOp{result: column.IntervalOf(column.Years, column.Months)}
		}
		return timeOp{result: column.IntervalOf(column.Days, column.Seconds)}
	case !additive:
	case x == column.DateScalar && y == column.IntScalar:
		return timeOp{result: date, apply: add}
	case op == "-" && x == column.DateScalar && y == x:
		return timeOp{result: column.IntervalOf(column.Days, column.Days), apply: daysBetween}
	case op == "-" && isMoment(x) && isMoment(y):
		return timeOp{left: timestamp, right: timestamp, result: column.IntervalOf(column.Days, column.Seconds), apply: add, plain: true}
	case y != column.IntervalScalar:
	case x == column.IntervalScalar:
		return timeOp{result: commonInterval(a, b), apply: add, plain: !a.CountsMonths()}
	case x == column.DateScalar && b.CountsMonths():
		return timeOp{result: date, apply: months}
	case x == column.DateScalar && b.Equal(column.IntervalOf(column.Days, column.Days)):
		return timeOp{result: date, apply: func(days, by int64) (int64, bool) { return add(days, by/column.MicrosPerDay) }}
	case movable(x):
		t := timeOp{left: timestamp, result: timestamp, apply: add, plain: true}
		if x == column.TimeScalar {
			t.result = a
		}
		if b.CountsMonths() {
			t.plain, t.apply = false, func(micros, by int64) (int64, bool) {
				days := column.FloorDiv(micros, column.MicrosPerDay)
				moved, _ := months(days, by)
				shift, fits := mulInt(moved-days, column.MicrosPerDay)
				sum, ok := addInt(micros, shift)
				return sum, ok && fits
			}
		}
		return t
	}
	return timeOp{}
}

func addMonths(days, months int64) (int64, bool) { return column.AddMonths(days, months), true }

func subMonths(days, months int64) (int64, bool) { return column.AddMonths(days, -months), true }

func daysBetween(a, b int64) (int64, bool) { return mulInt(a-b, column.MicrosPerDay) }

// commonInterval returns the interval type with the fields of both, or nil.
func commonInterval(a, b *column.Type) *column.Type {
	aFirst, aLast := a.IntervalUnits()
	bFirst, bLast := b.IntervalUnits()
	return column.IntervalOf(min(aFirst, bFirst), max(aLast, bLast))
}

// narrow tells whether the result has only 32 bits.
func (t timeOp) narrow() bool { return t.result.Kind == column.KindDate || t.result.CountsMonths() }

// temporal compiles arithmetic on static types that are not both numbers.
func (c *compiler) temporal(e *Expr, args []*node) *node {
	t := timeOpOf(e.Op, args[0].typ, args[1].typ)
	n := c.rowwise(e, t.result, args)
	if t.result == nil {
		return n
	}
	left, right := bit(t.swap), bit(!t.swap)
	if t.apply == nil {
		n.kernel = func(s *step) error {
			ok := s.ordinary()
			for i := range ok {
				s.out.ints[i], ok[i] = t.scale(e.Op, s.in[left].ints[i], s.in[right].primitive(i))
			}
			return s.exceptions(ok)
		}
		return n
	}
	n.casts = make([]*node, 2)
	n.casts[left], n.casts[right] = c.implicit(args[left], t.left), c.implicit(args[right], t.right)
	if t.plain {
		n.kernel = intKernels[e.Op]
		return n
	}
	narrow := t.narrow()
	n.kernel = func(s *step) error {
		x, y, out, ok := s.intOperands()
		if t.swap {
			x, y = y, x
		}
		for i := range out {
			r, fits := t.apply(x[i], y[i])
			out[i], ok[i] = r, fits && (!narrow || r == int64(int32(r)))
		}
		return s.exceptions(ok)
	}
	return n
}

// scale multiplies or divides an interval by a number and rounds half away from zero.
func (t timeOp) scale(op string, x int64, by column.Scalar) (r int64, ok bool) {
	if by.Kind == column.FloatScalar {
		f := math.Round(float64(x) * by.Real)
		if op == "/" {
			f = math.Round(float64(x) / by.Real)
		}
		r, ok = int64(f), f >= math.MinInt64 && f < math.MaxInt64
	} else {
		d, scale := by.Exact()
		d, fits := decimalOp(op[0], column.DecimalFromInt64(x), d, 0, scale, 0)
		r, ok = d.Int64()
		ok = ok && fits
	}
	return r, ok && (!t.narrow() || r == int64(int32(r)))
}

// compute is the row form.
func (t timeOp) compute(op string, a, b column.Scalar, mode Mode) (column.Scalar, error) {
	x, y := a, b
	if t.swap {
		x, y = b, a
	}
	var r int64
	var ok bool
	if t.apply == nil {
		if op == "/" && y.Float() == 0 {
			return column.Scalar{}, mode.without("%s / 0 has no result", a.Text())
		}
		r, ok = t.scale(op, x.Int, y)
	} else {
		var err error
		if t.left != nil {
			x, err = convert(x, t.left, mode)
		}
		if err != nil || x.Kind == column.NullScalar {
			return x, err
		}
		if t.right != nil {
			y, _ = y.Cast(t.right) // a date or a timestamp
		}
		r, ok = t.apply(x.Int, y.Int)
	}
	if !ok || t.narrow() && r != int64(int32(r)) {
		return x, fmt.Errorf("deltalake: %s %s %s overflows", a.Text(), op, b.Text())
	}
	kind, scale := kindOf(t.result)
	return column.Scalar{Kind: kind, Int: r, Scale: scale}, nil
}
