package kernel

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"iter"
	"math"
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// cells is the table behind a state handle: entries keyed by the bytes that follow
// the hash in their row key, which begin with the actor's key. Map entries of keys
// with the same hash are linked, so that a key's entries are found without a scan
// while its group is complete.
type cells struct {
	table
	core   *Core
	owner  ownerTable
	key    []byte // scratch: the key of the entry in hand
	row    []byte // scratch: its row key
	ttl    int64  // microseconds; 0: none
	sweep  []byte // row key from which the next sweep goes on
	sweeps int    // slices of stored rows to look at for expiry, in this epoch
}

// openCells makes the table of a named state of the given kind.
func openCells(c *Core, owner ownerTable, name string, kind dataflow.StateKind, state reflect.Type, ttl int64) (*cells, spi.Codec, error) {
	id, key, value, err := c.host.State(name)
	if err != nil {
		return nil, nil, err
	}
	text, _ := newKeyType(reflect.TypeFor[string]()) // a string is a valid key
	lay := newLayout(text, state, false, ttl > 0, kind == dataflow.MapState)
	lay.multi, lay.headed = kind != dataflow.ValueState, kind == dataflow.ListState
	lay.timers = kind == dataflow.ValueState && ttl == 0
	lay.codec = value
	x := &cells{core: c, owner: owner, ttl: ttl}
	x.init(lay, id, newGroupSet(c.host, id), nil)
	return x, key, nil
}

// indexHash returns the index hash of the key in hand, whose owner's hash is h.
func (x *cells) indexHash(h uint32) uint32 {
	if x.lay.multi {
		return x.lay.multiHash(h, x.key)
	}
	return h
}

// hash returns the hash of the current key.
func (x *cells) hash() uint32 { return (*head)(x.core.entry).hash }

// plainKey sets x.key to the current key.
func (x *cells) plainKey() { x.key = x.owner.appendKey(x.key[:0], x.core.entry) }

// prefixKey sets x.key to the current key with its length, for rows that add to
// it.
func (x *cells) prefixKey() {
	x.key = x.owner.appendKey(append(x.key[:0], 0), x.core.entry)
	n := len(x.key) - 1
	if n < 0x80 {
		x.key[0] = byte(n)
		return
	}
	x.key = slices.Replace(x.key, 0, 1, binary.AppendUvarint(nil, uint64(n))...)
}

// wholeMark is the id of all marks in table.whole.
const wholeMark = 1

// known reports whether an entry of the owners with that hash which is not in the table
// is nowhere.
func (x *cells) known(h uint32) bool {
	return x.groups.known(h) || x.lay.linked && x.whole.first(h) != 0
}

// lookup returns the entry of x.key, loading it if it may be stored; id is 0 if
// there is none. An entry may be absent.
func (x *cells) lookup() (id uint32, err error) {
	h := x.hash()
	k := unsafe.String(unsafe.SliceData(x.key), len(x.key))
	ih := x.indexHash(h)
	if id = x.find(ih, unsafe.Pointer(&k)); id != 0 {
		x.head(id).ref = 1
		return id, nil
	}
	if x.known(h) {
		return 0, nil
	}
	err = x.loadRow(h, func(row []byte) error {
		id = x.put(ih, h)
		return x.load(x.at(id), row)
	})
	return id, err
}

// put adds an absent entry for x.key.
func (x *cells) put(ih, h uint32) uint32 {
	id := x.insert(ih, h)
	x.setKey(id, string(x.key))
	return id
}

// peek returns the state of x.key, nil if there is none.
func (x *cells) peek() unsafe.Pointer {
	id, err := x.lookup()
	if err != nil {
		x.core.fail(err)
		return nil
	}
	if id == 0 {
		return nil
	}
	p := x.at(id)
	if !x.alive(p, id) {
		return nil
	}
	return x.stateOf(p)
}

// alive reports whether an entry is there, and drops it if it has expired.
func (x *cells) alive(p unsafe.Pointer, id uint32) bool {
	if (*head)(p).flags&flagAbsent != 0 {
		return false
	}
	if x.expires() && x.timersOf(p).at <= x.core.host.Now() {
		x.touch(p, id)
		x.kill(p, id)
		return false
	}
	if t := x.core.transaction; t != nil {
		t.use(x, id)
	}
	return true
}

