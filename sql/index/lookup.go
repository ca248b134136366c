package index

import (
	"bytes"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
)

// Freshness says which versions a lookup accepts. The zero value accepts the lag that the index declares.
type Freshness struct {
	// MaxLag replaces the declared bound, unless it is 0. If it is negative, no index answers.
	MaxLag time.Duration
	// MinVersion is the oldest acceptable version of the table.
	MinVersion int64
	// After is a result of Set.Now. The lookup sees all that was committed before it. A session that takes it after each
	// write reads its own writes, also if it has replaced the table, whose versions then start again.
	After time.Duration
	// Exactly is the only acceptable version, however old it is, unless it is zero. An index has its newest version, and
	// for a few seconds the earlier ones that it has had.
	Exactly deltalake.Fingerprint
	// Wait lets a lookup that finds no acceptable version wait briefly for the commits before After.
	Wait bool
}

// A Handle looks up rows by the first columns of an index. It owns its buffers, and needs no closing.
type Handle struct {
	index  *index
	shape  *shape
	order  []int // for each of the index's first columns, its position among those of Find
	rows   result
	buffer []byte
	keys   [][]byte // in buffer
}

// Name returns the name of the index.
func (h *Handle) Name() string { return h.index.name }

// Schema returns the columns of the rows, which are all of the table's. It never changes for a Handle.
func (h *Handle) Schema() *column.Schema { return h.shape.schema }

// Stale reports whether the index was dropped or built again, as it is for other columns. Call Set.Find again.
func (h *Handle) Stale() bool { return h.index.shape.Load() != h.shape }

// Lookup calls yield for each row that has one of the keys, in the order of the index, until it returns false. All rows
// are of the version that it returns. They are valid until the next Lookup, and yield may block.
//
// keys has a vector for each column that was given to Find, in that order and with the column's type. Each of their
// rows is a key. As with IN, a repeated key counts once, and one with a null matches nothing.
//
// If ok is false, yield was not called and the caller must read the table: the index lags, is being built or is
// damaged, the Handle is stale, or the result exceeds 4 MiB.
func (h *Handle) Lookup(
	keys []*column.Vector, f Freshness, yield func(rows *column.Batch, i int) bool,
) (version int64, ok bool) {
	if !h.encode(keys) {
		return 0, false
	}
	h.rows.reset(h.shape)
	version, ok = h.index.read(h, f)
	for i := 0; ok && i < h.rows.batch.Len; i++ {
		if !yield(h.rows.batch, i) {
			break
		}
	}
	return version, ok
}

// encode sets h.keys, sorted and distinct. It reports whether the vectors have the right types.
func (h *Handle) encode(keys []*column.Vector) bool {
	for k, from := range h.order {
		if !keys[from].Type.Equal(h.shape.schema.Fields[h.shape.key[k]].Type) {
			return false
		}
	}
	h.buffer, h.keys = h.buffer[:0], h.keys[:0]
	for i := range keys[0].Len {
		start, valid := len(h.buffer), true
		h.buffer = append(h.buffer, rowTag)
		for k := 0; valid && k < len(h.order); k++ {
			h.buffer, valid = keys[h.order[k]].AppendKey(h.buffer, i)
		}
		if valid {
			h.keys = append(h.keys, h.buffer[start:])
		}
	}
	slices.SortFunc(h.keys, bytes.Compare)
	h.keys = slices.CompactFunc(h.keys, bytes.Equal)
	return true
}
