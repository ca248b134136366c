package parquet

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/bits"
	"slices"

	"github.com/parquet-go/parquet-go/encoding/rle"

	"github.com/weirstream/weir/deltalake/column"
)

// leafReader decodes one column chunk, page by page.
type leafReader struct {
	col   *Column
	typ   *column.Type // of the values wanted; nil when only the levels are
	codec int
	data  []byte // rest of the chunk
	left  int64  // values that the chunk still owes
	late  int    // rows to pass over before the next are read

	paged        bool       // read by the page index: data is the dictionary
	pages        []leafPage // those to come
	row, pageEnd int64      // rows of the group: the next, and where the page at hand ends

	dict *column.Vector
	page struct {
		reps, defs []uint8 // empty when the column has none
		slots      int     // levels in the page
		at         int     // next level
		next       int     // next value
		dense      bool    // no slot is null

		// The values are in one of three forms.
		vals  *column.Vector
		plain []byte  // numbers, which are decoded only where they are taken
		codes []int32 // positions in dict
	}
	unpacked []byte
}

func newLeafReader(c *Chunk, col *Column, typ *column.Type, data []byte) (*leafReader, error) {
	if c.typ != col.typ {
		return nil, fmt.Errorf("%w: column %q changes its type", errThrift, col.Name)
	}
	return &leafReader{col: col, typ: typ, codec: c.codec, data: data, left: c.values}, nil
}

// nextPage decodes the next data page; false at the end of the chunk.
func (l *leafReader) nextPage() (bool, error) {
	if l.paged {
		return l.pagedNext()
	}
	for l.left > 0 {
		if len(l.data) == 0 {
			return false, fmt.Errorf("%w: column %q ends %d values early", errPage, l.col.Name, l.left)
		}
		h, n, err := parsePageHeader(l.data)
		if err != nil {
			return false, err
		}
		l.data = l.data[n:]
		if h.packed > int64(len(l.data)) {
			return false, fmt.Errorf("%w: a page of column %q is cut off", errPage, l.col.Name)
		}
		body := l.data[:h.packed]
		l.data = l.data[h.packed:]
		switch h.kind {
		case 2:
			if err := l.dictionary(&h, body); err != nil {
				return false, err
			}
		case 0, 3:
			if h.values > maxPageValues || h.values > l.left {
				return false, fmt.Errorf("%w: column %q claims %d values in a page", errPage, l.col.Name, h.values)
			}
			if h.values == 0 {
				continue
			}
			l.left -= h.values
			return true, l.dataPage(&h, body)
		}
	}
	return false, nil
}

func (l *leafReader) dictionary(h *pageHeader, body []byte) error {
	if l.dict != nil || h.encoding != encPlain && h.encoding != encPlainDict {
		return fmt.Errorf("%w: dictionary of column %q", errPage, l.col.Name)
	}
	if l.typ == nil {
		return nil
	}
	raw, err := unpack(l.codec, body, h.raw, nil)
	if err != nil {
		return err
	}
	if h.values > int64(len(raw))*8 {
		return fmt.Errorf("%w: dictionary of column %q claims %d values", errPage, l.col.Name, h.values)
	}
	l.dict, err = decodeValues(l.col, l.typ, encPlain, raw, int(h.values))
	return err
}

