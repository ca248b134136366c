package deltalake

import (
	"bytes"
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func encodedRows(t testing.TB, s *rowSet) []byte {
	t.Helper()
	b, err := s.encode()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Vectors are read and written as the Roaring format defines them, and damaged ones are refused.
func TestVectorBytes(t *testing.T) {
	const (
		one   = "d1d33964 0100000000000000 00000000 " // the magic number, one bucket, its key
		two   = "d1d33964 0200000000000000 00000000 "
		array = "3a300000 01000000 0000 0100 10000000 " // one container of two values
		runs  = "3b300000 01 0000 0200 "                // one container of three values in runs
		empty = "3a300000 00000000 "
	)
	for _, tt := range []struct {
		name, hex string
		want      []int64 // nil: it is damaged
	}{
		{"an array", one + array + "0300 0700", []int64{3, 7}},
		{"a run", one + runs + "0100 0500 0200", []int64{5, 6, 7}},
		{"an empty bucket", two + empty + "01000000" + array + "0300 0700", []int64{1<<32 + 3, 1<<32 + 7}},
		{"an array out of order", one + array + "0700 0300", nil},
		{"a run beyond its container", one + runs + "0100 feff 0200", nil},
		{"runs that overlap", one + runs + "0200 0500 0100 0600 0000", nil},
		{"no runs", one + runs + "0000", nil},
		{"a bitmap with a wrong count", one + "3a300000 01000000 0000 0020 10000000" + strings.Repeat("00", 8192), nil},
		{"a container twice", one + "3a300000 02000000 00000000 00000000 18000000 1a000000 0100 0200", nil},
		{"a bucket twice", two + empty + "00000000" + empty, nil},
		{"too many buckets", "d1d33964 ffffffffffffffff 00000000" + empty, nil},
		{"too many containers", one + "3a300000 ffffffff", nil},
	} {
		data, err := hex.DecodeString(strings.ReplaceAll(tt.hex, " ", ""))
		if err != nil {
			t.Fatal(err)
		}
		s, err := decodeRows(data)
		if tt.want == nil {
			if !errors.Is(err, errVector) {
				t.Errorf("%s: got %v, want %v", tt.name, err, errVector)
			}
			continue
		}
		if err != nil || !slices.Equal(s.without(newRowSet()), tt.want) {
			t.Fatalf("%s: got %v (%v), want %v", tt.name, s, err, tt.want)
		}
		if got := encodedRows(t, s); strings.HasPrefix(tt.hex, one) && !bytes.Equal(got, data) {
			t.Errorf("%s: written as %x, want %x", tt.name, got, data)
		}
		for n := range data {
			if _, err := decodeRows(data[:n]); err == nil {
				t.Errorf("%s: its first %d bytes were accepted", tt.name, n)
			}
		}
	}
}

// The operations on sets agree with a plain bitmap at every density, also across the border of two buckets.
func TestRowSetOperations(t *testing.T) {
	const n, first = 1<<16 + 100, 1<<32 - 1<<16
	r := rand.New(rand.NewPCG(1, 2))
	for _, oneIn := range [][2]int{{1, 50}, {2, 2}, {30, 30}, {5000, 3}} {
		a, b := newRowSet(), newRowSet()
		var either RowBitmap
		var onlyA []int64
		var live []int32
		for i := range int64(n) {
			inA := r.IntN(oneIn[0]) == 0 && a.add(first+i)
			inB := r.IntN(oneIn[1]) == 0 && b.add(first+i)
			if inA && !inB {
				onlyA = append(onlyA, first+i)
			}
			if inA || inB {
				either.Add(i)
			} else if i >= 10 && i < n-10 {
				live = append(live, int32(i-10))
			}
		}
		for from, s := range map[int64]*rowSet{first: a.union(b), 0: either.rowSet()} {
			back, err := decodeRows(encodedRows(t, s))
			if err != nil || s.count != either.Count() || back.count != s.count {
				t.Fatalf("%v: got %d rows (%v), want %d", oneIn, s.count, err, either.Count())
			}
			if got := liveRows(back, from+10, n-20); got == nil || !slices.Equal(got, live) {
				t.Errorf("%v: got %d live rows, want %d", oneIn, len(got), len(live))
			}
		}
		if got := a.without(b); !slices.Equal(got, onlyA) {
			t.Errorf("%v: the difference has %d rows, want %d", oneIn, len(got), len(onlyA))
		}
	}
}
