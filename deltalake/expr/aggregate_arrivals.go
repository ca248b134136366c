package expr

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
)

// arrivals keeps values in the order in which they arrived, and lets them be retracted. A retraction does not say which
// of several equal values it means, and takes the newest.
//
// A key of Tail.Values is a value followed by a number in eight bytes. With 0 it counts the copies of the value, and
// with n it has the time at which copy n arrived. Slot.Int is that clock. With DISTINCT, and for the first value, only
// copy 1 has a time. The first or last of values that are only added is just Tail.Text.
type arrivals struct {
	AggregateCall
	first, last bool // only that value is needed
	layout      *column.Layout
	finish      finisher
}

func newArrivals(c AggregateCall, finish finisher) arrivals {
	return arrivals{
		AggregateCall: c, finish: finish, layout: column.NewLayout(column.NewSchema(column.Col("value", c.Argument))),
		first: c.Function == "first" || c.Function == "earliest", last: c.Function == "last" || c.Function == "latest",
	}
}

func (a arrivals) keepsOne() bool    { return (a.first || a.last) && !a.Retracts }
func (a arrivals) timesCopies() bool { return !a.first && !a.Distinct }

func copyKey(value string, n int64) string {
	return string(binary.BigEndian.AppendUint64([]byte(value), uint64(n)))
}

// update stores the key of a value if equal ones count once. Otherwise it packs the value, which keeps the sign of -0.
func (a arrivals) update(s *Slot, t *Tail, v *column.Vector, i int, sign int64) error {
	if a.Distinct {
		a.count(s, t, structKey(v, i), sign)
	} else {
		a.count(s, t, string(a.layout.Append(nil, []*column.Vector{v}, i)), sign)
	}
	return nil
}

// count adds n copies of a value, or removes one if n is -1.
func (a arrivals) count(s *Slot, t *Tail, value string, n int64) {
	s.Count += n
	if a.keepsOne() {
		if a.last || s.Count == n {
			t.Text = value
		}
		return
	}
	counter, number := copyKey(value, 0), int64(1)
	changes := t.count(counter, n)
	if a.timesCopies() {
		changes, number = true, t.Values[counter]+int64(bit(n < 0))
	}
	switch {
	case n > 0 && changes:
		s.Int++
		t.Values[copyKey(value, number)] = s.Int
	case changes:
		delete(t.Values, copyKey(value, number))
	}
}

// An arrival is a stored value with its time.
type arrival struct {
	value string
	time  int64
}

func byTime(a, b arrival) int { return cmp.Compare(a.time, b.time) }

// all returns the values in any order.
func (a arrivals) all(s *Slot, t *Tail) (all []arrival) {
	if a.keepsOne() && s.Count > 0 {
		return []arrival{{value: t.Text}}
	}
	counter := copyKey("", 0)
	for key, time := range t.Values {
		if !strings.HasSuffix(key, counter) {
			all = append(all, arrival{key[:len(key)-len(counter)], time})
		}
	}
	return all
}

// merge takes the other values as the later ones.
func (a arrivals) merge(s *Slot, t *Tail, other *Slot, otherTail *Tail) error {
	for _, x := range slices.SortedFunc(slices.Values(a.all(other, otherTail)), byTime) {
		switch {
		case a.keepsOne():
			a.count(s, t, x.value, other.Count)
		case a.timesCopies():
			a.count(s, t, x.value, 1)
		default:
			a.count(s, t, x.value, otherTail.Values[copyKey(x.value, 0)])
		}
	}
	return nil
}

func (a arrivals) result(to *column.Vector, s *Slot, t *Tail) (err error) {
	all, values := a.all(s, t), column.NewVector(a.Argument)
	switch {
	case all != nil && a.first:
		all = []arrival{slices.MinFunc(all, byTime)}
	case all != nil && a.last:
		all = []arrival{slices.MaxFunc(all, byTime)}
	default:
		slices.SortFunc(all, byTime)
	}
	for _, x := range all {
		if a.Distinct {
			_, err = values.AppendFromKey(x.value)
		} else {
			err = a.layout.Unpack([]*column.Vector{values}, column.Packed(x.value))
		}
		if err != nil {
			return err
		}
	}
	a.finish(to, values, slices.Repeat([]int64{1}, len(all)))
	return nil
}

// appendOnly is the finisher of at most one value.
func appendOnly(to, values *column.Vector, counts []int64) {
	if len(counts) == 0 {
		to.AppendNull()
		return
	}
	to.AppendFrom(values, 0)
}
