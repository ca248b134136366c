package column

import "slices"

// NullIn names the first column of v, or below it, that is null where it may not be;
// "" without. present tells which rows are there at all; nil means all.
func (v *Vector) NullIn(name string, nullable bool, present []bool) string {
	if nullable && v.Type.Primitive() || v.Valid == nil && v.Type.Primitive() {
		return ""
	}
	here := make([]bool, v.Len)
	for i := range here {
		here[i] = present == nil || present[i]
		if v.Null(i) {
			if here[i] && !nullable {
				return name
			}
			here[i] = false
		}
	}
	switch v.Type.Kind {
	case KindStruct:
		for i, c := range v.Children {
			f := &v.Type.Fields[i]
			if bad := c.NullIn(name+"."+f.Name, f.Nullable, here); bad != "" {
				return bad
			}
		}
	case KindList, KindMap:
		elems := make([]bool, v.Children[0].Len)
		for i := range here {
			for k := v.Offsets[i]; here[i] && k < v.Offsets[i+1]; k++ {
				elems[k] = true
			}
		}
		if v.Type.Kind == KindMap {
			if bad := v.Children[0].NullIn(name+".key", false, elems); bad != "" {
				return bad
			}
		}
		return v.Children[len(v.Children)-1].NullIn(name+".element", v.Type.ContainsNull, elems)
	}
	return ""
}

// Bytes returns roughly the memory that the rows of a batch take.
func (b *Batch) Bytes() int64 {
	n := int64(0)
	for _, c := range b.Columns {
		n += c.bytes()
	}
	return n
}

func (v *Vector) bytes() int64 {
	n := int64(len(v.Valid) + len(v.Bools) + 4*len(v.Ints) + 8*len(v.Longs) + 4*len(v.Floats) + 8*len(v.Doubles) + 16*len(v.Decimals) + 4*len(v.Offsets) + len(v.Data))
	for _, c := range v.Children {
		n += c.bytes()
	}
	return n
}

// AppendRun adds rows [lo, hi) of src, a vector without nulls of the same
// primitive type.
func (v *Vector) AppendRun(src *Vector, lo, hi int) {
	switch v.Type.Kind {
	case KindBoolean:
		v.Bools = append(v.Bools, src.Bools[lo:hi]...)
	case KindByte, KindShort, KindInteger, KindDate:
		v.Ints = append(v.Ints, src.Ints[lo:hi]...)
	case KindLong, KindTimestamp, KindTimestampNTZ:
		v.Longs = append(v.Longs, src.Longs[lo:hi]...)
	case KindFloat:
		v.Floats = append(v.Floats, src.Floats[lo:hi]...)
	case KindDouble:
		v.Doubles = append(v.Doubles, src.Doubles[lo:hi]...)
	case KindDecimal:
		v.Decimals = append(v.Decimals, src.Decimals[lo:hi]...)
	default:
		shift := int32(len(v.Data)) - src.Offsets[lo]
		v.Data = append(v.Data, src.Data[src.Offsets[lo]:src.Offsets[hi]]...)
		for _, o := range src.Offsets[lo+1 : hi+1] {
			v.Offsets = append(v.Offsets, o+shift)
		}
	}
	v.pushRun(hi - lo)
}

func (v *Vector) pushRun(n int) {
	v.Len += n
	if v.Valid != nil {
		for range n {
			v.Valid = append(v.Valid, true)
		}
	}
}

