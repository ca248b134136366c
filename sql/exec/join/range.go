package join

import (
	"encoding/binary"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/stream"
)

// A range join is an unboundedJoin with joinBounds. The keys of its entries begin with a prefix:
//
//	| class, 1 byte | low, 8 bytes | high, 8 bytes, unless it is a point | arrival, 4 bytes, without retractions |
//
// The spans of a class have similar lengths, so those that reach a value begin shortly before it. A search seeks once
// for each class, and a few long spans do not slow the search among the short ones.

// indexByBounds gives the side that prefix.
func (s *storedSide) indexByBounds(b *joinBounds) {
	s.bounds, s.prefix = b, 1+8*len(b.terms)
	if !s.retracts {
		s.prefix += 4
	}
}

func (s *storedSide) spanOf(entry []byte) span {
	key := entry[s.width:]
	at := span{class: key[0], low: binary.BigEndian.Uint64(key[1:])}
	at.high = at.low + maxLength(at.class) // a point, or everywhere
	if len(s.bounds.terms) > 1 {
		at.high = binary.BigEndian.Uint64(key[9:])
	}
	return at
}

func (s *storedSide) appendPrefix(key []byte, at span, arrival int64) []byte {
	key = binary.BigEndian.AppendUint64(append(key, at.class), at.low)
	if len(s.bounds.terms) > 1 {
		key = binary.BigEndian.AppendUint64(key, at.high)
	}
	if !s.retracts {
		key = binary.BigEndian.AppendUint32(key, uint32(arrival))
	}
	return key
}

// packRangeKey sets j.packed to the key of a row. Rows are numbered by their count, which repeats after an expiry.
func (j *joiner) packRangeKey(side int, own *sideState, r Row, at span) {
	mine := &j.sides[side]
	for arrival := own.Rows; ; arrival += 1 + arrival*4 { // this reaches every number of 32 bits
		j.packed = mine.appendPrefix(j.packed[:0], at, arrival)
		j.packed = mine.layout.Append(j.packed, r.Batch.Columns, int(r.At))
		if mine.retracts || j.ttl == 0 || j.forests[side].Find(&own.Stored, j.packed) == nil {
			return
		}
	}
}

// A classRange has the classes of the tree that a call has searched last. The call does not change that tree.
type classRange struct {
	of          *btree.Tree
	first, last byte
}

// eachOverlap visits the entries of a side whose spans overlap that of a row of the other side.
func (j *joiner) eachOverlap(side int, t *btree.Tree, probe span, visit func(leaf int64, i int, entry []byte)) {
	if probe.class == nullClass || t.Empty() {
		return
	}
	s, f := &j.sides[side], &j.forests[side]
	probe = j.sides[1-side].bounds.probeSpan(probe)
	if j.classes.of != t {
		j.classes = classRange{t, f.First(t)[s.width], min(f.Last(t)[s.width], widestClass)}
	}
	for class := j.classes.first; class <= j.classes.last; {
		from, next := [9]byte{class}, byte(nullClass)
		binary.BigEndian.PutUint64(from[1:], probe.low-min(probe.low, maxLength(class)))
		f.EntriesFrom(t, btree.RootPage, t.Height, from[:], func(leaf int64, i int, entry []byte) bool {
			at := s.spanOf(entry)
			if at.class > class || at.low > probe.high {
				next = max(at.class, class+1)
				return false
			}
			if at.high >= probe.low {
				visit(leaf, i, entry)
			}
			return true
		})
		class = next
	}
}

// A rangeState is the state of a key of a range join.
//
// Stored: schemas have the name rangeState and its exported fields. Never rename them.
type rangeState struct {
	Sorted joinState // must come first, so that rangeKeys can be converted to joinKeys

	// Sides has the rows of a key that was stored as a joinState, up to c49e4537. Those versions refuse the pointer, and
	// so do not take a converted key for empty.
	Sides *[2]sideState
}

// HeapBytes is for the state budget.
func (s *rangeState) HeapBytes() int {
	if s.Sides != nil {
		return (&joinState{*s.Sides}).HeapBytes()
	}
	return s.Sorted.HeapBytes()
}

type rangeKeys = stream.Keys[rangeState, Row]

// A rangeJoiner is one subtask of a range join.
type rangeJoiner struct{ *joiner }

// Process implements stream.KeyedProcessor.
func (j rangeJoiner) Process(keys rangeKeys, side int, rows []Row) error {
	if err := j.migrate(keys); err != nil {
		return err
	}
	j.spans = j.spans[:0]
	for _, run := range record.Runs(rows) {
		j.spans = j.sides[side].bounds.appendSpans(j.spans, run)
	}
	return j.joiner.Process(joinKeys(keys), side, rows)
}

// Release implements stream.KeyedProcessor.
func (rangeJoiner) Release(rangeKeys) error { return nil }

// Expire implements stream.KeyedProcessor.
func (j rangeJoiner) Expire(key rangeKeys) {
	operator.Must(j.migrate(key))
	j.joiner.Expire(joinKeys(key))
}

// Seed is that of a joiner. It must not change the state, so it reads a released key as it is.
func (j rangeJoiner) Seed(keys rangeKeys, part string) error {
	return j.seed(joinKeys(keys), part, func(i int) seededKey {
		s := keys.Read(i)
		if s.Sides != nil {
			return seededKey{sides: s.Sides}
		}
		return seededKey{sides: &s.Sorted.Sides, sorted: true}
	})
}

// migrate sorts the rows of those keys that an earlier version has stored.
func (j rangeJoiner) migrate(keys rangeKeys) error {
	j.begin(joinKeys(keys))
	for i := range keys.Len() {
		if s := keys.Read(i); s == nil || s.Sides == nil {
			continue
		}
		s := keys.Change(i)
		for side := range s.Sides {
			if err := j.migrateSide(side, &s.Sorted.Sides[side], &s.Sides[side]); err != nil {
				return err
			}
		}
		s.Sides = nil
	}
	return nil
}

func (j rangeJoiner) migrateSide(side int, to, from *sideState) error {
	to.Rows, to.Stored.Pages = from.Rows, from.Stored.Pages // the pages of both trees are in one map
	if from.Stored.Empty() {
		return nil
	}
	s, f, arrival := &j.sides[side], &j.forests[side], int64(0)
	for _, leaf := range f.Leaves(&from.Stored, false) {
		rows, batch := make([]column.Packed, leaf.Len()), column.NewBatch(s.schema)
		for i := range rows {
			rows[i] = column.Packed(operator.StringView(leaf.Entry(i)[s.width:]))
		}
		batch.Len = len(rows)
		if err := s.layout.Unpack(batch.Columns, rows...); err != nil {
			return err
		}
		for i, at := range s.bounds.appendSpans(nil, record.Run{Batch: batch, At: column.AllRows(batch.Len)}) {
			j.packed = append(s.appendPrefix(j.packed[:0], at, arrival), rows[i]...)
			copy(f.Put(&to.Stored, j.packed), leaf.Entry(i)[:s.width])
			arrival++
		}
	}
	f.RemoveIf(&from.Stored, nil)
	return nil
}
