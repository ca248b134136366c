package column

import (
	"math"
	"math/big"
	"math/rand/v2"
	"strconv"
	"testing"
)

// randomDecimal returns a value of up to 38 digits, often next to a power of two or ten.
func randomDecimal(rng *rand.Rand) Decimal {
	b := new(big.Int)
	switch rng.IntN(4) {
	case 0:
		b.Lsh(big.NewInt(1), rng.UintN(126)).Sub(b, big.NewInt(rng.Int64N(3)))
	case 1:
		b.Sub(Pow10(rng.IntN(39)).Big(), big.NewInt(1))
	case 2:
		b.Mul(Pow10(rng.IntN(38)).Big(), big.NewInt(5))
	default:
		b.Rsh(Decimal{int64(rng.Uint64() >> 2), rng.Uint64()}.Big(), rng.UintN(126))
	}
	d, _ := DecimalFromBig(b)
	if rng.IntN(2) == 0 {
		return d.Neg()
	}
	return d
}

func TestDecimalArithmeticAgainstBig(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	exact := func(d Decimal) *big.Rat { return new(big.Rat).SetInt(d.Big()) }
	power := func(n int) *big.Rat {
		r, _ := new(big.Rat).SetString("1e" + strconv.Itoa(n))
		return r
	}
	for range 3000 {
		a, b, n := randomDecimal(rng), randomDecimal(rng), rng.IntN(45)
		x, y := exact(a), exact(b)
		check := func(op string, want *big.Rat) func(Decimal, bool) {
			return func(got Decimal, ok bool) {
				rounded, _ := new(big.Int).SetString(want.FloatString(0), 10)
				fits := rounded.CmpAbs(Pow10(38).Big()) < 0
				if ok != fits || ok && got.Big().Cmp(rounded) != 0 {
					t.Fatalf("%s of %s, %s and %d is %s (%v), want %s", op, a.Big(), b.Big(), n, got.Big(), ok, rounded)
				}
			}
		}
		r := new(big.Rat)
		check("Add", r.Add(x, y))(a.Add(b))
		check("Sub", r.Sub(x, y))(a.Sub(b))
		check("Mul", r.Mul(x, y).Mul(r, power(-n)))(a.Mul(b, n))
		check("Round", r.Mul(x, power(n-20)))(a.Round(20, n))
		if y.Sign() != 0 {
			check("Div", r.Quo(x, y).Mul(r, power(n)))(a.Div(b, n))
			q, rest := a.QuoRem(b)
			wantQ, wantRest := new(big.Int).QuoRem(a.Big(), b.Big(), new(big.Int))
			check("Quo", r.SetInt(wantQ))(q, true)
			check("Rem", r.SetInt(wantRest))(rest, true)
		}
		f, _ := r.Mul(x, power(-n)).Float64()
		if a.Text(n) != r.FloatString(n) || a.Float(n) != f {
			t.Fatalf("%s is written %s and converted to %v", r.FloatString(n), a.Text(n), a.Float(n))
		}
		r.SetString(strconv.FormatFloat(f, 'e', -1, 64))
		scale := max(0, n-rng.IntN(3))
		check("DecimalFromFloat", r.Mul(r, power(scale)))(DecimalFromFloat(f, scale))
	}
	if _, ok := DecimalFromFloat(math.NaN(), 0); ok {
		t.Error("NaN became a decimal")
	}
}
