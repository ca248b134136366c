package fake

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file has the operators of the fake job: Each, a stateless flat map, and Counter, a keyed counter with optional
// event-time timers. They implement spi.Runner directly. Like real operators, they stop when their output has no
// room, and continue in a later call.
//
// They also check the engine. They fail if a row arrives behind the watermark, if a half-processed row is not offered
// again, or if state is frozen while an earlier freeze is still open.

// Each is a stateless operator. F emits any number of rows for each input row.
type Each struct {
	F func(in Row, time int64, emit func(Row, int64))
	// Suspend makes it stop in the middle of one row's output when room runs out, instead of exceeding the room.
	Suspend bool

	unsent  *Batch[Row] // output of the current row that is not sent yet; nil: none
	current Row         // the row that produced unsent
	h       spi.Host
	out     *Batch[Row]
}

var _ spi.Runner = (*Each)(nil)

// Open implements spi.Runner, as do the methods below.
func (e *Each) Open(h spi.Host, extra []byte) error {
	e.h, e.out = h, NewBatch[Row](64)
	return nil
}

// NewBatch returns an empty batch.
func (e *Each) NewBatch(p, capacity int) spi.Batch { return NewBatch[Row](capacity) }

// Step processes rows until room runs out. Without Suspend, one call of F may exceed the room.
func (e *Each) Step(p int, in spi.Batch, from int) (int, error) {
	b := in.(*Batch[Row])
	if err := checkNotLate(e.h, b, from); err != nil {
		return 0, err
	}
	room := e.h.Room(0)
	i := from
	for e.Suspend && i < len(b.Values) && e.out.Len() < room {
		if e.unsent == nil {
			e.unsent, e.current = NewBatch[Row](8), b.Values[i]
			e.F(b.Values[i], b.head.Times[i], func(r Row, t int64) { e.unsent.Push(r, t) })
		} else if e.current != b.Values[i] {
			return 0, fmt.Errorf("fake: row %v came while %v was half done", b.Values[i], e.current)
		}
		n := min(room-e.out.Len(), e.unsent.Len())
		e.out.Append(e.unsent, 0, n)
		rest := NewBatch[Row](8)
		if n < e.unsent.Len() {
			rest.Append(e.unsent, n, e.unsent.Len())
			e.unsent = rest
		} else {
			e.unsent, i = nil, i+1
		}
	}
	for ; !e.Suspend && i < len(b.Values) && e.out.Len() < room; i++ {
		e.F(b.Values[i], b.head.Times[i], func(r Row, t int64) { e.out.Push(r, t) })
	}
	if e.out.Len() > 0 {
		e.out = e.h.Send(0, e.out).(*Batch[Row])
	}
	return i - from, nil
}

// checkNotLate rejects rows behind the watermark. No fake source makes any, so such a row is a bug of the engine.
func checkNotLate(h spi.Host, b *Batch[Row], from int) error {
	wm := h.Watermark()
	for _, t := range b.head.Times[from:] {
		if t <= wm {
			return fmt.Errorf("fake: a row of time %d came behind watermark %d", t, wm)
		}
	}
	return nil
}

// Advance has nothing to fire.
func (e *Each) Advance(wm int64, budget int) (bool, error) { return true, nil }

// NextTimer reports that there is no timer.
func (e *Each) NextTimer() int64 { return dataflow.MaxTime }

// End emits nothing.
func (e *Each) End() (bool, error) { return true, nil }

// Freeze has no state to freeze.
func (e *Each) Freeze() (spi.Frozen, error) { return nil, nil }

// Extra is empty.
func (e *Each) Extra() []byte { return nil }

// Memory reports no memory.
func (e *Each) Memory() (total, dirty int64) { return 0, 0 }

// Evict frees nothing.
func (e *Each) Evict(n int64) int64 { return 0 }

// Counter sums the values of each key, and emits the new sum for every row. If Every is set, it acts as a tumbling
// window instead: a timer at the next multiple of Every emits the key's sum and resets it.
type Counter struct {
	Every int64

	h           spi.Host
	out         *Batch[Row]
	keys        map[uint64]*count
	queue       []uint64 // keys with a timer, sorted by (at, key)
	frozen      *frozen
	group       func(key uint64) int
	overtakenTo int64 // the highest watermark passed to Overtake
}

type count struct {
	n, at int64 // at: timer, 0 if none
	dirty bool  // changed since the last freeze
	clean bool  // the store has this value; false while it is frozen
}

var _ spi.Overtaker = (*Counter)(nil)

// State is the id of the counter's one state.
const State dataflow.StateID = 1

// Open loads every key from the store.
func (c *Counter) Open(h spi.Host, extra []byte) error {
	c.h, c.out, c.keys = h, NewBatch[Row](64), map[uint64]*count{}
	owned, total := h.Groups()
	c.group = func(key uint64) int { return dataflow.GroupOf(Hash(key), total) }
	from := dataflow.AppendRowPrefix(nil, owned.From, 0)
	to := dataflow.AppendRowPrefix(nil, owned.To, 0)
	for k, v := range h.Scan(from, to) {
		rk, _ := dataflow.ParseRowKey(k, false)
		key := binary.BigEndian.Uint64(rk.Key)
		e := &count{n: int64(binary.BigEndian.Uint64(v)), at: int64(binary.BigEndian.Uint64(v[8:])), clean: true}
		c.keys[key] = e
		if e.at != 0 {
			c.enqueue(key, e.at)
		}
	}
	return h.ScanErr()
}

