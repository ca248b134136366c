package aggregate

import (
	"bytes"
	"fmt"
	"slices"
	"time"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/migrate/sqlstate"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file has the aggregate without windows, the counterpart of Flink's GroupAggFunction with mini-batches. It keeps
// accumulators for each group, and emits a changelog:
//
//	SELECT shop, sum(price) FROM sales GROUP BY shop
//
//	input (one mini-batch a line)   output
//	+(a, 5), +(a, 1)                +I(a, 6)
//	+(a, 2)                         -U(a, 6), +U(a, 8)
//	-(a, 5), -(a, 1), -(a, 2)       -D(a, 8)
//
// When a group first changes, the operator "holds" its key and remembers its result. The runtime calls Release 200 ms
// after the first key was held (later for a lazy aggregate, earlier if many are held), and always before a checkpoint.
// Release emits the difference between the remembered and the current result. Emitted rows are not stored. That works
// because the state of a group that is not held yields exactly the row that was last emitted for it. The exception is a
// group that the TTL has freed: its last row is never retracted.
//
// A retraction may overtake its insertion, so counts are signed, and a group has a result only while its row count is
// positive. With a TTL such a retraction is dropped instead, because its row may have expired.

// An updating is a compiled aggregate without windows.
type updating struct {
	*aggregation
	folds      []fold     // one for each call
	sets       []valueSet // for the calls that need their individual values
	needsTails bool       // some call has variable-size state
	retracts   bool       // the input has retractions
	ttl        time.Duration
	lazy       bool       // changes may be held back until the next checkpoint
	view       *groupView // the materialized view whose row ids the groups store, or nil

	divided   []int // the calls whose DISTINCT a first stage computes; see updating_distinct.go
	witnessed []int // for each of the last calls, which have no column, the call whose witness it is
}

// newUpdating compiles an aggregate without windows. If it is balanced, the result describes its last stage.
func newUpdating(n *plan.Node, balanced bool) (u *updating, err error) {
	op := n.Op.(plan.Aggregate)
	u = &updating{retracts: n.Inputs[0].Mode == plan.Retract}
	if balanced {
		u.divided = slices.Concat(op.DistinctStages()...)
		op, u.witnessed = withWitnesses(op)
	}
	if u.aggregation, err = newAggregation(n, op); err != nil {
		return nil, err
	}
	for k := range u.calls {
		if err := u.addFold(k); err != nil {
			return nil, u.calls[k].wrapErr(err)
		}
	}
	return u, nil
}

// visible returns the number of calls that have a column.
func (u *updating) visible() int { return len(u.calls) - len(u.witnessed) }

// A groupState is the state of a group.
//
// Stored: schemas have the name groupState and its exported fields. Never rename them.
type groupState struct {
	Rows   int64        // additions minus retractions
	Slots  []expr.Slot  // one for each call, and with a view one more (see rowID)
	Tails  []expr.Tail  // one for each call, or none if no call needs one
	Values []btree.Tree // one for each valueSet
}

// HeapBytes estimates the memory behind the state's pointers, for the state budget.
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

// tail returns the variable-size state of call k, or nil if no call has any.
func (g *groupState) tail(k int) *expr.Tail {
	if len(g.Tails) == 0 {
		return nil
	}
	return &g.Tails[k]
}

// addUpdating adds the operators of an aggregation without windows.
func (b *Builder) addUpdating(n *plan.Node, rows Rows) (Rows, error) {
	u, err := newUpdating(n, b.Plan.IsBalanced(n))
	if err != nil {
		return rows, err
	}
	u.lazy, u.view = b.Lazy[n], b.groupViews[n]
	if !b.Plan.ExemptFromTTL(n) {
		u.ttl = b.TTL
	}
	values := b.addValues(u.aggregation, rows, u.values)
	if u.divided == nil {
		return b.addGroups(n, u, values)
	}
	stages, err := b.addDistinctStages(n, u, values)
	if err == nil {
		rows, err = b.addGroups(n, u, stages[len(stages)-1])
		b.Seeds[n] = seedStages(rows, stages)
	}
	return rows, err
}

// addGroups adds the keyed operator that has the accumulators, and what leads the rows of values to it.
func (b *Builder) addGroups(n *plan.Node, u *updating, values Rows) (Rows, error) {
	a := u.aggregation
	// A result is retracted by computing it again from the state, so a restore must refuse changed calls.
	keeps := fmt.Sprint(a.callsSignature(), ", retractions: ", u.retracts, u.setsSignature())
	state, inherits := b.InheritedState(n)
	if u.preAggregates() && !inherits {
		spec, warn := groupSpec[partial](u), b.TTLWarner(n)
		spec.New = func() stream.KeyedProcessor[groupState, partial, Row] {
			warn()
			return partialGrouper{u.newGrouper()}
		}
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

// groupSpec describes the keyed operator. The caller sets the processor.
func groupSpec[In any](u *updating) stream.KeyedSpec[groupState, In, Row] {
	spec := stream.KeyedSpec[groupState, In, Row]{Expires: u.ttl > 0, Lazy: u.lazy, Uses: []stream.Use{btree.Pages}}
	if u.view != nil {
		spec.Uses, spec.OptionalOutput = append(spec.Uses, viewEdits), true
	}
	if u.needsTails {
		spec.Uses = append(spec.Uses, stream.OnLoad(func(s *groupState) {
			s.Tails = sqlstate.GroupTails(s.Tails, len(u.calls))
		}))
	}
	return spec
}

// dropsUnmatched reports whether retractions without a matching row are dropped, because the row may have expired.
func (u *updating) dropsUnmatched() bool { return u.retracts && u.ttl > 0 }

type groupKeys = stream.Keys[groupState, Row]

// A grouper is the processor of one subtask. rowGrouper and partialGrouper add the Process method for their input.
type grouper struct {
	*updating
	forests []btree.Forest // one for each valueSet

	results *column.Batch // the results of held groups, without the key columns
	layout  *column.Layout
	before  []int32   // for each held group, its previous result as a row of results, or noRow
	packed  [2][]byte // buffers of sameResult

	writer  *viewWriter // nil without a view
	changed []int       // for each row of the output batch, the index of its key
}

const noRow = -1

// These limit the number of held groups. For a lazy aggregate, the limit bounds how long Release delays a barrier.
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

// begin prepares the trees of the value sets. Each call from the runtime that uses them starts with it.
func (g *grouper) begin(keys groupKeys) {
	for i := range g.forests {
		g.forests[i].Begin(keys.Scope())
	}
}

// holdGroup returns the state of key i for writing. On the first change since the last Release, it holds the key and
// remembers its result.
func (g *grouper) holdGroup(keys groupKeys, i int) (*groupState, error) {
	s := keys.Change(i)
	if !keys.Hold() {
		return s, nil
	}
	// A new group has no slots yet.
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

// appendResult appends the result of the current group to g.results and returns its row, or noRow if it has none.
func (g *grouper) appendResult(s *groupState) (row int32, err error) {
	if s.Rows <= 0 || g.awaitsValue(s) {
		return noRow, nil
	}
	for k := range g.visible() {
		f, to := &g.folds[k], g.results.Columns[k]
		switch {
		case f.extreme:
			err = g.sets[f.set].extreme(&g.forests[f.set], &s.Values[f.set], f, to)
		case f.Spills(): // see settle
			err = f.Result(to, &s.Slots[k], nil)
		default:
			err = f.Result(to, &s.Slots[k], s.tail(k))
		}
		if err != nil {
			return noRow, g.calls[k].wrapErr(err)
		}
	}
	g.results.Len++
	return int32(g.results.Len - 1), nil
}

// settle returns the state of held key i, in which the slot of each floating-point sum alone gives its result.
//
// That is a rule of the stored layout. Whoever reads a group computes the row that was emitted from the slot, and so
// does a node of release 0.5.0 during a rolling upgrade. It would otherwise retract a row that was never emitted.
func (g *grouper) settle(keys groupKeys, i int) *groupState {
	s := keys.Read(i)
	for k := range s.Tails {
		if g.folds[k].Spills() {
			keys.Change(i).Slots[k].Settle(&s.Tails[k])
		}
	}
	return s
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
	// A group emits at most two rows, so a batch has at most OutputRows.
	for from := 0; from < keys.Len(); from += operator.OutputRows / 2 {
		if err := g.emitChanges(keys, from, min(from+operator.OutputRows/2, keys.Len())); err != nil {
			return err
		}
	}
	g.results.Reset()
	g.before = g.before[:0]
	return nil
}

// emitChanges emits the changes of the held groups [from, to) as one batch, and frees those that are empty.
func (g *grouper) emitChanges(keys groupKeys, from, to int) error {
	out := column.NewBatch(g.out)
	rows, kinds := make([]int32, 0, 2*(to-from)), make([]stream.ChangeKind, 0, 2*(to-from))
	g.changed = g.changed[:0]
	for i := from; i < to; i++ {
		after, err := g.appendResult(g.settle(keys, i))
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
	// The view is written before groups are dropped, because deleting a row needs the id that its group stores.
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

// sameResult reports whether two rows of g.results are equal, or both noRow.
func (g *grouper) sameResult(a, b int32) bool {
	if a == noRow || b == noRow {
		return a == b
	}
	// Most changes show in an integer column, which is cheaper to compare than the packed rows.
	for _, v := range g.results.Columns {
		if len(v.Longs) > 0 && v.Valid == nil && v.Longs[a] != v.Longs[b] {
			return false
		}
	}
	g.packed[0] = g.layout.Append(g.packed[0][:0], g.results.Columns, int(a))
	g.packed[1] = g.layout.Append(g.packed[1][:0], g.results.Columns, int(b))
	return bytes.Equal(g.packed[0], g.packed[1])
}

// isEmpty reports whether a group's state can be freed. A row count of zero is not enough without a TTL: one row's
// retraction may have arrived early and cancelled another row's insertion in the count, but not in the accumulators.
func (g *grouper) isEmpty(s *groupState) bool {
	if s.Rows != 0 || g.ttl > 0 {
		return s.Rows == 0
	}
	for k := range g.folds {
		if s.Slots[k].Count != 0 || g.folds[k].linear && !s.Slots[k].CancelledWith(s.tail(k)) {
			return false
		}
	}
	return !slices.ContainsFunc(s.Values, func(t btree.Tree) bool { return !t.Empty() })
}

// dropGroup frees the state of key i, except for the id of a row that the view still has.
func (g *grouper) dropGroup(keys groupKeys, i int) {
	s := keys.Change(i)
	for k := range s.Values {
		g.forests[k].RemoveIf(&s.Values[k], nil)
	}
	if g.view == nil || g.rowID(s).Segment == 0 {
		keys.Drop()
		return
	}
	s.Rows = 0 // the group has expired, and its row stays in the view until the group has a new one
	clear(s.Slots[:len(g.calls)])
	clear(s.Tails)
	clear(s.Values)
}

// Expire implements stream.KeyedProcessor. It frees the state and does not retract the group's result.
func (g *grouper) Expire(key groupKeys) {
	g.begin(key)
	g.dropGroup(key, 0)
}

// A rowGrouper is a grouper whose input is rows of arguments, which were not pre-aggregated.
type rowGrouper struct {
	*grouper
	batch     foldBatch
	opened    []openedGroup // for each row of batch
	key       []byte
	recent    []recentValue // a cache that is valid until Release
	callMasks []int64       // the buffer of callMasksOf
}

// An openedGroup is the state of a row's group, with the row's position in the call of Process.
type openedGroup struct {
	*groupState
	position int
}

// Release implements stream.KeyedProcessor.
func (g *rowGrouper) Release(keys groupKeys) error {
	clear(g.recent)
	return g.grouper.Release(keys)
}

// Process implements stream.KeyedProcessor. It looks up all groups first, and then updates them column by column.
func (g *rowGrouper) Process(keys groupKeys, _ int, rows []Row) error {
	g.begin(keys)
	g.batch.reset()
	g.opened = g.opened[:0]
	for i := range rows {
		r, sign := &rows[i], operator.SignOf(rows[i])
		// With a TTL, a retraction from an empty group belongs to a row that has expired.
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

// Seed emits restored state for operators that an upgrade has added (see stream.Seed). Depending on part, it emits the
// accumulators, the view's row ids, or the current result of each group.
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
