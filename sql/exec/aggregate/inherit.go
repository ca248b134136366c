package aggregate

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file hands the state of an aggregate without windows to its successor, when a job is upgraded to a changed
// query. The old operator emits the accumulators of each group as rows (seedAccumulators). The new operator takes them
// as a second input, and merges them into its own groups (inheritingGrouper).
//
// These rows arrive before the first checkpoint barrier, in any order with the successor's ordinary input. So they are
// added to a group and never overwrite it. They are never stored in this form.

// accumulatorBytes is the size beyond which the encoded accumulators of a group continue in a further row, whose row
// count is 0. The encoding consists of varints and length-prefixed strings:
//
//	| row count | entry | entry | ...
//
//	entry of a call without a valueSet:  | call | 0 | slot | tail |
//	entry of a value in a valueSet:      | call | copies | binary key of the value |
const accumulatorBytes = 1 << 20

// seedAccumulators emits the accumulators of each group.
func (g *grouper) seedAccumulators(keys groupKeys) error {
	schema := plan.AccumulatorSchema(g.out.Fields[:len(g.keys)])
	out := column.NewBatch(schema)
	emit := func(data []byte) {
		operator.Must(rowkey.Unpack(out.Columns[:len(g.keys)], stream.KeyOf[string](keys.Scope())))
		last := out.Columns[len(g.keys)]
		last.AppendString(operator.StringView(data))
		if len(last.Data) > accumulatorBytes {
			operator.EmitInserts(keys, out, last.Len)
			out = column.NewBatch(schema)
		}
	}
	var data []byte
	for i := range keys.Len() {
		s := keys.Read(i)
		isBucket := len(s.Slots) == 0 && len(s.Values) > 0 // of a first stage, which has only values
		if s.Rows <= 0 && !isBucket {
			continue
		}
		data = appendNumbers(data[:0], s.Rows)
		for k, f := range g.folds[:g.visible()] {
			// A call with a valueSet sends its values instead, from which the successor computes the slot again.
			if f.set == noSet && !isBucket && !slices.Contains(g.divided, k) {
				data = appendSlot(appendNumbers(data, int64(k), 0), &s.Slots[k], s.tail(k))
			}
		}
		g.eachValue(s, func(call int, copies int64, key []byte) {
			if len(data) > accumulatorBytes {
				emit(data)
				data = appendNumbers(data[:0], 0)
			}
			data = appendText(appendNumbers(data, int64(call), copies), operator.StringView(key))
		})
		emit(data)
	}
	operator.EmitInserts(keys, out, out.Columns[len(g.keys)].Len)
	return nil
}

// eachValue calls visit for each value in the value sets of the current group, once for each call that has it.
func (g *grouper) eachValue(s *groupState, visit func(call int, copies int64, key []byte)) {
	for index, set := range g.sets {
		for _, leaf := range g.forests[index].Leaves(&s.Values[index], false) {
			for i := range leaf.Len() {
				entry := leaf.Entry(i)
				for _, k := range set.calls {
					// The counter is one byte without retractions, and a signed number with them.
					copies := int64(entry[g.folds[k].counter])
					if g.retracts {
						copies = btree.Counter(entry, g.folds[k].counter)
					}
					if copies > 0 {
						visit(k, copies, entry[set.width():])
					}
				}
			}
		}
	}
}

func appendNumbers(data []byte, numbers ...int64) []byte {
	for _, x := range numbers {
		data = binary.AppendVarint(data, x)
	}
	return data
}

func appendText(data []byte, text string) []byte {
	return append(appendNumbers(data, int64(len(text))), text...)
}

func appendSlot(data []byte, s *expr.Slot, t *expr.Tail) []byte {
	if t == nil {
		t = new(expr.Tail)
	}
	data = appendNumbers(data, s.Count, s.Int, s.Carry, int64(math.Float64bits(s.Real)), int64(math.Float64bits(s.Error)))
	data = appendNumbers(appendText(data, t.Text), int64(len(t.Values)))
	for value, n := range t.Values {
		data = appendNumbers(appendText(data, value), n)
	}
	return data
}

// An accumulatorReader decodes what appendNumbers, appendText and appendSlot have written. It is the unread rest.
type accumulatorReader []byte

func (r *accumulatorReader) number() int64 {
	x, n := binary.Varint(*r)
	*r = (*r)[n:]
	return x
}

func (r *accumulatorReader) text() string {
	n := r.number()
	text := string((*r)[:n])
	*r = (*r)[n:]
	return text
}

func (r *accumulatorReader) slot() (s expr.Slot, t expr.Tail) {
	s.Count, s.Int, s.Carry = r.number(), r.number(), r.number()
	s.Real, s.Error = math.Float64frombits(uint64(r.number())), math.Float64frombits(uint64(r.number()))
	t.Text = r.text()
	n := r.number()
	if n > 0 {
		t.Values = make(map[string]int64, n)
		for range n {
			value := r.text()
			t.Values[value] = r.number()
		}
	}
	return s, t
}

// A succession maps the calls of the old aggregate to the calls that continue them.
type succession struct {
	old        *updating
	successors []int // for each old call, the index of the new call, or -1 if it has none
}

