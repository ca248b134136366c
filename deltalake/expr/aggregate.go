package expr

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
)

// AggregateNames are the aggregate functions that take any single value. NewAggregate lists further ones.
var AggregateNames = []string{"count", "sum", "avg", "min", "max"}

var (
	// ErrNoAggregate is returned for a name that is none of AggregateNames.
	ErrNoAggregate = errors.New("the aggregate functions are " + strings.Join(AggregateNames, ", "))

	// ErrOverflow is returned for a sum or an average that its type cannot hold.
	ErrOverflow = errors.New("overflow")
)

// An AggregateCall says which function is computed over which values.
type AggregateCall struct {
	Function string
	Argument *column.Type
	Distinct bool // equal values count once
	Retracts bool // values may be taken back
}

// An Aggregate computes an aggregate function in the slots that it is given. It ignores nulls, so FILTER is an
// argument that is null where the condition does not hold. It is safe for concurrent use on different slots.
type Aggregate struct {
	AggregateCall
	Type *column.Type // of the result, as in Spark

	method  foldMethod
	largest bool // of extremes: max
	counted bool // Tail.Values has all values

	custom folder // of a function that is none of AggregateNames
}

// A foldMethod is how values are folded into a slot.
type foldMethod uint8

const (
	countOnly foldMethod = iota
	exactSum
	realSum
	exactExtreme
	realExtreme
	textExtreme
)

// A Slot is the fixed part of the state of one function for one group. The zero Slot has seen no value.
type Slot struct {
	Count int64 // values that are not null

	// An exact sum, minimum or maximum is Carry * 2^64 + Int. A decimal is unscaled.
	//
	// A floating-point sum keeps the values that are not finite apart, so that they can be taken back. Int counts
	// Infinity and Carry counts -Infinity. NaN counts as both.
	Int, Carry int64

	// A floating-point sum is Real + Error, with twice the digits of a double. A minimum or maximum is Real.
	Real, Error float64
}

// A Tail is the part of the state whose size varies. Functions that are Fixed need none, but see Spills.
type Tail struct {
	Text   string           // the minimum or maximum of strings; of nested values, its key; what a sum has spilled
	Values map[string]int64 // how often each value is there: a string as it is, anything else as its key

	order *valueHeap `state:"-"` // built when it is first needed
}

// NewAggregate checks a call and returns its function. Beside AggregateNames it knows these:
//
//   - var_pop, var_samp, stddev_pop and stddev_samp take a double, and covariance a struct of two.
//   - bit_and, bit_or and bit_xor take an integer.
//   - earliest and latest return the argument that arrived first or last.
//   - values returns the array of the arguments in the order of arrival, and sorted_values in their own order.
//   - The others take a struct whose last field is the value. They ignore a null struct, but not a null value.
//   - min_by and max_by return the value of the smallest or largest struct. So do at_min and at_max, but they
//     promise nothing about structs with equal first fields.
//   - first and last return the value that arrived first or last.
//   - collect_list returns an array. listagg joins strings, each after the separator in the field before it. Both take
//     the values in the order of arrival.
//   - sorted_list and sorted_listagg take them in the order of the structs instead.
//   - collect returns a map from each value to its count.
func NewAggregate(c AggregateCall) (*Aggregate, error) {
	a, t := &Aggregate{AggregateCall: c, counted: c.Distinct}, c.Argument
	floating := t.Kind == column.KindFloat || t.Kind == column.KindDouble
	switch c.Function {
	case "count":
		a.Type = column.Of(column.KindLong)
	case "sum", "avg":
		switch {
		case t.Kind < column.KindByte || t.Kind > column.KindDecimal || t.IsInterval():
			return nil, fmt.Errorf("%s takes numbers, and its argument is a %s", c.Function, t)
		case t.Kind == column.KindDecimal && c.Function == "sum":
			a.method, a.Type = exactSum, column.DecimalOf(min(t.Precision+10, column.MaxPrecision), t.Scale)
		case t.Kind == column.KindDecimal:
			a.method, a.Type = exactSum, column.DecimalOf(min(t.Precision+4, column.MaxPrecision), min(t.Scale+4, column.MaxPrecision))
		case floating || c.Function == "avg":
			a.method, a.Type = realSum, column.Of(column.KindDouble)
		default:
			a.method, a.Type = exactSum, column.Of(column.KindLong)
		}
	case "min", "max":
		a.method, a.Type, a.largest, a.counted = exactExtreme, t, c.Function == "max", c.Retracts
		if a.counted || holdsBytes(t) || !t.Primitive() {
			a.method = textExtreme
		} else if floating {
			a.method = realExtreme
		}
	default:
		return newCustomAggregate(c)
	}
	if (a.counted || a.method == textExtreme) && !t.Ordered() {
		return nil, fmt.Errorf("%s must compare its values, and those of a %s have no order: cast them", c.Function, t)
	}
	return a, nil
}

func holdsBytes(t *column.Type) bool {
	return t.Kind == column.KindString || t.Kind == column.KindBinary
}

