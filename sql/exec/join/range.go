package join

import (
	"encoding/binary"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
)

// This file implements the range join: a regular join (regular.go) with inequalities in its condition. It indexes the
// rows of each key, so that a row need not be tested against all rows of the other input.
//
//	SELECT * FROM events e JOIN periods p ON e.t BETWEEN p.first AND p.last
//
// Each row has a span [low, high] (range_bounds.go), and can match only rows whose spans overlap it. The B+ tree of an
// input sorts its rows by this prefix:
//
//	| class, 1 byte | low, 8 bytes | high, 8 bytes, unless it is a point | arrival, 4 bytes, without retractions |
//
// A span of class c is shorter than 4^c. So if it overlaps a probe, it begins less than 4^c before the probe does. A
// search seeks to that position once for each class, and a few long spans do not slow down the search among the short
// ones.

// indexByBounds makes the side store its rows under the prefix of a range join.
func (s *storedSide) indexByBounds(b *joinBounds) {
	s.bounds, s.prefix = b, 1+8*len(b.terms)
	if !s.retracts {
		s.prefix += 4
	}
}

func (s *storedSide) spanOf(entry []byte) span {
	key := entry[s.width:]
	at := span{class: key[0], low: binary.BigEndian.Uint64(key[1:])}
	at.high = at.low + maxLength(at.class) // without a stored high, the span is a point or fullSpan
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

// packRangeKey sets j.packed to the tree key of a row. Without retractions, equal rows need distinct keys, so the row
// count serves as an arrival number. The count can repeat after rows have expired, and then other numbers are tried.
func (j *joiner) packRangeKey(side int, own *btree.SideState, r Row, at span) {
	mine := &j.sides[side]
	for arrival := own.Rows; ; arrival += 1 + arrival*4 { // this sequence visits every 32-bit number
		j.packed = mine.appendPrefix(j.packed[:0], at, arrival)
		j.packed = mine.layout.Append(j.packed, r.Batch.Columns, int(r.At))
		if mine.retracts || j.ttl == 0 || j.forests[side].Find(&own.Stored, j.packed) == nil {
			return
		}
	}
}

// A classRange caches the lowest and the highest class in the tree that was searched last. It stays valid during a
// call, because a call does not change the tree that it searches.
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
				// This class is exhausted. Continue with the next one that may have entries.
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

// rangeKeys returns the tree keys of rows that arrive one after the other.
func (s *storedSide) rangeKeys(rows []column.Packed, arrival int64) (keys [][]byte, err error) {
	batch, err := operator.UnpackBatch(s.schema, s.layout, rows...)
	if err != nil {
		return nil, err
	}
	for i, at := range s.bounds.appendSpans(nil, record.Run{Batch: batch, At: column.AllRows(batch.Len)}) {
		keys = append(keys, append(s.appendPrefix(nil, at, arrival+int64(i)), rows[i]...))
	}
	return keys, nil
}

// A rangeJoiner is one subtask of a range join.
type rangeJoiner struct{ *joiner }

// Process implements stream.KeyedProcessor.
func (j rangeJoiner) Process(keys joinKeys, side int, rows []Row) error {
	j.spans = j.spans[:0]
	for _, run := range record.Runs(rows) {
		j.spans = j.sides[side].bounds.appendSpans(j.spans, run)
	}
	return j.joiner.Process(keys, side, rows)
}
