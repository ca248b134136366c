package expr

import (
	"bytes"
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

// A Kernel computes a function from arguments of fixed types. It reads them in their columns and writes its result
// into one, so that a row needs no allocation.
type Kernel struct {
	// Takes are the types that the arguments are cast to; the last one repeats. Nil leaves an argument as it is.
	Takes []*column.Type

	// Convert, if set, replaces CAST for an argument of another type. It must agree with CAST wherever that succeeds,
	// but may refuse to make an integer of a fraction.
	Convert func(x column.Scalar, to *column.Type) (column.Scalar, error)

	// Row computes one row and ends with a call of one of the Set methods, or with an error.
	Row func(c *Call) error

	// mapInts replaces Row in a function of one integer, date or timestamp that never fails.
	mapInts func(int64) int64
}

// Function returns the function that the kernel computes for all arguments.
func (k *Kernel) Function(name string, least, most int, returns *column.Type) *Function {
	f := Function{Least: least, Most: most, Type: returns}
	f.Row = func(args []column.Scalar, mode Mode) (column.Scalar, error) {
		c := &compiler{mode: mode, scratch: frame{n: 1}}
		nodes := make([]*node, len(args))
		for i, x := range args {
			nodes[i] = c.literal(x)
		}
		v, err := c.scratch.eval(c.invoke(name, k, false, returns, nodes), nil)
		if err != nil {
			return column.Scalar{}, err
		}
		return v.at(0)
	}
	return f.WithKernels(func([]*column.Type, *column.Type) *Kernel { return k })
}

// WithKernels returns the function with a choice of kernels, which is made when a call is compiled. Where choose
// returns nil, Row is used. The type of an argument is nil if it differs by row, which choose meets only in functions
// that have a Type. A copy of the returned Function has no kernels, so that its Row can be replaced.
func (f Function) WithKernels(choose func(args []*column.Type, returns *column.Type) *Kernel) *Function {
	f.kernel, f.owner = choose, &f
	return &f
}

// invoke compiles the call of a kernel. Its errors start with the name.
func (c *compiler) invoke(name string, k *Kernel, nulls bool, t *column.Type, args []*node) *node {
	n, mode := c.node(t, args...), c.mode
	n.nulls, n.strict, n.casts = nulls, !nulls, make([]*node, len(args))
	for i, a := range args {
		to := k.Takes[min(i, len(k.Takes)-1)]
		if to == nil || holdsAs(a.typ, to) {
			continue
		}
		cast := c.conversion(a, to, func(x column.Scalar) (column.Scalar, error) {
			switch {
			case k.Convert != nil:
				y, err := k.Convert(x, to)
				if err != nil {
					err = fmt.Errorf("%s: %w", name, err)
				}
				return y, err
			case x.Kind == column.OtherScalar:
				return x, fmt.Errorf("deltalake: %s takes no arrays and objects", name)
			}
			return convert(x, to, mode)
		})
		if k.Convert != nil && cast.kind == column.IntScalar && isNumber(a.kind) && a.kind != cast.kind {
			cast.kernel = nil
		}
		n.casts[i] = c.fold(cast)
	}
	n.kernel = func(s *step) error {
		if k.mapInts != nil {
			for i, x := range s.in[0].ints {
				s.out.ints[i] = k.mapInts(x)
			}
			return nil
		}
		call := &s.call
		call.step, call.Out = s, s.out.data
		err := call.each(k.Row)
		s.out.data = call.Out
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		return nil
	}
	return n
}

// A Call gives a kernel the arguments of one row and takes its result. What it returns is valid until Row returns, and
// must not be changed.
type Call struct {
	// Out is the buffer for a result of type string or binary. Row appends the result to it and calls SetText.
	Out []byte

	step     *step
	i        int     // the row
	rows     []int32 // that are to be computed
	next     int     // in rows
	start    int     // of its result in Out
	prepared any     // see Prepare
	source   []byte
}

func (c *Call) each(row func(*Call) error) error {
	s := c.step
	rows := allRows[:s.n]
	if s.out.valid != nil {
		rows = where(room(&s.picks[0], s.n), rows, s.out.valid, true)
		if s.kind == column.TextScalar {
			clear(s.out.from)
			clear(s.out.to)
		}
	}
	c.start, c.rows, c.next = 0, rows, 0
	for c.next < len(rows) {
		c.i = int(rows[c.next])
		c.next++
		if err := row(c); err != nil {
			return err
		}
	}
	return nil
}

// Len returns the number of arguments.
func (c *Call) Len() int { return len(c.step.in) }

// Null tells whether argument k is null, which it can be only in a Function with Nulls.
func (c *Call) Null(k int) bool { return c.step.in[k].null(c.i) }

// Int returns an argument that is an integer, a date in days or a timestamp in microseconds.
func (c *Call) Int(k int) int64 { return c.step.in[k].ints[c.i] }

// Float returns an argument of type double.
func (c *Call) Float(k int) float64 { return c.step.in[k].reals[c.i] }

// Decimal returns the unscaled value of an argument of type decimal.
func (c *Call) Decimal(k int) column.Decimal { return c.step.in[k].decs[c.i] }

// Text returns an argument of type string or binary.
func (c *Call) Text(k int) []byte { return c.step.in[k].text(c.i) }

// Nested returns the vector and the row that hold an argument of type array, map or struct.
func (c *Call) Nested(k int) (v *column.Vector, row int) {
	a := c.step.in[k]
	return a.nested, int(a.from[c.i])
}

// Compare orders two arguments of one primitive type.
func (c *Call) Compare(j, k int) int { return order(c.step.in[j], c.step.in[k], c.i) }

// Find returns the position of argument k among the elements of a row of a list, or the keys of a row of a map,
// counted from 0, or -1. Both must be text, or neither.
func (c *Call) Find(k int, v *column.Vector, row int) int {
	a, in := c.step.in[k], v.Children[0]
	for at := int(v.Offsets[row]); at < int(v.Offsets[row+1]); at++ {
		var found bool
		switch {
		case in.Null(at):
		case a.kind == column.TextScalar:
			found = bytes.Equal(in.Bytes(at), a.text(c.i))
		default:
			order, ok := column.ScalarAt(in, at).Compare(a.primitive(c.i))
			found = ok && order == 0
		}
		if found {
			return at - int(v.Offsets[row])
		}
	}
	return -1
}

// Prepare returns what parse makes of argument k, a text such as a pattern. It calls parse again only when the text
// changes. A kernel may prepare one argument.
func Prepare[T any](c *Call, k int, parse func(string) (T, error)) (T, error) {
	last, ok := c.prepared.(*T)
	if ok && (c.step.args[k].value != nil || bytes.Equal(c.source, c.Text(k))) {
		return *last, nil
	}
	x, err := parse(string(c.Text(k)))
	if err == nil {
		c.prepared, c.source = &x, append(c.source[:0], c.Text(k)...)
	}
	return x, err
}

// The Set methods store the result of the row. They return an error so that Row can end with one of them.

// SetNull makes the result null.
func (c *Call) SetNull() error {
	c.step.out.setNull(c.i, c.step.n)
	return nil
}

// SetBool sets a result of type boolean.
func (c *Call) SetBool(x bool) error {
	c.step.out.bools[c.i] = x
	return nil
}

// SetInt sets a result that is an integer, a date or a timestamp.
func (c *Call) SetInt(x int64) error {
	c.step.out.ints[c.i] = x
	return nil
}

// SetIntForAll is SetInt for this row and all that are computed with it.
func (c *Call) SetIntForAll(x int64) error {
	out := c.step.out.ints
	for _, i := range c.rows[c.next-1:] {
		out[i] = x
	}
	c.next = len(c.rows)
	return nil
}

// SetFloat sets a result of type double.
func (c *Call) SetFloat(x float64) error {
	c.step.out.reals[c.i] = x
	return nil
}

// SetDecimal sets the unscaled value of a result of type decimal.
func (c *Call) SetDecimal(x column.Decimal) error {
	c.step.out.decs[c.i] = x
	return nil
}

// SetText sets the result to what the row has appended to Out, followed by more.
func (c *Call) SetText(more []byte) error {
	if len(more) > 0 {
		c.Out = append(c.Out, more...)
	}
	if len(c.Out) > math.MaxInt32 {
		return errTextSize
	}
	out := &c.step.out
	out.from[c.i], out.to[c.i], c.start = int32(c.start), int32(len(c.Out)), len(c.Out)
	return nil
}

// RepeatText follows SetText, and says that the result is the same for any first argument in [low, high). If the other
// arguments are constant, the next rows in that range get it without a call.
func (c *Call) RepeatText(low, high int64) {
	s := c.step
	if s.nulls || slices.ContainsFunc(s.args[1:], func(a *node) bool { return a.value == nil }) {
		return
	}
	in, from, to := s.in[0].ints, s.out.from, s.out.to
	start, end, next := from[c.i], to[c.i], c.next
	for _, i := range c.rows[next:] {
		if in[i] < low || in[i] >= high {
			break
		}
		from[i], to[i] = start, end
		next++
	}
	c.next = next
}

// SetArgument sets the result to argument k, which has its primitive type.
func (c *Call) SetArgument(k int) error {
	a := c.step.in[k]
	switch {
	case a.null(c.i):
		return c.SetNull()
	case a.kind == column.TextScalar:
		return c.SetText(a.text(c.i))
	}
	c.step.out.put(c.i, a.primitive(c.i))
	return nil
}

// Building returns the vector for results of type array, map or struct. Row appends the parts of its result to the
// children of the vector and calls SetBuilt.
func (c *Call) Building() *column.Vector { return c.step.out.nested }

// SetBuilt sets the result to the parts that the row has appended.
func (c *Call) SetBuilt() error {
	out := &c.step.out
	out.from[c.i] = int32(out.nested.Len)
	out.nested.AppendElements()
	return nil
}

// AppendArgument appends argument k, which may be null, to a vector of its type.
func (c *Call) AppendArgument(k int, to *column.Vector) {
	switch a := c.step.in[k]; {
	case a.null(c.i):
		to.AppendNull()
	case a.kind == column.TextScalar:
		to.AppendBytes(a.text(c.i))
	case a.kind == column.OtherScalar:
		to.AppendFrom(c.Nested(k))
	case to.Type.Kind == column.KindLong || a.kind == column.TimeScalar:
		to.AppendLong(a.ints[c.i])
	default:
		to.AppendScalar(a.primitive(c.i))
	}
}

// SetFrom sets the result to a row of a vector of its type. That is a child of a Nested argument, the same in all rows.
func (c *Call) SetFrom(v *column.Vector, row int) error {
	out := &c.step.out
	switch {
	case v.Null(row):
		return c.SetNull()
	case out.kind == column.TextScalar:
		return c.SetText(v.Bytes(row))
	case out.kind == column.OtherScalar:
		out.nested, out.from[c.i] = v, int32(row)
	case out.kind == mixed:
		x, err := v.NestedAt(row)
		if err != nil {
			return err
		}
		return c.step.set(c.i, x)
	default:
		out.put(c.i, column.ScalarAt(v, row))
	}
	return nil
}
