package parquet

import (
	"cmp"
	"fmt"

	"github.com/parquet-go/parquet-go/encoding"

	"github.com/weirstream/weir/deltalake/column"
)

// This file converts the 32- and 64-bit integers of a page to the type that the table gives their column.

// decodeInts decodes n integers into v.
func decodeInts(v *column.Vector, c *Column, enc int, src []byte, n int) error {
	switch {
	case enc == encDelta:
		values, err := decodeDeltas(src, n)
		if err != nil {
			return damagedColumn(c)
		}
		return convertInts(v, c, values)
	case c.typ == pqInt64:
		values, err := decodeNumbers(c, enc, src, n, encoding.Encoding.DecodeInt64)
		return cmp.Or(err, convertInts(v, c, values))
	}
	values, err := decodeNumbers(c, enc, src, n, encoding.Encoding.DecodeInt32)
	return cmp.Or(err, convertInts(v, c, values))
}

// widen returns the number that a stored integer stands for. An unsigned one of 64 bits may come out negative.
func (c *Column) widen(x int64) int64 {
	switch {
	case c.typ == pqInt32 && c.unsigned:
		x = int64(uint32(x))
	case c.typ == pqInt32:
		x = int64(int32(x))
	}
	if c.as == asDate {
		x = c.old.days(x)
	}
	return x
}

func (c *Column) misfit(x int64, t *column.Type) error {
	if c.unsigned && x < 0 {
		return fmt.Errorf("deltalake: column %q holds %d, which does not fit %s", c.Name, uint64(x), t)
	}
	return fmt.Errorf("deltalake: column %q holds %d, which does not fit %s", c.Name, x, t)
}

// convertInts fills v with the values. It takes over their memory if they need no conversion.
func convertInts[T int32 | int64](v *column.Vector, c *Column, values []T) (err error) {
	switch v.Type.Kind {
	case column.KindByte, column.KindShort, column.KindInteger, column.KindDate:
		return narrowInts(v, c, values)
	case column.KindLong:
		if longs, ok := any(values).([]int64); ok && c.typ == pqInt64 && !c.unsigned {
			v.Longs = longs
			return nil
		}
		v.Longs = make([]int64, len(values))
		for i, x := range values {
			v.Longs[i] = c.widen(int64(x))
			if c.unsigned && v.Longs[i] < 0 {
				return c.misfit(v.Longs[i], v.Type)
			}
		}
	case column.KindTimestamp, column.KindTimestampNTZ:
		return convertTimes(v, c, values)
	case column.KindDouble:
		v.Doubles = make([]float64, len(values))
		for i, x := range values {
			v.Doubles[i] = float64(c.widen(int64(x)))
		}
	case column.KindDecimal:
		v.Decimals = make([]column.Decimal, len(values))
		if c.typ == pqInt64 && !c.unsigned && c.scale == v.Type.Scale && !c.widerThan(v.Type) {
			for i, x := range values {
				v.Decimals[i] = column.DecimalFromInt64(int64(x))
			}
			return nil
		}
		for i, x := range values {
			d := column.DecimalFromInt64(c.widen(int64(x)))
			if c.unsigned {
				d.Hi = 0
			}
			if v.Decimals[i], err = toDecimal(d, c, v.Type); err != nil {
				return err
			}
		}
	default:
		return damagedColumn(c)
	}
	return nil
}

// narrowInts fills a vector of at most 32 bits.
func narrowInts[T int32 | int64](v *column.Vector, c *Column, values []T) error {
	if ints, ok := any(values).([]int32); ok && !c.unsigned && c.old == nil {
		v.Ints = ints
	} else {
		v.Ints = make([]int32, len(values))
		for i, stored := range values {
			x := c.widen(int64(stored))
			v.Ints[i] = int32(x)
			if x != int64(int32(x)) {
				return c.misfit(x, v.Type)
			}
		}
	}
	if shift := map[column.Kind]int{column.KindByte: 24, column.KindShort: 16}[v.Type.Kind]; shift > 0 {
		for _, x := range v.Ints {
			if x<<shift>>shift != x {
				return c.misfit(int64(x), v.Type)
			}
		}
	}
	return nil
}

func convertTimes[T int32 | int64](v *column.Vector, c *Column, values []T) (err error) {
	v.Longs = make([]int64, len(values))
	for i, stored := range values {
		x := c.widen(int64(stored))
		switch {
		case c.typ == pqInt32: // a date that became a timestamp
			x *= microsPerDay
		case c.unit == unitMillis:
			x *= 1000
		case c.unit == unitNanos:
			x = column.FloorDiv(x, 1000)
		}
		if c.typ == pqInt64 && c.old != nil {
			if x, err = c.old.Micros(x); err != nil {
				return err
			}
		}
		v.Longs[i] = x
	}
	return nil
}
