package dialect

import (
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	bin "encoding/binary"
	"encoding/hex"
	"fmt"
	"hash"
	"hash/crc32"
	"math"
	"math/big"
	"math/bits"

	"github.com/cespare/xxhash/v2"

	"github.com/weirstream/weir/deltalake/column"
)

func hashFunctions() []*function {
	return []*function{{
		names: "md5", args: "data bytes", returns: text, nulls: nullIfAny,
		doc: "Returns the MD5 hash in hexadecimal.", example: "left(md5('a'), 8)",
		duck:   "md5({string})",
		kernel: digestKernel(md5.New),
	}, {
		names: "sha1 sha", args: "data bytes", returns: text, nulls: nullIfAny,
		doc: "Returns the SHA-1 hash in hexadecimal.", example: "left(sha1('a'), 8)",
		kernel: digestKernel(sha1.New),
	}, {
		names: "sha256", args: "data bytes", returns: text, nulls: nullIfAny,
		doc: "Returns the SHA-256 hash in hexadecimal.", example: "left(sha256('a'), 8)",
		kernel:     digestKernel(sha256.New),
		notInSpark: "sha256",
	}, {
		names: "sha2", args: "data bytes, bits int", returns: text,
		doc: "Returns the SHA-2 hash of 224, 256, 384 or 512 bits in hexadecimal.", example: "left(sha2('a', 224), 8)",
		kernel: ofScalars("si", text, sha2),
		bind: func(c *call) value {
			compute := func(args []value) value { return apply(c.name, text, args...) }
			if c.args[1].isConstant(func(x column.Scalar) bool { return sha2Sizes[x.Int] != nil }) {
				return compute(c.args)
			}
			return c.orNull(compute, c.args...)
		},
	}, {
		names: "crc32", args: "data bytes", returns: bigint, nulls: nullIfAny,
		doc: "Returns the CRC-32 checksum.", example: "crc32('Spark')",
		kernel: ofScalars("s", bigint, func(a []column.Scalar) (column.Scalar, error) {
			return ofInt(int64(crc32.ChecksumIEEE([]byte(a[0].Str)))), nil
		}),
	}, {
		names: "hash", args: "value any...", returns: integer, nulls: neverNull,
		doc: "Returns Spark's 32-bit Murmur3 hash of the values.", example: "hash('Spark')",
		bind:   func(c *call) value { return c.hash(integer) },
		kernel: hashKernel(sparkMurmur),
	}, {
		names: "xxhash64", args: "value any...", returns: bigint, nulls: neverNull,
		doc: "Returns Spark's 64-bit xxHash of the values.", example: "xxhash64('Spark')",
		bind:   func(c *call) value { return c.hash(bigint) },
		kernel: hashKernel(seededXXHash),
		flow:   withNulls(1, 64, bigint, flowXxhash64),
	}}
}

func digest(h hash.Hash, data string) column.Scalar {
	h.Write([]byte(data))
	return column.TextOf(hex.EncodeToString(h.Sum(nil)))
}

func digestKernel(start func() hash.Hash) kernel {
	return ofScalars("s", text, func(a []column.Scalar) (column.Scalar, error) { return digest(start(), a[0].Str), nil })
}

var sha2Sizes = map[int64]func() hash.Hash{
	0: sha256.New, 224: sha256.New224, 256: sha256.New, 384: sha512.New384, 512: sha512.New,
}

func sha2(a []column.Scalar) (column.Scalar, error) {
	start := sha2Sizes[a[1].Int]
	if start == nil {
		return a[0], fmt.Errorf("there is none of %d bits: want 224, 256, 384 or 512", a[1].Int)
	}
	return digest(start(), a[0].Str), nil
}

func hashKernel(h hasher) kernel {
	return ofCells("o+", func(out *column.Vector, a []cell) error { return putScalar(out, ofInt(h.all(a, 42))) })
}

func (c *call) hash(t *column.Type) value {
	for _, v := range c.args {
		if !v.t.Ordered() {
			c.fail(v.at, TypeMismatch, "%s does not take maps and variants, because equal ones can have different hashes",
				c.name)
		}
	}
	return apply(c.name, t, c.args...)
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
	if isBytes(t) {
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

func flowXxhash64(a []column.Scalar) (column.Scalar, error) {
	sum := uint64(42) // where Spark begins
	for _, x := range a {
		switch x.Kind {
		case column.NullScalar:
		case column.TextScalar:
			d := xxhash.NewWithSeed(sum)
			d.WriteString(x.Str) //nolint:errcheck // it returns none
			sum = d.Sum64()
		default:
			return x, fmt.Errorf("xxhash64: the hash of a number depends on its type: write cast(... as string), not %s",
				x.Text())
		}
	}
	return ofInt(int64(sum)), nil
}
