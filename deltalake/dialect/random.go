package dialect

import (
	secure "crypto/rand"
	"crypto/sha256"
	bin "encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

func randomFunctions() []*function {
	return []*function{{
		names: "rand random", returns: double, nulls: neverNull, label: renamed("rand"),
		doc: "Returns a random number from 0 up to 1.", example: "rand() < 1",
		bind:     (*call).fraction,
		keywords: rowKeyword, kernels: seededKernels(),
		kernel: perRow("", double, func(c *expr.Call) error {
			return c.SetFloat(float64(randomBits()>>11) / (1 << 53))
		}).volatile(),
		args:   "[seed integral]",
		varies: true,
	}, {
		names: "randn", returns: double, nulls: neverNull,
		doc: "Returns a random number of the standard normal distribution.", example: "randn() < 100",
		keywords: rowKeyword,
		bind: func(c *call) value {
			if c.hasSeed() {
				return c.seeded("seeded_randn", double)
			}
			// The Box-Muller transform.
			times := func(a, b value) value { return operation("*", double, a, b) }
			radius := c.as("sqrt", times(doubleLiteral(-2), c.as("ln", operation("-", double, doubleLiteral(1), c.as("rand")))))
			return times(radius, c.as("cos", times(doubleLiteral(2*math.Pi), c.as("rand"))))
		},
		args:   "[seed integral]",
		varies: true,
	}, {
		names: "rand_integer", args: "bound int", returns: integer, nulls: nullIfAny,
		doc: "Returns a random integer from 0 up to a bound.", example: "rand_integer(1)",
		bind: func(c *call) value {
			return cast(operation("*", double, random(apply("rand", double)), c.args[0]), integer)
		},
		notInSpark: "rand_integer",
		varies:     true,
	}, {
		names: "uuid", args: "[seed integral]", returns: text, nulls: neverNull, label: showing(0),
		doc: "Returns a random UUID.", example: "length(uuid())",
		keywords: rowKeyword,
		bind: func(c *call) value {
			if c.hasSeed() {
				return c.seeded("seeded_uuid", text)
			}
			return random(apply(c.name, text))
		},
		kernel: perRow("", text, func(c *expr.Call) error {
			c.Out = appendUUID(c.Out, randomBits(), randomBits())
			return c.SetText(nil)
		}).volatile(),
		varies: true,
	}, {
		names: "uniform", args: "min any, max any, [seed any]", result: "common type", nulls: nullIfAny,
		doc: "Returns a random number between two constants. The seed is an int or a bigint.", example: "uniform(5, 5)",
		keywords: rowKeyword,
		bind:     (*call).uniform,
		varies:   true,
	}, {
		names: "randstr", args: "length int, [seed integral]", returns: text, nulls: nullIfAny,
		doc: "Returns a random string of letters and digits.", example: "length(randstr(8))",
		keywords: rowKeyword,
		bind: func(c *call) value {
			if !c.args[0].isConstant(func(x column.Scalar) bool { return x.Int >= 0 && x.Int <= maxText }) {
				c.fail(c.x, InvalidConstant, "randstr needs a constant length from 0 to %d", maxText)
			}
			if c.hasSeed() {
				return c.seeded("seeded_randstr", text, c.args[0])
			}
			return apply(c.name, text, c.args[0], c.as("uuid"))
		},
		kernel: perRow("is", text, func(c *expr.Call) error {
			r := generator(c.Text(1))
			for range c.Int(0) {
				c.Out = append(c.Out, alphanumerics[r.IntN(len(alphanumerics))])
			}
			return c.SetText(nil)
		}),
		varies: true,
	}, {
		names: "shuffle", args: "array array, [seed integral]", result: "array", nulls: keepsParts,
		doc: "Returns the elements in a random order.", example: "shuffle(array(7, 7))",
		keywords: rowKeyword, label: showing(1),
		bind: func(c *call) value {
			if c.hasSeed() {
				return c.seeded("seeded_shuffle", c.args[0].t, c.args[0])
			}
			return apply(c.name, c.args[0].t, c.args[0], c.as("uuid"))
		},
		kernel: selecting("xx", func(all, a []cell) []cell {
			generator([]byte(a[1].text())).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
			return all
		}),
		varies: true,
	}}
}

const alphanumerics = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

// appendUUID writes random bits as a UUID of version 4.
func appendUUID(to []byte, a, b uint64) []byte {
	return fmt.Appendf(to, "%08x-%04x-4%03x-%04x-%012x", a>>32, uint16(a>>16), a&0xfff, 0x8000|b>>48&0x3fff, b&(1<<48-1))
}

func random(v value) value {
	v.varies, v.random = true, true
	return v
}

// generator returns the random numbers that a UUID stands for. Kernels get their randomness as such an argument, so
// that only rand and uuid are volatile.
func generator(uuid []byte) *rand.Rand { return rand.New(rand.NewChaCha8(sha256.Sum256(uuid))) }

// fraction returns a random number from 0 up to 1, by the call's seed if it has one.
func (c *call) fraction() value {
	if c.hasSeed() {
		return c.seeded("seeded_rand", double)
	}
	return random(apply("rand", double))
}

func (c *call) uniform() value {
	if c.hasSeed() {
		if t := c.args[2].t; !t.IsVoid() && !t.Equal(integer) && !t.Equal(column.Of(column.KindLong)) {
			c.fail(c.args[2].at, TypeMismatch, "the seed of uniform must be an INT or a BIGINT, not %s", typeName(t))
		}
	}
	drawn, low, high := c.fraction(), c.args[0], c.args[1]
	if slices.ContainsFunc(c.args, func(v value) bool { return v.varies || !isNumber(v.t) && !v.t.IsVoid() }) {
		c.fail(c.x, TypeMismatch, "the bounds of uniform must be constant numbers")
	}
	t := high.t
	switch a, b := low.t, high.t; {
	case a.IsVoid() || b.IsVoid():
		return null(double)
	case isFloating(a) != isFloating(b):
		if isFloating(a) {
			t = a
		}
	case a.Kind > b.Kind, isDecimal(a) && a.Precision-a.Scale >= b.Precision-b.Scale && a.Scale >= b.Scale:
		t = a
	}
	low, high = cast(low, double), cast(high, double)
	return c.to(operation("+", double, low, operation("*", double, operation("-", double, high, low), drawn)), t)
}

func randomBits() uint64 {
	var b [8]byte
	secure.Read(b[:]) //nolint:errcheck // it never fails
	return bin.LittleEndian.Uint64(b[:])
}
