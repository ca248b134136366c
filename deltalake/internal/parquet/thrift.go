package parquet

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
)

// The reader decodes Parquet's Thrift structures by hand: a list grows as its
// elements are met, so that no claimed size costs memory.

var errThrift = errors.New("deltalake: damaged Parquet metadata")

const (
	tTrue, tFalse                    = 1, 2
	tByte, tI16, tI32, tI64, tDouble = 3, 4, 5, 6, 7
	tBinary, tList, tSet, tMap       = 8, 9, 10, 11
	tStruct                          = 12
)

// thriftReader reads the compact protocol; the first fault sticks.
type thriftReader struct {
	b     []byte
	pos   int
	depth int
	bad   bool
}

func (r *thriftReader) byte() byte {
	if r.bad || r.pos >= len(r.b) {
		r.bad = true
		return 0
	}
	r.pos++
	return r.b[r.pos-1]
}

func (r *thriftReader) uvarint() uint64 {
	if r.bad {
		return 0
	}
	v, n := binary.Uvarint(r.b[r.pos:])
	if n <= 0 {
		r.bad = true
		return 0
	}
	r.pos += n
	return v
}

func (r *thriftReader) int() int64 {
	u := r.uvarint()
	return int64(u>>1) ^ -int64(u&1)
}

func (r *thriftReader) bytes() []byte {
	n := r.uvarint()
	if r.bad || n > uint64(len(r.b)-r.pos) {
		r.bad = true
		return nil
	}
	r.pos += int(n)
	return r.b[r.pos-int(n) : r.pos]
}

// maxThriftDepth bounds the recursion on a damaged file. Parquet's own structs nest less than 10 deep.
const maxThriftDepth = 64

// fields calls fn for every field of a struct; fn consumes the value.
func (r *thriftReader) fields(fn func(id int16, typ byte)) {
	if r.depth++; r.depth > maxThriftDepth {
		r.bad = true
	}
	id := int16(0)
	for !r.bad {
		h := r.byte()
		typ := h & 15
		if typ == 0 {
			break
		}
		if d := h >> 4; d != 0 {
			id += int16(d)
		} else {
			id = int16(r.int())
		}
		fn(id, typ)
	}
	r.depth--
}

// list calls fn for every element.
func (r *thriftReader) list(fn func(typ byte)) {
	h := r.byte()
	n := uint64(h >> 4)
	if n == 15 {
		n = r.uvarint()
	}
	if n > uint64(len(r.b)) {
		r.bad = true
	}
	for ; n > 0 && !r.bad; n-- {
		fn(h & 15)
	}
}

func (r *thriftReader) skip(typ byte) {
	// Lists and maps can nest without any struct, so they count towards the depth too.
	r.depth++
	defer func() { r.depth-- }()
	if r.depth > maxThriftDepth {
		r.bad = true
		return
	}
	switch typ {
	case tTrue, tFalse:
	case tByte:
		r.byte()
	case tI16, tI32, tI64:
		r.uvarint()
	case tDouble:
		if r.bad || len(r.b)-r.pos < 8 {
			r.bad = true
			return
		}
		r.pos += 8
	case tBinary:
		r.bytes()
	case tList, tSet:
		r.list(func(t byte) {
			if t <= tFalse {
				r.byte()
			} else {
				r.skip(t)
			}
		})
	case tMap:
		n := r.uvarint()
		if n == 0 {
			return
		}
		kv := r.byte()
		if n > uint64(len(r.b)) {
			r.bad = true
		}
		for ; n > 0 && !r.bad; n-- {
			r.skip(kv >> 4)
			r.skip(kv & 15)
		}
	case tStruct:
		r.fields(func(_ int16, t byte) { r.skip(t) })
	default:
		r.bad = true
	}
}

// Physical types, codecs and encodings, as Parquet numbers them.
const (
	pqBoolean, pqInt32, pqInt64, pqInt96, pqFloat, pqDouble, pqBytes, pqFixed = 0, 1, 2, 3, 4, 5, 6, 7

	encPlain, encPlainDict, encRLE, encBitPacked, encDelta, encDeltaLength, encDeltaBytes, encRLEDict, encSplit = 0, 2, 3, 4, 5, 6, 7, 8, 9

	unitMillis, unitMicros, unitNanos = 1, 2, 3
)

// element is one node of a file's flat schema.
type element struct {
	Name             string
	typ              int // -1 for a group
	width            int
	rep              int // 0 required, 1 optional, 2 repeated
	children         int
	as               meaning
	scale, precision int
	fieldID          int
	hasID            bool
	unit             int  // of a timestamp
	bits             int  // of an annotated integer
	unsigned         bool // integers
	local            bool // a timestamp without zone
}

// Chunk is one column of one row group.
type Chunk struct {
	typ, codec         int
	values             int64
	packed             int64
	dataOff, dictOff   int64
	min, max           []byte
	hasMin, hasMax     bool
	Nulls              int64 // -1 when unknown
	external, isCipher bool
	OffsetIndex        Span // where its page index is; zero when it has none
	columnIndex        Span
}

// Group is one row group of a footer.
type Group struct {
	Rows   int64
	Chunks []Chunk
}

// Meta is what a footer tells.
type Meta struct {
	Rows     int64
	elements []element
	Groups   []Group
	notes    map[string]string // the writer's, of those that calendarKeys names
}

