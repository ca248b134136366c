package parquet

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sort"

	"golang.org/x/sync/errgroup"
)

const (
	joinedGap   = 64 << 10 // bytes between two parts that are read along
	joinedBytes = 8 << 20  // a read of that size takes no further part, because several connections are faster than one
	readsAtOnce = 32
)

// Span is a part of a file.
type Span struct{ Off, Size int64 }

// End is the position behind the part.
func (s Span) End() int64 { return s.Off + s.Size }

func (c *Chunk) span() Span { return Span{c.start(), c.packed} }

// joinSpans returns reads that cover some parts, in order and without overlap.
func joinSpans(spans []Span) (reads []Span) {
	for _, s := range slices.SortedFunc(slices.Values(spans), func(a, b Span) int { return cmp.Compare(a.Off, b.Off) }) {
		if len(reads) > 0 {
			last := &reads[len(reads)-1]
			if gap := s.Off - last.End(); gap < 0 || gap <= joinedGap && last.Size < joinedBytes {
				last.Size = max(last.End(), s.End()) - last.Off
				continue
			}
		}
		reads = append(reads, s)
	}
	return reads
}

// readSpans reads parts of the file concurrently, and those that are near each other with one request.
func (f *File) readSpans(ctx context.Context, spans []Span) ([][]byte, error) {
	reads := joinSpans(spans)
	data := make([][]byte, len(reads))
	var g errgroup.Group
	g.SetLimit(readsAtOnce)
	for i, s := range reads {
		if at := s.Off - (f.Size - int64(len(f.tail))); at >= 0 { // it was read with the footer
			data[i] = f.tail[at:]
			continue
		}
		g.Go(func() (err error) {
			data[i], err = f.store.GetRange(ctx, f.path, s.Off, s.Size)
			if err == nil && int64(len(data[i])) != s.Size {
				err = fmt.Errorf("%w: %d bytes instead of %d", errPage, len(data[i]), s.Size)
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	out := make([][]byte, len(spans))
	for i, s := range spans {
		k := sort.Search(len(reads), func(k int) bool { return reads[k].End() >= s.End() })
		out[i] = data[k][s.Off-reads[k].Off:][:s.Size:s.Size]
	}
	return out, nil
}
