package expr

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

// holds tells whether a comparison is true for values in the order c.
func holds(op string, c int) bool {
	switch op {
	case "=", "<=>":
		return c == 0
	case "!=":
		return c != 0
	case "<":
		return c < 0
	case "<=":
		return c <= 0
	case ">":
		return c > 0
	}
	return c >= 0
}

func isExact(k column.ScalarKind) bool { return k == column.IntScalar || k == column.DecimalScalar }

func isNumber(k column.ScalarKind) bool { return isExact(k) || k == column.FloatScalar }

func isMoment(k column.ScalarKind) bool { return k == column.DateScalar || k == column.TimeScalar }

// comparison compiles a comparison. It has a kernel if both sides can be brought to one kind.
func (c *compiler) comparison(e *Expr, args []*node) *node {
	n := c.rowwise(e, boolean, args)
	a, b := args[0], args[1]
	switch {
	case a.kind == mixed || b.kind == mixed || a.kind == column.OtherScalar || b.kind == column.OtherScalar:
		return n
	case a.kind == column.NullScalar:
		n.casts = []*node{c.implicit(a, b.typ), nil}
	case b.kind == column.NullScalar:
		n.casts = []*node{nil, c.implicit(b, a.typ)}
	case isExact(a.kind) && isExact(b.kind) && (a.kind == column.DecimalScalar || b.kind == column.DecimalScalar):
		scale := max(a.typ.Scale, b.typ.Scale)
		n.casts = []*node{c.aligned(a, scale), c.aligned(b, scale)}
	case a.kind == b.kind && a.typ.CountsMonths() == b.typ.CountsMonths():
	case isNumber(a.kind) && isNumber(b.kind):
		n.casts = []*node{c.implicit(a, double), c.implicit(b, double)}
	case isMoment(a.kind) && isMoment(b.kind):
		n.casts = []*node{c.implicit(a, timestamp), c.implicit(b, timestamp)}
	case isMoment(a.kind) && spells(b, a.typ):
		n.casts = []*node{nil, c.implicit(b, a.typ)}
	case isMoment(b.kind) && spells(a, b.typ):
		n.casts = []*node{c.implicit(a, b.typ), nil}
	default:
		return n
	}
	n.kernel, n.safe = comparer(e.Op), true
	return n
}

// spells tells whether a node is a constant text that is a value of type t.
func spells(n *node, t *column.Type) bool {
	if n.value == nil || n.kind != column.TextScalar {
		return false
	}
	_, ok := n.value.Cast(t)
	return ok
}

// comparer returns the kernel of a comparison. All are made of = and <, by swapping the sides or negating the result.
func comparer(op string) func(*step) error {
	order := op != "=" && op != "!=" && op != "<=>"
	swap, negate, nullSafe := op == ">" || op == "<=", op == "!=" || op == "<=" || op == ">=", op == "<=>"
	return func(s *step) error {
		a, b, out := s.in[bit(swap)], s.in[bit(!swap)], s.out.bools
		if order {
			less(out, a, b)
		} else {
			equal(out, a, b)
		}
		if negate {
			not(out, out)
		}
		if nullSafe {
			bothNull := combine(room(&s.masks[1], s.n), s.raw[0].mask(s.n), s.raw[1].mask(s.n), false, false, true) // a cast may mask rows
			or(out, and(out, out, s.out.mask(s.n)), bothNull)
			s.out.valid = nil
		}
		return nil
	}
}

// equal compares two vecs of one kind. NaN equals NaN, as in Spark.
func equal(out []bool, a, b *vec) {
	n := len(out)
	switch a.kind {
	case column.NullScalar:
	case column.BoolScalar:
		equalValues(out, a.bools, b.bools)
	case column.DecimalScalar:
		equalValues(out, a.decs, b.decs)
	case column.FloatScalar:
		y := b.reals[:n]
		for i, x := range a.reals[:n] {
			out[i] = bit(x == y[i])|bit(math.IsNaN(x))&bit(math.IsNaN(y[i])) != 0
		}
	case column.TextScalar:
		for i := range out {
			out[i] = string(a.text(i)) == string(b.text(i))
		}
	default:
		equalValues(out, a.ints, b.ints)
	}
}

func equalValues[T comparable](out []bool, x, y []T) {
	x, y = x[:len(out)], y[:len(out)]
	for i := range out {
		out[i] = x[i] == y[i]
	}
}

// less compares two vecs of one kind. NaN is above all numbers, as in Spark.
func less(out []bool, a, b *vec) {
	n := len(out)
	switch a.kind {
	case column.NullScalar:
	case column.BoolScalar:
		combine(out, a.bools, b.bools, false, true, true)
	case column.DecimalScalar:
		y := b.decs[:n]
		for i, x := range a.decs[:n] {
			out[i] = bit(x.Hi < y[i].Hi)|bit(x.Hi == y[i].Hi)&bit(x.Lo < y[i].Lo) != 0
		}
	case column.FloatScalar:
		y := b.reals[:n]
		for i, x := range a.reals[:n] {
			out[i] = bit(x >= y[i])|bit(math.IsNaN(x)) == 0
		}
	case column.TextScalar:
		for i := range out {
			out[i] = bytes.Compare(a.text(i), b.text(i)) < 0
		}
	default:
		y := b.ints[:n]
		for i, x := range a.ints[:n] {
			out[i] = x < y[i]
		}
	}
}

