package parquet

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"unsafe"

	"github.com/parquet-go/parquet-go/encoding"
	"github.com/parquet-go/parquet-go/encoding/bytestreamsplit"
	"github.com/parquet-go/parquet-go/encoding/plain"
	"github.com/parquet-go/parquet-go/encoding/rle"

	"github.com/weirstream/weir/deltalake/column"
)

// This file turns the values of a page into a column vector. parquet-go decodes them by their physical type, and the
// code here converts that to the type in the table's schema. A vector never shares memory with the page.

// decodeValues decodes n values that are not null into a vector of type t.
func decodeValues(c *Column, t *column.Type, enc int, src []byte, n int) (*column.Vector, error) {
	v := column.NewVector(t)
	v.Len = n
	var err error
	switch c.typ {
	case pqBoolean:
		err = decodeBools(v, enc, src, n)
	case pqInt32, pqInt64:
		err = decodeInts(v, c, enc, src, n)
	case pqInt96:
		if enc != encPlain || len(src) < 12*n {
			return nil, damagedColumn(c)
		}
		v.Longs = make([]int64, n)
		for i := range n {
			nanos := int64(binary.LittleEndian.Uint64(src[12*i:]))
			day := int64(binary.LittleEndian.Uint32(src[12*i+8:]))
			if v.Longs[i], err = c.old.Micros((day-julianToUnix)*microsPerDay + column.FloorDiv(nanos, 1000)); err != nil {
				return nil, err
			}
		}
	case pqFloat, pqDouble:
		err = decodeFloats(v, c, enc, src, n)
	case pqBytes, pqFixed:
		err = decodeByteArrays(v, c, enc, src, n)
	default:
		err = fmt.Errorf("%w: column %q has physical type %d", errPage, c.Name, c.typ)
	}
	if err != nil {
		return nil, err
	}
	return v, nil
}

func damagedColumn(c *Column) error { return fmt.Errorf("%w: column %q", errPage, c.Name) }

func encodingError(c string, enc int) error {
	return &column.UnsupportedError{Op: "read", Feature: fmt.Sprintf("Parquet encoding %d of column %q", enc, c)}
}

func decodeBools(v *column.Vector, enc int, src []byte, n int) error {
	v.Bools = make([]bool, n)
	switch enc {
	case encPlain:
		if len(src) < (n+7)/8 {
			return errPage
		}
		for i := range n {
			v.Bools[i] = src[i/8]>>(i%8)&1 == 1
		}
	case encRLE:
		if len(src) < 4 {
			return errPage
		}
		bits, err := decodeRuns((*rle.Encoding).DecodeLevels, nil, src[4:], 1, n)
		if err != nil {
			return err
		}
		for i, b := range bits {
			v.Bools[i] = b == 1
		}
	default:
		return encodingError("of booleans", enc)
	}
	return nil
}

// widerThan reports whether the file may hold more digits than a decimal type.
func (c *Column) widerThan(t *column.Type) bool {
	return c.precision == 0 || c.precision-c.scale > t.Precision-t.Scale
}

func toDecimal(d column.Decimal, c *Column, t *column.Type) (column.Decimal, error) {
	wide := c.widerThan(t)
	if c.scale == t.Scale && !wide {
		return d, nil
	}
	d, ok := d.Rescale(c.scale, t.Scale)
	if !ok || wide && !d.Fits(t.Precision) {
		return d, fmt.Errorf("deltalake: column %q holds a value that does not fit %s", c.Name, t)
	}
	return d, nil
}

// fixedSizeEncodings are those that take the same number of bytes for each value.
var fixedSizeEncodings = map[int]encoding.Encoding{
	encPlain: new(plain.Encoding),
	encSplit: new(bytestreamsplit.Encoding),
}

// decodeNumbers decodes n numbers in one of the fixedSizeEncodings. Any bytes after them are padding.
func decodeNumbers[T any](
	c *Column, enc int, src []byte, n int, decode func(encoding.Encoding, []T, []byte) ([]T, error),
) ([]T, error) {
	e, size := fixedSizeEncodings[enc], n*c.numberBytes()
	switch {
	case e == nil:
		return nil, encodingError(c.Name, enc)
	case len(src) < size:
		return nil, damagedColumn(c)
	}
	return decode(e, nil, src[:size])
}

