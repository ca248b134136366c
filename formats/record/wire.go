package record

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

// AppendRows appends the rows, by columns, with the schema before them.
func AppendRows(dst []byte, rows []Row) ([]byte, error) {
	if len(rows) == 0 {
		return dst, nil
	}
	// The rows' own columns stay nil here. They are written from their batches, which saves a copy.
	own := rows[0].Batch
	b := &column.Batch{Schema: own.Schema, Len: len(rows), Columns: make([]*column.Vector, len(own.Columns))}
	b = withChanges(withOrigins(b, rows), rows)
	schema, err := schemaText(b.Schema)
	if err != nil {
		return nil, err
	}
	schema = withEnvelopes(schema, rows)
	dst = append(binary.AppendUvarint(dst, uint64(len(schema))), schema...)
	var runs []Run
	at := make([]int32, 0, len(rows))
	for from, run := range Runs(rows) {
		at = append(at, run.At...)
		runs = append(runs, Run{run.Batch, at[from:]})
	}
	for c, v := range b.Columns {
		if v == nil {
			dst = appendColumn(dst, runs, c, len(rows))
		} else {
			dst = appendVector(dst, v)
		}
	}
	return dst, nil
}

// appendColumn is appendVector for column c of the n rows in some runs. It gathers all but the most common columns.
func appendColumn(dst []byte, runs []Run, c, n int) []byte {
	first := runs[0].Batch.Columns[c]
	longs, texts := len(first.Longs) > 0, first.Offsets != nil && first.Children == nil
	if !longs && !texts || slices.ContainsFunc(runs, func(r Run) bool { return r.Batch.Columns[c].Valid != nil }) {
		all := column.NewVector(first.Type)
		for _, run := range runs {
			all.Gather(run.Batch.Columns[c], run.At)
		}
		return appendVector(dst, all)
	}
	dst = append(binary.AppendUvarint(dst, uint64(n)), 0)
	size := 0
	for _, run := range runs {
		v := run.Batch.Columns[c]
		for _, i := range run.At {
			if longs {
				dst = binary.LittleEndian.AppendUint64(dst, uint64(v.Longs[i]))
			} else {
				length := v.Offsets[i+1] - v.Offsets[i]
				dst, size = binary.AppendUvarint(dst, uint64(length)), size+int(length)
			}
		}
	}
	dst = slices.Grow(dst, size)
	for k := 0; texts && k < len(runs); k++ {
		v := runs[k].Batch.Columns[c]
		for _, i := range runs[k].At {
			dst = append(dst, v.Data[v.Offsets[i]:v.Offsets[i+1]]...)
		}
	}
	return dst
}

func appendVector(dst []byte, v *column.Vector) []byte {
	dst = binary.AppendUvarint(dst, uint64(v.Len))
	if v.Valid == nil {
		dst = append(dst, 0)
	} else {
		dst = append(dst, 1)
		for _, ok := range v.Valid {
			dst = append(dst, bit(ok))
		}
	}
	for _, x := range v.Bools {
		dst = append(dst, bit(x))
	}
	for _, x := range v.Ints {
		dst = binary.LittleEndian.AppendUint32(dst, uint32(x))
	}
	for _, x := range v.Longs {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(x))
	}
	for _, x := range v.Floats {
		dst = binary.LittleEndian.AppendUint32(dst, math.Float32bits(x))
	}
	for _, x := range v.Doubles {
		dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(x))
	}
	for _, x := range v.Decimals {
		dst = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, uint64(x.Hi)), x.Lo)
	}
	if v.Offsets != nil {
		for i := range v.Len {
			dst = binary.AppendUvarint(dst, uint64(v.Offsets[i+1]-v.Offsets[i]))
		}
		dst = append(dst, v.Data[at(v.Data, v.Offsets[0]):at(v.Data, v.Offsets[v.Len])]...)
	}
	for _, c := range v.Children {
		if v.Offsets != nil {
			c = c.Slice(int(v.Offsets[0]), int(v.Offsets[v.Len]))
		}
		dst = appendVector(dst, c)
	}
	return dst
}

func at(data []byte, i int32) int { return min(len(data), int(i)) }

