package aggregate

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
)

// A valueSet is the values of an argument in each group, as a tree of their binary keys. DISTINCT needs them. So does
// a minimum or maximum whose input has retractions, and a function that cannot take a retraction before its value.
//
// Calls that differ only in function and filter share a set, in which each has its own counter. That is a signed number
// if there are retractions, and otherwise one byte that says whether the value was seen.
type valueSet struct {
	argument     string // the argument
	calls        []int
	counterBytes int // the width of a counter
}

func (s *valueSet) width() int { return s.counterBytes * len(s.calls) }

// assignSet gives the fold of call k its place in a set.
func (u *updating) assignSet(k int, f *fold) {
	source := u.calls[k].source
	of := source.Argument.Format()
	if f.extreme && source.Filter != nil { // or it would have to pass over the values of other calls
		of += " FILTER " + source.Filter.Format()
	} else if f.extreme {
		of += " FILTER true"
	}
	f.set = slices.IndexFunc(u.sets, func(s valueSet) bool { return s.argument == of })
	if f.set < 0 {
		f.set, u.sets = len(u.sets), append(u.sets, valueSet{argument: of, counterBytes: 1})
	}
	s := &u.sets[f.set]
	if u.retracts {
		s.counterBytes = btree.CounterBytes
	}
	f.counter, s.calls = s.width(), append(s.calls, k)
}

// setsSignature says which calls share a set.
func (u *updating) setsSignature() (text string) {
	for _, s := range u.sets {
		text += fmt.Sprint(", values of calls ", s.calls)
	}
	return text
}

// A recentValue says that some calls have had a long in a large set without retractions. Skewed values repeat, and
// then need no search. It is valid while the group is held.
type recentValue struct {
	set   *btree.Tree
	value int64
	calls int64 // a bit for each of the set's
}

const recentValueBits = 12

// updateSetForBatch counts the values of all rows of the batch in one set of their groups.
func (g *rowGrouper) updateSetForBatch(keys groupKeys, index int, rows []Row) error {
	calls, from := g.sets[index].calls, 0
	for _, run := range g.batch.runs {
		own, arguments := g.batch.rows[from:run.end], run.batch.Columns
		masks := g.callMasksOf(calls, arguments, own)
		for i, r := range own {
			s := g.opened[from+i]
			values := &s.Values[index]
			if masks != nil && masks[i] != 0 && values.Height > 0 {
				firstCall := calls[bits.TrailingZeros64(uint64(masks[i]))]
				if g.isKnownRepeat(recentValue{values, arguments[firstCall].Longs[r.at], masks[i]}) {
					continue
				}
			}
			keys.Read(s.position)
			if err := g.updateSet(index, s.groupState, rows[s.position], int64(r.sign)); err != nil {
				return err
			}
		}
		from = run.end
	}
	return nil
}

// callMasksOf returns for each row a bit for each call that gets its value, or nil if the values can be no recentValue.
func (g *rowGrouper) callMasksOf(calls []int, arguments []*column.Vector, rows []foldRow) []int64 {
	if g.retracts || len(calls) > 64 {
		return nil
	}
	g.callMasks = rowkey.Zeroed(g.callMasks, len(rows))
	for bit, k := range calls {
		if len(arguments[k].Longs) == 0 {
			return nil
		}
		masks, valid, mask := g.callMasks, arguments[k].Valid, int64(1)<<bit
		for i, r := range rows {
			if valid == nil {
				masks[i] |= mask
			} else {
				masks[i] |= mask * oneIf(valid[r.at])
			}
		}
	}
	return g.callMasks
}

// isKnownRepeat notes a value that is about to be counted, and reports whether all its calls are known to have had it.
func (g *rowGrouper) isKnownRepeat(v recentValue) bool {
	if g.recent == nil {
		g.recent = make([]recentValue, 1<<recentValueBits)
	}
	hash := (uint64(uintptr(unsafe.Pointer(v.set)))<<16 + uint64(v.value)) * rowkey.FibonacciFactor
	r := &g.recent[hash>>(64-recentValueBits)]
	if r.set != v.set || r.value != v.value {
		*r = v
		return false
	}
	had := r.calls
	r.calls |= v.calls
	return r.calls == had
}

