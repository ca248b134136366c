package column

import (
	"encoding/binary"
	"math"
	"slices"
	"strings"
)

// A Packed is one row as bytes: null bits, a fixed slot for each column, and a tail with the values of variable
// length. docs/internals/format/packed.md has the bytes. It does not know its columns; a Layout does.
//
// A Packed is immutable and comparable, and rows with the same values have the same bytes. It can be stored in keyed
// state and sent between processes like any string.
type Packed string

// Clone returns the row in memory of its own. Call it on a row that is kept for long.
func (p Packed) Clone() Packed { return Packed(strings.Clone(string(p))) }

// A Layout packs and unpacks the rows of a schema. It is safe for concurrent use.
type Layout struct {
	slots []packedSlot
	fixed int // bytes of the null bits and the slots
}

type packedSlot struct {
	kind     Kind
	at       int
	previous int // the slot of the last column before this one that is in the tail; 0: there is none
}

// NewLayout returns the layout of a schema's rows.
func NewLayout(s *Schema) *Layout {
	l := &Layout{fixed: (len(s.Fields) + 7) / 8}
	previous := 0
	for _, f := range s.Fields {
		l.slots = append(l.slots, packedSlot{f.Type.Kind, l.fixed, previous})
		width := fixedWidth(f.Type.Kind)
		if width == 0 {
			width, previous = 4, l.fixed
		}
		l.fixed += width
	}
	return l
}

// fixedWidth returns the bytes of a value, or 0 if they vary.
func fixedWidth(k Kind) int {
	switch k {
	case KindBoolean:
		return 1
	case KindByte, KindShort, KindInteger, KindDate, KindFloat:
		return 4
	case KindLong, KindTimestamp, KindTimestampNTZ, KindDouble:
		return 8
	case KindDecimal:
		return 16
	}
	return 0
}

// Append appends the packed form of row i of the columns.
func (l *Layout) Append(dst []byte, columns []*Vector, i int) []byte {
	start := len(dst)
	dst = append(dst, make([]byte, l.fixed)...)
	for c, slot := range l.slots {
		v, at := columns[c], start+slot.at
		null := v.Null(i)
		if null {
			dst[start+c/8] |= 1 << (c % 8)
		}
		switch slot.kind {
		case KindLong, KindTimestamp, KindTimestampNTZ:
			if !null {
				binary.LittleEndian.PutUint64(dst[at:], uint64(v.Longs[i]))
			}
			continue
		case KindString, KindBinary:
			if !null {
				dst = append(dst, v.Bytes(i)...)
			}
		case KindStruct, KindList, KindMap:
			if !null {
				dst = v.appendPacked(dst, i)
			}
		default:
			if !null {
				v.appendPacked(dst[at:at], i)
			}
			continue
		}
		binary.LittleEndian.PutUint32(dst[at:], uint32(len(dst)-start))
	}
	return dst
}

// appendPacked appends a value that is not null.
func (v *Vector) appendPacked(dst []byte, i int) []byte {
	switch v.Type.Kind {
	case KindBoolean:
		return append(dst, boolByte(v.Bools[i]))
	case KindByte, KindShort, KindInteger, KindDate:
		return binary.LittleEndian.AppendUint32(dst, uint32(v.Ints[i]))
	case KindLong, KindTimestamp, KindTimestampNTZ:
		return binary.LittleEndian.AppendUint64(dst, uint64(v.Longs[i]))
	case KindFloat:
		return binary.LittleEndian.AppendUint32(dst, math.Float32bits(v.Floats[i]))
	case KindDouble:
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(v.Doubles[i]))
	case KindDecimal:
		return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, v.Decimals[i].Lo), uint64(v.Decimals[i].Hi))
	case KindString, KindBinary:
		return append(binary.LittleEndian.AppendUint32(dst, uint32(len(v.Bytes(i)))), v.Bytes(i)...)
	}
	from, to := i, i+1
	if v.Type.Kind != KindStruct {
		from, to = int(v.Offsets[i]), int(v.Offsets[i+1])
		dst = binary.LittleEndian.AppendUint32(dst, uint32(to-from))
	}
	for k := from; k < to; k++ {
		for _, c := range v.Children {
			if c.Null(k) {
				dst = append(dst, 0)
			} else {
				dst = c.appendPacked(append(dst, 1), k)
			}
		}
	}
	return dst
}

// packedBlock is about how many bytes of rows share an allocation. A row that is kept holds no more than that.
const packedBlock = 4 << 10

// A Packer collects rows, or other short strings, in shared blocks of memory. The zero Packer is ready for use.
type Packer struct{ block strings.Builder }

// Keep returns a copy of b.
func (p *Packer) Keep(b []byte) string {
	if p.block.Cap()-p.block.Len() < len(b) {
		p.block.Reset()
		p.block.Grow(max(len(b), packedBlock))
	}
	start := p.block.Len()
	p.block.Write(b)
	return p.block.String()[start:]
}

// Pack appends the rows of a batch to dst. It allocates once for each 4 KiB of rows.
func (l *Layout) Pack(dst []Packed, b *Batch) []Packed {
	var blocks Packer
	var row []byte
	for i := range b.Len {
		row = l.Append(row[:0], b.Columns, i)
		dst = append(dst, Packed(blocks.Keep(row)))
	}
	return dst
}

