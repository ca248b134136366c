package exec

import (
	"bytes"
	"math/bits"
	"slices"
	"sync"

	"github.com/weirstream/weir/deltalake/column"
)

// A grouping finds the rows of one batch that have equal keys, without making those keys. It begins with one group, and
// each column splits the groups further. A column with a single value, as a day or a window usually is, costs one scan.
//
// Groups are numbered in the order of their first rows.
type grouping struct {
	of    []int32 // the group of each row
	first []int32 // the first row of each group

	table []int32 // open addressing: a group plus 1
	parts []groupPart
	words []int64
	texts map[string]int64
	keys  column.Vector // see sortKeys
}

// A groupPart is the rows of an earlier group that have one value.
type groupPart struct {
	word   int64
	parent int32
}

// fibonacci is the factor of Fibonacci hashing, whose hash is the high bits of the product.
const fibonacci = 0x9e3779b97f4a7c15

var groupings = sync.Pool{New: func() any { return &grouping{texts: map[string]int64{}} }}

// groupRows groups a batch that is not empty by some columns. The result should be released.
func groupRows(b *column.Batch, columns []int) *grouping {
	g := groupings.Get().(*grouping)
	g.of, g.first = zeroed(g.of, b.Len), zeroed(g.first, 1)
	for _, c := range columns {
		g.splitBy(b.Columns[c])
	}
	return g
}

func (g *grouping) release() { groupings.Put(g) }

// zeroed returns n zeros, in buf if they fit.
func zeroed[T any](buf []T, n int) []T { return append(buf[:0], make([]T, n)...) }

// blank returns a zero for each row, to be filled for split.
func (g *grouping) blank() []int64 {
	g.words = zeroed(g.words, len(g.of))
	return g.words
}

func (g *grouping) splitBy(v *column.Vector) {
	n := len(g.of)
	switch {
	case len(g.first) == n:
	case slices.Contains(v.Valid, false):
		g.splitByText(g.sortKeys(v, column.Order{}))
	case len(v.Longs) > 0:
		g.split(v.Longs[:n])
	case len(v.Ints) > 0:
		words := g.blank()
		for i, x := range v.Ints[:n] {
			words[i] = int64(x)
		}
		g.split(words)
	case isText(v):
		g.splitByText(v)
	default:
		g.splitByText(g.sortKeys(v, column.Order{}))
	}
}

func isText(v *column.Vector) bool {
	return v.Type.Kind == column.KindString || v.Type.Kind == column.KindBinary
}

// sortKeys returns the key of each row of a column. They are valid until the next call.
func (g *grouping) sortKeys(v *column.Vector, order column.Order) *column.Vector {
	data, offsets := g.keys.Data[:0], zeroed(g.keys.Offsets, len(g.of)+1)
	for i := range g.of {
		data = v.AppendSortKey(data, i, order)
		offsets[i+1] = int32(len(data))
	}
	g.keys.Len, g.keys.Data, g.keys.Offsets = len(g.of), data, offsets
	return &g.keys
}

func (g *grouping) splitByText(v *column.Vector) {
	if singleText(v) {
		return
	}
	words := g.blank()
	for i := range words {
		text := view(v.Bytes(i))
		word, known := g.texts[text]
		if !known {
			word = int64(i)
			g.texts[text] = word
		}
		words[i] = word
	}
	clear(g.texts)
	g.split(words)
}

// singleText reports whether all rows of a text column that is not empty have the same bytes.
func singleText(v *column.Vector) bool {
	offsets := v.Offsets[:v.Len+1]
	start, size, end := offsets[0], offsets[1]-offsets[0], offsets[v.Len]
	for i, at := range offsets {
		if at != start+int32(i)*size {
			return false
		}
	}
	return bytes.Equal(v.Data[start:end-size], v.Data[start+size:end])
}

// split separates the rows whose words differ.
func (g *grouping) split(words []int64) {
	if len(g.first) == len(g.of) || slices.Equal(words[1:], words[:len(words)-1]) {
		return
	}
	size := bits.Len(uint(4*len(words) - 1))
	table, parts, first, of := zeroed(g.table, 1<<size), g.parts[:0], g.first[:0], g.of[:len(words)]
	for i, word := range words {
		part := groupPart{word, of[i]}
		at := int((uint64(word) + uint64(part.parent)*fibonacci) * fibonacci >> ((64 - size) & 63))
		for table[at] != 0 && parts[table[at]-1] != part {
			at = (at + 1) & (len(table) - 1)
		}
		if table[at] == 0 {
			parts, first = append(parts, part), append(first, int32(i))
			table[at] = int32(len(parts))
		}
		of[i] = table[at] - 1
	}
	g.table, g.parts, g.first = table, parts, first
}

// isolate gives each of some rows a group of its own.
func (g *grouping) isolate(rows []int32) {
	if len(rows) == 0 {
		return
	}
	words := g.blank()
	for _, i := range rows {
		words[i] = int64(i) + 1
	}
	g.split(words)
}