// open returns the state of x.key for writing; fresh if it is new and zero. With
// blind a stored row is not read: the caller overwrites all.
func (x *cells) open(blind bool) (s unsafe.Pointer, fresh bool) {
	if t := x.core.transaction; t != nil {
		t.beforeWrite(x, true)
	}
	h := x.hash()
	var id uint32
	if blind {
		k := unsafe.String(unsafe.SliceData(x.key), len(x.key))
		ih := x.indexHash(h)
		if id = x.find(ih, unsafe.Pointer(&k)); id == 0 {
			id = x.put(ih, h)
			if !x.known(h) {
				x.head(id).flags |= flagStored
			}
		}
	} else {
		var err error
		if id, err = x.lookup(); err != nil {
			x.core.fail(err)
		}
		if id == 0 {
			id = x.put(x.indexHash(h), h)
		}
	}
	p := x.at(id)
	x.touch(p, id)
	hd := (*head)(p)
	if x.ttl > 0 {
		now := x.core.host.Now()
		if x.expires() && hd.flags&flagAbsent == 0 && x.timersOf(p).at <= now {
			x.kill(p, id)
		}
		x.timersOf(p).at = expiryOf(now, x.ttl)
	}
	fresh = hd.flags&flagAbsent != 0
	x.revive(hd)
	return x.stateOf(p), fresh
}

// endlessTTL is the longest time.Duration. Under it, rows have an expiry time, which is ignored.
const endlessTTL = math.MaxInt64 / 1000

func (x *cells) expires() bool { return x.ttl > 0 && x.ttl < endlessTTL }

func expiryOf(now, ttl int64) int64 {
	if now > math.MaxInt64-ttl {
		return math.MaxInt64
	}
	return now + ttl
}

// drop makes x.key absent.
func (x *cells) drop() {
	if t := x.core.transaction; t != nil {
		t.beforeWrite(x, false)
	}
	h := x.hash()
	k := unsafe.String(unsafe.SliceData(x.key), len(x.key))
	ih := x.indexHash(h)
	id := x.find(ih, unsafe.Pointer(&k))
	if id == 0 {
		if x.known(h) {
			return
		}
		id = x.put(ih, h)
		x.head(id).flags |= flagStored
	}
	x.bury(id)
}

// bury leaves a tombstone at an entry.
func (x *cells) bury(id uint32) {
	p := x.at(id)
	if (*head)(p).flags&(flagAbsent|flagStored) == flagAbsent {
		return
	}
	x.touch(p, id)
	if h := (*head)(p); h.flags&flagStored != 0 {
		x.revive(h) // also what was never read needs one
	}
	x.kill(p, id)
}

// cached appends the ids of the entries whose key begins with x.key.
func (x *cells) cached(ids []uint32) []uint32 {
	for id := x.heads.first(x.hash()); id != 0; id = x.linksOf(x.at(id)).next {
		if bytes.HasPrefix(x.keyBytes(x.at(id)), x.key) {
			ids = append(ids, id)
		}
	}
	return ids
}

// each calls f with the entries whose key begins with prefix: those cached, then
// those stored, which it brings into the cache. It stops when f returns false.
func (x *cells) each(prefix []byte, f func(id uint32) bool) error {
	x.key = append(x.key[:0], prefix...)
	ids := x.cached(nil)
	for _, id := range ids {
		if x.alive(x.at(id), id) && !f(id) {
			return nil
		}
	}
	h := x.hash()
	if x.known(h) {
		return nil
	}
	seen := make(map[uint32]struct{}, len(ids))
	for _, id := range ids {
		seen[id] = struct{}{}
	}
	from := dataflow.AppendRowKey(nil, dataflow.GroupOf(h, x.groups.total), x.id, h, nil)
	to := after(from)
	for from != nil {
		var err error
		if from, err = x.page(from, to, prefix, seen, &ids); err != nil {
			return err
		}
		for _, id := range ids {
			if x.alive(x.at(id), id) && !f(id) {
				return nil
			}
		}
	}
	if !x.known(h) { // f may have been here, too
		x.whole.add(h, wholeMark)
	}
	return nil
}

// pageRows is how many stored rows an iteration brings into the cache at a time.
const pageRows = 256

