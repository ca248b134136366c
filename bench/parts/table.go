package parts

// A table is the least that keyed state can be: it finds or adds the value of a key, and knows of no
// deletion, checkpoint or budget. Values never move.
type table[K comparable, V any] struct {
	slots  []slot // by hash, the next free one; at most half are taken
	chunks []*[chunkEntries]entry[K, V]
	len    uint32
	seen   uint32 // has no meaning
}

type slot struct{ hash, id uint32 } // id counts from 1

type entry[K comparable, V any] struct {
	key   K
	value V
}

const chunkEntries = 1024

func newTable[K comparable, V any]() *table[K, V] { return &table[K, V]{slots: make([]slot, 1024)} }

func (t *table[K, V]) entry(i uint32) *entry[K, V] { return &t.chunks[i/chunkEntries][i%chunkEntries] }

// prefetch reads the slot of a hash, so that those of a block come from memory at once, as an engine has them.
func (t *table[K, V]) prefetch(hash uint32) { t.seen += t.slots[hash&uint32(len(t.slots)-1)].id }

// value returns the value of a key; zero if it is new.
func (t *table[K, V]) value(key K, hash uint32) *V {
	mask := uint32(len(t.slots) - 1)
	at := hash & mask
	for ; t.slots[at].id != 0; at = (at + 1) & mask {
		if s := t.slots[at]; s.hash == hash && t.entry(s.id-1).key == key {
			return &t.entry(s.id - 1).value
		}
	}
	if t.len%chunkEntries == 0 {
		t.chunks = append(t.chunks, new([chunkEntries]entry[K, V]))
	}
	e := t.entry(t.len)
	t.len++
	e.key, t.slots[at] = key, slot{hash, t.len}
	if t.len > mask/2 {
		t.grow()
	}
	return &e.value
}

func (t *table[K, V]) grow() {
	old := t.slots
	t.slots = make([]slot, 2*len(old))
	mask := uint32(len(t.slots) - 1)
	for _, s := range old {
		if s.id == 0 {
			continue
		}
		at := s.hash & mask
		for t.slots[at].id != 0 {
			at = (at + 1) & mask
		}
		t.slots[at] = s
	}
}