// updateSet counts the value of a row in a set of the current group. A call gets it if it counts.
func (g *rowGrouper) updateSet(index int, s *groupState, r Row, sign int64) error {
	set, forest, values := &g.sets[index], &g.forests[index], &s.Values[index]
	arguments, at := r.Batch.Columns, int(r.At)
	calls := set.calls
	for len(calls) > 0 && arguments[calls[0]].Null(at) {
		calls = calls[1:]
	}
	if len(calls) == 0 {
		return nil
	}
	g.key = arguments[calls[0]].AppendSortKey(g.key[:0], at, column.Order{})
	if !g.retracts && values.Height > 0 && g.seen(forest.Find(values, g.key), calls, r) {
		return nil // and its page stays clean
	}
	entry := forest.Put(values, g.key)
	for _, k := range calls {
		f := &g.folds[k]
		if !arguments[k].Null(at) && g.updateCounter(entry, f, sign) && !f.extreme {
			if err := f.update(&s.Slots[k], s.tail(k), arguments[k], at, sign); err != nil {
				return g.calls[k].wrapErr(err)
			}
		}
	}
	if g.retracts && !slices.ContainsFunc(entry[:set.width()], func(b byte) bool { return b != 0 }) {
		forest.Remove(values, g.key)
	}
	return nil
}

// seen reports whether all those calls that get the value of a row have had it before. entry may be nil.
func (g *rowGrouper) seen(entry []byte, calls []int, r Row) bool {
	return entry != nil && !slices.ContainsFunc(calls, func(k int) bool { return entry[g.folds[k].counter] == 0 && !r.Batch.Columns[k].Null(int(r.At)) })
}

// updateCounter changes the counter of a call, and reports whether the call must get the value.
func (g *rowGrouper) updateCounter(entry []byte, f *fold, sign int64) bool {
	if !g.retracts {
		was := entry[f.counter]
		entry[f.counter] = 1
		return was == 0
	}
	was := btree.Counter(entry, f.counter)
	if was+sign < 0 && g.ttl > 0 {
		return false
	}
	btree.SetCounter(entry, f.counter, was+sign)
	copies := max(was, was+sign) // with the one that comes or goes
	return copies == 1 || copies > 1 && !f.distinct
}

// extreme adds the minimum or maximum of the current group to a column.
func (s *valueSet) extreme(forest *btree.Forest, values *btree.Tree, f *fold, to *column.Vector) error {
	largest := strings.Contains(f.Function, "max")
	for _, leaf := range forest.Leaves(values, largest) {
		for i := range leaf.Len() {
			if largest {
				i = leaf.Len() - 1 - i
			}
			entry := leaf.Entry(i)
			if btree.Counter(entry, f.counter) > 0 {
				return f.appendExtreme(to, operator.StringView(entry[s.width():]))
			}
		}
	}
	to.AppendNull()
	return nil
}

// appendExtreme adds the value of a key to a column. Of min_by and its like that is the last field of the argument.
func (f *fold) appendExtreme(to *column.Vector, key string) error {
	if f.Function == "min" || f.Function == "max" {
		_, err := to.AppendFromKey(key)
		return err
	}
	whole := column.NewVector(f.Argument)
	_, err := whole.AppendFromKey(key)
	if err == nil {
		to.AppendFrom(whole.Children[len(whole.Children)-1], 0)
	}
	return err
}

// LeafWidths returns the width of a payload in the tree of each valueSet of an aggregate.
func LeafWidths(p *plan.Plan, n *plan.Node, op plan.Aggregate) (widths []int) {
	a, err := newAggregation(n, op)
	u := &updating{aggregation: a, retracts: n.Inputs[0].Mode == plan.Retract, ttl: p.TTL}
	for k := 0; err == nil && op.Window == nil && k < len(a.calls); k++ {
		err = u.addFold(k) // it does not fail for a plan that has run
	}
	for _, s := range u.sets {
		widths = append(widths, s.width())
	}
	return widths
}
