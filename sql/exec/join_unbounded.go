package exec

import (
	"fmt"
	"math"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// An unboundedJoin is a join that keeps its rows until they are retracted or expire.
type unboundedJoin struct {
	out      *column.Schema
	pairs    bool // the result has the pairs: it is no semi or anti join
	sides    [2]storedSide
	residual *term          // nil: all rows of a key match
	both     *column.Schema // the columns of both sides, which it reads
	ttl      time.Duration
	contest  *contest // may be nil

	// perRow says that the rows of a key may differ in whether they have a match, and that the result depends on it.
	// That comes of a residual condition, and of rows that expire one by one.
	perRow bool
}

// A storedSide says what a join keeps of one input. An entry of its tree is a packed row after those counters that
// it needs. Rows that are never retracted have an entry each, and are sorted only in a range join.
type storedSide struct {
	*joinSide
	retracts  bool
	unique    bool // see plan.Join.Unique
	countOnly bool // only the number of its rows matters

	// alone is what a row without a partner adds to the result when it gets its first match: -1 in an outer or anti
	// join, 1 in a semi join, and 0 if the result has no such rows.
	alone int64

	copies, matches, stamp int // where the counters are, or noCounter. stamp is the processing time of the last insertion.
	width                  int

	bounds *joinBounds // nil unless it is a range join
	prefix int         // the bytes that such a join has before a row
}

const noCounter = -1

// aloneOf has storedSide.alone of the left and the right side.
var aloneOf = [...][2]int64{
	plan.InnerJoin: {0, 0}, plan.LeftJoin: {-1, 0}, plan.RightJoin: {0, -1}, plan.FullJoin: {-1, -1}, plan.SemiJoin: {1, 0}, plan.AntiJoin: {-1, 0},
}

func (s *storedSide) addCounters(perRow, expires bool) {
	s.copies, s.matches, s.stamp = s.addCounter(s.retracts), s.addCounter(perRow && s.alone != 0), s.addCounter(expires)
}

// addCounter returns the place of a new counter if it is needed.
func (s *storedSide) addCounter(needed bool) int {
	if !needed {
		return noCounter
	}
	s.width += counterBytes
	return s.width - counterBytes
}

// copiesOf returns how often the row of an entry is there.
func (s *storedSide) copiesOf(entry []byte) int64 {
	if !s.retracts {
		return 1
	}
	return counter(entry, s.copies)
}

func (s *storedSide) row(entry []byte) column.Packed {
	return column.Packed(view(entry[s.width+s.prefix:]))
}

// addUnbounded adds the operators of a join without an interval. residual may be nil.
func addUnbounded(
	b *opBuilder, n *plan.Node, op plan.Join, m *matcher, bounds [2]*joinBounds, in []Rows, residual *term,
) Rows {
	sides := [2]*joinSide{m.left, m.right}
	j := &unboundedJoin{out: n.Schema, pairs: op.Kind < plan.SemiJoin, residual: residual, both: m.both, ttl: b.ttl}
	j.perRow = op.Kind != plan.InnerJoin && (residual != nil || j.ttl > 0)
	keeps := fmt.Sprint(op.Kind.Signature(), ", keys without nulls: ", sides[0].strict, ", TTL: ", j.ttl > 0)
	keeps += op.UniqueSignature()
	if residual != nil {
		keeps += fmt.Sprint(", ", op.Residual.Format())
	}
	if op.Residual == nil {
		j.contest = contestOf(b, n, op, sides)
	}
	var keyed [2]stream.Keyed[string, Row]
	for i, side := range sides {
		s := &j.sides[i]
		s.joinSide, s.retracts, s.alone = side, n.Inputs[i].Mode == plan.Retract, aloneOf[op.Kind][i]
		s.unique, s.countOnly = op.Unique.Is(i), i == 1 && !j.pairs && !j.perRow
		s.addCounters(j.perRow, j.ttl > 0)
		if bounds[i] != nil {
			s.sortBy(bounds[i])
		}
		keeps += fmt.Sprint(", ", side.keeps(), ", retractions: ", s.retracts)
		keyed[i] = keying{in: side.schema, columns: side.keys, notNull: side.strict, dropNulls: s.alone >= 0}.apply(in[i], n.Name+" "+side.name)
	}
	sorter := sorterFor(b, n, sides[0].keys, newRowCodec)
	if bounds[0] != nil {
		spec := stream.KeyedSpec[rangeState, Row, Row]{Expires: j.ttl > 0, Uses: []stream.Use{treePages}, NewSorter: sorter}
		spec.New = func() stream.KeyedProcessor[rangeState, Row, Row] { return rangeJoiner{j.newJoiner()} }
		return stream.ProcessKeyed(n.Name, spec, keyed[0], keyed[1]).Keeps(keeps)
	}
	spec := stream.KeyedSpec[joinState, Row, Row]{Expires: j.ttl > 0, Uses: []stream.Use{treePages}, NewSorter: sorter}
	spec.New = func() stream.KeyedProcessor[joinState, Row, Row] { return j.newJoiner() }
	return stream.ProcessKeyed(n.Name, spec, keyed[0], keyed[1]).Keeps(keeps)
}

// A joinState is the left and the right rows of a key.
type joinState struct{ Sides [2]sideState }

type sideState struct {
	Rows   int64 // that are there
	Stored tree
}

// HeapBytes is for the state budget.
func (s *joinState) HeapBytes() int { return cap(s.Sides[0].Stored.Root) + cap(s.Sides[1].Stored.Root) }

func (s *joinState) empty() bool {
	l, r := &s.Sides[0], &s.Sides[1]
	return l.Rows == 0 && r.Rows == 0 && l.Stored.empty() && r.Stored.empty()
}

type joinKeys = stream.Keys[joinState, Row]

// A joiner is one subtask of such a join. A call has rows of one input, so the rows of the other stay where they are.
type joiner struct {
	*unboundedJoin
	forests [2]forest
	output  joinOutput
	tests   pairTests
	order   []int32
	spans   []span // of the rows of the call, in a range join
	classes classRange
	packed  []byte
	now     int64
}

func (u *unboundedJoin) newJoiner() *joiner {
	j := &joiner{unboundedJoin: u, output: newJoinOutput(u)}
	for i, s := range u.sides {
		sorted := s.retracts || s.bounds != nil
		j.forests[i] = forest{index: int64(i), of: 2, width: s.width, leafBytes: leafBytes(sorted), unordered: !sorted}
	}
	return j
}

func (j *joiner) begin(keys joinKeys) {
	j.forests[0].begin(keys.Scope())
	j.forests[1].begin(keys.Scope())
	j.now, j.classes = keys.ProcessingTime().UnixMicro(), classRange{}
}

// Process implements stream.KeyedProcessor.
func (j *joiner) Process(keys joinKeys, side int, rows []Row) error {
	j.begin(keys)
	j.output.begin(keys, side)
	for order := j.orderOf(side, rows); len(order) > 0; {
		n := len(order)
		if j.residual != nil {
			var err error
			if n, err = j.test(keys, side, rows, order); err != nil {
				return err
			}
		}
		for k, i := range order[:n] {
			j.handle(keys, side, int(i), rows[i], j.tests.of(k))
		}
		order = order[n:]
	}
	if err := j.output.flush(); err != nil || !j.sides[side].unique {
		return err
	}
	return j.freePartners(keys, side, rows)
}

// orderOf returns the order in which rows are handled. Insertions go first where an update would otherwise leave the
// rows of the other side without a match for a moment.
func (j *joiner) orderOf(side int, rows []Row) []int32 {
	later := j.sides[side].retracts && j.sides[1-side].alone != 0 && j.ttl == 0
	j.order = j.order[:0]
	for i := range rows {
		if !later || !rows[i].Gone() {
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

// handle adds or retracts row i. holds has the residual condition for each of its candidates.
func (j *joiner) handle(keys joinKeys, side, i int, r Row, holds []bool) {
	mine, sign := &j.sides[side], signOf(r)
	if mine.alone < 0 && keyOfRow(r) == unmatchable {
		j.output.own(r, sign)
		return
	}
	isNew := keys.Read(i) == nil
	s := keys.Change(i)
	if isNew && j.ttl > 0 {
		keys.SetExpiry(time.UnixMicro(j.now).Add(j.ttl))
	}
	own := &s.Sides[side]
	entry, counts := j.store(keys, side, i, s, r, sign)
	if counts {
		own.Rows += sign
		flips := !j.perRow && own.Rows > 0 != (own.Rows-sign > 0)
		matches := s.Sides[1-side].Rows
		if matches > 0 && (j.pairs || j.perRow || flips && j.sides[1-side].alone != 0) {
			matches = j.meet(side, i, s, r, sign, flips, holds)
		}
		if mine.matches != noCounter && entry != nil {
			if sign > 0 && mine.copiesOf(entry) == 1 {
				setCounter(entry, mine.matches, matches)
			}
			matches = counter(entry, mine.matches) // with the partners that have expired since
		}
		if mine.alone != 0 && matches > 0 == (mine.alone > 0) {
			j.output.own(r, sign)
		}
	}
	if entry != nil && mine.copiesOf(entry) == 0 {
		j.forests[side].remove(&own.Stored, j.packed)
	}
	if mine.retracts && s.empty() {
		keys.Drop()
	}
}

// store counts a row in its entry, which it returns if there is one. counts is false if the rows that are there stay
// the same.
func (j *joiner) store(keys joinKeys, side, i int, s *joinState, r Row, sign int64) (entry []byte, counts bool) {
	mine, other := &j.sides[side], &j.sides[1-side]
	settles := other.unique || other.countOnly && !other.retracts && !mine.retracts // with its first row
	if mine.countOnly || settles && s.Sides[1-side].Rows > 0 {
		return nil, true // nothing can change what this row adds to the result
	}
	if mine.bounds != nil {
		j.packSorted(side, &s.Sides[side], r, j.spans[i])
	} else {
		j.packed = mine.layout.Append(j.packed[:0], r.Batch.Columns, int(r.At))
	}
	entry = j.forests[side].put(&s.Sides[side].Stored, j.packed)
	if sign > 0 && mine.stamp != noCounter {
		setCounter(entry, mine.stamp, j.now)
	}
	if !mine.retracts {
		return entry, true
	}
	was := counter(entry, mine.copies)
	if was+sign < 0 && j.ttl > 0 {
		keys.Count(unmatchedRetractions, 1)
		return entry, false
	}
	setCounter(entry, mine.copies, was+sign)
	return entry, max(was, was+sign) > 0
}

// meet emits what a row does to its partners on the other side, and returns their number. flips says that the row is
// the first or the last match of them all.
func (j *joiner) meet(side, i int, s *joinState, r Row, sign int64, flips bool, holds []bool) (matches int64) {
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
			entry = forest.edit(rows, leaf).entry(at)
			was := counter(entry, other.matches)
			setCounter(entry, other.matches, was+sign)
			flips = was > 0 != (was+sign > 0)
		}
		var alone int64
		if flips {
			alone = sign * other.alone * copies
		}
		j.output.partner(r, other.row(entry), sign*copies, alone)
	})
	return matches
}

// eachCandidate visits the entries of a side that may match row i of the call.
func (j *joiner) eachCandidate(side int, t *tree, i int, visit func(leaf int64, at int, entry []byte)) {
	if j.sides[side].bounds != nil {
		j.eachOverlap(side, t, j.spans[i], visit)
		return
	}
	for id, leaf := range j.forests[side].leaves(t, false) {
		for at := range leaf.len() {
			visit(id, at, leaf.entry(at))
		}
	}
}

// Full implements stream.KeyedProcessor. A join holds no keys.
func (*joiner) Full() bool { return false }

// Release implements stream.KeyedProcessor.
func (*joiner) Release(joinKeys) error { return nil }

// Expire implements stream.KeyedProcessor. It reads all rows of the key, so it waits at least half the TTL until the
// next time.
func (j *joiner) Expire(key joinKeys) {
	j.begin(key)
	s, ttl, oldest := key.Change(0), j.ttl.Microseconds(), int64(math.MaxInt64)
	for i := range j.sides {
		side, own := &j.sides[i], &s.Sides[i]
		j.forests[i].removeIf(&own.Stored, func(entry []byte) bool {
			stamp := counter(entry, side.stamp)
			if stamp > j.now-ttl {
				oldest = min(oldest, stamp)
				return false
			}
			own.Rows -= side.copiesOf(entry)
			return true
		})
		if own.Stored.empty() {
			own.Rows = 0 // the partners of a unique row are counted, but not stored
		}
	}
	if s.empty() {
		key.Drop()
		return
	}
	key.SetExpiry(time.UnixMicro(max(oldest+ttl, j.now+ttl/2)))
}
