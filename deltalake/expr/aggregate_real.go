package expr

import (
	"iter"
	"math"
	"math/big"
)

// This file has the floating-point sum. Its finite values add up to Slot.Real + Slot.Error, which have twice the digits
// of a double. That is not enough if values are retracted, because what was rounded away beside a large value is
// missing once that value is gone:
//
//	+1e33, +1e16, +0.1, -1e33, -1e16  =>  0
//
// So a sum that retracts spills into Tail.Text whatever the slot cannot hold. It is then exact, and is rounded only for
// its result. Values of similar size never spill, and cost a few more additions.

// Spills reports whether the function is exact only if it is given a Tail, although it is Fixed.
func (a *Aggregate) Spills() bool { return a.method == realSum && a.Retracts }

// twoSum returns a rounded sum and its rounding error (Knuth). The error is not finite after an overflow.
func twoSum(a, b float64) (sum, lost float64) {
	sum = a + b
	part := sum - a
	return sum, (a - (sum - part)) + (b - part)
}

func isFinite(x float64) bool { return x-x == 0 }

// addReal adds x if sign is 1, and retracts it if sign is -1.
func (a *Aggregate) addReal(s *Slot, t *Tail, x float64, sign int64) {
	if !isFinite(x) {
		if x != math.Inf(-1) {
			s.Int += sign
		}
		if x != math.Inf(1) {
			s.Carry += sign
		}
		return
	}
	x *= float64(sign)
	sum, lost := twoSum(s.Real, x)
	if !a.Retracts || t == nil {
		if !math.IsNaN(lost) {
			s.Error += lost
		}
		s.Real = sum
		return
	}
	low, rest := twoSum(s.Error, lost)
	if isFinite(rest) {
		s.Real, s.Error = sum, low
	} else {
		rest = x
	}
	if rest != 0 {
		t.spill(big.NewFloat(rest))
	}
}

// mergeReal adds another sum, but not its count. Either tail may be nil.
func (a *Aggregate) mergeReal(s *Slot, t *Tail, other *Slot, otherTail *Tail) {
	a.addReal(s, t, other.Real, 1)
	s.Int, s.Carry = s.Int+other.Int, s.Carry+other.Carry
	if a.Retracts && t != nil {
		a.addReal(s, t, other.Error, 1)
	} else {
		s.Error += other.Error
	}
	if otherTail.hasSpilled() {
		for term := range otherTail.SpilledTerms() {
			a.addReal(s, t, term, 1)
		}
	}
}

func (t *Tail) hasSpilled() bool { return t != nil && t.Text != "" }

func (t *Tail) spilled() *big.Float {
	x := new(big.Float).SetPrec(exactBits)
	if t.Text != "" {
		x.SetString(t.Text)
	}
	return x
}

func (t *Tail) spill(x *big.Float) {
	sum := t.spilled()
	t.Text = ""
	if sum.Add(sum, x).Sign() != 0 {
		t.Text = sum.Text('p', 0)
	}
}

// SpilledTerms yields finite doubles that add up exactly to what a sum has spilled.
func (t *Tail) SpilledTerms() iter.Seq[float64] {
	return func(yield func(float64) bool) {
		for rest := t.spilled(); rest.Sign() != 0; {
			term, _ := rest.Float64()
			term = max(-math.MaxFloat64, min(term, math.MaxFloat64))
			if !yield(term) {
				return
			}
			rest.Sub(rest, big.NewFloat(term))
		}
	}
}

// finiteSum returns the rounded sum of the finite values.
func (s *Slot) finiteSum(t *Tail) float64 {
	if !t.hasSpilled() || s.overflowed() {
		return s.Real + s.Error
	}
	exact := t.spilled()
	sum, _ := exact.Add(exact, expansion{s.Real, s.Error}.value()).Float64()
	return sum
}

// overflowed reports whether the sum is lost. That happens only to one that does not spill, as in earlier releases.
func (s *Slot) overflowed() bool { return !isFinite(s.Real) || !isFinite(s.Error) }

// Settle moves digits between the slot and the tail of a function that Spills, so that its Result is the same without
// the tail. The sum does not change.
func (s *Slot) Settle(t *Tail) {
	if s.overflowed() || !t.hasSpilled() && isFinite(s.Real+s.Error) {
		return
	}
	rest := t.spilled()
	rounded, _ := rest.Add(rest, expansion{s.Real, s.Error}.value()).Float64()
	s.Real = max(-math.MaxFloat64, min(rounded, math.MaxFloat64))
	s.Error, _ = rest.Sub(rest, big.NewFloat(s.Real)).Float64()
	switch {
	case !isFinite(rounded) && s.Int <= 0 && s.Carry <= 0:
		s.Error = s.Real // the two overflow when they are added
	case s.Real+s.Error != s.Real: // that would round twice, or cancel an infinity
		s.Error = 0
	}
	t.Text = ""
	t.spill(rest.Sub(rest, big.NewFloat(s.Error)))
}

func (s *Slot) realSum(t *Tail) float64 {
	sum := s.finiteSum(t)
	if t != nil && (s.Int > 0 || s.Carry > 0) && !s.overflowed() {
		sum = 0 // however large it is, it must not cancel an infinity
	}
	if s.Int > 0 {
		sum += math.Inf(1)
	}
	if s.Carry > 0 {
		sum += math.Inf(-1)
	}
	return sum
}
