package expr

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

// Column returns the values as a new column of type t, into which they are cast. An error names the column and a value
// that t does not hold.
func (p *Program) Column(b *column.Batch, t *column.Type, name string) (*column.Vector, error) {
	out := &column.Vector{Type: t}
	switch {
	case holdsBytes(t): // appendText knows the size of the data
		out.Offsets, out.Data = make([]int32, 1, b.Len+1), []byte{}
	case t.Primitive():
		out.Reserve(b.Len)
	default:
		out = column.NewVector(t)
	}
	if err := checkCast(p.root.typ, t); err != nil {
		return out, fmt.Errorf("deltalake: column %q: %w", name, err)
	}
	if p.copiesVariant && t.IsVariant() {
		out.Gather(b.Columns[p.expr.Path[0]], column.AllRows(b.Len))
		return out, nil
	}
	if p.root.kind != mixed && holdsAs(p.root.typ, t) {
		return out, p.each(b, func(v *vec, _, n int) error { return v.appendTo(out, n, b.Len) })
	}
	refuse := func(x column.Scalar) error {
		return fmt.Errorf("deltalake: column %q is %s and cannot hold %s", name, t, x.Text())
	}
	cast := (&compiler{}).conversion(p.root, t, func(x column.Scalar) (column.Scalar, error) {
		y, ok := x.Cast(t)
		if !ok {
			return x, refuse(x)
		}
		return y, nil
	})
	if cast.kernel != nil && cast.kind != mixed && b.Len >= fewRows {
		var f frame
		return out, p.each(b, func(v *vec, _, n int) error {
			v, err := f.convert(cast, v, n)
			if err != nil {
				return err
			}
			return v.appendTo(out, n, b.Len)
		})
	}
	// Arithmetic with a variant has the type of its other operand, which must not cut off a fraction.
	guessed := p.root.kind == mixed && t.Kind == column.KindLong && p.Type() != nil && p.Type().Equal(t)
	return out, p.each(b, func(v *vec, _, n int) error {
		for i := range n {
			x, err := v.at(i)
			if err != nil {
				return err
			}
			if guessed && hasFraction(x) {
				return fmt.Errorf("%w, which comes from a field without a declared type: declare it, or cast it to double or decimal", refuse(x))
			}
			if !out.AppendScalar(x) {
				return refuse(x)
			}
		}
		return nil
	})
}

func hasFraction(x column.Scalar) bool {
	whole, ok := x.Cast(long)
	if !ok || x.Kind != column.FloatScalar && x.Kind != column.DecimalScalar {
		return false
	}
	order, _ := x.Compare(whole)
	return order != 0
}

// fewRows is the size of a batch below which the memory for a cast's kernel costs more than the kernel saves.
const fewRows = 16

// appendTo adds n rows to a column that holds their type and will have total rows.
func (v *vec) appendTo(out *column.Vector, n, total int) error {
	switch kind := out.Type.Kind; {
	case v.kind == column.NullScalar:
		out.AppendNulls(n)
		return nil
	case v.kind == column.OtherScalar && kind == column.KindStruct && n > 0 && !anyFalse(v.valid) && v.nested.Valid == nil:
		for k, child := range out.Children {
			child.Gather(v.nested.Children[k], v.from[:n])
		}
		for range n {
			out.AppendElements()
		}
		return nil
	case v.kind == column.OtherScalar:
		for i := range n {
			if v.null(i) {
				out.AppendNull()
			} else {
				out.AppendFrom(v.nested, int(v.from[i]))
			}
		}
		return nil
	case v.kind == column.TextScalar:
		if err := v.appendText(out, n, total); err != nil {
			return err
		}
	case kind == column.KindBoolean:
		out.Bools = append(out.Bools, v.bools...)
	case kind == column.KindFloat:
		out.Floats = appendNarrowed(out.Floats, v.reals)
	case kind == column.KindDouble:
		out.Doubles = append(out.Doubles, v.reals...)
	case kind == column.KindDecimal:
		out.Decimals = append(out.Decimals, v.decs...)
	case kind == column.KindLong || v.kind == column.TimeScalar:
		out.Longs = append(out.Longs, v.ints...)
	default:
		out.Ints = appendNarrowed(out.Ints, v.ints)
	}
	if out.Valid == nil && anyFalse(v.valid) {
		out.Valid = make([]bool, 0, total)
		for len(out.Valid) < out.Len {
			out.Valid = append(out.Valid, allTrue[:]...)
		}
	}
	if out.Valid != nil {
		out.Valid = append(out.Valid, v.mask(n)...)
	}
	out.Len += n
	return nil
}

func appendNarrowed[F int64 | float64, T int32 | float32](to []T, from []F) []T {
	added := to[len(to) : len(to)+len(from)]
	for i, x := range from {
		added[i] = T(x)
	}
	return to[:len(to)+len(from)]
}

var errColumnSize = errors.New("deltalake: the strings of one column of a batch exceed 2 GiB; use smaller batches")

// appendText adds texts to a column, in one piece if they follow each other without gaps. Null rows are empty.
func (v *vec) appendText(out *column.Vector, n, total int) error {
	from, to, valid := v.from[:n], v.to[:n], v.mask(n)[:n]
	ends := out.Offsets[out.Len+1 : out.Len+1+n]
	start := len(out.Data)
	size, first, gaps := 0, from[0], int32(0)
	if k := slices.Index(valid, true); k > 0 {
		first = from[k]
	}
	for i := range from {
		keep := -int32(bit(valid[i]))
		gaps |= (from[i] - first - int32(size)) & keep
		size += int((to[i] - from[i]) & keep)
		ends[i] = int32(start + size)
	}
	if start+size > math.MaxInt32 {
		return errColumnSize
	}
	if start+size > cap(out.Data) { // the rest is expected to be like the rows so far
		expected := min((start+size)*total/(out.Len+n), math.MaxInt32)
		out.Data = slices.Grow(out.Data, min(expected+expected/16, 1024*(start+size))-start)
	}
	out.Offsets, out.Data = out.Offsets[:out.Len+1+n], out.Data[:start+size]
	if gaps == 0 {
		copy(out.Data[start:], v.data[first:])
		return nil
	}
	// A short text is copied with the bytes behind it, which needs no call. The next text overwrites those.
	const short = 16
	dst, src := out.Data, v.data
	if len(src) < 4*short {
		var padded [5 * short]byte
		copy(padded[:], src)
		src = padded[:]
	}
	for i, end := range ends {
		text := src[from[i]:]
		if int(end)-start <= short && len(text) >= short && len(dst)-start >= short {
			*(*[short]byte)(dst[start:]) = [short]byte(text)
		} else {
			copy(dst[start:end], text)
		}
		start = int(end)
	}
	return nil
}
