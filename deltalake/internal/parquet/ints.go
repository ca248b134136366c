package parquet

import (
	"encoding/binary"
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
)

// intPage holds the 32- or 64-bit integers of a data page.
type intPage struct {
	col  *Column
	size int     // bytes of one in src
	src  []byte  // plain
	wide []int64 // set by delta encoding instead
}

func newIntPage(c *Column, enc int, src []byte, n int) (p intPage, err error) {
	p = intPage{col: c, size: 4, src: src}
	if c.typ == pqInt64 {
		p.size = 8
	}
	switch enc {
	case encPlain:
		if len(src) < p.size*n {
			return p, fmt.Errorf("%w: column %q", errPage, c.Name)
		}
	case encSplit:
		p.src, err = unsplit(src, n, p.size)
	case encDelta:
		if p.wide, _, err = deltaInts(src, n); err != nil || len(p.wide) != n {
			return p, fmt.Errorf("%w: column %q", errPage, c.Name)
		}
	default:
		return p, encodingError(c.Name, enc)
	}
	return p, err
}

// at returns the integer at i; unsigned ones of 64 bits may be negative.
func (p *intPage) at(i int) int64 {
	var x int64
	switch {
	case p.wide != nil:
		x = p.wide[i]
	case p.size == 4:
		x = int64(binary.LittleEndian.Uint32(p.src[4*i:]))
	default:
		x = int64(binary.LittleEndian.Uint64(p.src[8*i:]))
	}
	switch {
	case p.size == 4 && p.col.unsigned:
		x = int64(uint32(x))
	case p.size == 4:
		x = int64(int32(x))
	}
	if p.col.as == asDate {
		x = p.col.old.days(x)
	}
	return x
}

func (p *intPage) misfit(x int64, t *column.Type) error {
	if p.col.unsigned && x < 0 {
		return fmt.Errorf("deltalake: column %q holds %d, which does not fit %s", p.col.Name, uint64(x), t)
	}
	return fmt.Errorf("deltalake: column %q holds %d, which does not fit %s", p.col.Name, x, t)
}

// decodeInts reads 32- and 64-bit integers and converts them to v's type.
func decodeInts(v *column.Vector, c *Column, enc int, src []byte, n int) error {
	p, err := newIntPage(c, enc, src, n)
	if err != nil {
		return err
	}
	switch v.Type.Kind {
	case column.KindByte, column.KindShort, column.KindInteger, column.KindDate:
		v.Ints = make([]int32, n)
		return p.ints(v)
	case column.KindLong:
		v.Longs = make([]int64, n)
		if p.wide == nil && p.size == 8 && !c.unsigned {
			for i := range v.Longs {
				v.Longs[i] = int64(binary.LittleEndian.Uint64(p.src[8*i:]))
			}
			return nil
		}
		for i := range v.Longs {
			if v.Longs[i] = p.at(i); c.unsigned && v.Longs[i] < 0 {
				return p.misfit(v.Longs[i], v.Type)
			}
		}
	case column.KindTimestamp, column.KindTimestampNTZ:
		v.Longs = make([]int64, n)
		return p.times(v)
	case column.KindDouble:
		v.Doubles = make([]float64, n)
		for i := range v.Doubles {
			v.Doubles[i] = float64(p.at(i))
		}
	case column.KindDecimal:
		v.Decimals = make([]column.Decimal, n)
		if p.wide == nil && p.size == 8 && !c.unsigned && c.scale == v.Type.Scale && !c.widerThan(v.Type) {
			for i := range v.Decimals {
				v.Decimals[i] = column.DecimalFromInt64(int64(binary.LittleEndian.Uint64(p.src[8*i:])))
			}
			return nil
		}
		for i := range v.Decimals {
			d := column.DecimalFromInt64(p.at(i))
			if c.unsigned {
				d.Hi = 0
			}
			if v.Decimals[i], err = toDecimal(d, c, v.Type); err != nil {
				return err
			}
		}
	default:
		return fmt.Errorf("%w: column %q", errPage, c.Name)
	}
	return nil
}

// ints fills a vector of at most 32 bits.
func (p *intPage) ints(v *column.Vector) error {
	if p.wide == nil && p.size == 4 && !p.col.unsigned && p.col.old == nil {
		for i := range v.Ints {
			v.Ints[i] = int32(binary.LittleEndian.Uint32(p.src[4*i:]))
		}
	} else {
		for i := range v.Ints {
			x := p.at(i)
			if v.Ints[i] = int32(x); x != int64(int32(x)) {
				return p.misfit(x, v.Type)
			}
		}
	}
	if shift := map[column.Kind]int{column.KindByte: 24, column.KindShort: 16}[v.Type.Kind]; shift > 0 {
		for _, x := range v.Ints {
			if x<<shift>>shift != x {
				return p.misfit(int64(x), v.Type)
			}
		}
	}
	return nil
}

func (p *intPage) times(v *column.Vector) (err error) {
	for i := range v.Longs {
		x := p.at(i)
		switch {
		case p.size == 4: // a date that became a timestamp
			x *= microsPerDay
		case p.col.unit == unitMillis:
			x *= 1000
		case p.col.unit == unitNanos:
			x = column.FloorDiv(x, 1000)
		}
		if p.size == 8 && p.col.old != nil {
			if x, err = p.col.old.Micros(x); err != nil {
				return err
			}
		}
		v.Longs[i] = x
	}
	return nil
}