// NewBatch returns an empty batch.
func (c *Counter) NewBatch(p, capacity int) spi.Batch { return NewBatch[Row](capacity) }

func (c *Counter) touch(key uint64) *count {
	e := c.keys[key]
	if e == nil {
		e = &count{}
		c.keys[key] = e
	}
	e.dirty, e.clean = true, false
	return e
}

func (c *Counter) enqueue(key uint64, at int64) {
	i, _ := slices.BinarySearchFunc(c.queue, key, func(k, key uint64) int {
		return cmp.Or(cmp.Compare(c.keys[k].at, at), cmp.Compare(k, key))
	})
	c.queue = slices.Insert(c.queue, i, key)
}

// Step adds rows to the sums of their keys.
func (c *Counter) Step(p int, in spi.Batch, from int) (int, error) {
	b := in.(*Batch[Row])
	if err := checkNotLate(c.h, b, from); err != nil {
		return 0, err
	}
	room := c.h.Room(0)
	i := from
	for ; i < len(b.Values) && c.out.Len() < room; i++ {
		r, t := b.Values[i], b.head.Times[i]
		e := c.touch(r.Key)
		// The row has overtaken a due timer of its own key, which must fire first.
		if e.at > 0 && e.at <= c.overtakenTo {
			c.queue = slices.DeleteFunc(c.queue, func(k uint64) bool { return k == r.Key })
			c.fire(r.Key, e)
			if c.out.Len() >= room {
				break
			}
		}
		e.n += r.Val
		switch {
		case c.Every == 0:
			c.out.Push(Row{r.Key, e.n}, t)
		case e.at == 0:
			e.at = (max(t, c.overtakenTo, c.h.Watermark())/c.Every + 1) * c.Every
			c.enqueue(r.Key, e.at)
		}
	}
	c.flush()
	return i - from, nil
}

func (c *Counter) flush() {
	if c.out.Len() > 0 {
		c.out = c.h.Send(0, c.out).(*Batch[Row])
	}
}

// Advance fires due timers. It fires at most two in a call, so that tests see rows and barriers overtake the others.
func (c *Counter) Advance(wm int64, budget int) (bool, error) {
	room := c.h.Room(0)
	budget = min(budget, 2)
	for len(c.queue) > 0 && c.keys[c.queue[0]].at <= wm {
		if budget == 0 || c.out.Len() >= room {
			c.flush()
			return false, nil
		}
		budget--
		key := c.queue[0]
		c.queue = c.queue[1:]
		c.fire(key, c.touch(key))
	}
	c.flush()
	return true, nil
}

func (c *Counter) fire(key uint64, e *count) {
	c.out.Push(Row{key, e.n}, e.at)
	e.at, e.n = 0, 0
}

// Overtake lets rows arrive before all due timers have fired. Step then fires the timer of a row's own key first.
func (c *Counter) Overtake(wm int64) bool {
	c.overtakenTo = max(c.overtakenTo, wm)
	return true
}

// NextTimer returns the time of the earliest timer.
func (c *Counter) NextTimer() int64 {
	if len(c.queue) == 0 {
		return dataflow.MaxTime
	}
	return c.keys[c.queue[0]].at
}

// End has nothing left: the last watermark fired all timers.
func (c *Counter) End() (bool, error) { return true, nil }

// frozen holds the entries that were dirty at a freeze. Unlike real state, they are encoded at once.
type frozen struct {
	c    *Counter
	keys []uint64
	rows []encoded
}

type encoded struct{ key, value []byte }

// Freeze encodes the dirty rows.
func (c *Counter) Freeze() (spi.Frozen, error) {
	if c.frozen != nil {
		panic("fake: two freezes are open")
	}
	f := &frozen{c: c}
	for key, e := range c.keys {
		if !e.dirty {
			continue
		}
		e.dirty = false
		f.keys = append(f.keys, key)
		k := dataflow.AppendRowKey(nil, c.group(key), State, Hash(key), binary.BigEndian.AppendUint64(nil, key))
		v := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(e.n)), uint64(e.at))
		f.rows = append(f.rows, encoded{k, v})
	}
	if len(f.keys) == 0 {
		return nil, nil
	}
	slices.SortFunc(f.rows, func(a, b encoded) int { return slices.Compare(a.key, b.key) })
	c.frozen = f
	return f, nil
}

// Drops returns no dropped key ranges.
func (f *frozen) Drops() []spi.Span { return nil }

// Rows yields the rows.
func (f *frozen) Rows(yield func(key, value []byte) bool) error {
	for _, r := range f.rows {
		if !yield(r.key, r.value) {
			return nil
		}
	}
	return nil
}

// Done marks the entries as clean, or as dirty again if the write has failed.
func (f *frozen) Done(err error) {
	f.c.frozen = nil
	for _, key := range f.keys {
		e := f.c.keys[key]
		if err != nil {
			e.dirty = true
		} else if !e.dirty {
			e.clean = true
		}
	}
}

// Extra is empty.
func (c *Counter) Extra() []byte { return nil }

// Memory counts 64 bytes a key.
func (c *Counter) Memory() (total, dirty int64) {
	for _, e := range c.keys {
		if !e.clean {
			dirty += 64
		}
	}
	return int64(len(c.keys)) * 64, dirty
}

// Evict frees nothing: the counter must hold all keys.
func (c *Counter) Evict(n int64) int64 { return 0 }
