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

// This file keeps the individual values of a group, for the calls of an aggregate without windows that need them. Flink
// uses a MapView for that. These calls are those with DISTINCT and, if the input has retractions, all that are not
// plain sums. For example, max must find the next value when the largest is retracted.
//
// The values of one argument are a B-tree for each group, sorted by their binary keys. Calls with the same argument
// share a tree, except that a min or a max shares only with those that also have its filter (see assignSet). Each call
// has its own counter in every entry:
//
//	| counter of call 0 | counter of call 1 | ... | binary key of the value |
//
// Without retractions, a counter is one byte that says whether the value was seen. With retractions it is a signed
// count, because a retraction may overtake its insertion. A call only sees a value while its counter is positive, so
// its function never gets a retraction before the value. An entry is removed when all its counters are zero.

// A valueSet describes one such tree, which each group has.
type valueSet struct {
	argument     string // as text; calls with the same text share the set
	calls        []int  // the indexes of those calls
	counterBytes int    // the width of one counter
}

// width returns the size of the counters of an entry.
func (s *valueSet) width() int { return s.counterBytes * len(s.calls) }

// isUnused reports whether all counters of an entry are zero.
func (s *valueSet) isUnused(entry []byte) bool {
	return !slices.ContainsFunc(entry[:s.width()], func(b byte) bool { return b != 0 })
}

// assignSet finds or creates the valueSet of call k, and reserves a counter in it.
func (u *updating) assignSet(k int, f *fold) {
	source := u.calls[k].source
	argument := source.Argument.Format()
	// min and max share a set only with calls that have the same filter. Otherwise the search for the extreme would
	// have to skip the values of other calls.
	if f.extreme && source.Filter != nil {
		argument += " FILTER " + source.Filter.Format()
	} else if f.extreme {
		argument += " FILTER true"
	}
	f.set = slices.IndexFunc(u.sets, func(s valueSet) bool { return s.argument == argument })
	if f.set < 0 {
		f.set, u.sets = len(u.sets), append(u.sets, valueSet{argument: argument, counterBytes: 1})
	}
	s := &u.sets[f.set]
	if u.retracts {
		s.counterBytes = btree.CounterBytes
	}
	f.counter, s.calls = s.width(), append(s.calls, k)
}

// setsSignature describes which calls share a set, for Stream.Keeps. The layout of the entries depends on that.
func (u *updating) setsSignature() (text string) {
	for _, s := range u.sets {
		text += fmt.Sprint(", values of calls ", s.calls)
	}
	return text
}

// A recentValue is an entry of a direct-mapped cache. It says that some calls have already seen a 64-bit value in a
// set. Skewed values repeat often, and then need no tree search. The cache is only used for sets of more than one page
// and without retractions. An entry is valid while its group is held, because that keeps the address in set stable.
type recentValue struct {
	set   *btree.Tree
	value int64
	calls int64 // a bit for each call of the set
}

// recentValueBits is the base-2 logarithm of the size of that cache.
const recentValueBits = 12

// updateSetForBatch applies all rows of g.batch to the valueSet with this index.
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
			// Read makes the row's key the current one, to which the tree's pages belong.
			keys.Read(s.position)
			if err := g.updateSet(index, s.groupState, rows[s.position], int64(r.sign)); err != nil {
				return err
			}
		}
		from = run.end
	}
	return nil
}

// callMasksOf returns a mask for each row, with a bit for each call whose argument is not null. It returns nil if the
// cache of recent values cannot be used.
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

// isKnownRepeat reports whether the cache shows that all calls of v have seen its value, and adds v to the cache.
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

// updateSet adds or retracts the value of a row in one set of the current group, and updates the affected slots.
func (g *rowGrouper) updateSet(index int, s *groupState, r Row, sign int64) error {
	set, forest, values := &g.sets[index], &g.forests[index], &s.Values[index]
	arguments, at := r.Batch.Columns, int(r.At)
	// The calls have the same argument, but it is null for those whose filter does not hold.
	calls := set.calls
	for len(calls) > 0 && arguments[calls[0]].Null(at) {
		calls = calls[1:]
	}
	if len(calls) == 0 {
		return nil
	}
	g.key = arguments[calls[0]].AppendSortKey(g.key[:0], at, column.Order{})
	if !g.retracts && values.Height > 0 && g.seen(forest.Find(values, g.key), calls, arguments, at) {
		return nil // avoid Put, which would mark the page as dirty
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
	if g.retracts && set.isUnused(entry) {
		forest.Remove(values, g.key)
	}
	return nil
}

// seen reports whether every call whose argument is not null in a row has seen the value before. entry may be nil.
func (g *rowGrouper) seen(entry []byte, calls []int, arguments []*column.Vector, row int) bool {
	isNew := func(k int) bool { return entry[g.folds[k].counter] == 0 && !arguments[k].Null(row) }
	return entry != nil && !slices.ContainsFunc(calls, isNew)
}

// updateCounter changes a call's counter in an entry, and reports whether the call's function must get the change.
func (g *rowGrouper) updateCounter(entry []byte, f *fold, sign int64) bool {
	if !g.retracts {
		was := entry[f.counter]
		entry[f.counter] = 1
		return was == 0
	}
	was := btree.Counter(entry, f.counter)
	// With a TTL, a retraction without a value belongs to a row that has expired.
	if was+sign < 0 && g.ttl > 0 {
		return false
	}
	btree.SetCounter(entry, f.counter, was+sign)
	copies := max(was, was+sign) // including the copy that is added or retracted
	return copies == 1 || copies > 1 && !f.distinct
}

// extreme appends the minimum or maximum of the current group to a column, or null if the group has no values.
func (s *valueSet) extreme(forest *btree.Forest, values *btree.Tree, f *fold, to *column.Vector) error {
	largest := strings.Contains(f.Function, "max")
	for _, leaf := range forest.Leaves(values, largest) {
		for i := range leaf.Len() {
			if largest {
				i = leaf.Len() - 1 - i
			}
			entry := leaf.Entry(i)
			// A negative counter is a retraction that still waits for its insertion.
			if btree.Counter(entry, f.counter) > 0 {
				return f.appendExtreme(to, operator.StringView(entry[s.width():]))
			}
		}
	}
	to.AppendNull()
	return nil
}

// appendExtreme decodes a binary key and appends it to a column. For min_by and similar functions the argument is a
// struct, and the result is its last field.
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

// LeafWidths returns, for each valueSet of an aggregate, the size of the counters in an entry of its tree. If the
// aggregate is balanced, each first stage has one of them.
func LeafWidths(n *plan.Node, op plan.Aggregate) (widths []int) {
	u, err := newUpdating(n, false)
	if err != nil || op.Window != nil { // it does not fail for a plan that has run
		return nil
	}
	for _, s := range u.sets {
		widths = append(widths, s.width())
	}
	return widths
}
