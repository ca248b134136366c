package expr

import (
	"fmt"
	"math"
	"strconv"

	"github.com/weirstream/weir/deltalake/column"
)

// holdsAs tells whether a vec of one type is also one of another as it stands. Nil is the type of mixed values.
func holdsAs(from, to *column.Type) bool {
	a, aScale := kindOf(from)
	b, bScale := kindOf(to)
	switch {
	case a != b || aScale != bScale:
		return false
	case a == column.IntScalar || a == column.FloatScalar:
		return from.Kind <= to.Kind
	case a == column.DecimalScalar:
		return from.Precision <= to.Precision
	}
	return a != column.OtherScalar || from.Equal(to)
}

// cast compiles CAST.
func (c *compiler) cast(a *node, t *column.Type) *node { return c.castIn(c.mode, a, t) }

func (c *compiler) castIn(mode Mode, a *node, t *column.Type) *node {
	n := c.conversion(a, t, func(x column.Scalar) (column.Scalar, error) { return convert(x, t, mode) })
	n.safe = n.safe || a.safe && mode == TableRules && n.kernel != nil
	return n
}

// conversion returns a node that converts a to type t. The row form decides about values that have no plain cast.
func (c *compiler) conversion(a *node, t *column.Type, row func(column.Scalar) (column.Scalar, error)) *node {
	n := c.node(t, a)
	n.row = func(x []column.Scalar) (column.Scalar, error) {
		if x[0].Kind == column.NullScalar {
			return x[0], nil
		}
		return row(x[0])
	}
	var safe bool
	n.kernel, safe = castKernel(a.typ, n.typ)
	n.safe = safe && a.safe
	return n
}

// castKernel returns the kernel of a cast, if it has one, and tells whether that never fails.
func castKernel(from, to *column.Type) (kernel func(*step) error, safe bool) {
	a, _ := kindOf(from)
	b, _ := kindOf(to)
	switch {
	case holdsAs(from, to):
		return share, true
	case a == mixed || b == mixed || a == column.OtherScalar || b == column.OtherScalar || a == column.NullScalar || b == column.NullScalar:
		return nil, a == column.NullScalar
	case b == column.TextScalar:
		return formatValues, true
	case a == column.TextScalar:
		return parseValues, false
	case to.Kind == column.KindDouble && isExact(a):
		return toDoubles, true
	case b == column.IntScalar && (a == column.IntScalar || a == column.FloatScalar):
		return toInts, false
	case b == column.DecimalScalar && isNumber(a):
		return toDecimals, false
	case a == column.DateScalar && b == column.TimeScalar:
		return toTimestamps, true
	case a == column.TimeScalar && b == column.DateScalar:
		return toDates, true
	}
	return castValues, false
}

// share is the cast that changes nothing.
func share(s *step) error {
	s.out.values, s.out.nested = s.in[0].values, s.in[0].nested
	return nil
}

func formatValues(s *step) error {
	a, out := s.in[0], &s.out
	data := out.data
	for i := range out.from {
		out.from[i] = int32(len(data))
		switch {
		case a.null(i):
		case a.kind == column.IntScalar:
			data = strconv.AppendInt(data, a.ints[i], 10)
		default:
			data = a.primitive(i).AppendText(data)
		}
		out.to[i] = int32(len(data))
	}
	out.data = data
	return nil
}

func parseValues(s *step) error {
	a, ok := s.in[0], s.ordinary()
	for i := range ok {
		if a.null(i) {
			continue
		}
		if s.kind == column.IntScalar {
			s.out.ints[i], ok[i] = digitsOf(a.text(i), mostDigits[s.typ.Kind])
			if ok[i] {
				continue
			}
		}
		var x column.Scalar
		x, ok[i] = column.TextOf(view(a.text(i))).Cast(s.typ)
		s.out.put(i, x)
	}
	return s.exceptions(ok)
}