// Unpack adds rows to the columns, which have the layout's types. It skips columns that are nil.
func (l *Layout) Unpack(columns []*Vector, rows ...Packed) error {
	nulls := false
	for _, row := range rows {
		if len(row) < l.fixed {
			return ErrDamaged
		}
		for i := 0; i*8 < len(l.slots); i++ {
			nulls = nulls || row[i] != 0
		}
	}
	var r reader
	for c, slot := range l.slots {
		switch v := columns[c]; {
		case v == nil:
		case !v.Type.Primitive():
			for _, row := range rows {
				if row.null(c) {
					v.AppendNull()
				} else {
					r.rest = r.tail(l, slot, row)
					r.packed(v)
				}
			}
		default:
			r.slots(v, l, slot, rows)
			v.pushRun(len(rows))
			for i := 0; nulls && i < len(rows); i++ {
				if rows[i].null(c) {
					v.setNull(v.Len - len(rows) + i)
				}
			}
		}
	}
	return r.err
}

func (p Packed) null(column int) bool { return p[column/8]&(1<<(column%8)) != 0 }

func (p Packed) uint32(at int) uint32 { return binary.LittleEndian.Uint32([]byte(p[at : at+4])) }

func (p Packed) uint64(at int) uint64 { return binary.LittleEndian.Uint64([]byte(p[at : at+8])) }

// slots appends the values of a primitive column, which are zero or empty for nulls, and does not count them.
func (r *reader) slots(v *Vector, l *Layout, slot packedSlot, rows []Packed) {
	at := slot.at
	switch slot.kind {
	case KindBoolean:
		v.Bools = appendEach(v.Bools, rows, func(p Packed) bool { return p[at] != 0 })
	case KindByte, KindShort, KindInteger, KindDate:
		v.Ints = appendEach(v.Ints, rows, func(p Packed) int32 { return int32(p.uint32(at)) })
	case KindLong, KindTimestamp, KindTimestampNTZ:
		v.Longs = appendEach(v.Longs, rows, func(p Packed) int64 { return int64(p.uint64(at)) })
	case KindFloat:
		v.Floats = appendEach(v.Floats, rows, func(p Packed) float32 { return math.Float32frombits(p.uint32(at)) })
	case KindDouble:
		v.Doubles = appendEach(v.Doubles, rows, func(p Packed) float64 { return math.Float64frombits(p.uint64(at)) })
	case KindDecimal:
		v.Decimals = appendEach(v.Decimals, rows, func(p Packed) Decimal { return Decimal{int64(p.uint64(at + 8)), p.uint64(at)} })
	default:
		size := 0
		for _, row := range rows {
			size += len(r.tail(l, slot, row))
		}
		data, offsets := slices.Grow(v.Data, size), slices.Grow(v.Offsets, len(rows))
		for _, row := range rows {
			data = append(data, r.tail(l, slot, row)...)
			offsets = append(offsets, int32(len(data)))
		}
		v.Data, v.Offsets = data, offsets
	}
}

func appendEach[T any](to []T, rows []Packed, value func(Packed) T) []T {
	to = slices.Grow(to, len(rows))
	for _, row := range rows {
		to = append(to, value(row))
	}
	return to
}

// tail returns the bytes of a column of variable length.
func (r *reader) tail(l *Layout, slot packedSlot, row Packed) string {
	from, to := l.fixed, int(row.uint32(slot.at))
	if slot.previous > 0 {
		from = int(row.uint32(slot.previous))
	}
	if from < 0 || from > to || to > len(row) {
		r.err = ErrDamaged
		return ""
	}
	return string(row[from:to])
}

func (r *reader) uint32() uint32 {
	if s := r.take(4); s != "" {
		return binary.LittleEndian.Uint32([]byte(s))
	}
	return 0
}

func (r *reader) uint64() uint64 {
	if s := r.take(8); s != "" {
		return binary.LittleEndian.Uint64([]byte(s))
	}
	return 0
}

// packed reads what appendPacked wrote.
func (r *reader) packed(v *Vector) {
	switch v.Type.Kind {
	case KindBoolean:
		v.AppendBool(r.byte() != 0)
	case KindByte, KindShort, KindInteger, KindDate:
		v.AppendInt(int32(r.uint32()))
	case KindLong, KindTimestamp, KindTimestampNTZ:
		v.AppendLong(int64(r.uint64()))
	case KindFloat:
		v.AppendFloat(math.Float32frombits(r.uint32()))
	case KindDouble:
		v.AppendDouble(math.Float64frombits(r.uint64()))
	case KindDecimal:
		lo := r.uint64()
		v.AppendDecimal(Decimal{int64(r.uint64()), lo})
	case KindString, KindBinary:
		v.AppendString(r.take(int(r.uint32())))
	default:
		n := uint32(1)
		if v.Type.Kind != KindStruct {
			n = r.uint32()
		}
		for ; n > 0 && r.err == nil; n-- {
			for _, c := range v.Children {
				if r.byte() == 0 {
					c.AppendNull()
				} else {
					r.packed(c)
				}
			}
		}
		v.AppendElements()
	}
}
