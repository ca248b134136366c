package rowkey

import (
	"bytes"
	"math/bits"
	"slices"
	"sync"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
)

// This file groups the rows of one batch by key, without building the keys. Operators use it to pre-aggregate or to
// filter a batch before the exchange.
//
// The algorithm is partition refinement. All rows start in one group, and each column splits the groups further:
//
//	column      a  b  a  a
//	GroupOf     0  1  0  0
//	column      7  7  8  7
//	GroupOf     0  1  2  0     FirstRows 0 1 2
//
// Each column is first reduced to one int64 for each row, called a word, such that equal words mean equal values. A
// column with a single value, as a day or a window usually is, costs only one scan. Groups are always numbered in the
// order of their first rows.

// A Grouping is the partition of one batch's rows into groups with equal keys.
type Grouping struct {
	GroupOf   []int32 // the group of each row
	FirstRows []int32 // the first row of each group

	table []int32          // the hash table of Split, with open addressing: a group plus 1, or 0 if free
	parts []groupPart      // for each new group of Split, what defines it
	words []int64          // see BlankWords
	texts map[string]int64 // see splitByText
	keys  column.Vector    // see sortKeys
}

// A groupPart identifies the rows of an earlier group that have the same word.
type groupPart struct {
	word   int64
	parent int32
}

// FibonacciFactor is the factor of Fibonacci hashing, whose hash is the high bits of the product.
const FibonacciFactor = 0x9e3779b97f4a7c15

var groupings = sync.Pool{New: func() any { return &Grouping{texts: map[string]int64{}} }}

// GroupRows groups a non-empty batch by some columns. The caller should call Release on the result.
func GroupRows(b *column.Batch, columns []int) *Grouping {
	g := groupings.Get().(*Grouping)
	g.GroupOf, g.FirstRows = Zeroed(g.GroupOf, b.Len), Zeroed(g.FirstRows, 1)
	for _, c := range columns {
		g.SplitBy(b.Columns[c])
	}
	return g
}

// Release gives the memory back to the pool. The grouping must not be used afterwards.
func (g *Grouping) Release() { groupings.Put(g) }

// Zeroed returns n zeros, in buf if they fit.
func Zeroed[T any](buf []T, n int) []T { return append(buf[:0], make([]T, n)...) }

// BlankWords returns a zero for each row, for the caller to fill and pass to Split. It is valid until the next split.
func (g *Grouping) BlankWords() []int64 {
	g.words = Zeroed(g.words, len(g.GroupOf))
	return g.words
}

// SplitBy separates the rows whose values in a column differ.
func (g *Grouping) SplitBy(v *column.Vector) {
	n := len(g.GroupOf)
	switch {
	case len(g.FirstRows) == n: // every row is alone already
	case slices.Contains(v.Valid, false):
		// Sort keys distinguish nulls from all values.
		g.splitByText(g.sortKeys(v, column.Order{}))
	case len(v.Longs) > 0:
		g.Split(v.Longs[:n])
	case len(v.Ints) > 0:
		words := g.BlankWords()
		for i, x := range v.Ints[:n] {
			words[i] = int64(x)
		}
		g.Split(words)
	case isText(v):
		g.splitByText(v)
	default:
		g.splitByText(g.sortKeys(v, column.Order{}))
	}
}

func isText(v *column.Vector) bool {
	return v.Type.Kind == column.KindString || v.Type.Kind == column.KindBinary
}

// sortKeys returns the binary key of each row of a column. The result is valid until the next call.
func (g *Grouping) sortKeys(v *column.Vector, order column.Order) *column.Vector {
	data, offsets := g.keys.Data[:0], Zeroed(g.keys.Offsets, len(g.GroupOf)+1)
	for i := range g.GroupOf {
		data = v.AppendSortKey(data, i, order)
		offsets[i+1] = int32(len(data))
	}
	g.keys.Len, g.keys.Data, g.keys.Offsets = len(g.GroupOf), data, offsets
	return &g.keys
}

