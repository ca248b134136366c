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

// This file moves state from a node of the previous plan to its successor, as rows. They arrive before the first
// barrier, in any order with the successor's other input, and are never stored in this form.

// The accumulators of a group travel as varints and as texts after their lengths:
//
//	| rows | entry | entry | ...      entry: | call | 0 | slot | tail |  or  | call | copies | key of a value |
//
// Values beyond accumulatorBytes follow in further rows, whose number of rows is 0.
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
		if s.Rows <= 0 {
			continue
		}
		data = appendNumbers(data[:0], s.Rows)
		for k, f := range g.folds {
			if f.set == noSet {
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

// eachValue visits the values in the sets of the current group.
func (g *grouper) eachValue(s *groupState, visit func(call int, copies int64, key []byte)) {
	for index, set := range g.sets {
		for _, leaf := range g.forests[index].Leaves(&s.Values[index], false) {
			for i := range leaf.Len() {
				entry := leaf.Entry(i)
				for _, k := range set.calls {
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

// An accumulatorReader is the rest of what seedAccumulators has written.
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

// A succession says which calls of an aggregate continue those of its predecessor.
type succession struct {
	old        *updating
	successors []int // by old call, or -1
}

// addInheriting adds the operators of an aggregation that also takes the accumulators of its predecessor.
func (u *updating) addInheriting(from *plan.Node, keeps string, rows stream.Keyed[string, Row], state Rows) (Rows, error) {
	was := from.Predecessor()
	a, err := newAggregation(was, was.Op.(plan.Aggregate))
	if err != nil {
		return state, err
	}
	s := succession{old: &updating{aggregation: a, retracts: was.Inputs[0].Mode == plan.Retract}}
	for k, c := range a.calls {
		if err := s.old.addFold(k); err != nil {
			return state, err
		}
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

// addEntry reads the rest of an entry of an old call, and adds it to call k unless that is -1.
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
		value := column.NewVector(old.Type)
		if err := old.Result(value, &slot, &tail); err != nil || value.Null(0) {
			return err
		}
		return g.addValue(s, k, value, 1)
	case !f.linear: // the old values come first
		err := f.Merge(&slot, &tail, &s.Slots[k], s.tail(k))
		s.Slots[k], s.Tails[k] = slot, tail
		return err
	case f.Argument.Equal(old.Argument):
		return f.merge(&s.Slots[k], &slot)
	default:
		var converted expr.Slot
		if slot.Count > 0 && !f.Resume(&converted, nil, slot.Count, old.Partial(&slot, &tail)) {
			return errInheritedType
		}
		return f.merge(&s.Slots[k], &converted)
	}
}

// addValue adds copies of the only value of a vector to call k.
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
		if entry != nil && (!g.updateCounter(entry, f, 1) || f.extreme) {
			continue
		}
		if err := f.update(&s.Slots[k], s.tail(k), value, 0, 1); err != nil {
			return err
		}
	}
	return nil
}

// SameAccumulators reports whether an aggregate in windows can restore the state of one that has only its first calls.
func SameAccumulators(was, now *plan.Node) bool {
	var forms [2]string
	for i, n := range []*plan.Node{was, now} {
		op := n.Op.(plan.Aggregate)
		a, err := newAggregation(n, op)
		if err != nil {
			return false
		}
		forms[i] = fmt.Sprint(a.callsSignature(), a.hasFixedSlots(), a.hasFixedSlots() && a.hasSingleSlot())
		if op.Window.Changes() { // it also stores its results
			forms[i] += rowkey.LayoutOf(n.Schema)
		}
	}
	return forms[0] == forms[1]
}
