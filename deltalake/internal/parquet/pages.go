package parquet

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// The page index of a Parquet file tells, for each page of a column chunk, where
// it lies and its first row (OffsetIndex) and the bounds of its values
// (ColumnIndex). A scan with a filter uses it to pass over pages. It is a hint: an
// index that is absent, damaged or does not agree with itself, with the footer or
// with the headers of the pages is as good as none.

// pageSpot is one page of a column chunk.
type pageSpot struct {
	off, size int64 // with its header
	lo, hi    int64 // its rows in the row group
}

// columnIndex holds what is known of the values of each page of a chunk.
type columnIndex struct {
	empty    []bool // nothing but nulls
	min, max [][]byte
	nulls    []int64 // nil when unknown
}

// RowRange is the rows [lo, hi) of a row group.
type RowRange struct{ Lo, Hi int64 }

const (
	maxIndexBytes = 8 << 20 // of one column chunk; a longer index is not read
	maxIndexPages = 1 << 16
)

// readIndexes reads the indexes that some chunks have at the given places; nil
// stands for one that is absent or cannot be read.
func (f *File) readIndexes(ctx context.Context, spans []Span) [][]byte {
	out := make([][]byte, len(spans))
	var ask []Span
	var of []int
	for i, s := range spans {
		if s.Size > 0 && s.Size <= maxIndexBytes && s.Off > 0 && s.Off <= f.Size-s.Size {
			ask, of = append(ask, s), append(of, i)
		}
	}
	if data, err := f.readSpans(ctx, ask); err == nil {
		for k, i := range of {
			out[i] = data[k]
		}
	}
	return out
}

// pageSpots reads the OffsetIndex of a chunk; nil when it has none that fits.
func pageSpots(raw []byte, c *Chunk, rows int64) []pageSpot {
	if raw == nil {
		return nil
	}
	var spots []pageSpot
	r := &thriftReader{b: raw}
	r.fields(func(id int16, typ byte) {
		if id != 1 || typ != tList {
			r.skip(typ)
			return
		}
		r.list(func(typ byte) {
			if typ != tStruct || len(spots) >= maxIndexPages {
				r.bad = true
				return
			}
			var p pageSpot
			r.fields(func(id int16, typ byte) {
				switch id {
				case 1:
					p.off = r.int()
				case 2:
					p.size = r.int()
				case 3:
					p.lo = r.int()
				default:
					r.skip(typ)
				}
			})
			spots = append(spots, p)
		})
	})
	if r.bad || len(spots) == 0 {
		return nil
	}
	// Pages follow each other from the first row and, but for a dictionary, from
	// the chunk's start to its end.
	off, row := spots[0].off, int64(0)
	if off < c.start() {
		return nil
	}
	for i := range spots {
		p := &spots[i]
		if p.hi = rows; i+1 < len(spots) {
			p.hi = spots[i+1].lo
		}
		if p.off != off || p.lo != row || p.hi <= p.lo || p.size <= 0 || p.size > c.start()+c.packed-p.off {
			return nil
		}
		off, row = off+p.size, p.hi
	}
	if off != c.start()+c.packed || row != rows {
		return nil
	}
	return spots
}

// parseColumnIndex reads the ColumnIndex of a chunk of so many pages; nil when it
// does not fit.
func parseColumnIndex(raw []byte, pages int) *columnIndex {
	if raw == nil {
		return nil
	}
	x := &columnIndex{}
	r := &thriftReader{b: raw}
	list := func(typ, of byte, add func() int) {
		if typ != tList {
			r.skip(typ)
			return
		}
		r.list(func(typ byte) {
			if typ != of && (of != tTrue || typ != tFalse) || add() > pages {
				r.bad = true
			}
		})
	}
	texts := func(to *[][]byte) func() int {
		return func() int { *to = append(*to, r.bytes()); return len(*to) }
	}
	r.fields(func(id int16, typ byte) {
		switch id {
		case 1:
			list(typ, tTrue, func() int { x.empty = append(x.empty, r.byte() == 1); return len(x.empty) })
		case 2:
			list(typ, tBinary, texts(&x.min))
		case 3:
			list(typ, tBinary, texts(&x.max))
		case 5:
			list(typ, tI64, func() int { x.nulls = append(x.nulls, r.int()); return len(x.nulls) })
		default:
			r.skip(typ)
		}
	})
	if r.bad || len(x.empty) != pages || len(x.min) != pages || len(x.max) != pages || x.nulls != nil && len(x.nulls) != pages {
		return nil
	}
	return x
}