func parseFooter(b []byte) (*Meta, error) {
	r := &thriftReader{b: b}
	m := &Meta{}
	r.fields(func(id int16, typ byte) {
		switch id {
		case 2:
			r.list(func(byte) { m.elements = append(m.elements, r.element()) })
		case 3:
			m.Rows = r.int()
		case 4:
			r.list(func(byte) { m.Groups = append(m.Groups, r.group()) })
		case 5:
			r.list(func(byte) { r.note(m) })
		default:
			r.skip(typ)
		}
	})
	if r.bad || m.Rows < 0 {
		return nil, errThrift
	}
	return m, nil
}

// note reads one pair of a writer's own metadata.
func (r *thriftReader) note(m *Meta) {
	var key, value string
	r.fields(func(id int16, typ byte) {
		switch {
		case id == 1 && typ == tBinary:
			key = string(r.bytes())
		case id == 2 && typ == tBinary && slices.Contains(calendarKeys[:], key):
			value = string(r.bytes())
		default:
			r.skip(typ)
		}
	})
	if slices.Contains(calendarKeys[:], key) {
		if m.notes == nil {
			m.notes = map[string]string{}
		}
		m.notes[key] = value
	}
}

func (r *thriftReader) element() element {
	e := element{typ: -1}
	r.fields(func(id int16, typ byte) {
		switch id {
		case 1:
			e.typ = int(r.int())
		case 2:
			e.width = int(r.int())
		case 3:
			e.rep = int(r.int())
		case 4:
			e.Name = string(r.bytes())
		case 5:
			e.children = int(r.int())
		case 6:
			r.converted(&e)
		case 7:
			e.scale = int(r.int())
		case 8:
			e.precision = int(r.int())
		case 9:
			e.fieldID, e.hasID = int(r.int()), true
		case 10:
			r.logical(&e)
		default:
			r.skip(typ)
		}
	})
	return e
}

func (r *thriftReader) group() Group {
	g := Group{}
	r.fields(func(id int16, typ byte) {
		switch id {
		case 1:
			r.list(func(byte) { g.Chunks = append(g.Chunks, r.chunk()) })
		case 3:
			g.Rows = r.int()
		default:
			r.skip(typ)
		}
	})
	return g
}

func (r *thriftReader) chunk() Chunk {
	c := Chunk{Nulls: -1}
	r.fields(func(id int16, typ byte) {
		switch id {
		case 1:
			c.external = len(r.bytes()) > 0
		case 3:
			r.columnMeta(&c)
		case 4:
			c.OffsetIndex.Off = r.int()
		case 5:
			c.OffsetIndex.Size = r.int()
		case 6:
			c.columnIndex.Off = r.int()
		case 7:
			c.columnIndex.Size = r.int()
		case 8, 9:
			c.isCipher = true
			r.skip(typ)
		default:
			r.skip(typ)
		}
	})
	return c
}

func (r *thriftReader) columnMeta(c *Chunk) {
	r.fields(func(id int16, typ byte) {
		switch id {
		case 1:
			c.typ = int(r.int())
		case 4:
			c.codec = int(r.int())
		case 5:
			c.values = r.int()
		case 7:
			c.packed = r.int()
		case 9:
			c.dataOff = r.int()
		case 11:
			c.dictOff = r.int()
		case 12:
			r.fields(func(id int16, typ byte) {
				switch id {
				case 3:
					c.Nulls = r.int()
				case 5:
					c.max, c.hasMax = r.bytes(), true
				case 6:
					c.min, c.hasMin = r.bytes(), true
				default:
					r.skip(typ)
				}
			})
		default:
			r.skip(typ)
		}
	})
}

// pageHeader is the head of a page, of either version.
type pageHeader struct {
	kind         int // 0 data, 1 index, 2 dictionary, 3 data v2
	raw, packed  int64
	values       int64
	encoding     int
	repLen       int64 // v2
	defLen       int64 // v2
	uncompressed bool  // v2
}

// parsePageHeader returns the header and its length.
func parsePageHeader(b []byte) (pageHeader, int, error) {
	r := &thriftReader{b: b}
	h := pageHeader{}
	r.fields(func(id int16, typ byte) {
		switch {
		case id == 1:
			h.kind = int(r.int())
		case id == 2:
			h.raw = r.int()
		case id == 3:
			h.packed = r.int()
		case (id == 5 || id == 7 || id == 8) && typ == tStruct:
			v2 := id == 8
			r.fields(func(id int16, typ byte) {
				switch {
				case id == 1:
					h.values = r.int()
				case id == 2 && !v2, id == 4 && v2:
					h.encoding = int(r.int())
				case id == 5 && v2:
					h.defLen = r.int()
				case id == 6 && v2:
					h.repLen = r.int()
				case id == 7 && v2 && typ == tFalse:
					h.uncompressed = true
				default:
					r.skip(typ)
				}
			})
		default:
			r.skip(typ)
		}
	})
	if r.bad || h.raw < 0 || h.packed < 0 || h.values < 0 || h.repLen < 0 || h.defLen < 0 || h.raw > math.MaxInt32 {
		return h, 0, fmt.Errorf("%w: page header", errThrift)
	}
	return h, r.pos, nil
}
