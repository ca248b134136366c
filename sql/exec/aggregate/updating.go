package aggregate

import (
	"bytes"
	"fmt"
	"slices"
	"time"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// An updating is an aggregation without windows.
type updating struct {
	*aggregation
	folds      []fold     // of each call
	sets       []valueSet // for the calls that need their single values
	needsTails bool       // some fold needs a tail
	retracts   bool
	ttl        time.Duration
	lazy       bool       // groups are held until the checkpoint
	view       *groupView // whose row ids it keeps, or nil
}

// A groupState is the state of a group.
//
// Stored: schemas have the name groupState and its exported fields. Never rename them.
type groupState struct {
	Rows   int64        // that were added, less those that were retracted
	Slots  []expr.Slot  // of each call; see rowID for one more
	Tails  []expr.Tail  // of each call, if any needs one
	Values []btree.Tree // of each valueSet
}

// HeapBytes is for the state budget.
func (g *groupState) HeapBytes() int {
	const mapEntry = 64
	n := cap(g.Slots)*int(unsafe.Sizeof(expr.Slot{})) + cap(g.Tails)*int(unsafe.Sizeof(expr.Tail{}))
	n += cap(g.Values) * int(unsafe.Sizeof(btree.Tree{}))
	for i := range g.Tails {
		n += len(g.Tails[i].Text) + mapEntry*len(g.Tails[i].Values)
	}
	for i := range g.Values {
		n += cap(g.Values[i].Root)
	}
	return n
}

// tail returns that of call k, or nil.
func (g *groupState) tail(k int) *expr.Tail {
	if len(g.Tails) == 0 {
		return nil
	}
	return &g.Tails[k]
}

// addUpdating adds the operators of an aggregation without windows.
func (b *Builder) addUpdating(n *plan.Node, a *aggregation, values Rows) (Rows, error) {
	retracts := n.Inputs[0].Mode == plan.Retract
	u := &updating{aggregation: a, retracts: retracts, ttl: b.TTL, lazy: b.Lazy[n], view: b.groupViews[n]}
	for k := range a.calls {
		if err := u.addFold(k); err != nil {
			return values, a.calls[k].wrapErr(err)
		}
	}
	// A result is retracted by computing it again from the state, so the calls cannot change.
	keeps := fmt.Sprint(a.callsSignature(), ", retractions: ", retracts, u.setsSignature())
	state, inherits := b.InheritedState(n)
	if u.preAggregates() && !inherits {
		spec := groupSpec[partial](u)
		spec.New = func() stream.KeyedProcessor[groupState, partial, Row] { return partialGrouper{u.newGrouper()} }
		spec.NewSorter = operator.SorterFor(b.Builder, n, a.keys, u.newPartialCodec)
		return stream.ProcessKeyed(a.name, spec, u.addPreAggregation(values)).Keeps(keeps), nil
	}
	spec := groupSpec[Row](u)
	spec.New = func() stream.KeyedProcessor[groupState, Row, Row] { return &rowGrouper{grouper: u.newGrouper()} }
	spec.NewSorter = operator.SorterFor(b.Builder, n, a.keys, operator.NewRowCodec)
	by := rowkey.Column{In: a.values, Columns: rowkey.FirstColumns(len(a.keys)), Skip: len(a.keys)}
	keyed := by.KeyBy(values, a.name+" keys")
	if inherits {
		return u.addInheriting(n.Inputs[0], keeps, keyed, state)
	}
	return stream.ProcessKeyed(a.name, spec, keyed).Keeps(keeps), nil
}

// groupSpec describes the keyed operator, but for its processor.
func groupSpec[In any](u *updating) stream.KeyedSpec[groupState, In, Row] {
	spec := stream.KeyedSpec[groupState, In, Row]{Expires: u.ttl > 0, Lazy: u.lazy, Uses: []stream.Use{btree.Pages}}
	if u.view != nil {
		spec.Uses, spec.OptionalOutput = append(spec.Uses, viewEdits), true
	}
	return spec
}

// dropsUnmatched reports whether a retraction may be of a row that has expired.
func (u *updating) dropsUnmatched() bool { return u.retracts && u.ttl > 0 }

type groupKeys = stream.Keys[groupState, Row]

// A grouper is one subtask of an updating aggregation. It holds each group that changes, and notes the result that it
// had. On release it emits the difference.
type grouper struct {
	*updating
	forests []btree.Forest // of each valueSet

	results *column.Batch // the calls' columns
	layout  *column.Layout
	before  []int32 // for each held group, its row in results, or noRow
	packed  [2][]byte

	writer  *viewWriter // nil without a view
	changed []int       // for each row of the batch that is released, its key
}

const noRow = -1

// So many groups are held at most. The limit of a lazy aggregation bounds the time for which it delays a barrier.
const (
	maxHeldGroups     = 1 << 16
	maxHeldLazyGroups = 1 << 18
)

func (u *updating) newGrouper() *grouper {
	calls := &column.Schema{Fields: u.out.Fields[len(u.keys):]}
	g := &grouper{updating: u, results: column.NewBatch(calls), layout: column.NewLayout(calls)}
	for i := range u.sets {
		g.forests = append(g.forests, btree.Forest{Index: int64(i), Trees: int64(len(u.sets)), Width: u.sets[i].width(),
			LeafBytes: btree.LeafBytes(u.retracts)})
	}
	if u.view != nil {
		g.writer = &viewWriter{of: u}
	}
	return g
}

func (g *grouper) begin(keys groupKeys) {
	for i := range g.forests {
		g.forests[i].Begin(keys.Scope())
	}
}

// holdGroup returns the state of key i, which is about to change.
func (g *grouper) holdGroup(keys groupKeys, i int) (*groupState, error) {
	s := keys.Change(i)
	if !keys.Hold() {
		return s, nil
	}
	if len(s.Slots) < len(g.calls) {
		slots := len(g.calls)
		if g.view != nil {
			slots++
		}
		s.Slots, s.Values = make([]expr.Slot, slots), make([]btree.Tree, len(g.sets))
		if g.needsTails {
			s.Tails = make([]expr.Tail, len(g.calls))
		}
	}
	row, err := g.appendResult(s)
	g.before = append(g.before, row)
	return s, err
}

// appendResult adds the row of the current group to results, if it has one.
func (g *grouper) appendResult(s *groupState) (row int32, err error) {
	if s.Rows <= 0 {
		return noRow, nil
	}
	for k := range g.folds {
		f, to := &g.folds[k], g.results.Columns[k]
		if f.extreme {
			err = g.sets[f.set].extreme(&g.forests[f.set], &s.Values[f.set], f, to)
		} else {
			err = f.Result(to, &s.Slots[k], s.tail(k))
		}
		if err != nil {
			return noRow, g.calls[k].wrapErr(err)
		}
	}
	g.results.Len++
	return int32(g.results.Len - 1), nil
}

// Full implements stream.KeyedProcessor.
func (g *grouper) Full() bool {
	limit := maxHeldGroups
	if g.lazy {
		limit = maxHeldLazyGroups
	}
	return len(g.before) >= limit || len(g.before) > 1 && g.results.Bytes() > operator.HeldBytes
}

// Release implements stream.KeyedProcessor.
func (g *grouper) Release(keys groupKeys) error {
	g.begin(keys)
	for from := 0; from < keys.Len(); from += operator.OutputRows / 2 {
		if err := g.emitChanges(keys, from, min(from+operator.OutputRows/2, keys.Len())); err != nil {
			return err
		}
	}
	g.results.Reset()
	g.before = g.before[:0]
	return nil
}

// emitChanges emits the changes of some held groups as one batch.
func (g *grouper) emitChanges(keys groupKeys, from, to int) error {
	out := column.NewBatch(g.out)
	rows, kinds := make([]int32, 0, 2*(to-from)), make([]stream.ChangeKind, 0, 2*(to-from))
	g.changed = g.changed[:0]
	for i := from; i < to; i++ {
		after, err := g.appendResult(keys.Read(i))
		if err != nil {
			return err
		}
		first := len(rows)
		switch before := g.before[i]; {
		case g.sameResult(before, after):
		case before == noRow:
			rows, kinds = append(rows, after), append(kinds, stream.Insert)
		case after == noRow:
			rows, kinds = append(rows, before), append(kinds, stream.Delete)
		default:
			rows, kinds = append(rows, before, after), append(kinds, stream.UpdateBefore, stream.UpdateAfter)
		}
		for range rows[first:] {
			g.changed = append(g.changed, i)
			if err := rowkey.Unpack(out.Columns[:len(g.keys)], stream.KeyOf[string](keys.Scope())); err != nil {
				return err
			}
		}
	}
	for k, v := range g.results.Columns {
		out.Columns[len(g.keys)+k].Gather(v, rows)
	}
	if g.writer != nil {
		g.writer.write(keys, out, kinds, g.changed)
	}
	for i := from; i < to; i++ {
		if g.isEmpty(keys.Read(i)) {
			g.dropGroup(keys, i)
		} else if g.ttl > 0 {
			keys.SetExpiry(keys.ProcessingTime().Add(g.ttl))
		}
	}
	operator.EmitBatch(keys, out, kinds)
	return nil
}

// sameResult reports whether two rows of results are equal, or both missing.
func (g *grouper) sameResult(a, b int32) bool {
	if a == noRow || b == noRow {
		return a == b
	}
	for _, v := range g.results.Columns {
		if len(v.Longs) > 0 && v.Valid == nil && v.Longs[a] != v.Longs[b] {
			return false
		}
	}
	g.packed[0] = g.layout.Append(g.packed[0][:0], g.results.Columns, int(a))
	g.packed[1] = g.layout.Append(g.packed[1][:0], g.results.Columns, int(b))
	return bytes.Equal(g.packed[0], g.packed[1])
}

// isEmpty reports whether a group has no rows, and no retraction in it waits for its insertion.
func (g *grouper) isEmpty(s *groupState) bool {
	if s.Rows != 0 || g.ttl > 0 {
		return s.Rows == 0
	}
	for k := range g.folds {
		if s.Slots[k].Count != 0 || g.folds[k].linear && !s.Slots[k].Cancelled() {
			return false
		}
	}
	return !slices.ContainsFunc(s.Values, func(t btree.Tree) bool { return !t.Empty() })
}

func (g *grouper) dropGroup(keys groupKeys, i int) {
	s := keys.Change(i)
	for k := range s.Values {
		g.forests[k].RemoveIf(&s.Values[k], nil)
	}
	if g.view == nil || g.rowID(s).Segment == 0 {
		keys.Drop()
		return
	}
	s.Rows = 0 // it has expired, and its row stays in the view until the group has a new one
	clear(s.Slots[:len(g.calls)])
	clear(s.Tails)
	clear(s.Values)
}

// Expire implements stream.KeyedProcessor.
func (g *grouper) Expire(key groupKeys) {
	g.begin(key)
	g.dropGroup(key, 0)
}

// A rowGrouper is a grouper whose input is the calls' arguments.
type rowGrouper struct {
	*grouper
	batch     foldBatch
	opened    []openedGroup // for each row of batch
	key       []byte
	recent    []recentValue // of held groups
	callMasks []int64       // see takersOf
}

// An openedGroup is the state of the key at a position in a call of Process.
type openedGroup struct {
	*groupState
	position int
}

// Release implements stream.KeyedProcessor.
func (g *rowGrouper) Release(keys groupKeys) error {
	clear(g.recent)
	return g.grouper.Release(keys)
}

// Process implements stream.KeyedProcessor.
func (g *rowGrouper) Process(keys groupKeys, _ int, rows []Row) error {
	g.begin(keys)
	g.batch.reset()
	g.opened = g.opened[:0]
	for i := range rows {
		r, sign := &rows[i], operator.SignOf(rows[i])
		if sign < 0 && g.ttl > 0 && (keys.Read(i) == nil || keys.Read(i).Rows == 0) {
			keys.Count(operator.UnmatchedRetractionsMetric, 1)
			continue
		}
		s, err := g.holdGroup(keys, i)
		if err != nil {
			return err
		}
		s.Rows += sign
		g.batch.add(r, sign, len(g.batch.accumulators))
		g.batch.accumulators = append(g.batch.accumulators, accumulator{s.Slots, s.Tails})
		g.opened = append(g.opened, openedGroup{s, i})
	}
	for k := range g.sets {
		if err := g.updateSetForBatch(keys, k, rows); err != nil {
			return err
		}
	}
	return g.foldAll(&g.batch, 0)
}

// Seed emits the row of each group, or another part of its state.
func (g *grouper) Seed(keys groupKeys, part string) error {
	g.begin(keys)
	switch part {
	case plan.SeedAccumulators:
		return g.seedAccumulators(keys)
	case plan.SeedIDs:
		g.seedIDs(keys)
		return nil
	}
	out := column.NewBatch(g.out)
	for i := range keys.Len() {
		row, err := g.appendResult(keys.Read(i))
		if err == nil && row != noRow {
			err = rowkey.Unpack(out.Columns[:len(g.keys)], stream.KeyOf[string](keys.Scope()))
		}
		if err != nil {
			return err
		}
	}
	for k, v := range g.results.Columns {
		out.Columns[len(g.keys)+k].Gather(v, column.AllRows(g.results.Len))
	}
	operator.EmitInserts(keys, out, g.results.Len)
	g.results.Reset()
	return nil
}
