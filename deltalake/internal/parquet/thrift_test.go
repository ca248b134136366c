package parquet

import (
	"bytes"
	"testing"
)

// Lists within lists are refused beyond a depth, before they exhaust the stack.
func TestThriftDepth(t *testing.T) {
	for depth, wantBad := range map[int]bool{10: false, 1000: true} {
		const listOfOneList, emptyList = 1<<4 | tList, tByte
		r := thriftReader{b: append(bytes.Repeat([]byte{listOfOneList}, depth), emptyList)}
		r.skip(tList)
		if r.bad != wantBad {
			t.Errorf("%d lists deep: refused is %v, want %v", depth, r.bad, wantBad)
		}
	}
}