// page brings the next stored rows in [from, to), all of one hash, into the cache. It
// sets ids to the entries among them whose key begins with prefix and that were not seen
// before, and returns where the next page begins, nil at the end.
func (x *cells) page(from, to, prefix []byte, seen map[uint32]struct{}, ids *[]uint32) (next []byte, err error) {
	const head = 8 // group, state and hash
	h := binary.BigEndian.Uint32(from[head-4:])
	*ids = (*ids)[:0]
	x.core.asked++
	n := 0
	for k, row := range x.core.host.Scan(from, to) {
		x.key = append(x.key[:0], k[head:]...)
		key := unsafe.String(unsafe.SliceData(x.key), len(x.key))
		ih := x.indexHash(h)
		id := x.find(ih, unsafe.Pointer(&key))
		if id == 0 {
			id = x.put(ih, h)
			if err := x.load(x.at(id), row); err != nil {
				return nil, err
			}
		}
		if _, ok := seen[id]; !ok && bytes.HasPrefix(k[head:], prefix) {
			seen[id] = struct{}{}
			*ids = append(*ids, id)
		}
		if n++; n == pageRows {
			return append(append([]byte(nil), k...), 0), nil
		}
	}
	return nil, x.core.host.ScanErr()
}

// after returns the least key above all that begin with prefix.
func after(prefix []byte) []byte {
	p := append([]byte(nil), prefix...)
	for i := len(p) - 1; i >= 0; i-- {
		if p[i]++; p[i] != 0 {
			return p[:i+1]
		}
	}
	return append(append([]byte(nil), prefix...), 0xff, 0xff, 0xff, 0xff)
}

// dropAll makes everything whose key begins with prefix absent.
func (x *cells) dropAll(prefix []byte) {
	err := x.each(prefix, func(id uint32) bool {
		x.bury(id)
		return true
	})
	if err != nil {
		x.core.fail(err)
	}
}

func (x *cells) freeze(runs []*run) []*run {
	if r := x.table.freeze(false); r != nil {
		runs = append(runs, r)
	} else {
		x.renew()
	}
	return runs
}

func (x *cells) thaw(err error) {
	written := 0
	if x.frozen != nil {
		written = len(x.frozen.refs)
	}
	x.table.thaw(err)
	if err == nil && x.expires() {
		x.sweeps = max(sweepSlices, 2*written/sweepRows)
	}
}

func (x *cells) settle() {
	if x.core.moving {
		x.reap()
		return
	}
	for range min(1+x.sweeps/sweepSlices, maxSweeps) {
		if x.sweeps > 0 {
			x.sweeps--
			x.sweepStored()
		}
	}
	x.reap()
	x.readAhead()
}

func (x *cells) memory() (total, dirty int64) { return x.table.memory() }

func (x *cells) evict(n int64) int64 { return x.table.evict(n, nil) }

// Stored rows are looked at for expiry in slices between rows, so many after each
// checkpoint. Two are looked at for each that it wrote: what has expired is then found before
// it is as much again as what is alive.
const (
	sweepSlices = 16 // at least
	sweepRows   = 1 << 10
	maxSweeps   = 4 // slices at once
)

// sweepStored looks at the next stored rows and buries those that have expired.
func (x *cells) sweepStored() {
	now := x.core.host.Now()
	from := x.sweep
	if from == nil {
		from = dataflow.AppendRowPrefix(nil, x.groups.from, x.id)
	}
	const opening = 32 // rows that a scan costs before its first
	for n := 0; n < sweepRows; n += opening {
		g, _ := dataflow.RowGroup(from)
		if g >= x.groups.from+len(x.groups.complete) {
			x.sweep, x.sweeps = nil, 0
			return
		}
		end := dataflow.AppendRowPrefix(nil, g, x.id+1)
		var dead [][]byte
		full := false
		for k, row := range x.core.host.Scan(from, end) {
			n++
			if len(row) >= 8 && int64(binary.BigEndian.Uint64(row)) <= now {
				dead = append(dead, append([]byte(nil), k...))
			}
			if n >= sweepRows {
				from, full = append(append([]byte(nil), k...), 0), true
				break
			}
		}
		if err := x.core.host.ScanErr(); err != nil {
			x.core.fail(err)
			return
		}
		x.buryStored(dead, now)
		if !full {
			from = dataflow.AppendRowPrefix(nil, g+1, x.id)
		}
	}
	x.sweep = from
}