func bit(b bool) byte {
	if b {
		return 1
	}
	return 0
}

var errShort = errors.New("record: the rows end too early")

// ReadRows reads n rows that AppendRows wrote. They do not share the memory of src.
func ReadRows(src []byte, n int) ([]Row, error) {
	if n == 0 && len(src) == 0 {
		return nil, nil
	}
	r := reader{src: src}
	schema := new(column.Schema)
	text, envelopes := cutEnvelopes(r.take(r.length()))
	if r.err == nil {
		schema, r.err = knownSchema(text)
	}
	b := column.NewBatch(schema)
	b.Len = n
	for i := range b.Columns {
		r.vector(b.Columns[i], n)
	}
	if r.err == nil && len(r.src) > 0 {
		r.err = fmt.Errorf("record: %d bytes follow the rows", len(r.src))
	}
	if r.err != nil {
		return nil, r.err
	}
	rows, err := takeChanges(b)
	if err != nil {
		return nil, err
	}
	return rows, setEnvelopes(rows, envelopes)
}

type reader struct {
	src []byte
	err error
}

func (r *reader) length() int {
	x, n := binary.Uvarint(r.src)
	if n <= 0 || x > math.MaxInt32 {
		r.err = errShort
		return 0
	}
	r.src = r.src[n:]
	return int(x)
}

func (r *reader) take(n int) []byte {
	if r.err != nil || n < 0 || n > len(r.src) {
		r.err = errShort
		return nil
	}
	b := r.src[:n]
	r.src = r.src[n:]
	return b
}

func (r *reader) bools(n int) []bool {
	b := r.take(n)
	out := make([]bool, len(b))
	for i, x := range b {
		out[i] = x != 0
	}
	return out
}

// vector fills v with n rows; -1: as many as it says.
func (r *reader) vector(v *column.Vector, n int) {
	have := r.length()
	if r.err == nil && (n >= 0 && have != n || have > 0 && len(r.src) == 0) {
		r.err = errShort
	}
	if some := r.take(1); r.err == nil && some[0] != 0 {
		v.Valid = r.bools(have)
	}
	if r.err != nil {
		return
	}
	v.Len = have
	words := func(size int) []byte {
		b := r.take(size * have)
		if b != nil { // or else have may be any number
			v.Reserve(have)
		}
		return b
	}
	switch v.Type.Kind {
	case column.KindBoolean:
		v.Bools = r.bools(have)
	case column.KindByte, column.KindShort, column.KindInteger, column.KindDate:
		for b := words(4); len(b) > 0; b = b[4:] {
			v.Ints = append(v.Ints, int32(binary.LittleEndian.Uint32(b)))
		}
	case column.KindLong, column.KindTimestamp, column.KindTimestampNTZ:
		for b := words(8); len(b) > 0; b = b[8:] {
			v.Longs = append(v.Longs, int64(binary.LittleEndian.Uint64(b)))
		}
	case column.KindFloat:
		for b := words(4); len(b) > 0; b = b[4:] {
			v.Floats = append(v.Floats, math.Float32frombits(binary.LittleEndian.Uint32(b)))
		}
	case column.KindDouble:
		for b := words(8); len(b) > 0; b = b[8:] {
			v.Doubles = append(v.Doubles, math.Float64frombits(binary.LittleEndian.Uint64(b)))
		}
	case column.KindDecimal:
		for b := words(16); len(b) > 0; b = b[16:] {
			v.Decimals = append(v.Decimals, column.Decimal{Hi: int64(binary.LittleEndian.Uint64(b)), Lo: binary.LittleEndian.Uint64(b[8:])})
		}
	case column.KindStruct:
		for _, c := range v.Children {
			r.vector(c, have)
		}
	default:
		end := 0
		v.Offsets = slices.Grow(v.Offsets, min(have, len(r.src))) // each takes a byte at least
		for range have {
			if end += r.length(); r.err != nil || end > math.MaxInt32 {
				r.err = errShort
				return
			}
			v.Offsets = append(v.Offsets, int32(end))
		}
		if v.Children == nil {
			v.Data = append([]byte(nil), r.take(end)...)
			return
		}
		for _, c := range v.Children {
			r.vector(c, end)
		}
	}
}
