package expr

import (
	"bytes"
	"encoding/binary"
	"unsafe"
)

// A mask has one bool for each row of a chunk. The functions here work on eight of them at a time. A selection lists
// rows in ascending order, and nil selects all.

// These are only read.
var (
	allFalse         [chunk]bool
	allTrue, allRows = func() (mask [chunk]bool, rows [chunk]int32) {
		for i := range chunk {
			mask[i], rows[i] = true, int32(i)
		}
		return mask, rows
	}()
)

// rowsOr returns a selection of n rows as a list.
func rowsOr(pick []int32, n int) []int32 {
	if pick == nil {
		return allRows[:n]
	}
	return pick
}

func bit(b bool) int {
	if b {
		return 1
	}
	return 0
}

func maskBytes(mask []bool) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(mask))), len(mask))
}

// view returns text without copying it. The string must not be kept.
func view(text []byte) string { return unsafe.String(unsafe.SliceData(text), len(text)) }

// combine computes (a == wantA && b == wantB) == want for each row, into to, which may be a or b.
func combine(to, a, b []bool, wantA, wantB, want bool) []bool {
	const ones = 0x0101010101010101
	flipA, flipB, flip := ones*uint64(bit(!wantA)), ones*uint64(bit(!wantB)), ones*uint64(bit(!want))
	z, x, y := maskBytes(to), maskBytes(a[:len(to)]), maskBytes(b[:len(to)])
	i := 0
	for ; i+8 <= len(z); i += 8 {
		word := (binary.LittleEndian.Uint64(x[i:i+8]) ^ flipA) & (binary.LittleEndian.Uint64(y[i:i+8]) ^ flipB)
		binary.LittleEndian.PutUint64(z[i:i+8], word^flip)
	}
	for ; i < len(z); i++ {
		to[i] = (a[i] == wantA && b[i] == wantB) == want
	}
	return to
}

func and(to, a, b []bool) []bool { return combine(to, a, b, true, true, true) }

func or(to, a, b []bool) []bool { return combine(to, a, b, false, false, false) }

func not(to, a []bool) []bool { return combine(to, a, a, true, true, false) }

func anyFalse(mask []bool) bool { return bytes.IndexByte(maskBytes(mask), 0) >= 0 }

// where returns those of rows whose place in the mask has the wanted value, in to, which may be rows.
func where(to, rows []int32, mask []bool, want bool) []int32 {
	k := 0
	mask = mask[:len(rows)]
	for i, r := range rows {
		to[k] = r
		k += bit(mask[i] == want)
	}
	return to[:k]
}