// addInheriting adds the keyed operator of an aggregate that also takes the accumulators of its predecessor. from is
// the plan.Inherit node, state has the encoded accumulators, and keeps is the text for Stream.Keeps.
func (u *updating) addInheriting(
	from *plan.Node, keeps string, rows stream.Keyed[string, Row], state Rows,
) (Rows, error) {
	old, err := newUpdating(from.Predecessor(), false)
	if err != nil {
		return state, err
	}
	s := succession{old: old}
	for _, c := range old.calls {
		s.successors = append(s.successors, slices.Index(from.Op.(plan.Inherit).Calls, c.Name))
	}
	spec := groupSpec[Row](u)
	spec.New = func() stream.KeyedProcessor[groupState, Row, Row] {
		return &inheritingGrouper{rowGrouper{grouper: u.newGrouper()}, s}
	}
	by := rowkey.Column{In: from.Inputs[1].Schema, Columns: rowkey.FirstColumns(len(u.keys)), Skip: len(u.keys)}
	return stream.ProcessKeyed(u.name, spec, rows, by.KeyBy(state, u.name+" inherited")).Keeps(keeps), nil
}

// An inheritingGrouper is a rowGrouper whose second input is accumulators.
type inheritingGrouper struct {
	rowGrouper
	succession
}

// Process implements stream.KeyedProcessor.
func (g *inheritingGrouper) Process(keys groupKeys, input int, rows []Row) error {
	if input == 0 {
		return g.rowGrouper.Process(keys, input, rows)
	}
	g.begin(keys)
	for i, row := range rows {
		s, err := g.holdGroup(keys, i)
		if err != nil {
			return err
		}
		r := accumulatorReader(row.Batch.Columns[0].Bytes(int(row.At)))
		for s.Rows += r.number(); len(r) > 0; {
			call := r.number()
			if err := g.addEntry(s, &g.old.folds[call], g.successors[call], &r); err != nil {
				return g.old.calls[call].wrapErr(err)
			}
		}
	}
	return nil
}

var errInheritedType = errors.New("its total so far does not fit its new type: choose a wider one")

// addEntry decodes the rest of an entry of an old call, and merges it into call k. If k is -1, it skips the entry.
func (g *inheritingGrouper) addEntry(s *groupState, old *fold, k int, r *accumulatorReader) error {
	copies := r.number()
	if copies > 0 {
		value := column.NewVector(old.Argument)
		if _, err := value.AppendFromKey(r.text()); err != nil || k < 0 {
			return err
		}
		return g.addValue(s, k, value, copies)
	}
	slot, tail := r.slot()
	if k < 0 {
		return nil
	}
	switch f := &g.folds[k]; {
	case f.Function == "min" || f.Function == "max":
		// The new call may keep a valueSet, so the old extreme is added as a value.
		value := column.NewVector(old.Type)
		if err := old.Result(value, &slot, &tail); err != nil || value.Null(0) {
			return err
		}
		return g.addValue(s, k, value, 1)
	case !f.linear: // the function may depend on the order, and the old values came first
		err := f.Merge(&slot, &tail, &s.Slots[k], s.tail(k))
		s.Slots[k], s.Tails[k] = slot, tail
		return err
	case f.Argument.Equal(old.Argument):
		return f.merge(&s.Slots[k], s.tail(k), &slot, &tail)
	default:
		// The argument's type has changed, so the partial result is converted.
		var converted expr.Slot
		if slot.Count > 0 && !f.Resume(&converted, nil, slot.Count, old.Partial(&slot, &tail)) {
			return errInheritedType
		}
		return f.merge(&s.Slots[k], s.tail(k), &converted, nil)
	}
}

// addValue adds the only value of a vector to call k, copies times. It converts the value to the call's type.
func (g *inheritingGrouper) addValue(s *groupState, k int, value *column.Vector, copies int64) error {
	f := &g.folds[k]
	if !value.Type.Equal(f.Argument) {
		x := column.ScalarAt(value, 0)
		value = column.NewVector(f.Argument)
		if !value.AppendScalar(x) {
			return fmt.Errorf("%s: %w", x.Text(), errInheritedType)
		}
	}
	var entry []byte
	if f.set != noSet {
		g.key = value.AppendSortKey(g.key[:0], 0, column.Order{})
		entry = g.forests[f.set].Put(&s.Values[f.set], g.key)
	}
	for range copies {
		// DISTINCT skips a repeated value, and a retractable min or max reads its result from the set.
		if entry != nil && (!g.updateCounter(entry, f, 1) || f.extreme) {
			continue
		}
		if err := f.update(&s.Slots[k], s.tail(k), value, 0, 1); err != nil {
			return err
		}
	}
	return nil
}

// SameAccumulators reports whether the window aggregate now can restore the state of was, which has only the first of
// its calls. That requires the same signature and the same accumulator type (see Builder.addWindowed).
func SameAccumulators(was, now *plan.Node) bool {
	var forms [2]string
	for i, n := range []*plan.Node{was, now} {
		op := n.Op.(plan.Aggregate)
		a, err := newAggregation(n, op)
		if err != nil {
			return false
		}
		forms[i] = fmt.Sprint(a.callsSignature(), a.hasFixedSlots(), a.hasFixedSlots() && a.hasSingleSlot())
		if op.Window.Changes() { // such an operator also stores the results that it has emitted
			forms[i] += rowkey.LayoutOf(n.Schema)
		}
	}
	return forms[0] == forms[1]
}
