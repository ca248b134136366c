package duckscan

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/weirstream/weir/sql/rangecache"
)

// footerGap is how much DuckDB reads at most from the end of a Parquet file, in the hope of getting the whole footer.
const footerGap = 256 << 10

// An object is the content of a lazy file.
//
// That of a Parquet object is followed by footerGap zeros and its footer once more. It is a valid Parquet file with the
// same rows, and reading its end fetches nothing but the footer.
type object struct {
	File
	key    string
	cache  *rangecache.Cache // nil for a local file
	footer int64             // its length with the last eight bytes; 0 if it is not repeated
}

func (o *object) size() int64 {
	if o.footer == 0 {
		return o.Size
	}
	return o.Size + footerGap + o.footer
}

// read fills p with a range of the lazy file.
func (o *object) read(ctx context.Context, p []byte, off int64) error {
	stored := max(0, min(int64(len(p)), o.Size-off))
	if err := o.fetch(ctx, p[:stored], off); err != nil {
		return err
	}
	p, off = p[stored:], off+stored
	zeros := max(0, min(int64(len(p)), o.Size+footerGap-off))
	clear(p[:zeros])
	return o.fetch(ctx, p[zeros:], off+zeros-footerGap-o.footer)
}

// fetch fills p with a range of the stored object.
func (o *object) fetch(ctx context.Context, p []byte, off int64) error {
	get := func(p []byte, off int64) error {
		data, err := o.Store.GetRange(ctx, o.Path, off, int64(len(p)))
		if err != nil {
			return fmt.Errorf("the data file %s cannot be read: %w", o.Path, err)
		}
		copy(p, data)
		return nil
	}
	switch {
	case len(p) == 0:
		return nil
	case o.cache == nil:
		return get(p, off)
	}
	return o.cache.Read(o.key, p, off, get)
}

// findFooter learns the length of a Parquet footer, and brings the footer into the cache.
func (o *object) findFooter(ctx context.Context) error {
	tail := make([]byte, 8)
	if err := o.fetch(ctx, tail[:max(0, min(8, o.Size))], max(0, o.Size-8)); err != nil {
		return err
	}
	o.footer = int64(binary.LittleEndian.Uint32(tail)) + 8
	if string(tail[4:]) != "PAR1" || o.footer > o.Size {
		return fmt.Errorf("the data file %s is not Parquet, or is cut short or encrypted", o.Path)
	}
	n := min(o.footer, footerGap)
	return o.fetch(ctx, make([]byte, n), o.Size-n)
}