// AppendIndexed adds src's rows idx; src has no nulls.
func (v *Vector) AppendIndexed(src *Vector, idx []int32) {
	switch v.Type.Kind {
	case KindBoolean:
		v.Bools = appendIndexed(v.Bools, src.Bools, idx)
	case KindByte, KindShort, KindInteger, KindDate:
		v.Ints = appendIndexed(v.Ints, src.Ints, idx)
	case KindLong, KindTimestamp, KindTimestampNTZ:
		v.Longs = appendIndexed(v.Longs, src.Longs, idx)
	case KindFloat:
		v.Floats = appendIndexed(v.Floats, src.Floats, idx)
	case KindDouble:
		v.Doubles = appendIndexed(v.Doubles, src.Doubles, idx)
	case KindDecimal:
		v.Decimals = appendIndexed(v.Decimals, src.Decimals, idx)
	default:
		size := len(v.Data)
		for _, i := range idx {
			size += int(src.Offsets[i+1] - src.Offsets[i])
		}
		if cap(v.Data) < size {
			grown := make([]byte, len(v.Data), max(size, len(v.Data)+len(v.Data)/2))
			copy(grown, v.Data)
			v.Data = grown
		}
		data, offsets := v.Data, slices.Grow(v.Offsets, len(idx))
		for _, i := range idx {
			data = append(data, src.Data[src.Offsets[i]:src.Offsets[i+1]]...)
			offsets = append(offsets, int32(len(data)))
		}
		v.Data, v.Offsets = data, offsets
	}
	v.pushRun(len(idx))
}

func appendIndexed[T any](to, from []T, idx []int32) []T {
	to = slices.Grow(to, len(idx))
	for _, i := range idx {
		to = append(to, from[i])
	}
	return to
}

// AppendNulls adds n null rows.
func (v *Vector) AppendNulls(n int) {
	if n <= 0 {
		return
	}
	if v.Valid == nil {
		v.Valid = make([]bool, v.Len, v.Len+n)
		for i := range v.Valid {
			v.Valid[i] = true
		}
	}
	v.Valid = append(v.Valid, make([]bool, n)...)
	v.Len += n
	switch v.Type.Kind {
	case KindBoolean:
		v.Bools = append(v.Bools, make([]bool, n)...)
	case KindByte, KindShort, KindInteger, KindDate:
		v.Ints = append(v.Ints, make([]int32, n)...)
	case KindLong, KindTimestamp, KindTimestampNTZ:
		v.Longs = append(v.Longs, make([]int64, n)...)
	case KindFloat:
		v.Floats = append(v.Floats, make([]float32, n)...)
	case KindDouble:
		v.Doubles = append(v.Doubles, make([]float64, n)...)
	case KindDecimal:
		v.Decimals = append(v.Decimals, make([]Decimal, n)...)
	case KindString, KindBinary, KindList, KindMap:
		last := v.Offsets[len(v.Offsets)-1]
		v.Offsets = slices.Grow(v.Offsets, n)
		for range n {
			v.Offsets = append(v.Offsets, last)
		}
	case KindStruct:
		for i, c := range v.Children {
			if v.Type.Fields[i].Nullable {
				c.AppendNulls(n)
				continue
			}
			for range n {
				c.appendZero()
			}
		}
	}
}

// Mark notes the validity of the row that was just counted.
func (v *Vector) Mark(ok bool) {
	if v.Valid == nil {
		if ok {
			return
		}
		v.Valid = make([]bool, v.Len-1, v.Len+64)
		for i := range v.Valid {
			v.Valid[i] = true
		}
	}
	v.Valid = append(v.Valid, ok)
}

// Reserve makes room for n more rows of a primitive type.
func (v *Vector) Reserve(n int) {
	switch v.Type.Kind {
	case KindBoolean:
		v.Bools = make([]bool, 0, n)
	case KindByte, KindShort, KindInteger, KindDate:
		v.Ints = make([]int32, 0, n)
	case KindLong, KindTimestamp, KindTimestampNTZ:
		v.Longs = make([]int64, 0, n)
	case KindFloat:
		v.Floats = make([]float32, 0, n)
	case KindDouble:
		v.Doubles = make([]float64, 0, n)
	case KindDecimal:
		v.Decimals = make([]Decimal, 0, n)
	default:
		v.Offsets = append(make([]int32, 0, n+1), 0)
		v.Data = make([]byte, 0, 8*n)
	}
}

// Project returns the named columns of b; those that it lacks are nil.
func (b *Batch) Project(s *Schema) *Batch {
	out := &Batch{Schema: s, Len: b.Len}
	for _, f := range s.Fields {
		out.Columns = append(out.Columns, b.Column(f.Name))
	}
	return out
}

// AllRows returns the numbers 0 to n-1.
func AllRows(n int) []int32 {
	rows := make([]int32, n)
	for i := range rows {
		rows[i] = int32(i)
	}
	return rows
}
