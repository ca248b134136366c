package kernel

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// When a job gets another plan, a keyed operator may move to a subtask that has some of its key
// groups. The store is then a whole checkpoint, on which a new runner could be opened. So one
// that moves becomes what Open would make of it, but for its tables: they keep their entries,
// with what rows have done to them meanwhile.
//
// Entries of groups that went are clean, and no row asks for them. Whatever walks a table or fires
// timers passes them over until they are shed. A runner does not move again before, for their
// groups might come back.

// shedSlice is how many entries a call of Shed looks at: some 300 µs.
const shedSlice = 2048

// A shedding is how far a table has freed the entries of groups that went.
type shedding struct {
	on     bool
	buried bool   // none of them is in a list of cleared
	at     uint32 // entries up to it were looked at
}

// shed goes on with that as far as budget goes. It waits while the table is frozen: the writer
// reads entries that are over.
func (t *table) shed(budget *int) (done bool) {
	s := &t.shedding
	if !s.on || t.frozen != nil {
		return !s.on
	}
	if !s.buried {
		t.bury(*budget)
		s.buried = len(t.dead)+len(t.graves) == 0
	}
	for ; s.buried && s.at < t.n && *budget > 0; *budget-- {
		s.at++
		if h := t.head(s.at); h.flags&flagUsed != 0 && !t.groups.owns(h.hash) {
			t.remove(s.at)
		}
	}
	s.on = !s.buried || s.at < t.n
	return !s.on
}

// shed is a call of Shed for tables.
func shed(tables []*table) (done bool) {
	budget := shedSlice
	return !slices.ContainsFunc(tables, func(t *table) bool { return !t.shed(&budget) })
}

func sheds(t *table) bool { return t.shedding.on }

// regroup makes it a table of other groups. empty tells whether the store has nothing of one that is new.
func (t *table) regroup(owned dataflow.KeyGroups, empty func(group int) bool) {
	had := t.groups.owned()
	t.groups.from, t.groups.complete = owned.From, regrouped(t.groups.complete, had.From, owned, empty)
	t.shedding, t.recall = shedding{on: had.Intersect(owned) != had}, recall{seen: t.loaded}
	if t.lay.linked && t.shedding.on {
		t.whole.init()
	}
}

// regrouped returns for each owned group what was has of it, which begins at group from, or else fresh.
func regrouped[T any](was []T, from int, owned dataflow.KeyGroups, fresh func(group int) T) []T {
	now := make([]T, owned.Len())
	for i := range now {
		if k := owned.From + i - from; k >= 0 && k < len(was) {
			now[i] = was[k]
		} else {
			now[i] = fresh(owned.From + i)
		}
	}
	return now
}

// always returns a function of groups that has one answer.
func always[T any](v T) func(int) T { return func(int) T { return v } }

// Movable implements spi.Mover.
func (x *actors) Movable() bool { return x.seeds == nil && !slices.ContainsFunc(x.tables(), sheds) }

// Move implements spi.Mover.
func (x *actors) Move(h spi.Host) { x.host, x.moving = h, true }

// Regroup implements spi.Mover.
func (x *actors) Regroup() error {
	owned, _ := x.host.Groups()
	for _, t := range x.tables() {
		t.regroup(owned, func(g int) bool { return x.host.Empty(t.id, g) })
	}
	for _, b := range x.handles {
		if c, ok := b.impl.(celled); ok {
			c.all().sweep = nil
		}
	}
	if x.moving = false; x.queue == nil {
		return nil
	}
	return x.index.regroup(x.host)
}

// Shed implements spi.Mover.
func (x *actors) Shed() (done bool) { return shed(x.tables()) }

// celled is a handleImpl that has rows.
type celled interface{ all() *cells }

func (x *cells) all() *cells { return x }

// tables returns that of the actors, and those of their handles.
func (x *actors) tables() []*table {
	all := []*table{&x.table}
	for _, b := range x.handles {
		if c, ok := b.impl.(celled); ok {
			all = append(all, &c.all().table)
		}
	}
	return all
}

// Movable implements spi.Mover.
func (x *windows) Movable() bool { return !slices.ContainsFunc(x.tables(), sheds) }

// Move implements spi.Mover.
func (x *windows) Move(h spi.Host) { x.host = h }

// Regroup implements spi.Mover. A pane that is half fired goes on behind the entries that are gone: the
// store has none of them, nor what was emitted out of it. Where entries stay, their marks tell.
func (x *windows) Regroup() error {
	had := x.owned
	x.owned, _ = x.host.Groups()
	x.firing, x.telling = nil, false
	for _, p := range x.panes {
		p.regroup(x.owned, always(true))
		p.stored = regrouped(p.stored, had.From, x.owned, always(false))
		p.cursor, p.page, p.from = p.gone, 0, nil
		p.used, p.order, p.grown = false, nil, false
	}
	return x.findNew(had)
}

// Shed implements spi.Mover.
func (x *windows) Shed() (done bool) { return shed(x.tables()) }

func (x *windows) tables() (all []*table) {
	for _, p := range x.panes {
		all = append(all, &p.table)
	}
	return all
}

// restart removes the entries of a pane that are gone, so that it can take others again.
func (p *pane) restart() {
	for id := uint32(1); id <= p.gone; id++ {
		if p.head(id).flags&flagUsed != 0 {
			p.remove(id)
		}
	}
	p.cursor, p.over, p.gone = 0, 0, 0
}

// Movable implements spi.Mover. Slices that were spread would be again.
func (x *sliding) Movable() bool {
	return (!x.direct || len(x.slices.panes) == 0) && x.whole.Movable() && x.slices.Movable()
}

// Move implements spi.Mover.
func (x *sliding) Move(h spi.Host) {
	x.host = h
	x.whole.Move(h)
	x.slices.Move(sliceHost{h})
}

// Regroup implements spi.Mover.
func (x *sliding) Regroup() error {
	x.due, x.passage = due{}, passage{}
	if err := errors.Join(x.whole.Regroup(), x.slices.Regroup()); err != nil {
		return err
	}
	return x.goOn()
}

// Shed implements spi.Mover.
func (x *sliding) Shed() (done bool) {
	return shed(slices.Concat(x.whole.tables(), x.slices.tables()))
}
