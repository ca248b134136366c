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

// odd spreads the bits of what it multiplies into the upper ones.
const odd = 0x9e3779b97f4a7c15

// lengthWord is where in a string its length is.
const lengthWord = unsafe.Sizeof(uintptr(0))

var numberLists = sync.Pool{New: func() any { return new([]int64) }}

// borrowNumbers returns a list of so many, with any values, which is to be put into numberLists again.
func borrowNumbers(n int) *[]int64 {
	list := numberLists.Get().(*[]int64)
	*list = slices.Grow((*list)[:0], n)[:n]
	return list
}

// appendLengths appends the numbers of a column of strings.
func appendLengths(dst []byte, column strided) []byte {
	if column.rows >= repeatLook {
		list := borrowNumbers(column.rows)
		defer numberLists.Put(list)
		if findShared(*list, column) || findRepeats(*list, column) {
			return appendNumbers[int64](dst, stridedOf(*list), 0)
		}
	}
	return appendNumbers[int](dst, column.field(lengthWord), 0)
}

// findShared is findRepeats for strings that lie at one address, as those of a dictionary or a lookup do. It reads no text,
// and has no branch that depends on a row: which of them repeat is a guess that the processor would lose half of the time.
func findShared(numbers []int64, column strided) (worth bool) {
	var last [256]int32 // by address: the row that had it
	saved := int64(0)
	for i := range numbers {
		if i == repeatLook-1 && saved < repeatGain*repeatLook {
			return false
		}
		s := (*[2]uintptr)(column.at(i))
		slot := &last[uint64(s[0])*odd>>56]
		other, back := (*[2]uintptr)(column.at(int(*slot))), int64(i)-int64(*slot)
		n, gain := int64(s[1]), int64(0)
		if (s[0]^other[0])|(s[1]^other[1])|uintptr(uint64(back-1)/reach) == 0 {
			n, gain = -back, n
		}
		numbers[i], *slot, saved = n, int32(i), saved+gain
	}
	return true
}

// findRepeats sets the number of each string. It gives up early, and says so, if few come again.
func findRepeats(numbers []int64, column strided) (worth bool) {
	var last [256]int32 // by hash: the row that had it
	saved := 0
	for i := range numbers {
		if i == repeatLook-1 && saved < repeatGain*repeatLook {
			return false
		}
		if i%repeatLook == 0 {
			warmText(strided{column.at(i), column.stride, min(repeatLook, column.rows-i)})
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

// warmText is encoder.warm for one column.
//
//go:noinline
func warmText(column strided) (sum byte) {
	for i := range column.rows {
		if s := *(*string)(column.at(i)); len(s) > 0 {
			sum += s[0] + s[len(s)-1]
		}
	}
	return sum
}

// appendStrings appends the strings at these offsets of rows, but for those that lengths call repeated.
func appendStrings(dst []byte, offsets []uintptr, lengths []numbers, rows strided) []byte {
	var next [64]string
	n := 0
	for i := 0; i < rows.rows && len(offsets) > 0; i++ {
		for k, off := range offsets {
			next[n] = *(*string)(unsafe.Add(rows.at(i), off))
			if n += int(uint64(-lengths[k].at(i)) >> 63); n == len(next) { // it stays if its number is above 0
				dst, n = appendAll(dst, next[:]), 0
			}
		}
	}
	return appendAll(dst, next[:n])
}

func appendAll(dst []byte, all []string) []byte {
	warmText(strided{unsafe.Pointer(unsafe.SliceData(all)), unsafe.Sizeof(""), len(all)})
	for _, s := range all {
		dst = append(dst, s...)
	}
	return dst
}

// textRun is how much text is copied at once, and so what a string that is kept may hold on to, as in a spi.Arena.
const textRun = 512

// setStrings cuts all of text into the strings at these offsets of rows.
func setStrings(text []byte, offsets []uintptr, lengths []numbers, rows strided) error {
	run := "" // a copy of the begin of text
	for i := 0; i < rows.rows && len(offsets) > 0; i++ {
		for k, off := range offsets {
			n := lengths[k].at(i)
			switch n &^= n >> 63; { // a repeat has no text
			case n <= int64(len(run)):
			case n > int64(len(text)):
				return errShortBatch
			case n > textRun/4:
				run = string(text[:n])
			default:
				run = string(text[:min(textRun, len(text))])
			}
			*(*string)(unsafe.Add(rows.at(i), off)), run, text = run[:n], run[n:], text[n:]
		}
	}
	if len(text) != 0 {
		return fmt.Errorf("codec: %d bytes follow the batch", len(text))
	}
	for k, off := range offsets {
		if err := setRepeats(&lengths[k], rows.field(off)); err != nil {
			return err
		}
	}
	return nil
}

// setRepeats sets the strings of a column that were not sent again, or are empty. Each of the others is set to itself.
func setRepeats(lengths *numbers, column strided) error {
	for i := 0; i < column.rows && lengths.least <= 0; i++ {
		n := lengths.at(i)
		if n < -int64(i) {
			return fmt.Errorf("codec: row %d of the batch repeats a string from before its begin", i)
		}
		to := (*string)(column.at(i))
		if *to = *(*string)(column.at(i + int(n&(n>>63)))); n == 0 {
			*to = "" // as it was cut, it would hold on to a run of text
		}
	}
	return nil
}
