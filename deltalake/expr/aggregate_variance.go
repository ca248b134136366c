package expr

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/big"

	"github.com/weirstream/weir/deltalake/column"
)

// variance keeps the sum of the values and the sum of their squares without any rounding. The result therefore does
// not depend on the order of the values, and a retracted outlier leaves no trace.
//
// Tail.Text has the terms of both sums as little-endian doubles, and Slot.Int says how many belong to the first.
// Slot.Carry counts the values that are not finite.
type variance struct{ sample, root bool }

// An expansion is an exact sum of doubles that do not overlap, in order of magnitude (Shewchuk, 1997).
type expansion []float64

func (e expansion) plus(x float64) expansion {
	kept := e[:0]
	for _, term := range e {
		sum, lost := twoSum(x, term)
		if lost != 0 {
			kept = append(kept, lost)
		}
		x = sum
	}
	if x != 0 {
		kept = append(kept, x)
	}
	return kept
}

// largestFactor bounds the values, so that no sum of their products overflows.
const largestFactor = 1e140

// exactBits is enough for the square of any sum of doubles.
const exactBits = 4400

func (e expansion) value() *big.Float {
	sum := new(big.Float).SetPrec(exactBits)
	for _, term := range e {
		sum.Add(sum, big.NewFloat(term))
	}
	return sum
}

func loadSums(s *Slot, t *Tail) (sum, squares expansion) {
	sum, squares = make(expansion, 0, 8), make(expansion, 0, 8)
	for i := 0; i+8 <= len(t.Text); i += 8 {
		term := math.Float64frombits(binary.LittleEndian.Uint64([]byte(t.Text[i : i+8])))
		if int64(len(sum)) < s.Int {
			sum = append(sum, term)
		} else {
			squares = append(squares, term)
		}
	}
	return sum, squares
}

func storeSums(s *Slot, t *Tail, sum, squares expansion) {
	b := make([]byte, 0, 128)
	for _, term := range append(sum, squares...) {
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(term))
	}
	s.Int, t.Text = int64(len(sum)), string(b)
}

func (variance) update(s *Slot, t *Tail, v *column.Vector, i int, sign int64) error {
	switch x, by := v.Doubles[i], float64(sign); {
	case math.IsNaN(x) || math.IsInf(x, 0):
		s.Carry += sign
	case math.Abs(x) > largestFactor:
		return fmt.Errorf("%w: the variance of values beyond %g, such as %g, cannot be computed: scale them down", ErrOverflow, largestFactor, x)
	default:
		sum, squares := loadSums(s, t)
		square := float64(x * x)
		storeSums(s, t, sum.plus(by*x), squares.plus(by*square).plus(by*math.FMA(x, x, -square)))
	}
	s.Count += sign
	return nil
}

func (variance) merge(s *Slot, t *Tail, other *Slot, otherTail *Tail) error {
	sum, squares := loadSums(s, t)
	otherSum, otherSquares := loadSums(other, otherTail)
	for _, term := range otherSum {
		sum = sum.plus(term)
	}
	for _, term := range otherSquares {
		squares = squares.plus(term)
	}
	storeSums(s, t, sum, squares)
	s.Count, s.Carry = s.Count+other.Count, s.Carry+other.Carry
	return nil
}

func (f variance) result(to *column.Vector, s *Slot, t *Tail) error {
	freedom := s.Count - int64(bit(f.sample))
	switch {
	case freedom <= 0:
		to.AppendNull()
		return nil
	case s.Carry != 0:
		to.AppendDouble(math.NaN())
		return nil
	}
	sum, squares := loadSums(s, t)
	n, total, spread := float64(s.Count), sum.value(), squares.value()
	spread.Mul(spread, big.NewFloat(n)).Sub(spread, total.Mul(total, total))
	x, _ := spread.Float64()
	x = max(x, 0) / (n * float64(freedom))
	if f.root {
		x = math.Sqrt(x)
	}
	to.AppendDouble(x)
	return nil
}
