package parquet

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/parquet-go/parquet-go/encoding/delta"
	"github.com/parquet-go/parquet-go/encoding/rle"
)

// This file hands run-length and delta encoded data to parquet-go's decoders. Those allocate for as many values as the
// data claims, and a few damaged bytes can claim billions. So the functions here first walk the headers within the
// data, and let a decoder see no more values than the page header allows.
//
// Weir uses parquet-go wherever its own code is not more than 10 % faster, as long as a damaged file gives an error and
// not a huge allocation. So it has its own code for three steps:
//   - Thrift, where it is 3 times as fast, which matters for the small files of streaming jobs.
//   - Finding and decompressing pages, where parquet-go allocates whatever a page claims.
//   - Converting values and assembling nested rows, because parquet-go has no column vectors.
//
// In return, parquet-go's own page reader is up to a third faster, as BenchmarkLibrary shows.

// decodeRuns decodes the first n values of Parquet's hybrid of run-length encoding and bit packing, which holds levels,
// booleans and dictionary codes. It reuses the memory of dst.
func decodeRuns[T uint8 | int32](
	decode func(*rle.Encoding, []T, []byte) ([]T, error), dst []T, src []byte, width, n int,
) ([]T, error) {
	dst = slices.Grow(dst[:0], n+7) // the last group of 8 may be padded
	if width == 0 {
		clear(dst[:n])
		return dst[:n], nil
	}
	src, err := firstRuns(src, width, n)
	if err == nil {
		dst, err = decode(&rle.Encoding{BitWidth: width}, dst, src)
	}
	if err != nil || len(dst) < n {
		return dst[:0], errPage
	}
	return dst[:n], nil
}

// firstRuns returns the runs that hold the first n values. A run starts with a number whose lowest bit says whether
// the rest counts bit-packed groups of 8 values, or repetitions of one value. The last run is rewritten if it has more
// values than are needed, or if its writer left out the padding of its last group.
func firstRuns(src []byte, width, n int) ([]byte, error) {
	at := 0
	for n > 0 {
		header, headerSize := binary.Uvarint(src[at:])
		count := int(min(header>>1, maxPageValues))
		if headerSize <= 0 || count == 0 || width > 32 {
			return nil, errPage
		}
		body := src[at+headerSize:]
		values, needed, size := count, min(count, n), (width+7)/8
		minSize := size
		if header&1 == 1 {
			values, needed = 8*count, min(count, (n+7)/8)
			size, minSize = needed*width, (min(values, n)*width+7)/8
		}
		if len(body) < minSize {
			return nil, errPage
		}
		if uint64(needed) < header>>1 || len(body) < size {
			runs := binary.AppendUvarint(slices.Clip(src[:at]), uint64(needed)<<1|header&1)
			runs = append(runs, body[:minSize]...)
			return append(runs, make([]byte, size-minSize)...), nil
		}
		at, n = at+headerSize+size, n-values
	}
	return src[:at], nil
}

// skipDeltas checks that src starts with exactly n integers in the encoding DELTA_BINARY_PACKED, whose differences have
// at most maxWidth bits, and returns the bytes after them.
func skipDeltas(src []byte, n int, maxWidth byte) (rest []byte, err error) {
	next := func() uint64 {
		v, size := binary.Uvarint(src)
		if size <= 0 {
			err = errPage
		}
		src = src[max(size, 0):]
		return v
	}
	blockValues, miniBlocks, total, _ := next(), next(), next(), next() // the last is the first value
	if err != nil || total != uint64(n) || blockValues > 1<<20 || miniBlocks == 0 || miniBlocks > blockValues {
		return nil, errPage
	}
	miniBlockValues := int(blockValues / miniBlocks)
	for left := n - 1; left > 0; {
		next() // the smallest difference in the block
		if err != nil || uint64(len(src)) < miniBlocks {
			return nil, errPage
		}
		widths := src[:miniBlocks]
		src = src[miniBlocks:]
		for i := 0; i < len(widths) && left > 0; i++ {
			size := miniBlockValues * int(widths[i]) / 8
			if widths[i] > maxWidth || len(src) < size {
				return nil, errPage
			}
			src, left = src[size:], left-miniBlockValues
		}
	}
	return src, nil
}

// decodeDeltas decodes n integers of DELTA_BINARY_PACKED. It uses 64 bits for columns of 32 bits too, because a writer
// that does not let differences overflow needs 33 bits for some.
func decodeDeltas(src []byte, n int) ([]int64, error) {
	if _, err := skipDeltas(src, n, 64); err != nil {
		return nil, err
	}
	return new(delta.BinaryPackedEncoding).DecodeInt64(nil, src)
}

// decodeDeltaLengths decodes n values of DELTA_LENGTH_BYTE_ARRAY: their lengths, and then their bytes.
func decodeDeltaLengths(src []byte, n int) (data []byte, offsets []uint32, err error) {
	if _, err := skipDeltas(src, n, 32); err != nil {
		return nil, nil, err
	}
	return new(delta.LengthByteArrayEncoding).DecodeByteArray(nil, src, nil)
}

// decodeDeltaStrings decodes n values of DELTA_BYTE_ARRAY: the length of the prefix that each shares with the value
// before it, and then their suffixes. Shared prefixes let a small page grow quadratically, so they are added up first.
func decodeDeltaStrings(src []byte, n int) (data []byte, offsets []uint32, err error) {
	suffixes, err := skipDeltas(src, n, 32)
	if err != nil {
		return nil, nil, err
	}
	suffixBytes, err := skipDeltas(suffixes, n, 32)
	if err != nil {
		return nil, nil, err
	}
	prefixes, err := new(delta.BinaryPackedEncoding).DecodeInt32(nil, src)
	if err != nil {
		return nil, nil, err
	}
	size := int64(len(suffixBytes))
	for _, prefix := range prefixes {
		size += int64(uint32(prefix))
	}
	if size > maxPageBytes {
		return nil, nil, fmt.Errorf("%w: more than %d bytes of values", errPage, maxPageBytes)
	}
	return new(delta.ByteArrayEncoding).DecodeByteArray(nil, src, nil)
}