// bounds returns those of each page of a column without lists, or nil when the
// index contradicts itself.
func (x *columnIndex) bounds(spots []pageSpot, node *Column, t *column.Type) []expr.Bounds {
	out := make([]expr.Bounds, len(spots))
	for i, p := range spots {
		b := expr.AnyBounds()
		if x.nulls != nil {
			n := x.nulls[i]
			if n < 0 || n > p.hi-p.lo || (n == p.hi-p.lo) != x.empty[i] || n > 0 && node.def == 0 {
				return nil
			}
			b.SomeNull = n > 0
		}
		if b.AllNull = x.empty[i]; !b.AllNull {
			b.Lo, b.Hi = chunkValue(node, t, x.min[i], false), chunkValue(node, t, x.max[i], true)
			if c, ok := b.Lo.Compare(b.Hi); ok && c > 0 && b.Lo.Kind != column.NullScalar && b.Hi.Kind != column.NullScalar {
				return nil
			}
		}
		out[i] = b
	}
	return out
}

// pagedColumn is a column of the filter with the bounds of its pages.
type pagedColumn struct {
	spots  []pageSpot
	bounds []expr.Bounds
	at     int // page of the rows that are asked about
}

// PageRanges returns the rows of a row group for which the filter can be true by
// the page index, in order. The filter can be true somewhere by the footer.
func (f *File) PageRanges(ctx context.Context, g *Group, filter *expr.Expr, plans []*Plan) []RowRange {
	all := []RowRange{{0, g.Rows}}
	cols := f.pagedColumns(ctx, g, filter, plans)
	if len(cols) == 0 {
		return all
	}
	var borders []int64
	for _, c := range cols {
		for _, p := range c.spots {
			borders = append(borders, p.lo)
		}
	}
	slices.Sort(borders)
	borders = append(slices.Compact(borders), g.Rows)
	footer := f.ChunkBounds(g, plans)
	bounds := func(col *expr.Expr) expr.Bounds {
		cp := planAt(col, plans)
		if cp == nil || cp.Node == nil || cols[cp.Node.Leaf] == nil {
			return footer(col)
		}
		c := cols[cp.Node.Leaf]
		return c.bounds[c.at]
	}
	var out []RowRange
	for i, lo := range borders[:len(borders)-1] {
		for _, c := range cols {
			for c.spots[c.at].hi <= lo {
				c.at++
			}
		}
		if can, _ := filter.Possible(bounds); !can {
			continue
		}
		if n := len(out); n > 0 && out[n-1].Hi == lo {
			out[n-1].Hi = borders[i+1]
		} else {
			out = append(out, RowRange{lo, borders[i+1]})
		}
	}
	return out
}

