package order

import (
	"bytes"
	"cmp"
	"fmt"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file implements top-n without windows, whose result is updated as rows come and go (Flink's
// AppendOnlyTopNFunction and RetractableTopNFunction).
//
//	SELECT price FROM (SELECT *, row_number() OVER (PARTITION BY k ORDER BY price DESC) AS n FROM t) WHERE n <= 2
//
//	+5, +9  =>  +9  +5
//	+7      =>  -5  +7
//	-9      =>  -9  +5
//
// Each partition is a B+ tree in sort order, and its result is the first n rows. If the input has retractions, the tree
// keeps all rows, because any of them may move up. Otherwise it keeps only the result.
//
// Changes are handled in mini-batches. The first change to a partition copies its result and holds it
// (stream.Keys.Hold). Release, which runs before each checkpoint at the latest, emits the difference between that copy
// and the new result, retractions first. So the emitted changes then add up to the current result, except that the rows
// of a partition that the TTL has freed are never retracted.

// addChangingTopN adds the operators of a top-n without windows.
func addChangingTopN(b *operator.Builder, n *plan.Node, k *ranking, rows Rows, partition []int) Rows {
	in, ttl := n.Inputs[0], b.TTL
	retracts := in.Mode == plan.Retract
	spec := stream.KeyedSpec[partitionState, Row, Row]{Expires: ttl > 0, Lazy: b.Lazy[n],
		Uses: []stream.Use{btree.Pages}}
	spec.New = func() stream.KeyedProcessor[partitionState, Row, Row] {
		forest := btree.Forest{Trees: 1, Width: TopNLeafWidth, LeafBytes: btree.LeafBytes(retracts)}
		return &ranker{ranking: k, out: n.Schema, retracts: retracts, ttl: ttl, forest: forest}
	}
	spec.NewSorter = operator.SorterFor(b, n, partition, operator.NewRowCodec)
	keyed := rowkey.Column{In: in.Schema, Columns: partition}.KeyBy(rows, n.Name+" keys")
	return stream.ProcessKeyed(n.Name, spec, keyed).Keeps(fmt.Sprint(k.stateSignature, ", retractions: ", retracts))
}

// A partitionState is the state of one partition.
//
// Stored: schemas have the name partitionState and its exported fields. Never rename them.
type partitionState struct {
	Rows   int64
	Sorted btree.Tree // its entries are of type topEntry
}

// HeapBytes reports the memory that counts against the state budget.
func (p *partitionState) HeapBytes() int { return cap(p.Sorted.Root) }

// A topEntry is an entry of that tree:
//
//	| copies of the row, 8 bytes | length of the sort key, 4 bytes | sort key | packed row |
type topEntry []byte

// TopNLeafWidth is the width of the payload of a topEntry.
const TopNLeafWidth = btree.CounterBytes + 4

func (c topEntry) copies() int64 { return btree.Counter(c, 0) }

func (c topEntry) key() []byte { return c[TopNLeafWidth:] }

func (c topEntry) sortKey() []byte { return c.key()[:btree.Page(c).Uint32(btree.CounterBytes)] }

func (c topEntry) row() []byte { return c.key()[len(c.sortKey()):] }

// splitKey returns the key of a topEntry as a row that shares its memory.
func splitKey(key []byte, sortLen int) rankedRow {
	return rankedRow{operator.StringView(key[:sortLen]), column.Packed(operator.StringView(key[sortLen:]))}
}

// A resultRow is a row of the result. Its number is 0 unless the query selects the rank, so that a row that only
// changes its rank is not emitted again.
type resultRow struct {
	topEntry
	number int64
}

func (l resultRow) compare(other resultRow) int {
	return cmp.Or(bytes.Compare(l.key(), other.key()), cmp.Compare(l.number, other.number))
}

type partitionKeys = stream.Keys[partitionState, Row]

// A ranker is one subtask of the operator.
type ranker struct {
	*ranking
	out      *column.Schema
	retracts bool
	ttl      time.Duration
	forest   btree.Forest
	key      []byte

	before []resultRow // the previous results of all held partitions
	ends   []int       // for each held partition, where its rows end in before
	copied []byte      // the memory of the entries in before

	after, added []resultRow
	places       []place
	kinds        []stream.ChangeKind
}

// maxHeldPartitions is low enough that the held partitions should still be in the CPU cache on release.
const maxHeldPartitions = 2048

// Process implements stream.KeyedProcessor.
func (t *ranker) Process(keys partitionKeys, _ int, rows []Row) error {
	t.forest.Begin(keys.Scope())
	for i, r := range rows {
		t.key = t.appendSortKey(t.key[:0], r)
		sortLen := len(t.key)
		// Without retractions, a result that has n rows changes only for a row that is at least as good as its last.
		var last topEntry
		stored := keys.Read(i)
		if stored != nil && !t.retracts && stored.Rows >= int64(t.N) {
			last = t.forest.Last(&stored.Sorted)
			if bytes.Compare(t.key, last.sortKey()) > 0 {
				continue
			}
		}
		t.key = t.layout.Append(t.key, r.Batch.Columns, int(r.At))
		// With rank(), ties decide how many rows leave the result, so Release trims it instead.
		replaces := last != nil && !t.Rank
		if replaces && !t.beats(splitKey(t.key, sortLen), splitKey(last.key(), len(last.sortKey()))) {
			continue
		}
		s := t.holdPartition(keys, i)
		if replaces {
			t.addCopies(s, last.key(), len(last.sortKey()), -1)
		}
		if !t.addCopies(s, t.key, sortLen, operator.SignOf(r)) {
			keys.Count(operator.UnmatchedRetractionsMetric, 1)
		}
	}
	return nil
}

// holdPartition returns the state of key i for writing. On the first change since the last release, it copies the
// partition's result.
func (t *ranker) holdPartition(keys partitionKeys, i int) *partitionState {
	s := keys.Change(i)
	if !keys.Hold() {
		return s
	}
	from := len(t.before)
	t.before = t.appendResult(t.before, s)
	for k := from; k < len(t.before); k++ {
		l, at := &t.before[k], len(t.copied)
		t.copied = append(t.copied, l.topEntry...)
		l.topEntry = t.copied[at:]
	}
	t.ends = append(t.ends, len(t.before))
	return s
}

// addCopies adds n to the copies of a row. A retraction of an absent row leaves a negative count, which cancels the
// insertion when it arrives. With a TTL the row has probably expired, so addCopies ignores it and returns false.
func (t *ranker) addCopies(s *partitionState, key []byte, sortLen int, n int64) bool {
	if n < 0 {
		switch was := topEntry(t.forest.Find(&s.Sorted, key)); {
		case was == nil && t.ttl > 0:
			return false
		case was != nil && was.copies() == -n:
			s.Rows += n
			t.forest.Remove(&s.Sorted, key)
			return true
		}
	}
	if n < 0 && !t.retracts {
		key = bytes.Clone(key) // it points into a page, which Put may split
	}
	entry := t.forest.Put(&s.Sorted, key)
	copies := btree.Counter(entry, 0) + n
	btree.SetCounter(entry, 0, copies)
	btree.Page(entry).SetUint32(btree.CounterBytes, sortLen)
	s.Rows += n
	if copies == 0 {
		t.forest.Remove(&s.Sorted, key)
	}
	return true
}

// appendResult appends the result rows of the current partition. They point into the tree.
func (t *ranker) appendResult(to []resultRow, s *partitionState) []resultRow {
	var rows, number int64
	var tied []byte
	for _, leaf := range t.forest.Leaves(&s.Sorted, false) {
		for i := range leaf.Len() {
			c := topEntry(leaf.Entry(i))
			for range c.copies() {
				rows++
				if !t.Rank || !bytes.Equal(c.sortKey(), tied) {
					number, tied = rows, c.sortKey()
				}
				if number > int64(t.N) {
					return to
				}
				l := resultRow{topEntry: c}
				if t.Number != "" {
					l.number = number
				}
				to = append(to, l)
			}
		}
	}
	return to
}

// Full implements stream.KeyedProcessor.
func (t *ranker) Full() bool {
	return len(t.ends) >= maxHeldPartitions || len(t.ends) > 1 && len(t.copied) > operator.HeldBytes
}

// Release implements stream.KeyedProcessor.
func (t *ranker) Release(keys partitionKeys) error {
	t.forest.Begin(keys.Scope())
	from := 0
	for i, end := range t.ends {
		s := keys.Change(i)
		if t.Rank && !t.retracts {
			t.trim(s)
		}
		t.after = t.appendResult(t.after[:0], s)
		if err := t.emitDifference(keys, t.before[from:end], t.after); err != nil {
			return err
		}
		if s.Sorted.Empty() {
			keys.Drop()
		} else if t.ttl > 0 {
			keys.SetExpiry(keys.ProcessingTime().Add(t.ttl))
		}
		from = end
	}
	t.before, t.ends, t.copied = t.before[:0], t.ends[:0], t.copied[:0]
	return t.flush(keys)
}

// trim removes the rows that rank after the result.
func (t *ranker) trim(s *partitionState) {
	t.after = t.appendResult(t.after[:0], s)
	for s.Rows > int64(len(t.after)) {
		last := topEntry(t.forest.Last(&s.Sorted))
		s.Rows -= last.copies()
		t.forest.Remove(&s.Sorted, last.key())
	}
}

// emitDifference retracts the rows that have left the result, and then inserts the new ones. Both lists are sorted.
func (t *ranker) emitDifference(keys partitionKeys, before, after []resultRow) error {
	t.added = t.added[:0]
	for _, l := range before {
		for len(after) > 0 && after[0].compare(l) < 0 {
			t.added, after = append(t.added, after[0]), after[1:]
		}
		if len(after) > 0 && after[0].compare(l) == 0 {
			after = after[1:]
		} else if err := t.emit(keys, stream.Delete, l); err != nil {
			return err
		}
	}
	t.added = append(t.added, after...)
	for _, l := range t.added {
		if err := t.emit(keys, stream.Insert, l); err != nil {
			return err
		}
	}
	return nil
}

func (t *ranker) emit(keys partitionKeys, kind stream.ChangeKind, l resultRow) error {
	t.places = append(t.places, place{Row: column.Packed(operator.StringView(l.row())), Number: l.number})
	t.kinds = append(t.kinds, kind)
	if len(t.places) < operator.OutputRows {
		return nil
	}
	return t.flush(keys)
}

func (t *ranker) flush(keys partitionKeys) error {
	out := column.NewBatch(t.out)
	if err := t.unpackResults(out.Columns, t.places); err != nil {
		return err
	}
	operator.EmitBatch(keys, out, t.kinds)
	t.places, t.kinds = t.places[:0], t.kinds[:0]
	return nil
}

// Expire implements stream.KeyedProcessor.
func (t *ranker) Expire(key partitionKeys) {
	t.forest.Begin(key.Scope())
	t.forest.RemoveIf(&key.Change(0).Sorted, nil)
	key.Drop()
}

// Seed emits the current result of each partition, for an operator that a new version of the job adds.
func (t *ranker) Seed(keys partitionKeys, _ string) error {
	t.forest.Begin(keys.Scope())
	for i := range keys.Len() {
		t.after = t.appendResult(t.after[:0], keys.Read(i))
		if err := t.emitDifference(keys, nil, t.after); err != nil {
			return err
		}
	}
	return t.flush(keys)
}
