package expr

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
)

// A folder computes an aggregate function whose state has a form of its own. Its values are never null.
type folder interface {
	update(s *Slot, t *Tail, v *column.Vector, i int, sign int64) error
	merge(s *Slot, t *Tail, other *Slot, otherTail *Tail) error
	result(to *column.Vector, s *Slot, t *Tail) error
}

func newCustomAggregate(c AggregateCall) (*Aggregate, error) {
	a, t, fits := &Aggregate{AggregateCall: c}, c.Argument, true
	switch c.Function {
	case "var_pop", "var_samp", "stddev_pop", "stddev_samp":
		f := variance{sample: strings.HasSuffix(c.Function, "samp"), root: c.Function[0] == 's'}
		a.Type, a.custom, fits = double, c.onceEach(f), t.Kind == column.KindDouble
	case "covariance":
		a.Type, a.custom = double, c.onceEach(covariance{})
		fits = len(t.Fields) == 2 && t.Fields[0].Type.Equal(double) && t.Fields[1].Type.Equal(double)
	case "bit_and", "bit_or", "bit_xor":
		a.Type, a.custom = t, bitwise{and: c.Function == "bit_and", retracts: c.Retracts}
		if c.Function == "bit_xor" {
			a.custom = c.onceEach(bitwise{xor: true})
		}
		fits = t.Kind >= column.KindByte && t.Kind <= column.KindLong
	case "earliest", "latest":
		a.Type, a.custom = t, newArrivals(c, appendOnly)
	case "values":
		a.Type, a.custom = column.ListOf(t), newArrivals(c, appendList)
	case "sorted_values":
		a.Type, a.custom = column.ListOf(t), sortedCollection{c, appendList}
	default:
		fits = a.foldEntries()
	}
	switch {
	case a.custom == nil:
		return nil, fmt.Errorf("%q is no aggregate function: %w", c.Function, ErrNoAggregate)
	case !fits:
		return nil, fmt.Errorf("%s does not take a %s", c.Function, t)
	}
	return a, nil
}

// foldEntries sets up a function of structs whose last field is the value, and reports whether the argument fits. Only
// the other fields need an order.
func (a *Aggregate) foldEntries() (fits bool) {
	c, value, keys := a.AggregateCall, column.VoidType(), a.Argument.Fields
	if last := len(keys) - 1; last >= 0 {
		value, keys = keys[last].Type, keys[:last]
		fits = column.StructOf(keys...).Ordered() && (value.Ordered() || !c.Distinct)
	}
	joins := fits && len(keys) > 0 && holdsBytes(value) && holdsBytes(keys[len(keys)-1].Type)
	byArrival := func(added folder, finish finisher) folder {
		if c.Retracts {
			return newArrivals(c, finish)
		}
		return added
	}
	switch list := ofLastField(appendList); c.Function {
	case "min_by", "max_by", "at_min", "at_max":
		largest := strings.Contains(c.Function, "max")
		extreme := &Aggregate{AggregateCall: c, method: textExtreme, largest: largest, counted: c.Retracts}
		a.Type, a.custom = value, extremeBy{extreme}
	case "first", "last":
		a.Type, a.custom = value, byArrival(arrived{c.Argument, c.Function == "last"}, ofLastField(appendOnly))
	case "collect_list":
		a.Type, a.custom = column.ListOf(value), byArrival(arrivalCollection{c, list}, list)
	case "sorted_list":
		a.Type, a.custom = column.ListOf(value), sortedCollection{c, list}
	case "listagg":
		a.Type, a.custom, fits = text, byArrival(arrivalCollection{c, appendJoined}, appendJoined), joins
	case "sorted_listagg":
		a.Type, a.custom, fits = text, sortedCollection{c, appendJoined}, joins
	case "collect":
		a.Type, a.custom = column.MapOf(value, column.Of(column.KindInteger)), sortedCollection{c, appendCounts}
		fits = fits && len(keys) == 0 && value.Ordered()
	}
	return fits
}

// onceEach applies the call's DISTINCT, if it has one, to a folder that does not use Tail.Values.
func (c AggregateCall) onceEach(f folder) folder {
	if c.Distinct {
		return distinctValues{f, c.Argument}
	}
	return f
}

// distinctValues counts the key of each value in Tail.Values, and folds a value when it appears or vanishes.
type distinctValues struct {
	folder
	of *column.Type
}

func (d distinctValues) update(s *Slot, t *Tail, v *column.Vector, i int, sign int64) error {
	if t.count(structKey(v, i), sign) {
		return d.folder.update(s, t, v, i, sign)
	}
	return nil
}

func (d distinctValues) merge(s *Slot, t *Tail, _ *Slot, otherTail *Tail) error {
	added := column.NewVector(d.of)
	for key, n := range otherTail.Values {
		if !t.count(key, n) {
			continue
		}
		if _, err := added.AppendFromKey(key); err != nil {
			return err
		}
		if err := d.folder.update(s, t, added, added.Len-1, 1); err != nil {
			return err
		}
	}
	return nil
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
		if _, err := structs.AppendFromKey(key); err != nil {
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

func ofLastField(finish finisher) finisher {
	return func(to, structs *column.Vector, counts []int64) { finish(to, lastField(structs), counts) }
}

func appendList(to, values *column.Vector, counts []int64) {
	for i, n := range counts {
		for range n {
			to.Children[0].AppendFrom(values, i)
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
