package kernel

import (
	"fmt"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// An ActorInput is one input port of an actor operator.
type ActorInput struct {
	Keys  *KeyFunc
	Call  ActorCall
	Rules RulesInput // if set, the rows are rules, and there are no Keys and no Call
}

// An ActorCall handles a row, which it must not keep.
type ActorCall func(actor unsafe.Pointer, r *Run, row unsafe.Pointer)

func (p *ActorInput) rows() RowType {
	if p.Rules != nil {
		return p.Rules.rows()
	}
	return p.Keys.rows
}

// blockRows is how many rows are looked up before user code runs on them: so few that
// their entries are still in the processor's cache then. See misses.block.
const blockRows = 256

func (x *actors) step(p *ActorInput, batch spi.Batch, from int) (int, error) {
	if p.Rules != nil {
		return p.Rules.step(&x.Core, batch, from)
	}
	in := viewOf(batch, p.Keys.rows)
	end := p.Keys.nextWildcard(in, from)
	if end > from || end == in.len() {
		return x.stepRows(p, in, from, end)
	}
	if consumed, err := x.expand(p, in, from); !consumed {
		return 0, err
	}
	return 1, nil
}

// stepRows takes the rows [from, end) as far as there is room, and returns how many it has consumed.
func (x *actors) stepRows(p *ActorInput, in rowView, from, end int) (int, error) {
	i := from
	for i < end {
		room := x.room() - x.out.len()
		if room <= 0 {
			break
		}
		n := min(end-i, x.miss.block(&x.table), max(16, 2*room))
		if x.spec.Bundle != nil {
			n = min(n, (room+1)/2) // a key's result is taken back, and told anew
		}
		if err := x.resolve(p, in, i, n); err != nil {
			return i - from, err
		}
		if wm := x.overdue(); wm > dataflow.MinTime {
			if n = x.fireFirst(n, wm); n == 0 {
				x.settle(0)
				break
			}
			x.timer.after = wm + 1
		}
		done := x.drive(p, in, i, n)
		if x.next == nil && !x.bundle(x.ids[:done], in.Times[i:i+done]) {
			done-- // a row stands for the bundle
		}
		i += done
		if x.next != nil {
			x.owed = true
			return i - from, x.err
		}
		x.timer.after = dataflow.MinTime
		x.settle(done)
		if x.err != nil {
			return i - from, x.err
		}
		if done < n {
			break
		}
	}
	x.flush()
	return i - from, x.err
}

// resolve sets x.ids to the entries of rows [i, i+n), loading what is not cached.
func (x *actors) resolve(p *ActorInput, in rowView, i, n int) error {
	if cap(x.ids) < n {
		x.ids = make([]uint32, max(n, blockRows))
	}
	x.ids = x.ids[:n]
	x.miss.reset()
	if x.find(p, in, i, x.ids); len(x.miss.keys) >= loadMisses {
		x.miss.worth = true
	} else if !x.miss.worth { // else they were counted when they were foreseen
		x.miss.count(n)
	}
	if n <= blockRows && in.hashed() {
		for _, b := range x.handles {
			if w, ok := b.impl.(interface{ warm(hashes []uint32) }); ok {
				w.warm(in.Hashes[i : i+n])
			}
		}
	}
	return x.fetch()
}

// find sets ids to the entries of the rows from i on. Those that have to be loaded are
// added to x.miss.
func (x *actors) find(p *ActorInput, in rowView, i int, ids []uint32) {
	t := &x.table
	for len(ids) > 0 {
		n := min(blockRows, len(ids))
		hashes := x.lookup.read(p.Keys, in, i, n)
		t.warm(hashes)
		for j, h := range hashes {
			k := x.lookup.at(j)
			id := t.find(h, k)
			if id == 0 {
				id = t.add(h, k)
				if !t.groups.known(h) {
					x.miss.add(t, h, x.miss.key(t, id))
					x.miss.ids = append(x.miss.ids, id)
				}
			}
			ids[j] = id
		}
		ids, i = ids[n:], i+n
	}
}

func (x *actors) foresee(p *ActorInput, next spi.Batch) {
	if p.Rules != nil {
		return
	}
	in := viewOf(next, p.Keys.rows)
	var ids [blockRows]uint32
	for i, end := 0, p.Keys.nextWildcard(in, 0); i < end; i += blockRows {
		x.find(p, in, i, ids[:min(blockRows, end-i)])
	}
}

// fetch loads what x.miss lists.
func (x *actors) fetch() error {
	if len(x.miss.keys) == 0 {
		return nil
	}
	popped := x.poppedBucket()
	return x.miss.load(x.host, func(j int, row []byte) error {
		if row == nil {
			return nil
		}
		return x.loadEntry(x.miss.ids[j], row, popped)
	})
}

// poppedBucket returns the last bucket whose timers have a reminder while their keys are not loaded, or noBucket.
func (x *actors) poppedBucket() int64 {
	if x.queue != nil && x.index.earliest() > x.index.floor {
		return x.index.floor
	}
	return noBucket
}

// loadEntry fills an absent entry from its row, and queues its timer.
func (x *actors) loadEntry(id uint32, row []byte, popped int64) error {
	t := &x.table
	p := t.at(id)
	if err := t.load(p, row); err != nil {
		return fmt.Errorf("stream: state of key %v: %w", t.keyValue(id), err)
	}
	if x.queue != nil {
		tm := t.timersOf(p)
		x.timer.enqueue(tm, id)
		if tm.at != noTimer && bucketOf(tm.at) <= popped {
			tm.push |= reminded
		}
	}
	return nil
}

// Foresees implements spi.Foreseer: it does where keys are often not in memory.
func (x *actors) Foresees() bool { return x.miss.worth && x.next == nil }

// Foresee implements spi.Foreseer.
func (x *actors) Foresee(p int, next []spi.Batch, bytes int64) (seen int, err error) {
	left := int(max(0, min(bytes, loadBytes)) / x.table.entryBytes())
	rows := 0
	x.miss.reset()
	for _, b := range next {
		n := b.Len()
		if left -= n; left < 0 {
			break
		}
		x.foresee(&x.spec.Inputs[p], b)
		rows += n
		seen++
	}
	x.miss.count(rows)
	return seen, x.fetch()
}

// drive runs user code on the rows that resolve looked up and returns how many.
func (x *actors) drive(p *ActorInput, in rowView, i, n int) int {
	limit := x.room()
	sides, changes := len(x.Sides.ports) > 0, len(in.Changes) > i
	defer func() { x.Sides.Change = dataflow.Insert }()
	times := in.Times[i : i+n]
	for j, id := range x.ids[:n] {
		if x.out.len() >= limit || sides {
			if limit = x.room(); x.out.len() >= limit {
				return j
			}
		}
		a := x.begin(id, times[j])
		if changes {
			x.Sides.Change = in.Change(i + j)
		}
		p.Call(a, &x.Run, in.at(i+j))
		if x.rest != nil && !x.goOn() {
			return j
		}
		x.finish()
		if x.asked >= askedMost {
			x.settleHandles()
		}
		if x.err != nil {
			return j + 1
		}
	}
	return n
}