// order compares row i of two vecs of one kind, where neither is null.
func order(a, b *vec, i int) int {
	switch a.kind {
	case column.TextScalar:
		return bytes.Compare(a.text(i), b.text(i))
	case column.IntScalar, column.DateScalar, column.TimeScalar:
		return cmp.Compare(a.ints[i], b.ints[i])
	}
	c, _ := a.primitive(i).Compare(b.primitive(i))
	return c
}

// shortList is the length up to which scanning an IN list is faster than hashing.
const shortList = 8

// membership compiles comparisons of one operand with constants as a lookup. It returns nil unless there are several,
// and each constant is compared as a value of the operand's kind.
func (c *compiler) membership(terms []*Expr) *node {
	if len(terms) < 2 {
		return nil
	}
	a := c.compile(terms[0].Args[0])
	if !isNumber(a.kind) && !isMoment(a.kind) && a.kind != column.TextScalar {
		return nil
	}
	var values []column.Scalar
	hasNull := false
	for _, t := range terms {
		given, as := t.Args[1].Val, a.typ
		if t.Args[1].Op != "lit" {
			var err error
			given, err = t.Args[1].program(c.mode).Value()
			if err != nil { // only a row that needs it may raise the error
				return nil
			}
		}
		if a.kind == column.FloatScalar {
			as = double // a FLOAT is widened for the comparison
		}
		x, ok := given.Cast(as)
		order, _ := x.Compare(given)
		fits := ok && order == 0
		related := isExact(given.Kind) && isExact(a.kind) || isMoment(given.Kind) && isMoment(a.kind) ||
			isNumber(given.Kind) && a.kind == column.FloatScalar
		switch {
		case given.Kind == column.NullScalar:
			hasNull = true
		case fits && (related || given.Kind == column.TextScalar && !isNumber(a.kind)):
			values = append(values, x)
		case !related || a.kind == column.FloatScalar: // otherwise no value of the operand's type equals it
			return nil
		}
	}
	n := c.node(boolean, a)
	n.kernel, n.safe = lookupIn(a.kind, values), a.safe
	if hasNull { // what is not found may equal the null
		return c.fold(c.logic(true, c.fold(n), c.constant(boolean, column.Scalar{})))
	}
	return c.fold(n)
}

// lookupIn returns the kernel that tests whether its argument is one of some values of its kind.
func lookupIn(kind column.ScalarKind, values []column.Scalar) func(*step) error {
	switch kind {
	case column.TextScalar:
		return textIn(setOf(values, func(x column.Scalar) string { return x.Str }))
	case column.DecimalScalar:
		set := setOf(values, func(x column.Scalar) column.Decimal { return x.Decimal })
		return func(s *step) error {
			for i, x := range s.in[0].decs {
				s.out.bools[i] = set[x]
			}
			return nil
		}
	case column.FloatScalar:
		set := setOf(values, func(x column.Scalar) float64 { return x.Real })
		hasNaN := slices.ContainsFunc(values, func(x column.Scalar) bool { return math.IsNaN(x.Real) })
		return func(s *step) error {
			for i, x := range s.in[0].reals {
				s.out.bools[i] = set[x] || hasNaN && math.IsNaN(x)
			}
			return nil
		}
	}
	ints := make([]int64, len(values))
	for i, x := range values {
		ints[i] = x.Int
	}
	return intIn(ints)
}

func setOf[K comparable](values []column.Scalar, key func(column.Scalar) K) map[K]bool {
	set := make(map[K]bool, len(values))
	for _, x := range values {
		set[key(x)] = true
	}
	return set
}

func intIn(list []int64) func(*step) error {
	if len(list) > shortList {
		set := make(map[int64]bool, len(list))
		for _, x := range list {
			set[x] = true
		}
		return func(s *step) error {
			for i, x := range s.in[0].ints {
				s.out.bools[i] = set[x]
			}
			return nil
		}
	}
	return func(s *step) error {
		found := maskBytes(s.out.bools)
		clear(found)
		for group := range slices.Chunk(list, 4) {
			p, q, r, t := group[0], group[1%len(group)], group[2%len(group)], group[3%len(group)]
			for i, x := range s.in[0].ints[:len(found)] {
				found[i] |= byte(bit(x == p) | bit(x == q) | bit(x == r) | bit(x == t))
			}
		}
		return nil
	}
}

func textIn(set map[string]bool) func(*step) error {
	return func(s *step) error {
		for i := range s.out.bools {
			s.out.bools[i] = set[string(s.in[0].text(i))]
		}
		return nil
	}
}
