package parquet

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/weirstream/weir/deltalake/column"
)

// This file decompresses pages. It calls the codecs directly, because parquet-go's wrappers allocate as much as a
// damaged page claims, or decompress without a limit.

var errPage = errors.New("deltalake: damaged Parquet page")

const (
	maxPageBytes  = 1 << 30 // unpacked
	maxPageValues = 1 << 26
)

// zstdDecoders are expensive to create. With a concurrency of 1 they start no goroutines, so they need no Close.
var zstdDecoders = sync.Pool{New: func() any {
	z, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxPageBytes)) // valid options
	return z
}}

// unpack decompresses a page whose header claims `raw` bytes. Memory grows with
// what really comes out, not with the claim.
func unpack(codec int, src []byte, raw int64, dst []byte) ([]byte, error) {
	if raw > maxPageBytes {
		return nil, fmt.Errorf("%w: it claims %d bytes", errPage, raw)
	}
	if raw == 0 {
		return dst[:0], nil
	}
	switch codec {
	case 0:
		if int64(len(src)) < raw {
			return nil, errPage
		}
		return src[:raw], nil
	case 1:
		n, err := snappy.DecodedLen(src)
		if err != nil || int64(n) != raw || n > 64*len(src)+64 {
			return nil, fmt.Errorf("%w: it claims %d bytes from %d", errPage, raw, len(src))
		}
		return snappy.Decode(dst[:cap(dst)], src)
	case 2:
		z, err := gzip.NewReader(bytes.NewReader(src))
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errPage, err)
		}
		return readExactly(z, raw, dst)
	case 4:
		return readExactly(brotli.NewReader(bytes.NewReader(src)), raw, dst)
	case 6:
		z := zstdDecoders.Get().(*zstd.Decoder)
		defer zstdDecoders.Put(z)
		defer z.Reset(nil) // an idle decoder must not keep the column chunk in memory
		if err := z.Reset(bytes.NewReader(src)); err != nil {
			return nil, fmt.Errorf("%w: %w", errPage, err)
		}
		return readExactly(z, raw, dst)
	case 7:
		if raw > 256*int64(len(src))+64 {
			return nil, fmt.Errorf("%w: it claims %d bytes from %d", errPage, raw, len(src))
		}
		out := make([]byte, raw)
		n, err := lz4.UncompressBlock(src, out)
		if err != nil || int64(n) != raw {
			return nil, fmt.Errorf("%w: lz4", errPage)
		}
		return out, nil
	}
	return nil, &column.UnsupportedError{Op: "read", Feature: fmt.Sprintf("Parquet compression codec %d", codec)}
}

func readExactly(r io.Reader, n int64, dst []byte) ([]byte, error) {
	buf := bytes.NewBuffer(dst[:0])
	got, err := buf.ReadFrom(io.LimitReader(r, n+1))
	if err != nil || got != n {
		return nil, fmt.Errorf("%w: unpacks to %d bytes instead of %d", errPage, got, n)
	}
	return buf.Bytes(), nil
}
