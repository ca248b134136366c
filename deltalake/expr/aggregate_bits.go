package expr

import (
	"github.com/weirstream/weir/deltalake/column"
)

// bitwise computes bit_and, bit_or and bit_xor in Slot.Int. For bit_and, that has the bits which some value lacks.
// If values can be retracted, Tail.Values says for each bit how many values have set it there.
type bitwise struct{ and, xor, retracts bool }

func (f bitwise) update(s *Slot, t *Tail, v *column.Vector, i int, sign int64) error {
	x := exactValue(v, i).Lo
	if f.and {
		x = ^x
	}
	s.Count += sign
	switch {
	case f.xor:
		s.Int ^= int64(x)
	case !f.retracts:
		s.Int |= int64(x)
	default:
		for position := range byte(64) {
			if x>>position&1 == 1 && t.count(string([]byte{position}), sign) {
				s.Int ^= 1 << position
			}
		}
	}
	return nil
}

func (f bitwise) merge(s *Slot, t *Tail, other *Slot, otherTail *Tail) error {
	s.Count += other.Count
	if f.xor {
		s.Int ^= other.Int
		return nil
	}
	s.Int |= other.Int
	for position, n := range otherTail.Values {
		t.count(position, n)
	}
	return nil
}

func (f bitwise) result(to *column.Vector, s *Slot, _ *Tail) error {
	x := s.Int
	if f.and {
		x = ^x
	}
	switch {
	case s.Count <= 0:
		to.AppendNull()
	case to.Type.Kind == column.KindLong:
		to.AppendLong(x)
	default:
		to.AppendInt(int32(x))
	}
	return nil
}
