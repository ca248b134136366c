package kernel

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// misses collects the keys that have to be loaded.
type misses struct {
	probes []uint64
	keys   [][]byte
	ids    []uint32
	buf    []byte
	tmp    []byte
	worth  bool // many rows have to be loaded: it is worth to look ahead

	rows, missed int // that were counted since worth was decided
}

const (
	loadMisses = 16      // misses in one block from which the next is larger
	loadWorth  = 16      // one miss in so many rows makes looking ahead worth it
	loadBytes  = 4 << 20 // what the entries of a block may take then
)

// block returns how many rows to look up at a time. Where many had to be loaded, the
// processor's cache counts for nothing, and a load is the cheaper by the row the more
// rows it has: those that lie together are read together.
func (m *misses) block(t *table) int {
	if len(m.keys) < loadMisses {
		return blockRows
	}
	return max(blockRows, int(loadBytes/t.entryBytes()))
}

func (m *misses) reset() {
	m.probes, m.keys, m.ids, m.buf = m.probes[:0], m.keys[:0], m.ids[:0], m.buf[:0]
}

// key returns the key of an entry; it is valid until the next call.
func (m *misses) key(t *table, id uint32) []byte {
	m.tmp = t.appendKey(m.tmp[:0], t.at(id))
	return m.tmp
}

func (m *misses) add(t *table, hash uint32, key []byte) {
	if cap(m.buf)-len(m.buf) < len(key)+32 {
		m.buf = make([]byte, 0, max(16<<10, len(key)+32)) // keys already cut stay where they are
	}
	from := len(m.buf)
	g := dataflow.GroupOf(hash, t.groups.total)
	if t.lay.marked {
		m.buf = dataflow.AppendPaneRowKey(m.buf, g, t.id, t.pane, hash, key)
	} else {
		m.buf = dataflow.AppendRowKey(m.buf, g, t.id, hash, key)
	}
	m.keys = append(m.keys, m.buf[from:len(m.buf):len(m.buf)])
	m.probes = append(m.probes, dataflow.FilterHash(t.id, t.pane, hash))
}

func (m *misses) load(h spi.Host, got func(i int, row []byte) error) error {
	if len(m.keys) == 0 {
		return nil
	}
	return h.Load(m.probes, m.keys, got)
}

// count is told among how many rows those were found that are listed. A few rows decide nothing: a job
// that keeps up gets no more at a time, and some of them are all of keys that it has.
func (m *misses) count(rows int) {
	m.rows, m.missed = m.rows+rows, m.missed+len(m.keys)
	if m.missed >= loadMisses || m.rows >= loadMisses*loadWorth {
		m.worth, m.rows, m.missed = m.missed*loadWorth >= m.rows, 0, 0
	}
}
