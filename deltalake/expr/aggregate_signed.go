package expr

import "github.com/weirstream/weir/deltalake/column"

// Linear reports whether the slot is a plain sum over the values, as for count, sum and avg. AddSigned and MergeSigned
// then take additions and retractions in any order, also a retraction before its value.
func (a *Aggregate) Linear() bool {
	return a.Fixed() && (a.method == countOnly || a.method == exactSum || a.method == realSum)
}

// AddSigned adds row i of v if sign is 1, and retracts it if sign is -1. The function must be Linear.
func (a *Aggregate) AddSigned(s *Slot, v *column.Vector, i int, sign int64) error {
	return a.AddSignedWith(s, nil, v, i, sign)
}

// AddSignedWith is AddSigned with the tail of a function that Spills. The tail may be nil.
func (a *Aggregate) AddSignedWith(s *Slot, t *Tail, v *column.Vector, i int, sign int64) error {
	if v.Null(i) {
		return nil
	}
	s.Count += sign
	switch a.method {
	case exactSum:
		x := exactValue(v, i)
		if sign < 0 {
			x = x.Neg()
		}
		return a.addExact(s, x)
	case realSum:
		a.addReal(s, t, realValue(v, i), sign)
	}
	return nil
}

// MergeSigned adds another slot, whose count may be zero or negative. The function must be Linear.
func (a *Aggregate) MergeSigned(s, other *Slot) error { return a.MergeSignedWith(s, nil, other, nil) }

// MergeSignedWith is MergeSigned with the tails of a function that Spills. They may be nil.
func (a *Aggregate) MergeSignedWith(s *Slot, t *Tail, other *Slot, otherTail *Tail) error {
	s.Count += other.Count
	switch a.method {
	case exactSum:
		return a.addExact(s, other.exact())
	case realSum:
		a.mergeReal(s, t, other, otherTail)
	}
	return nil
}

// Cancelled reports whether the additions and retractions in the slot of a Linear function have cancelled out. A
// floating-point sum that has overflowed cannot tell, and counts as zero.
func (s *Slot) Cancelled() bool { return s.CancelledWith(nil) }

// CancelledWith is Cancelled with the tail of a function that Spills. The tail may be nil.
func (s *Slot) CancelledWith(t *Tail) bool {
	return s.Count == 0 && s.Int == 0 && s.Carry == 0 && (s.overflowed() || s.finiteSum(t) == 0)
}
