package expr

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/big"

	"github.com/weirstream/weir/deltalake/column"
)

// covariance is that of a population of pairs. Like variance, it keeps its sums without any rounding.
//
// Tail.Text has the sums of x, of y and of their products. Each is its terms as little-endian doubles, and then a
// zero. Slot.Carry counts the pairs that are not finite.
type covariance struct{}

func (covariance) load(t *Tail) (sums [3]expansion) {
	for i, k := 0, 0; i+8 <= len(t.Text) && k < len(sums); i += 8 {
		if term := math.Float64frombits(binary.LittleEndian.Uint64([]byte(t.Text[i : i+8]))); term != 0 {
			sums[k] = append(sums[k], term)
		} else {
			k++
		}
	}
	return sums
}

func (f covariance) add(t *Tail, terms [3]expansion) {
	b := make([]byte, 0, 128)
	for k, sum := range f.load(t) {
		for _, term := range terms[k] {
			sum = sum.plus(term)
		}
		for _, term := range append(sum, 0) {
			b = binary.LittleEndian.AppendUint64(b, math.Float64bits(term))
		}
	}
	t.Text = string(b)
}

func (f covariance) update(s *Slot, t *Tail, v *column.Vector, i int, sign int64) error {
	if v.Children[0].Null(i) || v.Children[1].Null(i) {
		return nil
	}
	switch x, y, by := v.Children[0].Doubles[i], v.Children[1].Doubles[i], float64(sign); {
	case x-x != 0 || y-y != 0:
		s.Carry += sign
	case max(math.Abs(x), math.Abs(y)) > largestFactor:
		return fmt.Errorf("%w: the covariance of values beyond %g cannot be computed: scale them down",
			ErrOverflow, largestFactor)
	default:
		product := float64(x * y)
		f.add(t, [3]expansion{{by * x}, {by * y}, {by * product, by * math.FMA(x, y, -product)}})
	}
	s.Count += sign
	return nil
}

func (f covariance) merge(s *Slot, t *Tail, other *Slot, otherTail *Tail) error {
	f.add(t, f.load(otherTail))
	s.Count, s.Carry = s.Count+other.Count, s.Carry+other.Carry
	return nil
}

func (f covariance) result(to *column.Vector, s *Slot, t *Tail) error {
	switch {
	case s.Count <= 0:
		to.AppendNull()
	case s.Carry != 0:
		to.AppendDouble(math.NaN())
	default:
		sums, n := f.load(t), float64(s.Count)
		x, products := sums[0].value(), sums[2].value()
		spread, _ := products.Mul(products, big.NewFloat(n)).Sub(products, x.Mul(x, sums[1].value())).Float64()
		to.AppendDouble(spread / (n * n))
	}
	return nil
}
