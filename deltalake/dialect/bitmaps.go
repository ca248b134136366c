package dialect

import (
	"bytes"
	"fmt"
	"math/bits"

	"github.com/weirstream/weir/deltalake/column"
)

// bitmapBits is the size of Spark's bitmaps. An integer is a bit of the bitmap of its bucket.
const bitmapBits = 1 << 15

func bitmapFunctions() []*function {
	return []*function{{
		names: "bitmap_bucket_number", args: "n number", returns: bigint, nulls: nullIfAny,
		doc: "Returns which bitmap has the bit of an integer.", example: "bitmap_bucket_number(40000)",
		bind: func(c *call) value { return apply(c.name, bigint, c.to(c.args[0], bigint)) },
		kernel: ofScalars("i", bigint, func(a []column.Scalar) (column.Scalar, error) {
			if n := a[0].Int; n > 0 {
				return ofInt(1 + (n-1)/bitmapBits), nil
			}
			return ofInt(a[0].Int / bitmapBits), nil
		}),
	}, {
		names: "bitmap_bit_position", args: "n number", returns: bigint, nulls: nullIfAny,
		doc: "Returns the bit of an integer within its bitmap.", example: "bitmap_bit_position(40000)",
		bind: func(c *call) value { return apply(c.name, bigint, c.to(c.args[0], bigint)) },
		kernel: ofScalars("i", bigint, func(a []column.Scalar) (column.Scalar, error) {
			if n := a[0].Int; n > 0 {
				return ofInt((n - 1) % bitmapBits), nil
			}
			return ofInt(-(a[0].Int % bitmapBits)), nil
		}),
	}, {
		names: "bitmap_count", args: "bitmap any", returns: bigint, nulls: nullIfAny,
		doc: "Counts the set bits of a binary value.", example: "bitmap_count(X'0F01')",
		bind: func(c *call) value { return apply(c.name, bigint, c.bitmap()) },
		kernel: ofCells("x", func(out *column.Vector, a []cell) error {
			n := 0
			for _, b := range []byte(a[0].text()) {
				n += bits.OnesCount8(b)
			}
			return putScalar(out, ofInt(int64(n)))
		}),
	}}
}

// bitmapAggregates keep the distinct arguments, so that these can be retracted.
func bitmapAggregates() []*function {
	over := func(c *aggregateCall, v value) {
		c.add("sorted_values", v).Distinct = true
		c.finish(func(r []value) value { return apply(c.name, binary, r[0]) })
	}
	return []*function{{
		names: "bitmap_construct_agg", args: "position number", returns: binary, nulls: neverNull,
		doc:       "Returns the bitmap with the bits at all positions.",
		aggregate: func(c *aggregateCall) { over(c, c.to(c.args[0], bigint)) },
		kernel: ofCells("x", func(out *column.Vector, a []cell) error {
			var bitmap [bitmapBits / 8]byte
			for _, position := range a[0].elements() {
				n := position.int()
				if n < 0 || n >= bitmapBits {
					return fmt.Errorf("a bitmap has no position %d: use bitmap_bit_position", n)
				}
				bitmap[n/8] |= 1 << (n % 8)
			}
			return putText(out, string(bitmap[:]))
		}),
	}, {
		names: "bitmap_or_agg", args: "bitmap any", returns: binary, nulls: neverNull,
		doc:       "Returns the union of bitmaps.",
		aggregate: func(c *aggregateCall) { over(c, c.bitmap()) },
		kernel:    combineBitmaps(0, func(a, b byte) byte { return a | b }),
	}, {
		names: "bitmap_and_agg", args: "bitmap any", returns: binary, nulls: neverNull,
		doc:       "Returns the intersection of bitmaps.",
		aggregate: func(c *aggregateCall) { over(c, c.bitmap()) },
		kernel:    combineBitmaps(0xff, func(a, b byte) byte { return a & b }),
	}}
}

func (c *call) bitmap() value {
	if t := c.args[0].t; t.Kind != column.KindBinary {
		c.fail(c.x, TypeMismatch, "%s needs a BINARY, not a value of type %s: cast it", c.name, typeName(t))
	}
	return c.args[0]
}

func combineBitmaps(initial byte, combine func(a, b byte) byte) kernel {
	return ofCells("x", func(out *column.Vector, a []cell) error {
		result := bytes.Repeat([]byte{initial}, bitmapBits/8)
		for _, element := range a[0].elements() {
			var bitmap [bitmapBits / 8]byte
			copy(bitmap[:], element.text())
			for i, b := range bitmap {
				result[i] = combine(result[i], b)
			}
		}
		return putText(out, string(result))
	})
}
