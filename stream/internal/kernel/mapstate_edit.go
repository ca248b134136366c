package kernel

import (
	"unsafe"

	"github.com/weirstream/weir/dataflow"
)

// Edit returns the value of an entry for writing; it is zero if the entry is new.
func (m *MapHandle[K, V]) Edit(c *Core, k K) *V {
	x := m.impl(c)
	setEntry(x, k)
	p, _ := x.cells.open(false)
	return (*V)(p)
}

// Peek returns the value of an entry, and does not bring it into the cache unless it may expire.
func (m *MapHandle[K, V]) Peek(c *Core, k K) (V, bool) {
	x := m.impl(c)
	setEntry(x, k)
	h, key := x.hash(), unsafe.String(unsafe.SliceData(x.key), len(x.key))
	if x.ttl > 0 || x.known(h) || x.find(x.indexHash(h), unsafe.Pointer(&key)) != 0 {
		return m.Get(c, k)
	}
	var v V
	found := false
	err := x.loadRow(h, func(row []byte) error {
		found = true
		return x.lay.codec.Decode(row, unsafe.Pointer(&v), nil)
	})
	if err != nil {
		c.fail(err)
	}
	return v, found
}

// loadRow calls got with the stored row of x.key, whose owner's hash is h, if there is one.
func (x *cells) loadRow(h uint32, got func(row []byte) error) error {
	x.row = dataflow.AppendRowKey(x.row[:0], dataflow.GroupOf(h, x.groups.total), x.id, h, x.key)
	x.core.asked++
	return x.core.host.Load([]uint64{dataflow.FilterHash(x.id, 0, h)}, [][]byte{x.row}, func(_ int, row []byte) error {
		if row == nil {
			return nil
		}
		return got(row)
	})
}
