package expr

import (
	"math/bits"

	"github.com/weirstream/weir/deltalake/column"
)

// mixed is the kind of a vec without a static type, which holds one Scalar per row.
const mixed = column.ScalarKind(255)

// A vec holds the values of one node in the selected rows of a chunk, without gaps.
//
// Its slices may belong to the batch or to another vec, so only those in own are ever written. A null row has an
// arbitrary value, but its text bounds are in range: kernels compute null rows too, rather than branch on them.
type vec struct {
	kind  column.ScalarKind
	scale int    // of decimals; of intervals, their fields
	valid []bool // nil: no row is null
	values
	nested *column.Vector // holds lists, maps and structs; from has their rows in it

	own       values
	ownValid  []bool
	ownNested *column.Vector
}

// values has one slice in use for each kind of vec.
type values struct {
	bools    []bool
	ints     []int64 // integers, dates, timestamps and intervals
	reals    []float64
	decs     []column.Decimal
	from, to []int32 // the bounds of each text in data, in any order
	data     []byte
	scalars  []column.Scalar
}

// room returns n slots of a buffer, which it replaces if that is too small.
func room[T any](buf *[]T, n int) []T {
	if cap(*buf) < n {
		*buf = make([]T, 1<<bits.Len(uint(n-1)))
	}
	return (*buf)[:n]
}

// kindOf returns how a vec holds values of a type.
func kindOf(t *column.Type) (kind column.ScalarKind, scale int) {
	switch {
	case t == nil || t.IsVariant():
		return mixed, 0
	case t.IsVoid():
		return column.NullScalar, 0
	case t.IsInterval():
		return column.IntervalScalar, t.Interval(0).Scale
	}
	switch t.Kind {
	case column.KindBoolean:
		return column.BoolScalar, 0
	case column.KindByte, column.KindShort, column.KindInteger, column.KindLong:
		return column.IntScalar, 0
	case column.KindFloat, column.KindDouble:
		return column.FloatScalar, 0
	case column.KindDecimal:
		return column.DecimalScalar, t.Scale
	case column.KindString, column.KindBinary:
		return column.TextScalar, 0
	case column.KindDate:
		return column.DateScalar, 0
	case column.KindTimestamp, column.KindTimestampNTZ:
		return column.TimeScalar, 0
	}
	return column.OtherScalar, 0
}

// reset makes room for n rows in the vec's own memory. None of them is null yet.
func (v *vec) reset(n int) {
	v.valid = nil
	switch v.kind {
	case column.NullScalar:
		v.valid = allFalse[:n]
	case column.BoolScalar:
		v.bools = room(&v.own.bools, n)
	case column.FloatScalar:
		v.reals = room(&v.own.reals, n)
	case column.DecimalScalar:
		v.decs = room(&v.own.decs, n)
	case column.TextScalar:
		v.from, v.to, v.data = room(&v.own.from, n), room(&v.own.to, n), v.data[:0]
	case column.OtherScalar:
		v.from, v.nested = room(&v.own.from, n), v.ownNested
		if v.nested != nil {
			v.nested.Reset()
		}
	case mixed:
		v.scalars = room(&v.own.scalars, n)
	default:
		v.ints = room(&v.own.ints, n)
	}
}

func (v *vec) null(i int) bool { return v.valid != nil && !v.valid[i] }

func (v *vec) text(i int) []byte { return v.data[v.from[i]:v.to[i]] }

// mask returns the validity of n rows, also where none is null.
func (v *vec) mask(n int) []bool {
	if v.valid == nil {
		return allTrue[:n]
	}
	return v.valid
}

// setNull makes row i of n null.
func (v *vec) setNull(i, n int) {
	own := room(&v.ownValid, n)
	if v.valid == nil || &v.valid[0] != &own[0] {
		copy(own, v.mask(n))
		v.valid = own
	}
	own[i] = false
	if v.kind == column.TextScalar {
		v.from[i], v.to[i] = 0, 0
	}
}

// restrict makes those rows null that are not in valid.
func (v *vec) restrict(valid []bool) {
	switch {
	case valid == nil:
	case v.valid == nil:
		v.valid = valid
	default:
		v.valid = and(room(&v.ownValid, len(valid)), v.valid, valid)
	}
}

// at returns row i. The error is that of a damaged variant within a list, map or struct.
func (v *vec) at(i int) (column.Scalar, error) {
	if v.kind == column.OtherScalar && !v.null(i) {
		return v.nested.NestedAt(int(v.from[i]))
	}
	return v.primitive(i), nil
}

// primitive is at for a vec that holds no lists, maps or structs.
func (v *vec) primitive(i int) column.Scalar {
	if v.null(i) {
		return column.Scalar{}
	}
	switch v.kind {
	case column.BoolScalar:
		return column.BoolOf(v.bools[i])
	case column.FloatScalar:
		return column.Scalar{Kind: v.kind, Real: v.reals[i]}
	case column.DecimalScalar:
		return column.Scalar{Kind: v.kind, Decimal: v.decs[i], Scale: v.scale}
	case column.TextScalar:
		return column.TextOf(string(v.text(i)))
	case mixed:
		return v.scalars[i]
	}
	return column.Scalar{Kind: v.kind, Int: v.ints[i], Scale: v.scale}
}