// pagedColumns reads the page index of the columns that the filter compares, by
// their leaf, if there is one and it divides the row group.
func (f *File) pagedColumns(ctx context.Context, g *Group, filter *expr.Expr, plans []*Plan) map[int]*pagedColumn {
	leaves := map[int]*Plan{}
	filter.Compared(func(col *expr.Expr) {
		if cp := planAt(col, plans); cp != nil && cp.Node != nil && cp.Node.Leaf >= 0 && cp.Node.depth == 0 {
			if c := &g.Chunks[cp.Node.Leaf]; c.OffsetIndex.Size > 0 && c.columnIndex.Size > 0 {
				leaves[cp.Node.Leaf] = cp
			}
		}
	})
	var order []int
	var spans []Span
	for leaf := range leaves {
		order = append(order, leaf)
		spans = append(spans, g.Chunks[leaf].OffsetIndex)
	}
	var several []int
	cols := map[int]*pagedColumn{}
	for i, raw := range f.readIndexes(ctx, spans) {
		if spots := pageSpots(raw, &g.Chunks[order[i]], g.Rows); len(spots) > 1 {
			cols[order[i]] = &pagedColumn{spots: spots}
			several = append(several, order[i])
		}
	}
	spans = spans[:0]
	for _, leaf := range several {
		spans = append(spans, g.Chunks[leaf].columnIndex)
	}
	for i, raw := range f.readIndexes(ctx, spans) {
		leaf := several[i]
		c, cp := cols[leaf], leaves[leaf]
		if x := parseColumnIndex(raw, len(c.spots)); x != nil && g.Chunks[leaf].typ == cp.Node.typ {
			c.bounds = x.bounds(c.spots, cp.Node, cp.Type)
		}
		if c.bounds == nil {
			delete(cols, leaf)
		}
	}
	return cols
}

// leafPage is a page that is read by its place in the page index.
type leafPage struct {
	pageSpot
	data []byte // with the header; nil of a page that no wanted row is in
}

// wantedPages returns where the dictionary of a chunk and its pages with rows of the ranges lie. of has the index in
// spots of each, or -1 for the dictionary.
func wantedPages(c *Chunk, spots []pageSpot, ranges []RowRange) (spans []Span, of []int) {
	if n := spots[0].off - c.start(); n > 0 {
		spans, of = append(spans, Span{c.start(), n}), append(of, -1)
	}
	r := 0
	for i, p := range spots {
		for r < len(ranges) && ranges[r].Hi <= p.lo {
			r++
		}
		if r < len(ranges) && ranges[r].Lo < p.hi {
			spans, of = append(spans, Span{p.off, p.size}), append(of, i)
		}
	}
	return spans, of
}

// checkPages returns the dictionary and the pages that were read for wantedPages; nil when the index cannot be trusted.
func checkPages(col *Column, spots []pageSpot, of []int, data [][]byte) (dict []byte, pages []leafPage) {
	pages = make([]leafPage, len(spots))
	for i, p := range spots {
		pages[i].pageSpot = p
	}
	for k, i := range of {
		h, n, err := parsePageHeader(data[k])
		if err != nil || int64(n)+h.packed != int64(len(data[k])) {
			return nil, nil
		}
		switch {
		case i < 0 && h.kind == 2:
			dict = data[k]
		case i >= 0 && (h.kind == 0 || h.kind == 3) && (h.values == spots[i].hi-spots[i].lo || col.depth > 0 && h.values > spots[i].hi-spots[i].lo):
			pages[i].data = data[k]
		default:
			return nil, nil
		}
	}
	return dict, pages
}

// newPrunedReader is NewGroupReader for some rows of the group. It reads only the
// pages that hold them, where the page index tells which these are.
func newPrunedReader(ctx context.Context, f *File, group int, p *Planner, plans []*Plan, ranges []RowRange) (*GroupReader, error) {
	g := &f.Meta.Groups[group]
	r := &GroupReader{plans: plans, Ranges: slices.Clone(ranges)}
	types := make([]*column.Type, len(p.Leaves))
	for _, cp := range plans {
		cp.leafTypes(types)
	}
	spans := make([]Span, len(p.Leaves))
	if ranges[0] != (RowRange{0, g.Rows}) { // all rows need no index, and empty spans are not read
		for slot, col := range p.Leaves {
			spans[slot] = g.Chunks[col.Leaf].OffsetIndex
		}
	}
	var wanted []Span
	spots, of := make([][]pageSpot, len(p.Leaves)), make([][]int, len(p.Leaves))
	for slot, raw := range f.readIndexes(ctx, spans) {
		c := &g.Chunks[p.Leaves[slot].Leaf]
		parts := []Span{c.span()}
		spots[slot] = pageSpots(raw, c, g.Rows)
		if len(spots[slot]) > 1 {
			parts, of[slot] = wantedPages(c, spots[slot], ranges)
		}
		wanted = append(wanted, parts...)
	}
	data, err := f.readSpans(ctx, wanted)
	if err != nil {
		return nil, fmt.Errorf("deltalake: read %s: %w", f.path, err)
	}
	for slot, col := range p.Leaves {
		l, err := newLeafReader(&g.Chunks[col.Leaf], col, types[slot], nil)
		if err != nil {
			return nil, fmt.Errorf("deltalake: read %s: %w", f.path, err)
		}
		l.paged = len(spots[slot]) > 1
		if l.paged {
			l.data, l.pages = checkPages(col, spots[slot], of[slot], data)
			data = data[len(of[slot]):]
		} else {
			l.data, data = data[0], data[1:]
		}
		if l.paged && l.pages == nil { // nor can the ranges be trusted
			return NewGroupReader(ctx, f, group, p, plans)
		}
		r.leaves = append(r.leaves, l)
	}
	return r, nil
}

