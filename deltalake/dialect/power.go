package dialect

import "math"

// power is math.Pow with one step of correction. That is off by several units in the last place, and so makes
// pow(27, 1 / 3) less than 3.
func power(x, y float64) float64 {
	r := math.Pow(x, y)
	switch {
	case math.Abs(x) == 1 && !isFinite(y):
		return math.NaN() // as in Java
	case y == 0 || y == 2 || y == 0.5 || r == 0 || !isFinite(r) || math.Abs(x) == 1:
		return r
	}
	excess := wideLog(math.Abs(r)).plus(wideLog(math.Abs(x)).times(wideFloat{high: -y}))
	return math.FMA(r, -excess.high, r)
}

// A wideFloat is the sum of two doubles, which has about 32 digits.
type wideFloat struct{ high, low float64 }

func exactSum(a, b float64) wideFloat {
	sum := a + b
	return wideFloat{sum, (a - (sum - (sum - a))) + (b - (sum - a))}
}

func (a wideFloat) plus(b wideFloat) wideFloat {
	sum := exactSum(a.high, b.high)
	return exactSum(sum.high, sum.low+a.low+b.low)
}

func (a wideFloat) times(b wideFloat) wideFloat {
	product := float64(a.high * b.high)
	return exactSum(product, math.FMA(a.high, b.high, -product)+a.high*b.low+a.low*b.high)
}

func (a wideFloat) inverse() wideFloat {
	q := 1 / a.high
	return wideFloat{q, q * (math.FMA(-q, a.high, 1) - q*a.low)}
}

// wideLog sums the series of 2 * atanh((m - 1) / (m + 1)) for the mantissa m.
func wideLog(x float64) wideFloat {
	m, exponent := math.Frexp(x)
	if m < math.Sqrt2/2 {
		m, exponent = 2*m, exponent-1
	}
	s := exactSum(m, 1).inverse().times(wideFloat{high: m - 1})
	square, sum := s.times(s), wideFloat{}
	for n := 27.0; n > 0; n -= 2 {
		sum = sum.times(square).plus(wideFloat{high: n / 2}.inverse())
	}
	ln2 := wideFloat{math.Ln2, math.Ln2 - 0x1.62e42fefa39efp-1}
	return sum.times(s).plus(ln2.times(wideFloat{high: float64(exponent)}))
}
