package kernel

import (
	"bytes"
	"fmt"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/radix"
)

// due is a window that ends and is put together from the panes that have parts of it: slices, and its own
// one. That goes by the hashes of keys, so that a number tells how far it has got.
type due struct {
	on     bool
	end    int64
	from   []*pane
	at     []int  // of each pane's order, what is next
	group  int    // next to be read, of those owned
	done   uint64 // results of keys whose hashes are lower are out
	parts  []part
	loose  []keyed  // parts that were read from the store and are not kept
	words  []uint64 // hash and place in parts, sorted
	next   int
	spare  []uint64
	warmed byte // has no meaning
}

// A part is what a pane has of one key: an entry, or one of due.loose where the pane is -1.
type part struct {
	pane int32
	id   uint32
}

// keyed is a key and its accumulator outside of any pane.
type keyed struct{ key, acc unsafe.Pointer }

// detach copies what scan has read.
func (x *windows) detach(key, acc unsafe.Pointer) keyed {
	c := keyed{x.lay.key.new(), reflect.New(x.spec.acc).UnsafePointer()}
	x.lay.key.copy(c.key, key)
	x.spec.assign(c.acc, acc)
	return c
}

// dueParts is how many parts are looked at in one call of Advance, or a little more than a key group has.
const dueParts = 4096

// hashOf returns the lowest hash of a key group.
func hashOf(group, total int) uint64 { return (uint64(group)<<32 + uint64(total) - 1) / uint64(total) }

// begin begins with the window that ends at end.
func (x *sliding) begin(end int64) {
	d, start := &x.due, end-x.whole.spec.Size
	d.on, d.end, d.group, d.done = true, end, 0, 0
	d.from, d.at, d.words, d.next = d.from[:0], d.at[:0], d.words[:0], 0
	for _, panes := range [2][]*pane{x.slices.panes, x.whole.panes} {
		for _, p := range panes {
			if p.table.pane >= start && p.end <= end {
				d.from, d.at = append(d.from, p), append(d.at, 0)
				p.used = true
				x.sort(p)
			}
		}
	}
}

// sort lists what p has in memory by hash. Of a slice, which takes no more rows, that is done once.
func (x *sliding) sort(p *pane) {
	if p.order != nil || p.n == 0 {
		return
	}
	words := make([]uint64, 0, p.live())
	for id := uint32(1); id <= p.n; id++ {
		if h := p.head(id); h.flags&(flagUsed|flagAbsent) == flagUsed && h.name != fired && p.groups.owns(h.hash) {
			words = append(words, uint64(h.hash)<<32|uint64(id))
		}
	}
	if cap(x.due.spare) < len(words) {
		x.due.spare = make([]uint64, len(words))
	}
	if p.order = radix.Sort(words, x.due.spare[:len(words)]); len(words) > 0 && &p.order[0] != &words[0] {
		x.due.spare = words
	}
}

// fire emits results of the window that is due, from where it stopped.
func (x *sliding) fire(budget *int) (done bool, err error) {
	d, w := &x.due, x.whole
	if d.next == len(d.words) {
		if err := x.gather(); err != nil {
			return false, err
		}
	}
	for limit := w.room(); d.next < len(d.words); {
		if w.out.len() >= limit {
			if limit = w.room(); w.out.len() >= limit {
				return false, nil
			}
		}
		if *budget <= 0 {
			return false, nil
		}
		hash, to := d.words[d.next]>>32, d.next+1
		for to < len(d.words) && d.words[to]>>32 == hash {
			to++
		}
		if !x.passage.over(uint32(hash), d.end) {
			*budget -= x.join(uint32(hash), d.words[d.next:to])
		}
		d.next, d.done = to, hash+1
	}
	if d.group == w.owned.Len() {
		return true, nil
	}
	d.done = hashOf(w.owned.From+d.group, w.total)
	return false, nil
}

// join emits the results of the keys of one hash, which is nearly always one key, from all their parts.
func (x *sliding) join(hash uint32, words []uint64) (sent int) {
	d, w := &x.due, x.whole
	for ; len(words) > 0; sent++ {
		first := d.parts[uint32(words[0])]
		w.spec.assign(w.acc, x.own(x.accOf(first)))
		others := words[:0]
		for _, word := range words[1:] {
			if p := d.parts[uint32(word)]; x.same(first, p) {
				w.spec.merge(w.acc, x.own(x.accOf(p)))
			} else {
				others = append(others, word)
			}
		}
		k, start := x.keyOf(first), d.end-w.spec.Size
		w.spec.Result(w.out.rows, k, w.acc, start, d.end, d.end-1, false)
		if w.spec.Late > 0 {
			x.keep(start, hash, k, w.acc)
		}
		words = others
	}
	return sent
}

// keep keeps a result that late rows may change.
func (x *sliding) keep(start int64, hash uint32, k, acc unsafe.Pointer) {
	p := x.whole.pane(start)
	id := p.find(hash, k)
	if id == 0 {
		id = p.add(hash, k)
		if !p.groups.known(hash) {
			p.head(id).flags |= flagStored
		}
	}
	e := p.at(id)
	p.touch(e, id)
	h := (*head)(e)
	p.revive(h)
	h.name = fired
	x.whole.spec.assign(p.stateOf(e), acc)
}

func (x *sliding) accOf(p part) unsafe.Pointer {
	if p.pane < 0 {
		return x.due.loose[p.id].acc
	}
	t := x.due.from[p.pane]
	return t.stateOf(t.at(p.id))
}

