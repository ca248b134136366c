package expr

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

// ErrArrivalOrder is returned for a function that depends on the order in which values arrive, if they can be retracted.
var ErrArrivalOrder = errors.New("depends on the order in which rows arrive, and its input has updates or deletes")

// A folder computes an aggregate function whose state has a form of its own. Its values are never null.
type folder interface {
	update(s *Slot, t *Tail, v *column.Vector, i int, sign int64) error
	merge(s *Slot, t *Tail, other *Slot, otherTail *Tail) error
	result(to *column.Vector, s *Slot, t *Tail) error
}

func newCustomAggregate(c AggregateCall) (*Aggregate, error) {
	a := &Aggregate{AggregateCall: c}
	value, fields := column.VoidType(), c.Argument.Fields
	if len(fields) > 0 {
		value = fields[len(fields)-1].Type
	}
	fits, byArrival, distinct := len(fields) > 0, false, true
	joins := len(fields) > 1 && holdsBytes(value) && holdsBytes(fields[len(fields)-2].Type)
	switch c.Function {
	case "var_pop", "var_samp", "stddev_pop", "stddev_samp":
		fits, distinct = c.Argument.Kind == column.KindDouble, false
		a.Type, a.custom = double, variance{sample: c.Function[len(c.Function)-4:] == "samp", root: c.Function[0] == 's'}
	case "min_by", "max_by":
		extreme, err := NewAggregate(AggregateCall{Function: c.Function[:3], Argument: c.Argument, Retracts: c.Retracts})
		if err != nil {
			return nil, err
		}
		a.Type, a.custom = value, extremeBy{extreme}
	case "first", "last":
		a.Type, a.custom, byArrival, distinct = value, arrived{c.Argument, c.Function == "last"}, true, false
	case "collect_list":
		a.Type, a.custom, byArrival = column.ListOf(value), arrivalCollection{c, appendList}, true
	case "sorted_list":
		a.Type, a.custom = column.ListOf(value), sortedCollection{c, appendList}
	case "listagg":
		a.Type, a.custom, byArrival, fits = text, arrivalCollection{c, appendJoined}, true, joins
	case "sorted_listagg":
		a.Type, a.custom, fits = text, sortedCollection{c, appendJoined}, joins
	case "collect":
		a.Type, a.custom = column.MapOf(value, column.Of(column.KindInteger)), sortedCollection{c, appendCounts}
		fits = len(fields) == 1
	default:
		return nil, fmt.Errorf("%q is no aggregate function: %w", c.Function, ErrNoAggregate)
	}
	switch {
	case !fits:
		return nil, fmt.Errorf("%s does not take a %s", c.Function, c.Argument)
	case !c.Argument.Ordered():
		return nil, fmt.Errorf("%s cannot keep a value of type %s: cast it to a type without maps and variants", c.Function, value)
	case c.Distinct && !distinct:
		return nil, fmt.Errorf("%s does not take DISTINCT", c.Function)
	case byArrival && c.Retracts:
		return nil, fmt.Errorf("%s %w: give it an ORDER BY", c.Function, ErrArrivalOrder)
	}
	return a, nil
}

func lastField(structs *column.Vector) *column.Vector {
	return structs.Children[len(structs.Children)-1]
}

// extremeBy is the last field of the minimum or maximum of structs.
type extremeBy struct{ of *Aggregate }

func (e extremeBy) update(s *Slot, t *Tail, v *column.Vector, i int, sign int64) error {
	return e.of.update(s, t, v, i, sign)
}

func (e extremeBy) merge(s *Slot, t *Tail, other *Slot, otherTail *Tail) error {
	return e.of.Merge(s, t, other, otherTail)
}

func (e extremeBy) result(to *column.Vector, s *Slot, t *Tail) error {
	found := column.NewVector(e.of.Argument)
	if err := e.of.Result(found, s, t); err != nil {
		return err
	}
	to.AppendFrom(found.Member(len(found.Children)-1), 0)
	return nil
}

// arrived keeps the key of the first or the last struct in Tail.Text.
type arrived struct {
	of   *column.Type
	last bool
}

func (a arrived) update(s *Slot, t *Tail, v *column.Vector, i int, _ int64) error {
	if a.last || s.Count == 0 {
		t.Text = structKey(v, i)
	}
	s.Count++
	return nil
}