// mostDigits are the numbers of digits that always fit into the integer types.
var mostDigits = [...]int{column.KindByte: 2, column.KindShort: 4, column.KindInteger: 9, column.KindLong: 18}

// digitsOf reads the usual text of an integer: at most so many digits and nothing else.
func digitsOf(text []byte, most int) (x int64, ok bool) {
	var largest byte
	for _, b := range text {
		x, largest = x*10+int64(b-'0'), max(largest, b-'0')
	}
	return x, largest <= 9 && len(text) > 0 && len(text) <= most
}

// castValues serves the rare pairs of types.
func castValues(s *step) error {
	ok := s.ordinary()
	for i := range ok {
		var x column.Scalar
		x, ok[i] = s.in[0].primitive(i).Cast(s.typ)
		s.out.put(i, x)
	}
	return s.exceptions(ok)
}

func toDoubles(s *step) error {
	a, out := s.in[0], s.out.reals
	for i, x := range a.ints {
		out[i] = float64(x)
	}
	for i, d := range a.decs {
		out[i] = d.Float(a.scale)
	}
	return nil
}

func toInts(s *step) error {
	a, out, ok := s.in[0], s.out.ints, s.ordinary()
	unused := [...]uint{column.KindByte: 56, column.KindShort: 48, column.KindInteger: 32, column.KindLong: 0}[s.typ.Kind] & 63
	for i, x := range a.ints {
		out[i], ok[i] = x, x<<unused>>unused == x
	}
	for i, f := range a.reals {
		x := int64(f)
		out[i], ok[i] = x, bit(math.Abs(f) < math.MaxInt64)&bit(x<<unused>>unused == x) != 0
	}
	return s.exceptions(ok)
}

func toDecimals(s *step) error {
	a, out, ok := s.in[0], s.out.decs, s.ordinary()
	for i := range out {
		switch a.kind {
		case column.IntScalar:
			out[i], ok[i] = column.DecimalFromInt64(a.ints[i]).Round(0, s.typ.Scale)
		case column.FloatScalar:
			out[i], ok[i] = column.DecimalFromFloat(a.reals[i], s.typ.Scale)
		default:
			out[i], ok[i] = a.decs[i].Round(a.scale, s.typ.Scale)
		}
		ok[i] = ok[i] && out[i].Fits(s.typ.Precision)
	}
	return s.exceptions(ok)
}

func toTimestamps(s *step) error {
	for i, x := range s.in[0].ints {
		s.out.ints[i] = x * column.MicrosPerDay
	}
	return nil
}

func toDates(s *step) error {
	for i, x := range s.in[0].ints {
		s.out.ints[i] = column.FloorDiv(x, column.MicrosPerDay)
	}
	return nil
}

// convert is CAST of one value. A cast to a nested type returns the value itself, if it fits.
func convert(x column.Scalar, t *column.Type, mode Mode) (column.Scalar, error) {
	v, ok := x, true
	switch {
	case t.Primitive():
		v, ok = x.Cast(t)
	case !t.IsVariant():
		ok = column.NewVector(t).AppendScalar(x)
	}
	if ok {
		return v, nil
	}
	return column.Scalar{}, mode.without("%q is no %s", x.Text(), t)
}

// checkCast refuses a cast that would drop a field of a struct. Fields are matched by name.
func checkCast(from, to *column.Type) error {
	switch {
	case from == nil || from.IsVariant() || from.Kind != to.Kind || to.Primitive() || to.IsVariant():
		return nil
	case from.Kind != column.KindStruct:
		return checkCast(from.Elem, to.Elem)
	}
	for _, f := range from.Fields {
		i := column.FieldIndex(to.Fields, f.Name)
		if i < 0 {
			return fmt.Errorf("%s cannot be cast to %s, which has no field %q", from, to, f.Name)
		}
		if err := checkCast(f.Type, to.Fields[i].Type); err != nil {
			return err
		}
	}
	return nil
}