// splitByText splits by a text column. The word of a text is the first row that has it.
func (g *Grouping) splitByText(v *column.Vector) {
	if allTextsEqual(v) {
		return
	}
	words := g.BlankWords()
	for i := range words {
		text := stringView(v.Bytes(i))
		word, known := g.texts[text]
		if !known {
			word = int64(i)
			g.texts[text] = word
		}
		words[i] = word
	}
	clear(g.texts)
	g.Split(words)
}

// allTextsEqual reports whether all rows of a non-empty text column have the same bytes.
func allTextsEqual(v *column.Vector) bool {
	offsets := v.Offsets[:v.Len+1]
	start, size, end := offsets[0], offsets[1]-offsets[0], offsets[v.Len]
	for i, at := range offsets {
		if at != start+int32(i)*size {
			return false
		}
	}
	// All texts have the same length. So they are equal if the data equals itself shifted by one text.
	return bytes.Equal(v.Data[start:end-size], v.Data[start+size:end])
}

// Split separates the rows whose words differ.
func (g *Grouping) Split(words []int64) {
	if len(g.FirstRows) == len(g.GroupOf) || slices.Equal(words[1:], words[:len(words)-1]) {
		return
	}
	// The table has at least four cells for each row, which keeps the probe sequences short.
	size := bits.Len(uint(4*len(words) - 1))
	table, parts, first, of := Zeroed(g.table, 1<<size), g.parts[:0], g.FirstRows[:0], g.GroupOf[:len(words)]
	for i, word := range words {
		part := groupPart{word, of[i]}
		// The mask with 63 lets the compiler omit its check for oversized shifts.
		at := int((uint64(word) + uint64(part.parent)*FibonacciFactor) * FibonacciFactor >> ((64 - size) & 63))
		for table[at] != 0 && parts[table[at]-1] != part {
			at = (at + 1) & (len(table) - 1)
		}
		if table[at] == 0 {
			parts, first = append(parts, part), append(first, int32(i))
			table[at] = int32(len(parts))
		}
		of[i] = table[at] - 1
	}
	g.table, g.parts, g.FirstRows = table, parts, first
}

// Isolate gives each of some rows a group of its own.
func (g *Grouping) Isolate(rows []int32) {
	if len(rows) == 0 {
		return
	}
	words := g.BlankWords()
	for _, i := range rows {
		words[i] = int64(i) + 1
	}
	g.Split(words)
}

// SplitByWindow separates the rows of different windows. A row whose time is null, or within margin of a bound
// of its window, gets a group of its own.
func (g *Grouping) SplitByWindow(times *column.Vector, cutter plan.Cutter, margin int64) {
	var alone []int32
	var start, end int64
	starts := g.BlankWords()
	for i, t := range times.Longs[:len(starts)] {
		if t < start || t >= end {
			// The empty loop assigns the bounds of the row's window to start and end.
			for start, end = range cutter.Covering(t) {
			}
		}
		if min(t-start, end-t) <= margin || times.Null(i) {
			alone = append(alone, int32(i))
		}
		starts[i] = start
	}
	g.Split(starts)
	g.Isolate(alone)
}

// Unbeaten returns the rows that sort no later, by a column, than all earlier rows of their group. Only these are
// candidates for the first row of the group. Ties are kept.
func (g *Grouping) Unbeaten(v *column.Vector, order column.Order) []int32 {
	best := slices.Clone(g.FirstRows)
	if len(best) == len(g.GroupOf) {
		return best
	}
	var keys *column.Vector
	if len(v.Longs) == 0 || v.Valid != nil {
		keys = g.sortKeys(v, order)
	}
	beats := func(i, j int32) bool {
		switch {
		case keys != nil:
			return bytes.Compare(keys.Bytes(int(i)), keys.Bytes(int(j))) < 0
		case order.Descending:
			return v.Longs[i] > v.Longs[j]
		}
		return v.Longs[i] < v.Longs[j]
	}
	// Reuse the memory of the hash table, which is not needed between splits.
	kept := g.table[:0]
	for i, group := range g.GroupOf {
		if !beats(best[group], int32(i)) {
			best[group], kept = int32(i), append(kept, int32(i))
		}
	}
	g.table = kept
	return append(best[:0], kept...)
}
