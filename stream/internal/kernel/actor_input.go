package kernel

import (
	"fmt"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// An ActorInput is one input port of an actor operator.
type ActorInput[K comparable, A, Out any] interface {
	newBatch(capacity int) spi.Batch
	step(x *actors[K, A, Out], in spi.Batch, from int) (int, error)
	foresee(x *actors[K, A, Out], next spi.Batch)
}

type actorInput[K comparable, A, Out, In any] struct {
	key  func(In) K
	call func(a A, r *Run[Out], e *In)
}

// NewActorInput returns an input port whose rows have the key that key returns
// and are handled by call, which must not keep e.
func NewActorInput[K comparable, A, Out, In any](key func(In) K, call func(a A, r *Run[Out], e *In)) ActorInput[K, A, Out] {
	return &actorInput[K, A, Out, In]{key, call}
}

func (*actorInput[K, A, Out, In]) newBatch(capacity int) spi.Batch { return NewRows[In](capacity) }

// blockRows is how many rows are looked up before user code runs on them: so few that
// their entries are still in the processor's cache then. See misses.block.
const blockRows = 256

func (p *actorInput[K, A, Out, In]) step(x *actors[K, A, Out], batch spi.Batch, from int) (int, error) {
	in := batch.(*Rows[In])
	i := from
	for i < len(in.Values) {
		room := x.room() - len(x.rows.Values)
		if room <= 0 {
			break
		}
		n := min(len(in.Values)-i, x.miss.block(&x.table.table), max(16, 2*room))
		if x.spec.Bundle != nil {
			n = min(n, (room+1)/2) // a key's result is taken back, and told anew
		}
		if err := p.resolve(x, in, i, n); err != nil {
			return i - from, err
		}
		if wm := x.overdue(); wm > dataflow.MinTime {
			if n = x.fireFirst(n, wm); n == 0 {
				x.settle(0)
				break
			}
			x.timer.after = wm + 1
		}
		done := p.drive(x, in, i, n)
		if x.next == nil && !x.bundle(x.ids[:done], in.Meta.Times[i:i+done]) {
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
func (p *actorInput[K, A, Out, In]) resolve(x *actors[K, A, Out], in *Rows[In], i, n int) error {
	if cap(x.ids) < n {
		x.ids = make([]uint32, max(n, blockRows))
	}
	x.ids = x.ids[:n]
	x.miss.reset()
	if p.find(x, in, i, x.ids); len(x.miss.keys) >= loadMisses {
		x.miss.worth = true
	} else if !x.miss.worth { // else they were counted when they were foreseen
		x.miss.count(n)
	}
	if n <= blockRows && len(in.Meta.Hashes) == len(in.Values) {
		for _, b := range x.handles {
			if w, ok := b.impl.(interface{ warm(hashes []uint32) }); ok {
				w.warm(in.Meta.Hashes[i : i+n])
			}
		}
	}
	return x.fetch()
}

// find sets ids to the entries of the rows from i on. Those that have to be loaded are
// added to x.miss.
func (p *actorInput[K, A, Out, In]) find(x *actors[K, A, Out], in *Rows[In], i int, ids []uint32) {
	t := &x.table
	hashes := in.Meta.Hashes
	if len(hashes) != len(in.Values) {
		hashes = nil
	}
	for j := range ids {
		if hashes != nil && j%blockRows == 0 {
			t.warm(hashes[i+j : i+min(j+blockRows, len(ids))])
		}
		k := p.key(in.Values[i+j])
		var h uint32
		if hashes != nil {
			h = hashes[i+j]
		} else {
			h = t.coder.hash(k)
		}
		id := t.find(h, &k)
		if id == 0 {
			id = t.add(h, &k)
			if !t.groups.known(h) {
				x.miss.add(&t.table, h, x.miss.key(&t.table, id))
				x.miss.ids = append(x.miss.ids, id)
			}
		}
		ids[j] = id
	}
}

func (p *actorInput[K, A, Out, In]) foresee(x *actors[K, A, Out], next spi.Batch) {
	in := next.(*Rows[In])
	var ids [blockRows]uint32
	for i := 0; i < len(in.Values); i += blockRows {
		p.find(x, in, i, ids[:min(blockRows, len(in.Values)-i)])
	}
}

// fetch loads what x.miss lists.
func (x *actors[K, A, Out]) fetch() error {
	t := &x.table
	popped := int64(noBucket) // a key that is loaded with a timer of such a bucket has a reminder
	if x.queue != nil && len(x.miss.keys) > 0 && x.index.earliest() > x.index.floor {
		popped = x.index.floor
	}
	return x.miss.load(x.host, func(j int, row []byte) error {
		if row == nil {
			return nil
		}
		id := x.miss.ids[j]
		p := t.at(id)
		if err := t.load(p, row); err != nil {
			return fmt.Errorf("stream: state of key %v: %w", t.key(id), err)
		}
		if x.queue != nil {
			tm := t.timersOf(p)
			x.timer.enqueue(tm, id)
			if tm.at != noTimer && bucketOf(tm.at) <= popped {
				tm.push |= reminded
			}
		}
		return nil
	})
}

// Foresees implements spi.Foreseer: it does where keys are often not in memory.
func (x *actors[K, A, Out]) Foresees() bool { return x.miss.worth && x.next == nil }

// Foresee implements spi.Foreseer.
func (x *actors[K, A, Out]) Foresee(p int, next []spi.Batch, bytes int64) (seen int, err error) {
	left := int(max(0, min(bytes, loadBytes)) / x.table.entryBytes())
	rows := 0
	x.miss.reset()
	for _, b := range next {
		n := b.Len()
		if left -= n; left < 0 {
			break
		}
		x.spec.Inputs[p].foresee(x, b)
		rows += n
		seen++
	}
	x.miss.count(rows)
	return seen, x.fetch()
}

// drive runs user code on the rows that resolve looked up and returns how many.
func (p *actorInput[K, A, Out, In]) drive(x *actors[K, A, Out], in *Rows[In], i, n int) int {
	limit := x.room()
	sides, changes := len(x.Sides.ports) > 0, len(in.Meta.Changes) > i
	defer func() { x.Sides.Change = dataflow.Insert }()
	times := in.Meta.Times[i : i+n]
	values := in.Values[i : i+n]
	for j, id := range x.ids[:n] {
		if len(x.rows.Values) >= limit || sides {
			if limit = x.room(); len(x.rows.Values) >= limit {
				return j
			}
		}
		a := x.begin(id, times[j])
		if changes {
			x.Sides.Change = in.Meta.Change(i + j)
		}
		p.call(a, &x.Run, &values[j])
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