// Fixed reports whether the whole state is in the Slot. The Tail may then be nil.
func (a *Aggregate) Fixed() bool { return !a.counted && a.method != textExtreme && a.custom == nil }

// Add adds row i of v.
func (a *Aggregate) Add(s *Slot, t *Tail, v *column.Vector, i int) error {
	return a.update(s, t, v, i, 1)
}

// Retract takes back a value that was added. The call must have Retracts set.
func (a *Aggregate) Retract(s *Slot, t *Tail, v *column.Vector, i int) error {
	return a.update(s, t, v, i, -1)
}

func (a *Aggregate) update(s *Slot, t *Tail, v *column.Vector, i int, sign int64) error {
	if v.Null(i) {
		return nil
	}
	if a.Fixed() {
		return a.fold(s, t, v, i, sign)
	}
	if a.custom != nil {
		return a.custom.update(s, t, v, i, sign)
	}
	var buf [32]byte
	var value []byte
	if holdsBytes(v.Type) {
		value = v.Bytes(i)
	} else {
		value = v.AppendSortKey(buf[:0], i, column.Order{})
	}
	switch {
	case !a.counted:
		if s.Count++; s.Count == 1 || a.largest && string(value) > t.Text || !a.largest && string(value) < t.Text {
			t.Text = string(value)
		}
	case t.count(string(value), sign):
		return a.fold(s, t, v, i, sign)
	}
	return nil
}

// fold updates the slot for a value that is not null.
func (a *Aggregate) fold(s *Slot, t *Tail, v *column.Vector, i int, sign int64) error {
	switch a.method {
	case exactSum:
		x := exactValue(v, i)
		if sign < 0 {
			x = x.Neg()
		}
		if err := a.addExact(s, x); err != nil {
			return err
		}
	case realSum:
		a.addReal(s, t, realValue(v, i), sign)
	case exactExtreme:
		a.keepExact(s, exactValue(v, i))
	case realExtreme:
		a.keepReal(s, realValue(v, i))
	}
	if s.Count += sign; s.Count == 0 {
		*s = Slot{} // without what rounding has left
		if a.method == realSum && t != nil {
			t.Text = ""
		}
	}
	return nil
}

func exactValue(v *column.Vector, i int) column.Decimal {
	switch v.Type.Kind {
	case column.KindDecimal:
		return v.Decimals[i]
	case column.KindLong, column.KindTimestamp, column.KindTimestampNTZ:
		return column.DecimalFromInt64(v.Longs[i])
	case column.KindBoolean:
		return column.DecimalFromInt64(column.BoolOf(v.Bools[i]).Int)
	}
	return column.DecimalFromInt64(int64(v.Ints[i]))
}

func realValue(v *column.Vector, i int) float64 {
	switch v.Type.Kind {
	case column.KindDouble:
		return v.Doubles[i]
	case column.KindFloat:
		return float64(v.Floats[i])
	}
	return float64(int64(exactValue(v, i).Lo))
}

func (s *Slot) exact() column.Decimal {
	return column.Decimal{Hi: s.Carry + s.Int>>63, Lo: uint64(s.Int)}
}

func (s *Slot) setExact(x column.Decimal) { s.Int, s.Carry = int64(x.Lo), x.Hi-int64(x.Lo)>>63 }

func (a *Aggregate) addExact(s *Slot, x column.Decimal) error {
	sum, ok := s.exact().Add(x)
	if !ok {
		return fmt.Errorf("%w: the sum of %s and %s has more than 38 digits: cast the values to double", ErrOverflow, s.exact().Text(a.Argument.Scale), x.Text(a.Argument.Scale))
	}
	s.setExact(sum)
	return nil
}

func (a *Aggregate) keepExact(s *Slot, x column.Decimal) {
	if s.Count == 0 || (x.Cmp(s.exact()) > 0) == a.largest {
		s.setExact(x)
	}
}

// keepReal takes NaN as the largest number.
func (a *Aggregate) keepReal(s *Slot, x float64) {
	if s.Count == 0 || a.largest && (x > s.Real || math.IsNaN(x)) || !a.largest && (x < s.Real || math.IsNaN(s.Real)) {
		s.Real = x
	}
}

// Merge adds what another slot and tail have seen, and leaves those as they are.
func (a *Aggregate) Merge(s *Slot, t *Tail, other *Slot, otherTail *Tail) error {
	switch {
	case a.custom != nil:
		return a.custom.merge(s, t, other, otherTail)
	case other.Count == 0:
		return nil
	case a.counted:
		return a.mergeValues(s, t, otherTail.Values)
	case a.method == textExtreme && (s.Count == 0 || (otherTail.Text > t.Text) == a.largest):
		t.Text = otherTail.Text
	case a.method == realSum:
		return a.MergeSignedWith(s, t, other, otherTail)
	}
	return a.MergeFixed(s, other)
}

