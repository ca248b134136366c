package frames

import (
	"math"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
)

// draw returns a number from 0 to below 1 for each row. It depends on the seed and on the row's values, and not on the
// order in which rows arrive. So each action sees the same sample, and the parts of randomSplit are disjoint.
func (d *dataset) draw(seed *int64) syntax.Expr {
	if seed == nil || d.streaming {
		return d.compute(as(call("rand"), "draw")).ref()
	}
	values := refs(d.columns)
	for i, c := range d.columns {
		if !c.Type.Ordered() || c.Type.IsVoid() {
			values[i] = cast(values[i], stringType)
		}
	}
	const bits = 1 << 53
	repetition := over(call("row_number"), values, nil) // equal rows draw apart
	hash := call("xxhash64", append([]syntax.Expr{integer(*seed), repetition}, values...)...)
	return d.compute(as(infix(infix(hash, "&", integer[int64](bits-1)), "/", double(bits)), "draw")).ref()
}

// maxCopies bounds the fraction of a sample with replacement.
const maxCopies = 100

func checkFraction(fraction, limit float64) {
	const rounding = 1e-6
	if math.IsNaN(fraction) || fraction < 0 || fraction > limit+rounding {
		check(wire.Errorf(wire.IllegalArgumentException, "", "the fraction must be from 0 to %v, not %v", limit, fraction))
	}
}

func (d *dataset) sample(m *wire.Sample) {
	if m.DeterministicOrder {
		d.needBatch("randomSplit")
	}
	fraction, drawn := m.UpperBound-m.LowerBound, d.draw(m.Seed)
	if !m.WithReplacement {
		checkFraction(fraction, 1)
		d.where(infix(infix(drawn, ">=", double(m.LowerBound)), "AND", infix(drawn, "<", double(m.UpperBound))))
		return
	}
	checkFraction(fraction, maxCopies)
	// The number of copies has a Poisson distribution: there is one for each of its steps that the draw reaches.
	steps := call("array")
	for p, sum := math.Exp(-fraction), 0.0; sum < 1-1e-12; p *= fraction / float64(len(steps.Args)) {
		sum += p
		steps.Args = append(steps.Args, double(sum))
	}
	step := syntax.NewName("step")
	reached := &syntax.Lambda{Params: step, Body: infix(&syntax.Variable{Name: step}, "<=", drawn)}
	d.compute(as(call("explode", call("filter", steps, reached)), "copy"))
}

func (d *dataset) sampleBy(m *wire.SampleBy) {
	stratum := d.compute(item{x: d.scope().expr(m.Col)})
	fraction := when(boolean(false), double(0))
	for _, f := range m.Fractions {
		checkFraction(f.Fraction, 1)
		within := infix(stratum.ref(), operators["<=>"], literal(f.Stratum))
		fraction.Whens = append(fraction.Whens, &syntax.When{If: within, Then: double(f.Fraction)})
	}
	d.where(infix(d.draw(m.Seed), "<", fraction))
}