func (l *leafReader) dataPage(h *pageHeader, body []byte) error {
	p := &l.page
	n := int(h.values)
	p.slots, p.at, p.next, p.vals, p.plain = n, 0, 0, nil, nil
	p.reps, p.defs = p.reps[:0], p.defs[:0]
	levels := func(src []byte, top uint8, dst []uint8) ([]uint8, error) {
		dst, err := decodeRuns((*rle.Encoding).DecodeLevels, dst, src, bits.Len8(top), n)
		if err == nil && bytes.Count(dst, []byte{top}) < n && slices.Max(dst) > top { // Count is much faster than Max
			err = errPage
		}
		return dst, err
	}
	var err error
	if h.kind == 0 {
		if body, err = unpack(l.codec, body, h.raw, l.unpacked); err != nil {
			return err
		}
		l.unpacked = body
		for _, lv := range []struct {
			top uint8
			dst *[]uint8
		}{{l.col.depth, &p.reps}, {l.col.def, &p.defs}} {
			if lv.top == 0 {
				continue
			}
			if len(body) < 4 || uint64(binary.LittleEndian.Uint32(body)) > uint64(len(body)-4) {
				return errPage
			}
			size := binary.LittleEndian.Uint32(body)
			if *lv.dst, err = levels(body[4:4+size], lv.top, *lv.dst); err != nil {
				return err
			}
			body = body[4+size:]
		}
	} else {
		if h.repLen+h.defLen > int64(len(body)) || h.raw < h.repLen+h.defLen {
			return errPage
		}
		if l.col.depth > 0 {
			if p.reps, err = levels(body[:h.repLen], l.col.depth, p.reps); err != nil {
				return err
			}
		}
		if l.col.def > 0 {
			if p.defs, err = levels(body[h.repLen:h.repLen+h.defLen], l.col.def, p.defs); err != nil {
				return err
			}
		}
		body = body[h.repLen+h.defLen:]
		if !h.uncompressed {
			if body, err = unpack(l.codec, body, h.raw-h.repLen-h.defLen, l.unpacked); err != nil {
				return err
			}
			l.unpacked = body
		}
	}
	values := n
	if len(p.defs) > 0 {
		values = bytes.Count(p.defs, []byte{l.col.def})
	}
	p.dense = values == n
	if l.typ == nil {
		return nil
	}
	return l.openValues(h.encoding, body, values)
}

// numberBytes returns the size of a PLAIN value if that is a number, and otherwise 0.
func (c *Column) numberBytes() int {
	switch c.typ {
	case pqInt32, pqFloat:
		return 4
	case pqInt64, pqDouble:
		return 8
	}
	return 0
}

// openValues prepares to take the n values of a page.
func (l *leafReader) openValues(encoding int, body []byte, n int) (err error) {
	p, size := &l.page, l.col.numberBytes()
	switch {
	case encoding == encPlain && size > 0 && len(body) >= n*size:
		p.plain = body
	case encoding != encRLEDict && encoding != encPlainDict:
		p.vals, err = decodeValues(l.col, l.typ, encoding, body, n)
	case n == 0:
	case l.dict == nil || len(body) == 0:
		return fmt.Errorf("%w: column %q lacks its dictionary", errPage, l.col.Name)
	default:
		p.codes, err = decodeRuns((*rle.Encoding).DecodeInt32, p.codes, body[1:], int(body[0]), n)
	}
	return err
}

// take appends the next k values of the page to dst; they are not null.
func (l *leafReader) take(dst *column.Vector, k int) error {
	if k == 0 {
		return nil
	}
	src, idx, from, err := l.values(k)
	if err == nil {
		appendValues(dst, src, idx, from, k)
	}
	return err
}

// values passes over the next k values of the page, and returns them: the rows idx of src, or without idx its rows from
// an index on. idx is valid until the next call.
func (l *leafReader) values(k int) (src *column.Vector, idx []int32, from int, err error) {
	p := &l.page
	from = p.next
	p.next += k
	switch {
	case p.vals != nil || k == 0:
		return p.vals, nil, from, nil
	case p.plain != nil:
		src, err = decodeValues(l.col, l.typ, encPlain, p.plain[from*l.col.numberBytes():], k)
		return src, nil, 0, err
	}
	idx = p.codes[from:p.next]
	size := uint32(l.dict.Len)
	if slices.ContainsFunc(idx, func(i int32) bool { return uint32(i) >= size }) {
		err = fmt.Errorf("%w: column %q points outside its dictionary", errPage, l.col.Name)
	}
	return l.dict, idx, 0, err
}

func appendValues(dst, src *column.Vector, idx []int32, from, k int) {
	if idx != nil {
		dst.AppendIndexed(src, idx[from:from+k])
	} else {
		dst.AppendRun(src, from, from+k)
	}
}

// takeWithNulls appends a row to dst for each of the next levels of the page.
func (l *leafReader) takeWithNulls(dst *column.Vector, defs []uint8) error {
	src, idx, from, err := l.values(bytes.Count(defs, []byte{l.col.def}))
	for err == nil && len(defs) > 0 {
		k := 1
		for k < len(defs) && defs[k] == defs[0] {
			k++
		}
		if defs[0] == l.col.def {
			appendValues(dst, src, idx, from, k)
			from += k
		} else {
			dst.AppendNulls(k)
		}
		defs = defs[k:]
	}
	return err
}

