package parquet

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/parquet-go/parquet-go/encoding/delta"
	"github.com/parquet-go/parquet-go/encoding/rle"

	"github.com/weirstream/weir/deltalake/column"
)

// Any number of first values is found, and a group beyond the end is not.
func TestDecodeRuns(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for width := 1; width < 32; width++ {
		var values []int32
		for len(values) < 2000 {
			value := int32(random.Int64N(1 << width))
			values = append(values, slices.Repeat([]int32{value}, 1+random.IntN(20)/19*40)...)
		}
		src, err := (&rle.Encoding{BitWidth: width}).EncodeInt32(nil, values)
		if err != nil {
			t.Fatal(err)
		}
		for n := len(values); n >= 0; n -= 1 + random.IntN(70) {
			got, err := decodeRuns((*rle.Encoding).DecodeInt32, nil, src, width, n)
			if err != nil || !slices.Equal(got, values[:n]) {
				t.Fatalf("width %d: got %v, %v; want %v", width, got, err, values[:n])
			}
		}
		if _, err := decodeRuns((*rle.Encoding).DecodeInt32, nil, src, width, len(values)+8); err == nil {
			t.Errorf("width %d: a group beyond the end was read", width)
		}
	}
}

func allocatedBy(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// parquet-go's decoder alone would refuse these runs, or allocate all that they claim.
func TestIrregularRuns(t *testing.T) {
	for name, c := range map[string]struct {
		src  []byte
		want []int32
	}{
		"a last group without padding": {[]byte{3, 0x21, 0x03}, []int32{1, 2, 3}},
		"a run of a billion values":    {append(binary.AppendUvarint([]byte{2, 5}, 1<<31), 7), []int32{5, 7, 7}},
		"bytes after the last run":     {[]byte{6, 9, 0xff}, []int32{9, 9, 9}},
	} {
		var got []int32
		var err error
		original := bytes.Clone(c.src)
		size := allocatedBy(func() { got, err = decodeRuns((*rle.Encoding).DecodeInt32, nil, c.src, 4, len(c.want)) })
		if err != nil || !slices.Equal(got, c.want) || size > 1<<20 || !bytes.Equal(c.src, original) {
			t.Errorf("%s: got %v, %v with %d bytes of memory; want %v", name, got, err, size, c.want)
		}
	}
}

func TestDeltaClaimsAllocateNothing(t *testing.T) {
	deltas := func(values []int32) []byte {
		src, err := new(delta.BinaryPackedEncoding).EncodeInt32(nil, values)
		if err != nil {
			t.Fatal(err)
		}
		return src
	}
	// Each block of two bytes stands for 65,536 zeros.
	zeros := binary.AppendUvarint([]byte{0x80, 0x80, 0x04, 1}, 1<<28)
	zeros = append(zeros, make([]byte, 1+2<<12)...)
	// Each value repeats the first, which has 64 KiB.
	const copies, length = 1 << 15, 1 << 16
	prefixes, suffixes := slices.Repeat([]int32{length}, copies), make([]int32, copies)
	prefixes[0], suffixes[0] = 0, length
	repeated := slices.Concat(deltas(prefixes), deltas(suffixes), make([]byte, length))
	for name, c := range map[string]struct {
		physical, encoding, n int
		src                   []byte
	}{
		"integers": {pqInt64, encDelta, 2, zeros},
		"lengths":  {pqBytes, encDeltaLength, 2, zeros},
		"prefixes": {pqBytes, encDeltaBytes, 2, zeros},
		"suffixes": {pqBytes, encDeltaBytes, 2, append(deltas([]int32{0, 0}), zeros...)},
		"repeated": {pqBytes, encDeltaBytes, copies, repeated},
	} {
		col := &Column{element: element{typ: c.physical}}
		typ, err := col.leafType()
		size := allocatedBy(func() { _, err = decodeValues(col, typ, c.encoding, c.src, c.n) })
		if !errors.Is(err, errPage) || size > 1<<20 {
			t.Errorf("%s: %v with %d bytes of memory", name, err, size)
		}
	}
}

func TestIrregularValues(t *testing.T) {
	text := &Column{element: element{typ: pqBytes}}
	v, err := decodeValues(text, column.Of(column.KindString), encPlain, []byte{2, 0, 0, 0, 'a', 'b', 0xff}, 1)
	if err != nil || v.Check("v") != nil || v.StringAt(0) != "ab" {
		t.Errorf("a string before padding: %+v, %v", v, err)
	}
	for _, enc := range []int{encDeltaLength, encDeltaBytes} {
		v, err := decodeValues(text, column.Of(column.KindString), enc, bytes.Repeat([]byte{0x80, 1, 4, 0, 0}, 2), 0)
		if err != nil || v.Check("v") != nil {
			t.Errorf("no strings in encoding %d: %+v, %v", enc, v, err)
		}
	}
	src, _ := new(delta.BinaryPackedEncoding).EncodeInt64(nil, []int64{-1 << 31, 1<<31 - 1, -1 << 31})
	v, err = decodeValues(&Column{element: element{typ: pqInt32}}, column.Of(column.KindInteger), encDelta, src, 3)
	if err != nil || !slices.Equal(v.Ints, []int32{-1 << 31, 1<<31 - 1, -1 << 31}) {
		t.Errorf("differences of 33 bits: %+v, %v", v, err)
	}
}
