package dialect

import (
	"fmt"
	"math"
	"math/bits"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

func bitFunctions() []*function {
	return []*function{{
		names: "shiftleft", args: "x bits, n int", result: "int or bigint", nulls: nullIfAny,
		doc: "Shifts the bits to the left.", example: "shiftleft(2, 1)",
		bind:   (*call).shift,
		kernel: shiftKernel(func(x int64, n, unused uint) int64 { return x << (n + unused) >> unused }),
	}, {
		names: "shiftright", args: "x bits, n int", result: "int or bigint", nulls: nullIfAny,
		doc: "Shifts the bits to the right, and keeps the sign.", example: "shiftright(-4, 1)",
		bind:   (*call).shift,
		kernel: shiftKernel(func(x int64, n, _ uint) int64 { return x >> n }),
	}, {
		names: "shiftrightunsigned", args: "x bits, n int", result: "int or bigint", nulls: nullIfAny,
		doc: "Shifts the bits to the right, and fills with zeros.", example: "shiftrightunsigned(4, 1)",
		bind:   (*call).shift,
		kernel: shiftKernel(func(x int64, n, unused uint) int64 { return int64(uint64(x)<<unused>>n) >> unused }),
	}, {
		names: "bit_count", args: "x integral", returns: integer, nulls: nullIfAny,
		doc: "Counts the bits that are set.", example: "bit_count(7)",
		kernel: perRow("i", bigint, func(c *expr.Call) error { return c.SetInt(int64(bits.OnesCount64(uint64(c.Int(0))))) }),
	}, {
		names: "getbit bit_get", args: "x integral, pos int", returns: tinyint, nulls: nullIfAny,
		doc: "Returns a bit, counted from 0 at the right.", example: "getbit(5, 2)",
		bind: callKernel("getbit"),
		kernel: ofCells("xx", func(out *column.Vector, a []cell) error {
			if at := a[1].int(); at < 0 || at >= int64(widthOf(a[0].v.Type)) {
				return fmt.Errorf("a %s has no bit %d", a[0].v.Type, at)
			}
			return putScalar(out, ofInt(a[0].int()>>a[1].int()&1))
		}),
	}}
}

// shiftKernel shifts within the width of its result, which leaves some of the 64 bits unused.
func shiftKernel(by func(x int64, n, unused uint) int64) kernel {
	return byTypes(2, 2, func(_ []*column.Type, returns *column.Type) *expr.Kernel {
		width := uint(32)
		if returns.Kind == column.KindLong {
			width = 64
		}
		return kernelOf("i", func(c *expr.Call) error { return c.SetInt(by(c.Int(0), uint(c.Int(1))%width, 64-width)) })
	})
}

func shift(name string, v, by value) value { return apply(name, Spark.CommonType(v.t, integer), v, by) }

// widthOf returns the bits of an integer type.
func widthOf(t *column.Type) int { return 8 << (t.Kind - column.KindByte) }

func unsigned(n int64, t *column.Type) uint64 {
	return uint64(n) & (math.MaxUint64 >> (64 - widthOf(t)))
}

func (c *call) shift() value { return shift(c.name, c.args[0], c.args[1]) }