// MergeFixed is Merge for a function that is Fixed. Its slots can stay on the caller's stack.
func (a *Aggregate) MergeFixed(s, other *Slot) error {
	if other.Count == 0 {
		return nil
	}
	switch a.method {
	case exactSum:
		if err := a.addExact(s, other.exact()); err != nil {
			return err
		}
	case realSum:
		a.mergeReal(s, nil, other, nil)
	case exactExtreme:
		a.keepExact(s, other.exact())
	case realExtreme:
		a.keepReal(s, other.Real)
	}
	s.Count += other.Count
	return nil
}

func (a *Aggregate) mergeValues(s *Slot, t *Tail, values map[string]int64) error {
	var added []string
	for value, n := range values {
		if t.count(value, n) {
			added = append(added, value)
		}
	}
	slices.Sort(added) // so that a floating-point sum is the same each time
	v := column.NewVector(a.Argument)
	for i, value := range added {
		if err := appendStored(v, value); err != nil {
			return err
		}
		if err := a.fold(s, t, v, i, 1); err != nil {
			return err
		}
	}
	return nil
}

// appendStored adds a value in the form that a Tail holds.
func appendStored(to *column.Vector, value string) (err error) {
	if holdsBytes(to.Type) {
		to.AppendString(value)
	} else {
		_, err = to.AppendFromKey(value)
	}
	return err
}

// Result adds the function's value to a column of its Type, or of a wider decimal with the same scale.
func (a *Aggregate) Result(to *column.Vector, s *Slot, t *Tail) error {
	switch {
	case a.custom != nil:
		return a.custom.result(to, s, t)
	case a.method == countOnly:
		to.AppendLong(s.Count)
	case s.Count <= 0:
		to.AppendNull()
	case a.counted && a.method == textExtreme:
		return appendStored(to, t.first(a.largest))
	case a.method == textExtreme:
		return appendStored(to, t.Text)
	case a.method == realSum && a.Function == "avg":
		to.AppendDouble(s.realSum(t) / float64(s.Count))
	case a.method == realSum:
		to.AppendDouble(s.realSum(t))
	case to.Type.Kind == column.KindDouble:
		to.AppendDouble(s.Real)
	case to.Type.Kind == column.KindFloat:
		to.AppendFloat(float32(s.Real))
	default:
		return a.exactResult(to, s)
	}
	return nil
}

func (a *Aggregate) exactResult(to *column.Vector, s *Slot) error {
	x, ok := s.exact(), true
	if a.Function == "avg" {
		x, ok = x.Div(column.DecimalFromInt64(s.Count), to.Type.Scale-a.Argument.Scale)
	}
	switch to.Type.Kind {
	case column.KindDecimal:
		if !ok || !x.Fits(to.Type.Precision) {
			return fmt.Errorf("%w: the %s of %d values that add up to %s does not fit a %s: cast them to a wider decimal or to double",
				ErrOverflow, a.Function, s.Count, s.exact().Text(a.Argument.Scale), to.Type)
		}
		to.AppendDecimal(x)
	case column.KindLong, column.KindTimestamp, column.KindTimestampNTZ:
		if s.Carry != 0 {
			return fmt.Errorf("%w: the sum %s is beyond a long: cast the values to decimal(38,0)", ErrOverflow, x.Text(0))
		}
		to.AppendLong(s.Int)
	case column.KindBoolean:
		to.AppendBool(s.Int != 0)
	default:
		to.AppendInt(int32(s.Int))
	}
	return nil
}

// Partial returns the sum, the minimum or the maximum of a state, for Resume. It is null for count, for a state
// without values, and where the state is more than one value.
func (a *Aggregate) Partial(s *Slot, t *Tail) column.Scalar {
	switch {
	case s.Count == 0 || a.counted || a.method == countOnly:
		return column.Scalar{}
	case a.method == exactSum:
		return column.Scalar{Kind: column.DecimalScalar, Decimal: s.exact(), Scale: a.Argument.Scale}
	case a.method == realSum:
		return column.Scalar{Kind: column.FloatScalar, Real: s.realSum(t)}
	}
	v := column.NewVector(a.Type)
	if a.Result(v, s, t) != nil {
		return column.Scalar{}
	}
	return column.ScalarAt(v, 0)
}

// Resume fills an empty state from count values of any type, whose sum, minimum or maximum is partial. It returns
// false, and leaves the state empty, if partial cannot be cast or the function needs the single values.
func (a *Aggregate) Resume(s *Slot, t *Tail, count int64, partial column.Scalar) bool {
	if a.counted || a.custom != nil {
		return false
	}
	if a.method != countOnly {
		as := a.Argument
		switch a.method {
		case exactSum:
			as = column.DecimalOf(column.MaxPrecision, as.Scale)
		case realSum:
			as = a.Type
		}
		v := column.NewVector(as)
		if !v.AppendScalar(partial) || v.Null(0) || a.Add(s, t, v, 0) != nil {
			return false
		}
	}
	s.Count = count
	return true
}
