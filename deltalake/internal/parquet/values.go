package parquet

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/weirstream/weir/deltalake/column"
)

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
			return nil, fmt.Errorf("%w: column %q", errPage, c.Name)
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
		bits, err := hybrid[uint8](nil, src[4:], 1, n)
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

func decodeFloats(v *column.Vector, c *Column, enc int, src []byte, n int) error {
	size := 4
	if c.typ == pqDouble {
		size = 8
	}
	switch enc {
	case encPlain:
	case encSplit:
		var err error
		if src, err = unsplit(src, n, size); err != nil {
			return err
		}
	default:
		return encodingError(c.Name, enc)
	}
	if len(src) < size*n {
		return fmt.Errorf("%w: column %q", errPage, c.Name)
	}
	switch {
	case v.Type.Kind == column.KindFloat:
		v.Floats = make([]float32, n)
		for i := range v.Floats {
			v.Floats[i] = math.Float32frombits(binary.LittleEndian.Uint32(src[4*i:]))
		}
	case size == 4:
		v.Doubles = make([]float64, n)
		for i := range v.Doubles {
			v.Doubles[i] = float64(math.Float32frombits(binary.LittleEndian.Uint32(src[4*i:])))
		}
	default:
		v.Doubles = make([]float64, n)
		for i := range v.Doubles {
			v.Doubles[i] = math.Float64frombits(binary.LittleEndian.Uint64(src[8*i:]))
		}
	}
	return nil
}

func decodeByteArrays(v *column.Vector, c *Column, enc int, src []byte, n int) error {
	var b byteValues
	var err error
	switch {
	case enc == encPlain && c.typ == pqBytes:
		b, err = plainBytes(src, n)
	case enc == encDeltaLength && c.typ == pqBytes:
		b, err = deltaLengthBytes(src, n)
	case enc == encDeltaBytes:
		b, err = deltaBytes(src, n)
	case (enc == encPlain || enc == encSplit) && c.typ == pqFixed:
		if c.width <= 0 || n > len(src)/c.width {
			return fmt.Errorf("%w: column %q", errPage, c.Name)
		}
		b.data = src[:n*c.width]
		if enc == encSplit {
			if b.data, err = unsplit(src, n, c.width); err != nil {
				return err
			}
		}
		b.offsets = make([]int32, n+1)
		for i := range b.offsets {
			b.offsets[i] = int32(i * c.width)
		}
	default:
		return encodingError(c.Name, enc)
	}
	if err != nil {
		return err
	}
	if len(b.offsets) != n+1 {
		return fmt.Errorf("%w: column %q", errPage, c.Name)
	}
	if c.half() && (v.Type.Kind == column.KindFloat || v.Type.Kind == column.KindDouble) {
		for i := range n {
			x := float32OfHalf(binary.LittleEndian.Uint16(b.data[b.offsets[i]:b.offsets[i+1]]))
			if v.Type.Kind == column.KindFloat {
				v.Floats = append(v.Floats, x)
			} else {
				v.Doubles = append(v.Doubles, float64(x))
			}
		}
		return nil
	}
	if v.Type.Kind != column.KindDecimal {
		v.Data, v.Offsets = b.data, b.offsets
		if c.typ == pqFixed {
			v.Data = append([]byte(nil), b.data...) // src is reused
		}
		return nil
	}
	v.Decimals = make([]column.Decimal, n)
	for i := range v.Decimals {
		d, ok := column.DecimalFromBytes(b.data[b.offsets[i]:b.offsets[i+1]])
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