func decodeFloats(v *column.Vector, c *Column, enc int, src []byte, n int) (err error) {
	if c.typ == pqDouble {
		v.Doubles, err = decodeNumbers(c, enc, src, n, encoding.Encoding.DecodeDouble)
		return err
	}
	floats, err := decodeNumbers(c, enc, src, n, encoding.Encoding.DecodeFloat)
	if v.Type.Kind == column.KindFloat {
		v.Floats = floats
		return err
	}
	v.Doubles = make([]float64, len(floats))
	for i, x := range floats {
		v.Doubles[i] = float64(x)
	}
	return err
}

// decodeBytes returns n byte arrays, one after another, and the n+1 offsets of their starts and their end.
func decodeBytes(c *Column, enc int, src []byte, n int) (data []byte, offsets []uint32, err error) {
	switch e := fixedSizeEncodings[enc]; {
	case enc == encPlain && c.typ == pqBytes:
		data, offsets, err = e.DecodeByteArray(make([]byte, 0, len(src)), src, make([]uint32, 0, min(n, len(src)/4)+1))
		if err != nil { // the values may be complete, and followed by padding that is not a value
			offsets, err = append(offsets, uint32(len(data))), nil
		}
	case enc == encDeltaLength && c.typ == pqBytes:
		data, offsets, err = decodeDeltaLengths(src, n)
	case enc == encDeltaBytes:
		data, offsets, err = decodeDeltaStrings(src, n)
	case e == nil || c.typ != pqFixed:
		return nil, nil, encodingError(c.Name, enc)
	case c.width > 0 && n <= len(src)/c.width:
		if enc == encPlain { // parquet-go refuses values of more than 32 KiB
			data = bytes.Clone(src[:n*c.width])
		} else {
			data, err = e.DecodeFixedLenByteArray(nil, src[:n*c.width], c.width)
		}
		offsets = make([]uint32, n+1)
		for i := range offsets {
			offsets[i] = uint32(i * c.width)
		}
	}
	if err != nil || len(offsets) <= n {
		return nil, nil, damagedColumn(c)
	}
	return data[:offsets[n]], offsets[:n+1], nil
}

func decodeByteArrays(v *column.Vector, c *Column, enc int, src []byte, n int) error {
	data, offsets, err := decodeBytes(c, enc, src, n)
	if err != nil {
		return err
	}
	if c.half() && (v.Type.Kind == column.KindFloat || v.Type.Kind == column.KindDouble) {
		for i := range n {
			x := float32OfHalf(binary.LittleEndian.Uint16(data[offsets[i]:offsets[i+1]]))
			if v.Type.Kind == column.KindFloat {
				v.Floats = append(v.Floats, x)
			} else {
				v.Doubles = append(v.Doubles, float64(x))
			}
		}
		return nil
	}
	if v.Type.Kind != column.KindDecimal {
		// The offsets are at most maxPageBytes, so they mean the same as signed numbers.
		v.Data, v.Offsets = data, unsafe.Slice((*int32)(unsafe.Pointer(&offsets[0])), len(offsets))
		return nil
	}
	v.Decimals = make([]column.Decimal, n)
	for i := range v.Decimals {
		d, ok := column.DecimalFromBytes(data[offsets[i]:offsets[i+1]])
		if !ok {
			return fmt.Errorf("deltalake: column %q holds a decimal of more than 128 bits", c.Name)
		}
		if v.Decimals[i], err = toDecimal(d, c, v.Type); err != nil {
			return err
		}
	}
	return nil
}

// float32OfHalf widens a float of 16 bits.
func float32OfHalf(h uint16) float32 {
	sign, exp, frac := uint32(h>>15)<<31, uint32(h>>10&31), uint32(h&1023)
	switch exp {
	case 0: // zero, and numbers too small for a leading one
		x := math.Ldexp(float64(frac), -24)
		return math.Float32frombits(sign | math.Float32bits(float32(x)))
	case 31: // infinite, or not a number
		return math.Float32frombits(sign | 255<<23 | frac<<13)
	}
	return math.Float32frombits(sign | (exp+112)<<23 | frac<<13)
}
