package kernel

import (
	"fmt"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A recall brings back what the store has after a restart, group by group, in slices
// between rows. A group that was read to its end is complete again: what the table does
// not have is nowhere, as before the restart. It ends for good when
// Core.full is set.
type recall struct {
	over  bool
	group int    // the one being read, counted from the first owned
	from  []byte // the row to go on from; nil: none of the group was read
	seen  int    // table.loaded when the last slice was due
}

const (
	recallRows  = 512  // of a slice, some 200 µs
	recallMore  = 16   // more for each row that had to be loaded since, which took as long
	recallMost  = 4096 // of a slice, or as many as had to be loaded
	recallEasy  = 1024 // likewise, where there is no hurry
	recallStart = 32   // rows that a scan costs before its first
	askedMost   = 32   // questions of user calls to the store before the next slice is due
	handledMost = 64   // rows or timers before it is: batches may be small
)

// readAhead reads the next slice. enter returns a new entry for a stored key, 0 if the
// table has one.
func (t *table) readAhead(h spi.Host, enter func(hash uint32, key []byte) (uint32, error)) error {
	r := &t.recall
	since, most := t.loaded-r.seen, recallMost
	if r.seen = t.loaded; !h.Settled() { // what is loaded meanwhile does not add up to one long slice
		return nil
	}
	if e, ok := h.(spi.Easy); ok && e.AtEase() {
		most = recallEasy
	}
	for left := max(since, min(recallRows+recallMore*since, most)); left > 0; {
		for r.from == nil && r.group < len(t.groups.complete) && t.groups.complete[r.group] {
			r.group++
		}
		if r.group == len(t.groups.complete) {
			r.over = true
			break
		}
		if r.from == nil {
			r.from = dataflow.AppendRowPrefix(nil, t.groups.from+r.group, t.id)
		}
		n, err := t.readGroup(h, left, enter)
		if err != nil {
			return err
		}
		left -= n + recallStart
	}
	r.seen = t.loaded
	return nil
}

// readGroup reads up to n rows of the current group and returns how many there were.
func (t *table) readGroup(h spi.Host, n int, enter func(hash uint32, key []byte) (uint32, error)) (read int, err error) {
	r := &t.recall
	end := dataflow.AppendRowPrefix(nil, t.groups.from+r.group, t.id+1)
	for k, row := range h.Scan(r.from, end) {
		key, ok := dataflow.ParseRowKey(k, false)
		if !ok {
			return read, fmt.Errorf("stream: row key %x is too short", k)
		}
		id, err := enter(key.Hash, key.Key)
		if err != nil {
			return read, err
		}
		if id != 0 {
			if err := t.load(t.at(id), row); err != nil {
				return read, fmt.Errorf("stream: row %x: %w", k, err)
			}
			t.head(id).ref = 0 // nobody asked for it yet
		}
		if read++; read == n {
			r.from = append(append([]byte(nil), k...), 0)
			return read, nil
		}
	}
	if err := h.ScanErr(); err != nil {
		return read, err
	}
	t.groups.complete[r.group], r.from = true, nil
	r.group++
	return read, nil
}

// readAhead is that of the actors' table.
func (x *actors) readAhead() {
	t := &x.table
	if x.full || x.moving || t.recall.over {
		return
	}
	var fresh uint32 // its timers are queued when the next is entered: they are loaded then
	queue := func() {
		if fresh != 0 && x.queue != nil {
			x.timer.enqueue(t.timersOf(t.at(fresh)), fresh)
		}
	}
	k := t.lay.key.new()
	err := t.readAhead(x.host, func(hash uint32, key []byte) (uint32, error) {
		queue()
		if !decodeKey(key, k, t.lay.key.steps) {
			return 0, fmt.Errorf("stream: the store has key %x, which is not a %v", key, t.lay.key.typ)
		}
		if fresh = 0; t.find(hash, k) == 0 {
			fresh = t.add(hash, k)
		}
		return fresh, nil
	})
	queue()
	if err != nil {
		x.fail(err)
	}
}

func (x *cells) readAhead() {
	if x.core.full || x.recall.over || x.core.asked < askedMost && x.core.handled < handledMost {
		return
	}
	err := x.table.readAhead(x.core.host, func(hash uint32, key []byte) (uint32, error) {
		x.key = append(x.key[:0], key...)
		ih := x.indexHash(hash)
		if s := unsafe.String(unsafe.SliceData(x.key), len(x.key)); x.find(ih, unsafe.Pointer(&s)) != 0 {
			return 0, nil
		}
		return x.put(ih, hash), nil
	})
	if err != nil {
		x.core.fail(err)
	}
}
