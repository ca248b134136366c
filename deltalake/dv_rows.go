package deltalake

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
)

// A rowSet is a set of row numbers of one file: a 32-bit Roaring bitmap for each value of the upper 32 bits.
//
// Package roaring64 has the same layout, but it refuses the empty buckets that the format allows, and cannot convert
// to and from a RowBitmap.
type rowSet struct {
	buckets map[uint32]*roaring.Bitmap
	count   int64
}

const (
	vectorMagic = 1681511377
	maxBucket   = 1 << 30
	bucketWords = 1 << 32 / 64 // of a RowBitmap
)

func newRowSet() *rowSet { return &rowSet{buckets: map[uint32]*roaring.Bitmap{}} }

// put sets the rows of a bucket that has none yet.
func (s *rowSet) put(key uint32, rows *roaring.Bitmap) {
	if !rows.IsEmpty() {
		s.buckets[key] = rows
		s.count += int64(rows.GetCardinality())
	}
}

// has tells whether a row is in the set.
func (s *rowSet) has(row int64) bool {
	rows := s.buckets[uint32(row>>32)]
	return rows != nil && rows.Contains(uint32(row))
}

// add puts a row into the set, and reports whether it is new.
func (s *rowSet) add(row int64) bool {
	rows := s.buckets[uint32(row>>32)]
	if rows == nil {
		rows = roaring.New()
		s.buckets[uint32(row>>32)] = rows
	}
	added := rows.CheckedAdd(uint32(row))
	if added {
		s.count++
	}
	return added
}

// union returns a new set with the rows of both.
func (s *rowSet) union(other *rowSet) *rowSet {
	all := newRowSet()
	for key, rows := range s.buckets {
		all.put(key, roaring.Or(rows, other.bucket(key)))
	}
	for key, rows := range other.buckets {
		if s.buckets[key] == nil {
			all.put(key, rows.Clone())
		}
	}
	return all
}

// bucket returns the rows of a bucket, for reading.
func (s *rowSet) bucket(key uint32) *roaring.Bitmap {
	if rows := s.buckets[key]; rows != nil {
		return rows
	}
	return roaring.New()
}

// without returns the rows of s that other lacks, in order.
func (s *rowSet) without(other *rowSet) (rows []int64) {
	for _, key := range slices.Sorted(maps.Keys(s.buckets)) {
		for low := range roaring.Values(roaring.AndNot(s.buckets[key], other.bucket(key))) {
			rows = append(rows, int64(key)<<32|int64(low))
		}
	}
	return rows
}

// last returns the highest row, or -1 if the set is empty.
func (s *rowSet) last() int64 {
	row := int64(-1)
	for key, rows := range s.buckets {
		row = max(row, int64(key)<<32|int64(rows.Maximum()))
	}
	return row
}

// each calls f for the rows from lo up to, but not including, hi, in order.
func (s *rowSet) each(lo, hi int64, f func(row int64)) {
	for ; lo < hi; lo = (lo | math.MaxUint32) + 1 {
		rows := s.bucket(uint32(lo >> 32)).Iterator()
		rows.AdvanceIfNeeded(uint32(lo))
		for rows.HasNext() {
			row := lo&^math.MaxUint32 | int64(rows.Next())
			if row >= hi {
				return
			}
			f(row)
		}
	}
}

// rowSet returns the rows as a set that shares the bitmap's memory.
func (b RowBitmap) rowSet() *rowSet {
	s, key := newRowSet(), uint32(0)
	for words := range slices.Chunk(b, bucketWords) {
		s.put(key, roaring.FromDense(words, false))
		key++
	}
	return s
}

// decodeRows reads a serialized set: the magic number, the number of buckets, and the key and bitmap of each.
func decodeRows(b []byte) (*rowSet, error) {
	if len(b) < 12 || binary.LittleEndian.Uint32(b) != vectorMagic {
		return nil, errVector
	}
	s, r, previous := newRowSet(), bytes.NewReader(b[12:]), int64(-1)
	for range binary.LittleEndian.Uint64(b[4:]) {
		var key uint32
		if binary.Read(r, binary.LittleEndian, &key) != nil || int64(key) <= previous || key > maxBucket {
			return nil, errVector
		}
		previous = int64(key)
		rows := roaring.New()
		// ReadFrom checks only lengths, and the other methods may panic on a bitmap that is not valid.
		if _, err := rows.ReadFrom(r); err != nil || rows.Validate() != nil {
			return nil, errVector
		}
		s.put(key, rows)
	}
	return s, nil
}

// encode serializes the set as decodeRows reads it.
func (s *rowSet) encode() ([]byte, error) {
	order := binary.LittleEndian
	out := bytes.NewBuffer(order.AppendUint64(order.AppendUint32(nil, vectorMagic), uint64(len(s.buckets))))
	for _, key := range slices.Sorted(maps.Keys(s.buckets)) {
		rows := s.buckets[key]
		out.Write(order.AppendUint32(nil, key))
		out.Grow(int(rows.GetSerializedSizeInBytes()))
		if _, err := rows.WriteTo(out); err != nil {
			return nil, fmt.Errorf("deltalake: encode a deletion vector: %w", err)
		}
	}
	return out.Bytes(), nil
}
