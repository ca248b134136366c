package dialect

import (
	bin "encoding/binary"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// A random function with a seed computes its value from the seed and the number of the row. Each run of seededRows
// rows has a generator of its own, so that rows may arrive in any order. The first run has the values of Spark's first
// partition, which is why the generators are Spark's.
const seededRows = 1024

// rowKeyword marks the argument that WithRowNumber adds. No text can have it.
const rowKeyword = "ROW NUMBER"

// HasSeed reports whether a call is one of a random function whose last argument is its seed.
func (s Scope) HasSeed(x *syntax.Call) bool {
	name := strings.ToLower(x.Name.String())
	f := catalog().functions[name]
	return f != nil && f.keywords == rowKeyword && len(x.Args) == len(f.params) && s.Functions[name] == nil
}

// WithRowNumber gives a call for which HasSeed holds the number of its row, from 1. Without that it is refused.
func WithRowNumber(x *syntax.Call, number syntax.Expr) *syntax.Call {
	c := *x
	c.Args = slices.Concat(x.Args, []syntax.Expr{&syntax.KeywordArg{Span: x.Span, Keyword: rowKeyword, Value: number}})
	return &c
}

func (c *call) hasSeed() bool { return len(c.args) == len(c.f.params) }

// seeded calls a kernel with the seed as a string, the number of the row, and further arguments.
func (c *call) seeded(kernel string, t *column.Type, more ...value) value {
	seed, row := c.args[len(c.args)-1], c.keywords[rowKeyword]
	if row == nil || c.flinkValues {
		c.fail(seed.at, expr.Unsupported, "%s takes a seed only as a column of a batch query in Spark's dialect: "+
			"compute that column first, leave the seed out, or use xxhash64(key, seed) for repeatable values", c.name)
	}
	if seed.varies || seed.size > maxOperations {
		c.fail(seed.at, InvalidConstant, "the seed of %s must be a constant", c.name)
	}
	x, err := seed.evaluate() // null is 0
	if err != nil {
		c.fail(seed.at, InvalidConstant, "the seed of %s must be an integer: %v", c.name, err)
	}
	args := []value{textLiteral(strconv.FormatInt(x.Int, 10)), c.bind(row.Value)}
	return random(apply(kernel, t, append(args, more...)...))
}

// seedOfRun differs from Spark's seed + partition, under which rand(1) and rand(2) would share their runs.
func seedOfRun(seed, run int64) int64 { return seed + run<<32 }

// seededKernel makes a kernel of draw, which returns the next number or appends the next string to Call.Out.
func seededKernel[G any](takes string, t *column.Type, start func(int64) G, draw func(G, *expr.Call) float64) kernel {
	type cursor struct {
		seed, next int64 // next is the row, from 0, for which the generator is ready
		generator  G
	}
	newCursor := func(text string) (*cursor, error) {
		seed, err := strconv.ParseInt(text, 10, 64)
		return &cursor{seed: seed}, err
	}
	return perRow(takes, t, func(c *expr.Call) error {
		at, err := expr.Prepare(c, 0, newCursor)
		if err != nil {
			return err
		}
		row := c.Int(1) - 1
		if first := row - row%seededRows; at.next <= first || at.next > row {
			at.generator, at.next = start(seedOfRun(at.seed, row/seededRows)), first
		}
		var number float64
		for before := len(c.Out); at.next <= row; at.next++ {
			c.Out = c.Out[:before]
			number = draw(at.generator, c)
		}
		if isText(t) {
			return c.SetText(nil)
		}
		return c.SetFloat(number)
	})
}

func seededKernels() kernels {
	return kernels{
		"seeded_rand":  seededKernel("si", double, newXorshift, func(g *xorshift, _ *expr.Call) float64 { return g.float() }),
		"seeded_randn": seededKernel("si", double, newXorshift, (*xorshift).gaussian),
		"seeded_randstr": seededKernel("sii", text, newXorshift, func(g *xorshift, c *expr.Call) float64 {
			for range c.Int(2) {
				n := int(int32(g.bits(32))) % len(alphanumerics)
				c.Out = append(c.Out, alphanumerics[max(n, -n)])
			}
			return 0
		}),
		"seeded_uuid": seededKernel("si", text, newTwister, func(g *twister, c *expr.Call) float64 {
			high := g.word()<<32 | g.word()
			c.Out = appendUUID(c.Out, high, g.word()<<32|g.word())
			return 0
		}),
		// The number of draws depends on the array, so each row is a run.
		"seeded_shuffle": ofCells("xxx", func(out *column.Vector, a []cell) error {
			seed, err := strconv.ParseInt(a[0].text(), 10, 64)
			if err != nil {
				return err
			}
			g, all := newTwister(seedOfRun(seed, a[1].int()-1)), a[2].elements()
			for i := range all {
				j := g.below(uint64(i + 1))
				all[i], all[j] = all[j], all[i]
			}
			return putArray(out, all)
		}),
	}
}

// An xorshift is Marsaglia's generator, with the derived numbers of java.util.Random.
type xorshift struct {
	state    uint64
	spare    float64 // the second number of gaussian's pair
	hasSpare bool
}

func newXorshift(seed int64) *xorshift {
	const scalaArraySeed = 0x3c074a61
	data := bin.BigEndian.AppendUint64(nil, uint64(seed))
	low := sparkMurmur(data, scalaArraySeed)
	return &xorshift{state: uint64(sparkMurmur(data, low))<<32 | uint64(uint32(low))}
}

func (g *xorshift) bits(n int) uint64 {
	g.state ^= g.state << 21
	g.state ^= g.state >> 35
	g.state ^= g.state << 4
	return g.state & (1<<n - 1)
}

func (g *xorshift) float() float64 { return float64(g.bits(26)<<27|g.bits(27)) / (1 << 53) }

// gaussian uses the polar method.
func (g *xorshift) gaussian(*expr.Call) float64 {
	g.hasSpare = !g.hasSpare
	for g.hasSpare {
		a, b := 2*g.float()-1, 2*g.float()-1
		if s := float64(a*a) + float64(b*b); s > 0 && s < 1 {
			scale := math.Sqrt(-2 * math.Log(s) / s)
			g.spare = b * scale
			return a * scale
		}
	}
	return g.spare
}

const twisterWords = 624

// A twister is the generator MT19937, whose key is the two halves of a seed.
type twister struct {
	state [twisterWords]uint32
	next  int
}

func newTwister(seed int64) *twister {
	g, key := new(twister), [2]uint32{uint32(seed >> 32), uint32(seed)}
	w := &g.state
	before := func(i uint32) uint32 { return w[i-1] ^ w[i-1]>>30 }
	w[0] = 19650218
	for i := uint32(1); i < twisterWords; i++ {
		w[i] = 1812433253*before(i) + i
	}
	for k := range uint32(2*twisterWords - 1) {
		i := 1 + k%(twisterWords-1)
		if k < twisterWords {
			w[i] = (w[i] ^ before(i)*1664525) + key[k%2] + k%2
		} else {
			w[i] = (w[i] ^ before(i)*1566083941) - i
		}
		w[0] = w[twisterWords-1]
	}
	w[0] = 1 << 31
	return g
}

// word returns 32 bits.
func (g *twister) word() uint64 {
	w, i := &g.state, g.next
	g.next = (i + 1) % twisterWords
	y := w[i]&(1<<31) | w[g.next]&(1<<31-1)
	y = w[(i+397)%twisterWords] ^ y>>1 ^ (y&1)*0x9908b0df
	w[i] = y
	y ^= y >> 11
	y ^= y << 7 & 0x9d2c5680
	y ^= y << 15 & 0xefc60000
	return uint64(y ^ y>>18)
}

// below returns a number from 0 up to n, as Java does.
func (g *twister) below(n uint64) uint64 {
	for {
		switch bits := g.word() >> 1; {
		case n&(n-1) == 0:
			return n * bits >> 31
		case bits-bits%n+n <= 1<<31:
			return bits % n
		}
	}
}