// put stores a value of the vec's kind, which is not nested, in row i.
func (v *vec) put(i int, x column.Scalar) {
	switch v.kind {
	case column.BoolScalar:
		v.bools[i] = x.Int == 1
	case column.FloatScalar:
		v.reals[i] = x.Real
	case column.DecimalScalar:
		v.decs[i] = x.Decimal
	case column.TextScalar:
		v.from[i] = int32(len(v.data))
		v.data = append(v.data, x.Str...)
		v.to[i] = int32(len(v.data))
	case mixed:
		v.scalars[i] = x
	default:
		v.ints[i] = x.Int
	}
}

// load takes n rows of a column that is no variant, from row lo on, or those of them that pick selects. Without a
// selection it copies only what it has to widen.
func (v *vec) load(src *column.Vector, lo, n int, pick []int32) {
	hi := lo + n
	if v.valid = nil; src.Valid != nil {
		v.valid = selected(src.Valid[lo:hi], pick, &v.ownValid)
	}
	if pick != nil {
		n = len(pick)
	}
	switch kind := src.Type.Kind; {
	case v.kind == column.NullScalar:
		v.valid = allFalse[:n]
	case v.kind == column.OtherScalar:
		v.nested, v.from = src, room(&v.own.from, n)
		for i, r := range rowsOr(pick, n) {
			v.from[i] = int32(lo) + r
		}
	case v.kind == column.TextScalar:
		v.from, v.to, v.data = selected(src.Offsets[lo:hi], pick, &v.own.from), selected(src.Offsets[lo+1:hi+1], pick, &v.own.to), src.Data
	case kind == column.KindBoolean:
		v.bools = selected(src.Bools[lo:hi], pick, &v.own.bools)
	case kind == column.KindFloat:
		v.reals = widened(src.Floats[lo:hi], pick, room(&v.own.reals, n))
	case kind == column.KindDouble:
		v.reals = selected(src.Doubles[lo:hi], pick, &v.own.reals)
	case kind == column.KindDecimal:
		v.decs = selected(src.Decimals[lo:hi], pick, &v.own.decs)
	case kind == column.KindLong || v.kind == column.TimeScalar:
		v.ints = selected(src.Longs[lo:hi], pick, &v.own.ints)
	default:
		v.ints = widened(src.Ints[lo:hi], pick, room(&v.own.ints, n))
	}
}

// selected returns the rows of from that pick selects, in buf unless that is all of them.
func selected[T any](from []T, pick []int32, buf *[]T) []T {
	if pick == nil {
		return from
	}
	to := room(buf, len(pick))
	for i, r := range pick {
		to[i] = from[r]
	}
	return to
}

func widened[F int32 | float32, T int64 | float64](from []F, pick []int32, to []T) []T {
	if pick == nil {
		for i, x := range from[:len(to)] {
			to[i] = T(x)
		}
	}
	for i, r := range pick {
		to[i] = T(from[r])
	}
	return to
}

// scatter copies the rows of src, which has the same type, to the given rows of v.
func (v *vec) scatter(src *vec, rows []int32) {
	scattered(v.valid, src.mask(len(rows)), rows)
	switch v.kind {
	case column.NullScalar:
	case column.BoolScalar:
		scattered(v.bools, src.bools, rows)
	case column.FloatScalar:
		scattered(v.reals, src.reals, rows)
	case column.DecimalScalar:
		scattered(v.decs, src.decs, rows)
	case column.TextScalar:
		v.scatterText(src, rows)
	case column.OtherScalar:
		for i, r := range rows {
			if !src.null(i) {
				v.from[r] = int32(v.nested.Len)
				v.nested.AppendFrom(src.nested, int(src.from[i]))
			}
		}
	case mixed:
		scattered(v.scalars, src.scalars, rows)
	default:
		scattered(v.ints, src.ints, rows)
	}
}

func scattered[T any](to, from []T, rows []int32) {
	if len(rows) == len(to) {
		copy(to, from)
		return
	}
	from = from[:len(rows)]
	for i, r := range rows {
		to[r] = from[i]
	}
}

// scatterText copies the bytes in one piece where the texts lie close together, as those of a constant do.
func (v *vec) scatterText(src *vec, rows []int32) {
	from, to := src.from[:len(rows)], src.to[:len(rows)]
	lo, hi, size := from[0], to[0], 0
	for i := range from {
		lo, hi, size = min(lo, from[i]), max(hi, to[i]), size+int(to[i]-from[i])
	}
	if int(hi-lo) > 4*size {
		for i, r := range rows {
			v.from[r] = int32(len(v.data))
			v.data = append(v.data, src.text(i)...)
			v.to[r] = int32(len(v.data))
		}
		return
	}
	shift := int32(len(v.data)) - lo
	v.data = append(v.data, src.data[lo:hi]...)
	for i, r := range rows {
		v.from[r], v.to[r] = from[i]+shift, to[i]+shift
	}
}