// flat reads the next rows of a column without lists.
func (l *leafReader) flat(t *column.Type, rows int) (*column.Vector, error) {
	if err := l.catchUp(); err != nil {
		return nil, err
	}
	l.row += int64(rows)
	dst := column.NewVector(t)
	for rows > 0 {
		p := &l.page
		if p.at == p.slots {
			if ok, err := l.nextPage(); err != nil {
				return nil, err
			} else if !ok {
				return nil, fmt.Errorf("%w: column %q has %d rows too few", errPage, l.col.Name, rows)
			}
			continue
		}
		k := min(rows, p.slots-p.at)
		whole := dst.Len == 0 && k == rows && p.dense && p.plain != nil
		if dst.Len == 0 && !whole {
			dst.Reserve(rows)
		}
		var err error
		switch {
		case whole: // the decoded numbers need no copy
			dst, _, _, err = l.values(k)
		case p.dense:
			err = l.take(dst, k)
		default:
			err = l.takeWithNulls(dst, p.defs[p.at:p.at+k])
		}
		if err != nil {
			return nil, err
		}
		p.at += k
		rows -= k
	}
	return dst, nil
}

// catchUp passes over the rows that were not wanted.
func (l *leafReader) catchUp() error {
	n := l.late
	l.late = 0
	if n > 0 && l.paged {
		n = int(l.passPages(int64(n)))
	}
	if n == 0 {
		return nil
	}
	if l.col.depth == 0 {
		l.row += int64(n)
		return l.skip(n)
	}
	_, err := l.nested(n)
	return err
}

// skip passes over rows of a column without lists; pages that are passed over
// whole are not unpacked.
func (l *leafReader) skip(rows int) error {
	for rows > 0 {
		p := &l.page
		if p.at < p.slots {
			k := min(rows, p.slots-p.at)
			values := k
			if !p.dense {
				values = bytes.Count(p.defs[p.at:p.at+k], []byte{l.col.def})
			}
			p.at += k
			p.next += values
			rows -= k
			continue
		}
		if h, n, err := parsePageHeader(l.data); err == nil && (h.kind == 0 || h.kind == 3) && h.values <= int64(rows) && h.values <= l.left && h.packed <= int64(len(l.data)-n) {
			l.data = l.data[int64(n)+h.packed:]
			l.left -= h.values
			rows -= int(h.values)
			if l.left > 0 || rows == 0 {
				continue
			}
		}
		if ok, err := l.nextPage(); err != nil {
			return err
		} else if !ok {
			return fmt.Errorf("%w: column %q has %d rows too few", errPage, l.col.Name, rows)
		}
	}
	return nil
}

// levels holds what one leaf contributes to a batch of nested rows.
type leafLevels struct {
	reps, defs []uint8 // reps is nil without lists
	n          int
	vals       *column.Vector // dense
}

// nested reads the levels and values of rows rows.
func (l *leafReader) nested(rows int) (*leafLevels, error) {
	if err := l.catchUp(); err != nil {
		return nil, err
	}
	l.row += int64(rows)
	out := &leafLevels{}
	if l.typ != nil {
		out.vals = column.NewVector(l.typ)
	}
	seen := 0
	for {
		p := &l.page
		if p.at == p.slots {
			if l.left == 0 || l.paged && seen == rows { // an index's pages begin with a row
				break
			}
			if ok, err := l.nextPage(); err != nil {
				return nil, err
			} else if !ok {
				break
			}
			continue
		}
		i := p.at
		if l.col.depth == 0 {
			i += min(rows-seen, p.slots-p.at)
			seen += i - p.at
		} else {
			for ; i < p.slots; i++ {
				if p.reps[i] == 0 {
					if seen == rows {
						break
					}
					seen++
				}
			}
			out.reps = append(out.reps, p.reps[p.at:i]...)
		}
		count := i - p.at
		if len(p.defs) > 0 {
			out.defs = append(out.defs, p.defs[p.at:i]...)
			count = bytes.Count(p.defs[p.at:i], []byte{l.col.def})
		}
		out.n += i - p.at
		if l.typ != nil {
			if err := l.take(out.vals, count); err != nil {
				return nil, err
			}
		}
		p.at = i
		if p.at < p.slots || seen == rows && l.col.depth == 0 {
			break
		}
	}
	if seen != rows || l.col.depth > 0 && out.n > 0 && out.reps[0] != 0 {
		return nil, fmt.Errorf("%w: column %q has %d rows instead of %d", errPage, l.col.Name, seen, rows)
	}
	return out, nil
}
