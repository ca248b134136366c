package operator

import (
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
)

// A Value is a column.Scalar in the form in which state stores it. For a struct or an array, Text has its binary key.
type Value = value

// Stored: schemas have the name value and its exported fields. Never rename them.
type value struct {
	Kind  int64 // older versions have a uint8 here, and therefore refuse this state
	Int   int64
	Real  float64
	Text  string
	Hi    int64
	Lo    uint64
	Scale int32
}

// ValueAt returns row i of a column.
func ValueAt(v *column.Vector, i int) Value {
	s := column.ScalarAt(v, i)
	if s.Kind == column.OtherScalar {
		s.Str = string(v.AppendSortKey(nil, i, column.Order{}))
	}
	return value{int64(s.Kind), s.Int, s.Real, s.Str, s.Decimal.Hi, s.Decimal.Lo, int32(s.Scale)}
}

// Scalar returns the value as it was before it was stored.
func (v Value) Scalar() column.Scalar {
	return column.Scalar{Kind: column.ScalarKind(v.Kind), Int: v.Int, Real: v.Real, Str: v.Text, Decimal: column.Decimal{Hi: v.Hi, Lo: v.Lo}, Scale: int(v.Scale)}
}

// AppendTo appends the value to a column. name is the column's name, for the error message.
func (v Value) AppendTo(to *column.Vector, name string) error {
	s := v.Scalar()
	if s.Kind == column.OtherScalar && !to.Type.Primitive() {
		_, err := to.AppendFromKey(s.Str)
		return err
	}
	if !to.AppendScalar(s) {
		return fmt.Errorf("column %s is %s and cannot hold %s", name, to.Type, s.Text())
	}
	return nil
}