// Filtered returns a reader of the rows of a group that the filter (nil: none), bound
// to the schema of bySchema, can be true for.
func (f *File) Filtered(ctx context.Context, group int, p *Planner, plans []*Plan, filter *expr.Expr, bySchema []*Plan) (*GroupReader, error) {
	g := &f.Meta.Groups[group]
	if filter == nil {
		return NewGroupReader(ctx, f, group, p, plans)
	}
	return f.Ranged(ctx, group, p, plans, f.PageRanges(ctx, g, filter, bySchema))
}

// Ranged returns a reader of some rows of a group, which are in order. It may read further ones.
func (f *File) Ranged(ctx context.Context, group int, p *Planner, plans []*Plan, ranges []RowRange) (*GroupReader, error) {
	g := &f.Meta.Groups[group]
	if len(ranges) == 0 {
		return &GroupReader{plans: plans, At: g.Rows}, nil
	}
	return newPrunedReader(ctx, f, group, p, plans, ranges)
}

// Paged tells whether pages are found by the page index.
func (r *GroupReader) Paged() bool {
	return slices.ContainsFunc(r.leaves, func(l *leafReader) bool { return l.paged })
}

// pagedNext decodes the next of the pages that are wanted.
func (l *leafReader) pagedNext() (bool, error) {
	for len(l.data) > 0 { // the dictionary
		h, n, err := parsePageHeader(l.data)
		if err != nil {
			return false, err
		}
		body := l.data[n:]
		l.data = nil
		if err := l.dictionary(&h, body); err != nil {
			return false, err
		}
	}
	if len(l.pages) == 0 {
		return false, nil
	}
	p := l.pages[0]
	l.pages = l.pages[1:]
	h, n, err := parsePageHeader(p.data)
	if err != nil {
		return false, err
	}
	if h.values > maxPageValues || h.values > l.left {
		return false, fmt.Errorf("%w: column %q claims %d values in a page", errPage, l.col.Name, h.values)
	}
	l.left -= h.values
	l.pageEnd = p.hi
	if err := l.dataPage(&h, p.data[n:]); err != nil || l.col.depth == 0 {
		return err == nil, err
	}
	rows := int64(0)
	for _, rep := range l.page.reps {
		if rep == 0 {
			rows++
		}
	}
	if rows != p.hi-p.lo || l.page.reps[0] != 0 {
		return false, fmt.Errorf("%w: column %q has %d rows in a page of %d", errPage, l.col.Name, rows, p.hi-p.lo)
	}
	return true, nil
}

// passPages passes over n rows as far as they are the rest of the page at hand and
// whole pages, and returns how many are left to pass over.
func (l *leafReader) passPages(n int64) int64 {
	target := l.row + n
	if target < l.pageEnd {
		return n
	}
	l.page.at, l.row = l.page.slots, l.pageEnd
	for len(l.pages) > 0 && l.pages[0].hi <= target {
		l.row, l.pageEnd = l.pages[0].hi, l.pages[0].hi
		l.pages = l.pages[1:]
	}
	return target - l.row
}
