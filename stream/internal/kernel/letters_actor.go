package kernel

import (
	"math"

	"github.com/weirstream/weir/stream/spi"
)

// A transaction makes the user calls of an actor operator atomic: a call that panics leaves no state, timer or
// output behind.
//
// State is saved in its stored encoding, before the call can reach it. That covers what the call changes in place
// behind pointers, maps and slices, and it restores what an eviction and a load would. The actor's struct and
// event-time timers are saved before each call, and an entry of a handle when the call first uses it. Changes to
// processing-time timers, which a call cannot read, are deferred until it has returned.
type transaction struct {
	core     *Core
	portions *portions
	letters  *Letters
	main     *Port

	open    bool // a call runs
	saved   []savedEntry
	seen    map[entryRef]struct{}
	encoded []byte
	timers  []timer
	marks   []int // length of each output before the call
	later   []func()
}

// An entryRef names an entry. Its id is stable during a call.
type entryRef struct {
	table *table
	id    uint32
}

type savedEntry struct {
	entryRef
	absent   bool
	expiry   int64
	from, to int // of its state in transaction.encoded
}

// run makes a user call. checkKey calls the key function, which the operator has so far only called with its
// panics ignored. f describes the call, in case it fails.
func (t *transaction) run(f Failure, checkKey, call func()) {
	c := t.core
	f.Time, f.Change = c.Now, c.Sides.Change
	created := c.created
	t.begin()
	keyed, portioned := false, false
	f.Err = try(func() error {
		checkKey()
		keyed = true
		call()
		portioned = t.runRest()
		return nil
	})
	t.open, c.created = false, false
	t.portions.rest, t.portions.wait = nil, nil
	switch {
	case c.err != nil: // the store has failed, and the attempt fails with it
	case f.Err == nil:
		t.commit(portioned)
	default:
		t.rollBack(created)
		if keyed {
			f.Key = c.tab.keyValue(c.id)
		}
		t.letters.add(c.host, f)
	}
}

func (t *transaction) begin() {
	c := t.core
	if t.seen == nil || len(t.saved) > blockRows { // clearing a map that has grown takes long
		t.seen, t.saved, t.encoded = map[entryRef]struct{}{}, nil, nil
	}
	clear(t.seen)
	clear(t.later)
	t.open, t.saved, t.encoded, t.later, t.marks = true, t.saved[:0], t.encoded[:0], t.later[:0], t.marks[:0]
	t.save(entryRef{c.tab, c.id})
	if c.queue != nil {
		t.timers = c.tab.appendAll(t.timers[:0], c.entry)
	}
	for p := range 1 + len(c.Sides.ports) {
		t.marks = append(t.marks, t.output(p).Len())
	}
}

// output returns the rows collected for the main output, or for side output p-1.
func (t *transaction) output(p int) spi.Batch {
	if p == 0 {
		return t.main.rows
	}
	return t.core.Sides.ports[p-1].rows
}

// runRest runs what the call has left to InPortions, without suspending it, and reports whether there was any.
func (t *transaction) runRest() bool {
	p := t.portions
	if len(p.rest) == 0 {
		return false
	}
	p.wait, p.most = func(struct{}) bool { return true }, math.MaxInt // so nested portions run at once, too
	for _, f := range p.rest {
		f()
	}
	return true
}

// commit applies the deferred changes. The output of a call with portions still leaves in portions.
func (t *transaction) commit(portioned bool) {
	for _, f := range t.later {
		f()
	}
	if !portioned {
		return
	}
	for p, mark := range t.marks {
		out := t.output(p)
		held := out.New(out.Len() - mark)
		held.Append(out, mark, out.Len())
		out.Truncate(mark)
		t.portions.rest = append(t.portions.rest, func() {
			for i := range held.Len() {
				t.core.Sides.wait()
				t.output(p).Append(held, i, i+1)
			}
		})
	}
}

// rollBack undoes the call. created says that its key did not exist before it.
func (t *transaction) rollBack(created bool) {
	c := t.core
	for p, mark := range t.marks {
		t.output(p).Truncate(mark)
	}
	for _, s := range t.saved {
		if err := s.restore(t.encoded[s.from:s.to]); err != nil {
			c.fail(err)
		}
	}
	if c.queue != nil {
		c.tab.putTimers(c.entry, t.timers)
	}
	c.cleared = created
}

// save records an entry as it is now.
func (t *transaction) save(e entryRef) {
	p := e.table.at(e.id)
	s := savedEntry{entryRef: e, absent: (*head)(p).flags&flagAbsent != 0, from: len(t.encoded)}
	if e.table.lay.expiry {
		s.expiry = e.table.timersOf(p).at
	}
	if !s.absent {
		encoded, err := e.table.lay.codec.Append(t.encoded, e.table.stateOf(p))
		if err != nil {
			t.core.fail(err)
			return
		}
		t.encoded = encoded
	}
	s.to = len(t.encoded)
	t.saved = append(t.saved, s)
}

func (s savedEntry) restore(encoded []byte) error {
	tab := s.table
	p := tab.at(s.id)
	if s.absent && (*head)(p).flags&flagAbsent != 0 {
		return nil
	}
	tab.touch(p, s.id)
	if s.absent {
		tab.kill(p, s.id)
		return nil
	}
	tab.revive((*head)(p))
	if tab.lay.expiry {
		tab.timersOf(p).at = s.expiry
	}
	state := tab.stateOf(p)
	tab.lay.zero(state)
	if err := tab.lay.codec.Decode(encoded, state, &tab.strs); err != nil {
		return err
	}
	if tab.lay.reset != nil {
		tab.lay.reset(state)
	}
	return nil
}

// use is called before a call reads or writes an entry of a handle.
func (t *transaction) use(x *cells, id uint32) {
	e := entryRef{&x.table, id}
	if _, seen := t.seen[e]; seen || !t.open {
		return
	}
	t.seen[e] = struct{}{}
	// The call may change a value in place without storing it, while a checkpoint reads it in the background.
	if p := x.at(id); !x.lay.steady && x.frozen != nil && (*head)(p).gen == x.frozen.gen {
		x.touch(p, id)
	}
	t.save(e)
}

// beforeWrite is use for the entry of x.key, which it loads if that is stored. With create, it adds an absent
// entry if there is none.
func (t *transaction) beforeWrite(x *cells, create bool) {
	id, err := x.lookup()
	if err != nil {
		t.core.fail(err)
		return
	}
	if id == 0 && create {
		id = x.put(x.indexHash(x.hash()), x.hash())
	}
	if id != 0 {
		t.use(x, id)
	}
}

// deferredTimers stands for the processing-time timers of an operator with transactions.
type deferredTimers struct {
	handleImpl
	editor timerEditor
	t      *transaction
}

func (d deferredTimers) setTimer(name string, at int64) {
	d.t.later = append(d.t.later, func() { d.editor.setTimer(name, at) })
}

func (d deferredTimers) clearTimer(name string) {
	d.t.later = append(d.t.later, func() { d.editor.clearTimer(name) })
}

func (d deferredTimers) clear() { d.t.later = append(d.t.later, d.handleImpl.clear) }
