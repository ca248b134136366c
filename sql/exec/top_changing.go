package exec

import (
	"bytes"
	"cmp"
	"fmt"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// addChangingTopN adds the operators of a top-n without windows.
func addChangingTopN(b *opBuilder, n *plan.Node, k *ranking, rows Rows, partition []int) Rows {
	in, ttl := n.Inputs[0], b.ttl
	retracts := in.Mode == plan.Retract
	spec := stream.KeyedSpec[partitionState, Row, Row]{Expires: ttl > 0, Lazy: b.lazy[n], Uses: []stream.Use{treePages}}
	spec.New = func() stream.KeyedProcessor[partitionState, Row, Row] {
		return &ranker{ranking: k, out: n.Schema, retracts: retracts, ttl: ttl, forest: forest{of: 1, width: contenderBytes, leafBytes: leafBytes(retracts)}}
	}
	spec.NewSorter = sorterFor(b, n, partition, newRowCodec)
	keyed := keying{in: in.Schema, columns: partition}.apply(rows, n.Name+" keys")
	return stream.ProcessKeyed(n.Name, spec, keyed).Keeps(fmt.Sprint(k.keeps, ", retractions: ", retracts))
}

// A partitionState has all rows of a partition if they can be retracted, and otherwise those of the result.
type partitionState struct {
	Rows   int64
	Sorted tree // of contenders
}

// HeapBytes is for the state budget.
func (p *partitionState) HeapBytes() int { return cap(p.Sorted.Root) }

// A contender is an entry of that tree:
//
//	| copies of the row, 8 bytes | length of the sort key, 4 bytes | sort key | packed row |
type contender []byte

const contenderBytes = counterBytes + 4

func (c contender) copies() int64   { return counter(c, 0) }
func (c contender) key() []byte     { return c[contenderBytes:] }
func (c contender) sortKey() []byte { return c.key()[:page(c).number(counterBytes)] }
func (c contender) row() []byte     { return c.key()[len(c.sortKey()):] }

// splitKey returns the key of a contender as a row that shares its memory.
func splitKey(key []byte, sortLen int) rankedRow {
	return rankedRow{view(key[:sortLen]), column.Packed(view(key[sortLen:]))}
}

// A leader is a row of the result. Its number is 0 unless that is a column.
type leader struct {
	contender
	number int64
}

func (l leader) compare(other leader) int {
	return cmp.Or(bytes.Compare(l.key(), other.key()), cmp.Compare(l.number, other.number))
}

type partitionKeys = stream.Keys[partitionState, Row]

// A ranker is one subtask of a top-n without windows. It holds each partition that changes, and copies the result that
// it had. On release it emits the difference.
type ranker struct {
	*ranking
	out      *column.Schema
	retracts bool
	ttl      time.Duration
	forest   forest
	key      []byte

	before []leader // of all held partitions
	ends   []int    // in before, of each
	copied []byte   // their contenders

	after, added []leader
	places       []place
	kinds        []stream.ChangeKind
}

// heldPartitions is how many partitions are held at most. They should still be in the processor's cache on release.
const heldPartitions = 2048

// Process implements stream.KeyedProcessor.
func (t *ranker) Process(keys partitionKeys, _ int, rows []Row) error {
	t.forest.begin(keys.Scope())
	for i, r := range rows {
		t.key = t.appendSortKey(t.key[:0], r)
		sortLen := len(t.key)
		var last contender // of a result that is complete, and that only a better row can change
		if s := keys.Read(i); s != nil && !t.retracts && s.Rows >= int64(t.N) {
			last = t.forest.last(&s.Sorted)
			if bytes.Compare(t.key, last.sortKey()) > 0 {
				continue
			}
		}
		t.key = t.layout.Append(t.key, r.Batch.Columns, int(r.At))
		replaces := last != nil && !t.Rank
		if replaces && !t.beats(splitKey(t.key, sortLen), splitKey(last.key(), len(last.sortKey()))) {
			continue
		}
		s := t.open(keys, i)
		if replaces {
			t.count(s, last.key(), len(last.sortKey()), -1)
		}
		if !t.count(s, t.key, sortLen, signOf(r)) {
			keys.Count(unmatchedRetractions, 1)
		}
	}
	return nil
}

// open returns the state of key i, which is about to change.
func (t *ranker) open(keys partitionKeys, i int) *partitionState {
	s := keys.Change(i)
	if !keys.Hold() {
		return s
	}
	from := len(t.before)
	t.before = t.leaders(t.before, s)
	for k := from; k < len(t.before); k++ {
		l, at := &t.before[k], len(t.copied)
		t.copied = append(t.copied, l.contender...)
		l.contender = t.copied[at:]
	}
	t.ends = append(t.ends, len(t.before))
	return s
}

// count adds n to the copies of a row. It returns false for a retraction that is dropped.
func (t *ranker) count(s *partitionState, key []byte, sortLen int, n int64) bool {
	if n < 0 {
		switch was := contender(t.forest.find(&s.Sorted, key)); {
		case was == nil && t.ttl > 0:
			return false
		case was != nil && was.copies() == -n:
			s.Rows += n
			t.forest.remove(&s.Sorted, key)
			return true
		}
	}
	if n < 0 && !t.retracts {
		key = bytes.Clone(key) // it lies in a page, which put may split
	}
	entry := t.forest.put(&s.Sorted, key)
	copies := counter(entry, 0) + n
	setCounter(entry, 0, copies)
	page(entry).setNumber(counterBytes, sortLen)
	s.Rows += n
	if copies == 0 {
		t.forest.remove(&s.Sorted, key)
	}
	return true
}

// leaders appends the result of the current partition. It points into the tree.
func (t *ranker) leaders(to []leader, s *partitionState) []leader {
	var rows, number int64
	var tied []byte
	for _, leaf := range t.forest.leaves(&s.Sorted, false) {
		for i := range leaf.len() {
			c := contender(leaf.entry(i))
			for range c.copies() {
				rows++
				if !t.Rank || !bytes.Equal(c.sortKey(), tied) {
					number, tied = rows, c.sortKey()
				}
				if number > int64(t.N) {
					return to
				}
				l := leader{contender: c}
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
	return len(t.ends) >= heldPartitions || len(t.ends) > 1 && len(t.copied) > heldBytes
}

// Release implements stream.KeyedProcessor.
func (t *ranker) Release(keys partitionKeys) error {
	t.forest.begin(keys.Scope())
	from := 0
	for i, end := range t.ends {
		s := keys.Change(i)
		if t.Rank && !t.retracts {
			t.trim(s)
		}
		t.after = t.leaders(t.after[:0], s)
		if err := t.emitDifference(keys, t.before[from:end], t.after); err != nil {
			return err
		}
		if s.Sorted.empty() {
			keys.Drop()
		} else if t.ttl > 0 {
			keys.SetExpiry(keys.ProcessingTime().Add(t.ttl))
		}
		from = end
	}
	t.before, t.ends, t.copied = t.before[:0], t.ends[:0], t.copied[:0]
	return t.flush(keys)
}

// trim removes the rows behind the result.
func (t *ranker) trim(s *partitionState) {
	t.after = t.leaders(t.after[:0], s)
	for s.Rows > int64(len(t.after)) {
		last := contender(t.forest.last(&s.Sorted))
		s.Rows -= last.copies()
		t.forest.remove(&s.Sorted, last.key())
	}
}

// emitDifference retracts the rows that have left the result, and then adds the new ones.
func (t *ranker) emitDifference(keys partitionKeys, before, after []leader) error {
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

func (t *ranker) emit(keys partitionKeys, kind stream.ChangeKind, l leader) error {
	t.places, t.kinds = append(t.places, place{Row: column.Packed(view(l.row())), Number: l.number}), append(t.kinds, kind)
	if len(t.places) < outputRows {
		return nil
	}
	return t.flush(keys)
}

func (t *ranker) flush(keys partitionKeys) error {
	out := column.NewBatch(t.out)
	if err := t.fill(out.Columns, t.places); err != nil {
		return err
	}
	emitBatch(keys, out, t.kinds)
	t.places, t.kinds = t.places[:0], t.kinds[:0]
	return nil
}

// Expire implements stream.KeyedProcessor.
func (t *ranker) Expire(key partitionKeys) {
	t.forest.begin(key.Scope())
	t.forest.removeIf(&key.Change(0).Sorted, nil)
	key.Drop()
}