// merge takes the other values as the later ones.
func (a arrived) merge(s *Slot, t *Tail, other *Slot, otherTail *Tail) error {
	if other.Count > 0 && (a.last || s.Count == 0) {
		t.Text = otherTail.Text
	}
	s.Count += other.Count
	return nil
}

func (a arrived) result(to *column.Vector, s *Slot, t *Tail) error {
	if s.Count == 0 {
		to.AppendNull()
		return nil
	}
	found := column.NewVector(a.of)
	if err := appendStored(found, t.Text); err != nil {
		return err
	}
	to.AppendFrom(lastField(found), 0)
	return nil
}

// A finisher makes the result of a collection from its structs in their order, and how often each is there.
type finisher func(to, structs *column.Vector, counts []int64)

// A sortedCollection counts the key of each struct in Tail.Values.
type sortedCollection struct {
	AggregateCall
	finish finisher
}

func (sortedCollection) update(s *Slot, t *Tail, v *column.Vector, i int, sign int64) error {
	t.count(structKey(v, i), sign)
	s.Count += sign
	return nil
}

func structKey(v *column.Vector, i int) string {
	var buf [64]byte
	return string(v.AppendSortKey(buf[:0], i, column.Order{}))
}

func (sortedCollection) merge(s *Slot, t *Tail, other *Slot, otherTail *Tail) error {
	for key, n := range otherTail.Values {
		t.count(key, n)
	}
	s.Count += other.Count
	return nil
}

func (c sortedCollection) result(to *column.Vector, _ *Slot, t *Tail) error {
	structs := column.NewVector(c.Argument)
	var counts []int64
	for _, key := range slices.Sorted(maps.Keys(t.Values)) {
		n := t.Values[key]
		if c.Distinct {
			n = 1
		}
		if err := appendStored(structs, key); err != nil {
			return err
		}
		counts = append(counts, n)
	}
	c.finish(to, structs, counts)
	return nil
}

// An arrivalCollection numbers the key of each struct in Tail.Values, from 1. Without DISTINCT the number also follows
// the key, in eight bytes, so that equal structs stay apart.
type arrivalCollection struct {
	AggregateCall
	finish finisher
}

func (c arrivalCollection) push(s *Slot, t *Tail, key string) {
	if !c.Distinct {
		key = string(binary.BigEndian.AppendUint64([]byte(key), uint64(s.Count+1)))
	}
	if t.Values[key] == 0 {
		s.Count++
		t.count(key, s.Count)
	}
}

func (c arrivalCollection) keys(t *Tail) []string {
	keys := make([]string, len(t.Values))
	for key, number := range t.Values {
		keys[number-1] = key[:len(key)-8*bit(!c.Distinct)]
	}
	return keys
}

func (c arrivalCollection) update(s *Slot, t *Tail, v *column.Vector, i int, _ int64) error {
	c.push(s, t, structKey(v, i))
	return nil
}

// merge takes the other values as the later ones.
func (c arrivalCollection) merge(s *Slot, t *Tail, _ *Slot, otherTail *Tail) error {
	for _, key := range c.keys(otherTail) {
		c.push(s, t, key)
	}
	return nil
}

func (c arrivalCollection) result(to *column.Vector, _ *Slot, t *Tail) error {
	structs := column.NewVector(c.Argument)
	for _, key := range c.keys(t) {
		if err := appendStored(structs, key); err != nil {
			return err
		}
	}
	c.finish(to, structs, slices.Repeat([]int64{1}, structs.Len))
	return nil
}

func appendList(to, structs *column.Vector, counts []int64) {
	for i, n := range counts {
		for range n {
			to.Children[0].AppendFrom(lastField(structs), i)
		}
	}
	to.AppendElements()
}

func appendCounts(to, structs *column.Vector, counts []int64) {
	for i, n := range counts {
		to.Children[0].AppendFrom(lastField(structs), i)
		to.Children[1].AppendInt(int32(n))
	}
	to.AppendElements()
}

func appendJoined(to, structs *column.Vector, counts []int64) {
	if len(counts) == 0 {
		to.AppendNull()
		return
	}
	var joined []byte
	separators := structs.Children[len(structs.Children)-2]
	for i, n := range counts {
		for range n {
			joined = append(append(joined, separators.Bytes(i)...), lastField(structs).Bytes(i)...)
		}
	}
	to.AppendBytes(joined[len(separators.Bytes(0)):])
}
