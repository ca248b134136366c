package join

import (
	"fmt"
	"math"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/migrate/sqlstate"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file implements the regular join (Flink's StreamingJoinOperator): inner, outer, semi and anti joins without a
// time bound. It keeps the rows of both inputs until they are retracted or their TTL is over.
//
//	SELECT * FROM l LEFT JOIN r ON l.id = r.id    (l1 and r1 have the same id; + inserts, - retracts)
//
//	+l1  =>  +(l1, NULL)
//	+r1  =>  -(l1, NULL)  +(l1, r1)
//	-r1  =>  -(l1, r1)    +(l1, NULL)
//
// Each key has a row count and a B+ tree for each input. A change updates its own side, and is then joined with the
// other side's tree. Unless rows have expired, the changes emitted so far add up to the join of the current inputs.
//
// A solo result is a row without a partner's columns: a null-padded row, or a result of a semi or anti join. It appears
// or disappears when the row's number of matches moves between 0 and 1. Normally that number is the row count of the
// other side. If the rows of a key can differ in it, each entry has a counter of its own.
//
// A retraction may overtake its insertion. The entry then has a negative number of copies, and matches nothing. With a
// TTL, such a retraction is dropped instead.

// A regularJoin is a compiled plan.Join, which all its subtasks share.
type regularJoin struct {
	out        *column.Schema
	emitsPairs bool // false for a semi or anti join
	sides      [2]storedSide
	residual   *operator.Term // nil: all rows of a key match
	pairSchema *column.Schema // the columns of both sides, over which residual is compiled
	ttl        time.Duration
	pruning    *pruning // may be nil

	// countsPerRow is set if the rows of a key may differ in whether they have a match, and the result depends on it.
	// The causes are a residual condition, and a TTL, under which rows expire one by one.
	countsPerRow bool
}

// A storedSide describes the state of one input. An entry of its tree has the counters that the side needs, followed by
// the packed row. Rows that are never retracted have an entry each, and are sorted only in a range join.
type storedSide struct {
	*joinSide
	retracts  bool
	unique    bool // see plan.Join.Unique
	countOnly bool // only the number of its rows matters

	// soloDelta is the change in a row's solo results when it gets its first match: -1 in an outer or anti join, 1 in a
	// semi join, and 0 if the side has no solo results.
	soloDelta int64

	// These are the offsets of an entry's counters, or noCounter: the number of equal rows, the number of their
	// matches, and the processing time of their last insertion.
	copies, matches, stamp int
	width                  int // of all counters

	bounds *joinBounds // nil unless it is a range join
	prefix int         // the length of a range join's key prefix
}

const noCounter = -1

// soloDeltas has the soloDelta of the left and the right side, by join kind.
var soloDeltas = [...][2]int64{
	plan.InnerJoin: {0, 0}, plan.LeftJoin: {-1, 0}, plan.RightJoin: {0, -1}, plan.FullJoin: {-1, -1}, plan.SemiJoin: {1, 0}, plan.AntiJoin: {-1, 0},
}

func (s *storedSide) addCounters(perRow, expires bool) {
	s.copies = s.addCounter(s.retracts)
	s.matches = s.addCounter(perRow && s.soloDelta != 0)
	s.stamp = s.addCounter(expires)
}

// addCounter returns the offset of a new counter, or noCounter if it is not needed.
func (s *storedSide) addCounter(needed bool) int {
	if !needed {
		return noCounter
	}
	s.width += btree.CounterBytes
	return s.width - btree.CounterBytes
}

// copiesOf returns how many equal rows an entry stands for.
func (s *storedSide) copiesOf(entry []byte) int64 {
	if !s.retracts {
		return 1
	}
	return btree.Counter(entry, s.copies)
}

func (s *storedSide) row(entry []byte) column.Packed {
	return column.Packed(operator.StringView(entry[s.width+s.prefix:]))
}

// addRegularOperator adds the keyed operator of a regular or range join. residual may be nil.
func addRegularOperator(
	b *operator.Builder, n *plan.Node, op plan.Join, m *matcher, bounds [2]*joinBounds, in []Rows,
	residual *operator.Term,
) Rows {
	sides := [2]*joinSide{m.left, m.right}
	j := &regularJoin{out: n.Schema, residual: residual, pairSchema: m.pairSchema, ttl: b.TTL}
	j.emitsPairs = op.Kind < plan.SemiJoin
	j.countsPerRow = op.Kind != plan.InnerJoin && (residual != nil || j.ttl > 0)
	// This text is compared with that of a checkpoint on restore, so its format must not change.
	keeps := fmt.Sprint(op.Kind.Signature(), ", keys without nulls: ", sides[0].nonNullKeys, ", TTL: ", j.ttl > 0)
	keeps += op.UniqueSignature()
	if residual != nil {
		keeps += fmt.Sprint(", ", op.Residual.Format())
	}
	if op.Residual == nil {
		j.pruning = planPruning(b, n, op, sides)
	}
	var keyed [2]stream.Keyed[string, Row]
	for i, side := range sides {
		s := &j.sides[i]
		s.joinSide, s.retracts, s.soloDelta = side, n.Inputs[i].Mode == plan.Retract, soloDeltas[op.Kind][i]
		// A semi or anti join that need not look at single right rows only has to know whether there are any.
		s.unique, s.countOnly = op.Unique.Is(i), i == 1 && !j.emitsPairs && !j.countsPerRow
		s.addCounters(j.countsPerRow, j.ttl > 0)
		if bounds[i] != nil {
			s.indexByBounds(bounds[i])
		}
		keeps += fmt.Sprint(", ", side.stateSignature(), ", retractions: ", s.retracts)
		by := rowkey.Column{In: side.schema, Columns: side.keys, NotNull: side.nonNullKeys, DropNulls: s.soloDelta >= 0}
		keyed[i] = by.KeyBy(in[i], n.Name+" "+side.name)
	}
	sorter := operator.SorterFor(b, n, sides[0].keys, operator.NewRowCodec)
	spec := stream.KeyedSpec[joinState, Row, Row]{Expires: j.ttl > 0, Uses: []stream.Use{btree.Pages}, NewSorter: sorter}
	spec.New = func() stream.KeyedProcessor[joinState, Row, Row] { return j.newJoiner() }
	if bounds[0] != nil {
		spec.New = func() stream.KeyedProcessor[joinState, Row, Row] { return rangeJoiner{j.newJoiner()} }
		forests := j.newForests()
		spec.Conversion = sqlstate.RangeJoin([2]sqlstate.RangeSide{
			{Forest: forests[0], KeysOf: j.sides[0].rangeKeys}, {Forest: forests[1], KeysOf: j.sides[1].rangeKeys},
		})
	}
	return stream.ProcessKeyed(n.Name, spec, keyed[0], keyed[1]).Keeps(keeps)
}

type (
	joinState = btree.JoinState
	joinKeys  = stream.Keys[joinState, Row]
)

// A joiner is one subtask of a regular join. Each call has rows of only one input, so the entries of the other input do
// not move, and the output can point to them until it is flushed.
type joiner struct {
	*regularJoin
	forests [2]btree.Forest
	output  joinOutput
	tests   residualResults
	order   []int32
	spans   []span // of the rows of the call, in a range join
	classes classRange
	packed  []byte
	now     int64
}

func (u *regularJoin) newJoiner() *joiner {
	return &joiner{regularJoin: u, output: newJoinOutput(u), forests: u.newForests()}
}

func (u *regularJoin) newForests() (forests [2]btree.Forest) {
	for i, s := range u.sides {
		sorted := s.retracts || s.bounds != nil
		forests[i] = btree.Forest{Index: int64(i), Trees: 2, Width: s.width, LeafBytes: btree.LeafBytes(sorted),
			Unordered: !sorted}
	}
	return forests
}

func (j *joiner) begin(keys joinKeys) {
	j.forests[0].Begin(keys.Scope())
	j.forests[1].Begin(keys.Scope())
	j.now, j.classes = keys.ProcessingTime().UnixMicro(), classRange{}
}

// Process implements stream.KeyedProcessor.
func (j *joiner) Process(keys joinKeys, side int, rows []Row) error {
	j.begin(keys)
	j.output.begin(keys, side)
	// The residual condition is evaluated ahead for n rows at a time, over columns. Those rows are then applied.
	for order := j.processingOrder(side, rows); len(order) > 0; {
		n := len(order)
		if j.residual != nil {
			var err error
			if n, err = j.testResidual(keys, side, rows, order); err != nil {
				return err
			}
		}
		for k, i := range order[:n] {
			j.applyRow(keys, side, int(i), rows[i], j.tests.forRow(k))
		}
		order = order[n:]
	}
	if err := j.output.flush(); err != nil || !j.sides[side].unique {
		return err
	}
	return j.freePartners(keys, side, rows)
}

// processingOrder returns the order in which to apply the rows. Insertions go first where an update (a retraction and
// an insertion) would otherwise leave the other side's rows without a match for a moment.
func (j *joiner) processingOrder(side int, rows []Row) []int32 {
	deferDeletes := j.sides[side].retracts && j.sides[1-side].soloDelta != 0 && j.ttl == 0
	j.order = j.order[:0]
	for i := range rows {
		if !deferDeletes || !rows[i].Gone() {
			j.order = append(j.order, int32(i))
		}
	}
	for i := 0; len(j.order) < len(rows); i++ {
		if rows[i].Gone() {
			j.order = append(j.order, int32(i))
		}
	}
	return j.order
}

// applyRow inserts or retracts row i, and emits the results. holds has the outcome of the residual condition for each
// of its candidates.
func (j *joiner) applyRow(keys joinKeys, side, i int, r Row, holds []bool) {
	mine, sign := &j.sides[side], operator.SignOf(r)
	// A row with a null key never gets a match, so it needs no state.
	if mine.soloDelta < 0 && rowkey.OfRow(r) == rowkey.Unmatchable {
		j.output.emitSolo(r, sign)
		return
	}
	isNew := keys.Read(i) == nil
	s := keys.Change(i)
	if isNew && j.ttl > 0 {
		keys.SetExpiry(time.UnixMicro(j.now).Add(j.ttl))
	}
	own := &s.Sides[side]
	entry, effective := j.store(keys, side, i, s, r, sign)
	if effective {
		own.Rows += sign
		// flips is set if this side of the key has just become empty or non-empty.
		flips := !j.countsPerRow && own.Rows > 0 != (own.Rows-sign > 0)
		matches := s.Sides[1-side].Rows
		if matches > 0 && (j.emitsPairs || j.countsPerRow || flips && j.sides[1-side].soloDelta != 0) {
			matches = j.emitMatches(side, i, s, r, sign, flips, holds)
		}
		if mine.matches != noCounter && entry != nil {
			if sign > 0 && mine.copiesOf(entry) == 1 {
				btree.SetCounter(entry, mine.matches, matches)
			}
			// The stored count includes partners that have expired since, so it agrees with what was emitted.
			matches = btree.Counter(entry, mine.matches)
		}
		// A semi join emits the row if it has a match, and an outer or anti join if it has none.
		if mine.soloDelta != 0 && matches > 0 == (mine.soloDelta > 0) {
			j.output.emitSolo(r, sign)
		}
	}
	if entry != nil && mine.copiesOf(entry) == 0 {
		j.forests[side].Remove(&own.Stored, j.packed)
	}
	if mine.retracts && s.Empty() {
		keys.Drop()
	}
}

// store adds sign to the copies of a row, and returns its entry, or nil if the row need not be stored. It leaves the
// entry's key in j.packed. effective is false if the change does not affect the join: it retracts a row that is absent,
// or cancels such a retraction.
func (j *joiner) store(keys joinKeys, side, i int, s *joinState, r Row, sign int64) (entry []byte, effective bool) {
	mine, other := &j.sides[side], &j.sides[1-side]
	// In these cases, the other side's first row decides this row's results for good.
	oneMatchIsFinal := other.unique || other.countOnly && !other.retracts && !mine.retracts
	if mine.countOnly || oneMatchIsFinal && s.Sides[1-side].Rows > 0 {
		return nil, true // nothing can change what this row adds to the result
	}
	if mine.bounds != nil {
		j.packRangeKey(side, &s.Sides[side], r, j.spans[i])
	} else {
		j.packed = mine.layout.Append(j.packed[:0], r.Batch.Columns, int(r.At))
	}
	entry = j.forests[side].Put(&s.Sides[side].Stored, j.packed)
	if sign > 0 && mine.stamp != noCounter {
		btree.SetCounter(entry, mine.stamp, j.now)
	}
	if !mine.retracts {
		return entry, true
	}
	was := btree.Counter(entry, mine.copies)
	// With a TTL, the row has probably expired. A negative count would swallow its next insertion.
	if was+sign < 0 && j.ttl > 0 {
		keys.Count(operator.UnmatchedRetractionsMetric, 1)
		return entry, false
	}
	btree.SetCounter(entry, mine.copies, was+sign)
	return entry, max(was, was+sign) > 0
}

// emitMatches emits the pairs of a row and the changes to its partners' solo results, and returns the number of
// partners. flips says that the row is the first or last match of all of them. Per-row counters override it.
func (j *joiner) emitMatches(side, i int, s *joinState, r Row, sign int64, flips bool, holds []bool) (matches int64) {
	other, forest, rows := &j.sides[1-side], &j.forests[1-side], &s.Sides[1-side].Stored
	tested := 0
	j.eachCandidate(1-side, rows, i, func(leaf int64, at int, entry []byte) {
		copies := other.copiesOf(entry)
		tested++
		if copies <= 0 || j.residual != nil && !holds[tested-1] {
			return
		}
		matches += copies
		if other.matches != noCounter {
			entry = forest.Edit(rows, leaf).Entry(at)
			was := btree.Counter(entry, other.matches)
			btree.SetCounter(entry, other.matches, was+sign)
			flips = was > 0 != (was+sign > 0)
		}
		var solo int64
		if flips {
			solo = sign * other.soloDelta * copies
		}
		j.output.emitMatch(r, other.row(entry), sign*copies, solo)
	})
	return matches
}

// eachCandidate visits the entries of a side that may match row i of the call.
func (j *joiner) eachCandidate(side int, t *btree.Tree, i int, visit func(leaf int64, at int, entry []byte)) {
	if j.sides[side].bounds != nil {
		j.eachOverlap(side, t, j.spans[i], visit)
		return
	}
	for id, leaf := range j.forests[side].Leaves(t, false) {
		for at := range leaf.Len() {
			visit(id, at, leaf.Entry(at))
		}
	}
}

// Full implements stream.KeyedProcessor. A join holds no keys.
func (*joiner) Full() bool { return false }

// Release implements stream.KeyedProcessor.
func (*joiner) Release(joinKeys) error { return nil }

// Expire implements stream.KeyedProcessor. It removes the rows whose TTL is over, and emits no retractions. It scans
// all rows of the key, so it runs at most once in half a TTL.
func (j *joiner) Expire(key joinKeys) {
	j.begin(key)
	s, ttl, oldest := key.Change(0), j.ttl.Microseconds(), int64(math.MaxInt64)
	for i := range j.sides {
		side, own := &j.sides[i], &s.Sides[i]
		j.forests[i].RemoveIf(&own.Stored, func(entry []byte) bool {
			stamp := btree.Counter(entry, side.stamp)
			if stamp > j.now-ttl {
				oldest = min(oldest, stamp)
				return false
			}
			own.Rows -= side.copiesOf(entry)
			return true
		})
		if own.Stored.Empty() {
			own.Rows = 0 // the partners of a unique row are counted, but not stored
		}
	}
	if s.Empty() {
		key.Drop()
		return
	}
	key.SetExpiry(time.UnixMicro(max(oldest+ttl, j.now+ttl/2)))
}

// LeafWidths returns the width of a payload in the tree of each input, or 0 if its rows are never retracted.
func LeafWidths(p *plan.Plan, n *plan.Node, op plan.Join) (widths []int) {
	for i, in := range n.Inputs {
		s := storedSide{retracts: in.Mode == plan.Retract, soloDelta: soloDeltas[op.Kind][i]}
		if s.retracts {
			s.addCounters(op.Kind != plan.InnerJoin && (op.Residual != nil || p.TTL > 0), p.TTL > 0)
		}
		widths = append(widths, s.width)
	}
	return widths
}