func (x *sliding) keyOf(p part) unsafe.Pointer {
	if p.pane < 0 {
		return x.due.loose[p.id].key
	}
	return x.due.from[p.pane].keyAt(p.id)
}

// same reports whether two parts are of one key.
func (x *sliding) same(a, b part) bool {
	if a.pane < 0 || b.pane < 0 || x.whole.lay.key.shape < shapeString {
		return x.whole.lay.key.equal(x.keyOf(a), x.keyOf(b))
	}
	t, u := x.due.from[a.pane], x.due.from[b.pane]
	return bytes.Equal(t.keyBytes(t.at(a.id)), u.keyBytes(u.at(b.id)))
}

// gather reads the parts of the next key groups.
func (x *sliding) gather() error {
	d, w := &x.due, x.whole
	clear(d.loose)
	d.parts, d.loose, d.words, d.next = d.parts[:0], d.loose[:0], d.words[:0], 0
	for d.group < w.owned.Len() && len(d.words) < dueParts {
		below := hashOf(w.owned.From+d.group+1, w.total)
		for i, p := range d.from {
			n := d.at[i]
			for ; n < len(p.order) && p.order[n]>>32 < below; n++ {
				d.add(uint32(p.order[n]>>32), part{int32(i), uint32(p.order[n])})
			}
			d.at[i] = n
			if err := x.gatherStored(i, p); err != nil {
				return err
			}
		}
		d.group++
	}
	if cap(d.spare) < len(d.words) {
		d.spare = make([]uint64, len(d.words), 2*len(d.words))
	}
	for _, p := range d.parts { // their memory is read at once, not by one wait after the other
		if p.pane >= 0 {
			t := d.from[p.pane]
			d.warmed += *(*byte)(t.stateOf(t.at(p.id)))
		}
	}
	if sorted := radix.Sort(d.words, d.spare[:len(d.words)]); len(sorted) > 0 && &sorted[0] != &d.words[0] {
		d.words, d.spare = sorted, d.words
	}
	return nil
}

func (d *due) add(hash uint32, p part) {
	d.words = append(d.words, uint64(hash)<<32|uint64(len(d.parts)))
	d.parts = append(d.parts, p)
}

// gatherStored reads what the i-th pane has of the group in the store alone. A slice keeps it, for the
// next windows read it too, unless memory is short.
func (x *sliding) gatherStored(i int, p *pane) error {
	d := &x.due
	if !p.stored[d.group] || p.groups.complete[d.group] {
		return nil
	}
	keeps := !x.tight && p.table.id == x.slices.id
	err := x.whole.scan(p, d.group, func(hash uint32, k unsafe.Pointer, mark uint16, acc unsafe.Pointer) {
		switch {
		case mark == fired:
		case keeps:
			id := p.add(hash, k)
			e := p.at(id)
			h := (*head)(e)
			p.revive(h)
			h.flags |= flagStored
			x.whole.spec.assign(p.stateOf(e), acc)
			d.add(hash, part{int32(i), id})
		default:
			d.add(hash, part{-1, uint32(len(d.loose))})
			d.loose = append(d.loose, x.whole.detach(k, acc))
		}
	})
	if keeps && err == nil {
		p.groups.complete[d.group], p.grown = true, true
	}
	return err
}

// scan gives f the rows that the store has of the i-th owned group of p and the cache has not. The key and the
// accumulator are valid during the call.
func (x *windows) scan(p *pane, i int, f func(hash uint32, k unsafe.Pointer, mark uint16, acc unsafe.Pointer)) error {
	if !p.stored[i] || p.groups.complete[i] {
		return nil
	}
	from := dataflow.AppendPane(dataflow.AppendRowPrefix(nil, x.owned.From+i, p.table.id), p.table.pane)
	k, acc := x.lay.key.new(), reflect.New(x.spec.acc).UnsafePointer()
	for row, value := range x.host.Scan(from, after(from)) {
		rk, _ := dataflow.ParseRowKey(row, true)
		if !decodeKey(rk.Key, k, x.lay.key.steps) {
			return fmt.Errorf("stream: pane row %x has a key that is not a %v", row, x.lay.key.typ)
		}
		if p.find(rk.Hash, k) != 0 {
			continue
		}
		mark, body, err := cutMark(value)
		if err != nil {
			return err
		}
		x.lay.zero(acc)
		if err := p.lay.codec.Decode(body, acc, &p.strs); err != nil {
			return err
		}
		f(rk.Hash, k, mark, acc)
	}
	return x.host.ScanErr()
}

// finish ends the window that was due, and what only it needed.
func (x *sliding) finish() {
	d := &x.due
	for _, p := range d.from {
		p.used = false
		if p.grown {
			p.order, p.grown = nil, false
		}
	}
	clear(d.from)
	d.on, x.reached, x.tight = false, d.end, false
	x.passage.last = d.end
	for _, p := range x.whole.panes {
		if p.end <= d.end {
			p.fired, p.order = true, nil
		}
	}
	x.whole.drop(d.end)
	x.forget()
}

// forget drops the slices that no window needs any more.
func (x *sliding) forget() {
	n := 0
	for _, p := range x.slices.panes {
		if last := x.whole.spec.last(p.table.pane); last > x.reached && x.reached < x.until {
			break
		}
		n++
	}
	x.slices.forget(n)
}
