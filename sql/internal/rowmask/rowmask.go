// Package rowmask applies the bitmap of a deletion vector to a chunk of row numbers.
//
// Concurrency: it has no state. Durability: none.
package rowmask

import (
	"bytes"
	"math/bits"
	"unsafe"
)

// MarkRun sets live for the leading rows that have the same vector, and returns how many they are. numbers has the
// vector of each row, and deleted is the bitmap of the first.
func MarkRun(deleted []uint64, numbers []int32, rows []int64, live []bool) int {
	first, rows, live := numbers[0], rows[:len(numbers)], live[:len(numbers)]
	if consecutive(numbers, rows) {
		markRange(deleted, rows[0], live)
		return len(live)
	}
	for i, n := range numbers {
		if n != first {
			return i
		}
		row, word := uint64(rows[i]), uint64(0)
		if row/64 < uint64(len(deleted)) {
			word = deleted[row/64]
		}
		live[i] = word&(1<<(row%64)) == 0
	}
	return len(numbers)
}

// consecutive reports whether all rows follow each other in one file, as they do unless a filter came first.
func consecutive(numbers []int32, rows []int64) bool {
	next := rows[0]
	for _, row := range rows {
		if row != next {
			return false
		}
		next++
	}
	raw := unsafe.Slice((*byte)(unsafe.Pointer(&numbers[0])), 4*len(numbers))
	return rows[0] >= 0 && bytes.Equal(raw[4:], raw[:len(raw)-4]) // each number equals the next
}

// markRange sets live for the rows from first on. It visits only the deleted ones.
func markRange(deleted []uint64, first int64, live []bool) {
	live[0] = true
	for n := 1; n < len(live); n *= 2 {
		copy(live[n:], live[:n])
	}
	for w := first / 64; w < int64(len(deleted)) && w*64-first < int64(len(live)); w++ {
		for word := deleted[w]; word != 0; word &= word - 1 {
			if i := w*64 + int64(bits.TrailingZeros64(word)) - first; i >= 0 && i < int64(len(live)) {
				live[i] = false
			}
		}
	}
}
