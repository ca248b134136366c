package functions

import (
	bin "encoding/binary"
	"math"
	"math/big"
	"math/bits"

	"github.com/cespare/xxhash/v2"

	"github.com/weirstream/weir/deltalake/column"
)

func (s set) sparkHashes() {
	for name, h := range map[string]hasher{"hash": sparkMurmur, "xxhash64": seededXXHash} {
		s.cells(name, "o+", func(out *column.Vector, a []cell) error { return putScalar(out, ofInt(h.all(a, 42))) })
	}
}

// A hasher hashes bytes. Spark takes the hash of each value as the seed for the next.
type hasher func(data []byte, seed int64) int64

func (h hasher) all(values []cell, seed int64) int64 {
	for _, c := range values {
		switch t := c.v.Type; {
		case c.null():
		case t.Primitive():
			seed = h(hashedBytes(c), seed)
		case t.Kind == column.KindList:
			seed = h.all(c.elements(), seed)
		default:
			for k := range t.Fields {
				seed = h.all([]cell{c.field(k)}, seed)
			}
		}
	}
	return seed
}

// hashedBytes returns the bytes that Spark hashes for a primitive value.
func hashedBytes(c cell) []byte {
	t := c.v.Type
	if isText(t) {
		return c.v.Bytes(c.i)
	}
	x := c.scalar()
	n := uint64(x.Int)
	if math.IsNaN(x.Real) {
		x.Real = math.Float64frombits(0x7ff8 << 48) // Java's
	}
	switch {
	case t.Kind == column.KindFloat && x.Real != 0:
		n = uint64(math.Float32bits(float32(x.Real)))
	case t.Kind == column.KindDouble && x.Real != 0:
		n = math.Float64bits(x.Real)
	case t.Kind == column.KindDecimal && t.Precision > 18: // the shortest two's complement
		magnitude := x.Decimal.Big()
		if magnitude.Sign() < 0 {
			magnitude = new(big.Int).Not(magnitude)
		}
		return column.AppendDecimal(nil, x.Decimal, magnitude.BitLen()/8+1)
	case t.Kind == column.KindDecimal:
		n = x.Decimal.Lo
	}
	if t.Kind <= column.KindInteger || t.Kind == column.KindFloat || t.Kind == column.KindDate || t.CountsMonths() {
		return bin.LittleEndian.AppendUint32(nil, uint32(n))
	}
	return bin.LittleEndian.AppendUint64(nil, n)
}

func seededXXHash(data []byte, seed int64) int64 {
	d := xxhash.NewWithSeed(uint64(seed))
	d.Write(data) //nolint:errcheck // it never fails
	return int64(d.Sum64())
}

// sparkMurmur is the 32-bit MurmurHash3, except that each trailing byte is a block of its own. No library has that.
func sparkMurmur(data []byte, seed int64) int64 {
	h := uint32(seed)
	for rest := data; len(rest) > 0; {
		block, size := uint32(int8(rest[0])), 1
		if len(rest) >= 4 {
			block, size = bin.LittleEndian.Uint32(rest), 4
		}
		h ^= bits.RotateLeft32(block*0xcc9e2d51, 15) * 0x1b873593
		h, rest = bits.RotateLeft32(h, 13)*5+0xe6546b64, rest[size:]
	}
	h ^= uint32(len(data))
	h = (h ^ h>>16) * 0x85ebca6b
	h = (h ^ h>>13) * 0xc2b2ae35
	return int64(int32(h ^ h>>16))
}
