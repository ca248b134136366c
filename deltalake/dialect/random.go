package dialect

import (
	"crypto/rand"
	"fmt"
	"math"

	"github.com/weirstream/weir/deltalake/expr"
)

func randomFunctions() []*function {
	return []*function{{
		names: "rand random", returns: double, nulls: neverNull,
		doc: "Returns a random number from 0 up to 1.", example: "rand() < 1",
		bind: func(*call) value { return random(apply("rand", double)) },
		kernel: perRow("", double, func(c *expr.Call) error {
			return c.SetFloat(float64(randomBits()>>11) / (1 << 53))
		}).volatile(),
	}, {
		names: "randn", returns: double, nulls: neverNull,
		doc: "Returns a random number of the standard normal distribution.", example: "randn() < 100",
		bind: func(c *call) value { // by the Box-Muller transform
			times := func(a, b value) value { return operation("*", double, a, b) }
			radius := c.as("sqrt", times(doubleLiteral(-2), c.as("ln", operation("-", double, doubleLiteral(1), c.as("rand")))))
			return times(radius, c.as("cos", times(doubleLiteral(2*math.Pi), c.as("rand"))))
		},
	}, {
		names: "rand_integer", args: "bound int", returns: integer, nulls: nullIfAny,
		doc: "Returns a random integer from 0 up to a bound.", example: "rand_integer(1)",
		bind: func(c *call) value {
			return cast(operation("*", double, random(apply("rand", double)), c.args[0]), integer)
		},
	}, {
		names: "uuid", returns: text, nulls: neverNull,
		doc: "Returns a random UUID.", example: "length(uuid())",
		bind: func(c *call) value { return random(apply(c.name, text)) },
		kernel: perRow("", text, func(c *expr.Call) error {
			a, b := randomBits(), randomBits()
			c.Out = fmt.Appendf(c.Out, "%08x-%04x-4%03x-%04x-%012x", a>>32, uint16(a>>16), a&0xfff, 0x8000|b>>50, b&(1<<48-1))
			return c.SetText(nil)
		}).volatile(),
	}}
}

func random(v value) value {
	v.varies, v.random = true, true
	return v
}

func randomBits() (x uint64) {
	var b [8]byte
	rand.Read(b[:]) //nolint:errcheck // it never fails
	for _, part := range b {
		x = x<<8 | uint64(part)
	}
	return x
}