// buryStored leaves tombstones at stored rows that have expired, unless the cache
// knows better.
func (x *cells) buryStored(rows [][]byte, now int64) {
	for _, row := range rows {
		k, _ := dataflow.ParseRowKey(row, false)
		x.key = append(x.key[:0], k.Key...)
		key := unsafe.String(unsafe.SliceData(x.key), len(x.key))
		ih := x.indexHash(k.Hash)
		id := x.find(ih, unsafe.Pointer(&key))
		if id == 0 {
			id = x.put(ih, k.Hash)
			x.head(id).flags |= flagStored
		} else if p := x.at(id); (*head)(p).flags&flagAbsent != 0 || x.timersOf(p).at > now {
			continue
		}
		x.bury(id)
	}
}

// fail makes the user call that is running the last: its step returns err.
func (c *Core) fail(err error) {
	if c.err == nil {
		c.err = err
	}
}

// A MapHandle is map state: one row per entry.
type MapHandle[K comparable, V any] struct {
	Name string
	TTL  int64 // microseconds after the last write; 0: none
}

// mapImpl is not generic: the compiler would repeat every method of cells for each type of map.
type mapImpl struct {
	*cells
	codec spi.Codec
	keys  any // a *mapKeys[K]
}

type mapKeys[K comparable] struct {
	k         K         // scratch: an entry's key in hand, for what is passed to a codec escapes
	normalize func(K) K // nil: keys are stored as they come
}

func (m *MapHandle[K, V]) open(c *Core, owner ownerTable) (handleImpl, error) {
	x, key, err := openCells(c, owner, m.Name, dataflow.MapState, reflect.TypeFor[V](), m.TTL)
	if err != nil {
		return nil, err
	}
	if key == nil {
		return nil, fmt.Errorf("stream: map state %q has no codec for its keys", m.Name)
	}
	keys := new(mapKeys[K])
	if !c.rawKeys {
		keys.normalize = NormalizerOf[K]()
	}
	return &mapImpl{x, key, keys}, nil
}

// setEntry sets the key in hand to that of an entry.
func setEntry[K comparable](m *mapImpl, k K) {
	m.prefixKey()
	keys := m.keys.(*mapKeys[K])
	if keys.normalize != nil {
		k = keys.normalize(k)
	}
	keys.k = k
	b, err := m.codec.Append(m.key, unsafe.Pointer(&keys.k))
	if err != nil {
		m.core.fail(err)
	}
	m.key = b
}

func (m *mapImpl) clear() {
	m.prefixKey()
	m.dropAll(append([]byte(nil), m.key...))
}

func (m *MapHandle[K, V]) impl(c *Core) *mapImpl { return implOf[*mapImpl](c, m, m.Name) }

// Get returns the value of an entry.
func (m *MapHandle[K, V]) Get(c *Core, k K) (v V, ok bool) {
	x := m.impl(c)
	setEntry(x, k)
	if p := x.peek(); p != nil {
		return *(*V)(p), true
	}
	return v, false
}

// Encode appends v as it is stored. The first byte tells how many ways there were before this
// one.
func (m *MapHandle[K, V]) Encode(c *Core, dst []byte, v *V) []byte {
	dst, err := m.impl(c).lay.codec.Append(dst, unsafe.Pointer(v))
	if err != nil {
		c.fail(err)
	}
	return dst
}

// Put sets an entry.
func (m *MapHandle[K, V]) Put(c *Core, k K, v V) {
	x := m.impl(c)
	setEntry(x, k)
	p, _ := x.cells.open(true)
	*(*V)(p) = v
}

// Delete drops an entry.
func (m *MapHandle[K, V]) Delete(c *Core, k K) {
	x := m.impl(c)
	setEntry(x, k)
	x.drop()
}

// All yields the entries of the current key.
func (m *MapHandle[K, V]) All(c *Core) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		x := m.impl(c)
		x.prefixKey()
		prefix := append([]byte(nil), x.key...)
		err := x.each(prefix, func(id uint32) bool {
			p := x.at(id)
			var k K
			if err := x.codec.Decode(x.keyBytes(p)[len(prefix):], unsafe.Pointer(&k), nil); err != nil {
				c.fail(err)
				return false
			}
			return yield(k, *(*V)(x.stateOf(p)))
		})
		if err != nil {
			c.fail(err)
		}
	}
}

// Clear drops all entries of the current key.
func (m *MapHandle[K, V]) Clear(c *Core) { m.impl(c).clear() }
