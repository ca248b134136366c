package codec

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"unsafe"
)

// Of a string a batch by columns has a number: its length or, if it is negative, how many rows before
// the same field had the same text, which is not sent again. Who reads it then has one copy, too.

const (
	reach      = 127 // rows that a sender looks back: with short strings the numbers stay one byte wide
	repeatLook = 64  // rows that show whether a field repeats itself
	repeatGain = 2   // bytes that must be saved for each of them, else looking costs more
)

// lengthWord is where in a string its length is.
const lengthWord = unsafe.Sizeof(uintptr(0))

var lengthLists = sync.Pool{New: func() any { return new([]int64) }}

// appendLengths appends the numbers of a column of strings.
func appendLengths(dst []byte, column strided) []byte {
	if column.rows >= repeatLook {
		list := lengthLists.Get().(*[]int64)
		defer lengthLists.Put(list)
		if *list = slices.Grow((*list)[:0], column.rows)[:column.rows]; findRepeats(*list, column) {
			return appendNumbers[int64](dst, stridedOf(*list), 0)
		}
	}
	return appendNumbers[int](dst, column.field(lengthWord), 0)
}

// findRepeats sets the number of each string. It gives up early, and says so, if few come again.
func findRepeats(numbers []int64, column strided) (worth bool) {
	var last [256]int32 // by hash: the row that had it
	saved := 0
	for i := range numbers {
		if i == repeatLook-1 && saved < repeatGain*repeatLook {
			return false
		}
		s := *(*string)(column.at(i))
		slot := &last[glance(s)]
		before := int(*slot)
		numbers[i], *slot = int64(len(s)), int32(i)
		if back := i - before; back > 0 && back <= reach && *(*string)(column.at(before)) == s {
			numbers[i], saved = -int64(back), saved+len(s)
		}
	}
	return true
}

// glance hashes the length of a string and its first, middle and last bytes. Strings that differ elsewhere
// only are found less often, which costs bytes and no more.
func glance(s string) uint8 {
	const odd = 0x9e3779b97f4a7c15
	b, h := unsafe.Slice(unsafe.StringData(s), len(s)), uint64(len(s))
	if len(b) < 8 {
		for _, c := range b {
			h = h<<8 | uint64(c)
		}
		return uint8(h * odd >> 56)
	}
	for _, at := range [...]int{0, (len(b) - 8) / 2, len(b) - 8} {
		h = (h ^ h>>32 ^ binary.LittleEndian.Uint64(b[at:])) * odd
	}
	return uint8(h >> 56)
}

// appendStrings appends the strings at these offsets of rows, but for those that lengths call repeated.
func appendStrings(dst []byte, offsets []uintptr, lengths []numbers, rows strided) []byte {
	for i := 0; i < rows.rows && len(offsets) > 0; i++ {
		row := rows.at(i)
		for k, off := range offsets {
			if c := &lengths[k]; c.least >= 0 || c.at(i) > 0 {
				dst = append(dst, *(*string)(unsafe.Add(row, off))...)
			}
		}
	}
	return dst
}

// textRun is how much text is copied at once, and so what a string that is kept may hold on to, as in a spi.Arena.
const textRun = 32 << 10

// setStrings cuts all of text into the strings at these offsets of rows.
func setStrings(text []byte, offsets []uintptr, lengths []numbers, rows strided) error {
	run := "" // a copy of the begin of text
	for i := 0; i < rows.rows && len(offsets) > 0; i++ {
		for k, off := range offsets {
			to, n := (*string)(unsafe.Add(rows.at(i), off)), lengths[k].at(i)
			switch {
			case n < -int64(i):
				return fmt.Errorf("codec: row %d of the batch repeats a string from before its begin", i)
			case n < 0:
				*to = *(*string)(unsafe.Add(rows.at(i+int(n)), off))
				continue
			case n == 0:
				continue
			case n <= int64(len(run)):
			case n > int64(len(text)):
				return errShortBatch
			case n > textRun/4:
				run = string(text[:n])
			default:
				run = string(text[:min(textRun, len(text))])
			}
			*to, run, text = run[:n], run[n:], text[n:]
		}
	}
	if len(text) != 0 {
		return fmt.Errorf("codec: %d bytes follow the batch", len(text))
	}
	return nil
}
