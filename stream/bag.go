package stream

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"iter"
	"math"
	"slices"
)

// The counters of operators that take retractions.
const (
	matchedByKey = "retractions_matched_by_key_total" // differed from the row that they removed
	unmatched    = "unmatched_retractions_total"      // found no row
	matchedLater = "early_retractions_total"          // found no row, but it arrived afterwards
)

// A bag keeps the rows of a key that are inserted and retracted, one entry for all that are equal, on
// disk where memory is short.
//
// A retraction removes an equal row if there is one. Otherwise it removes the row that has its key:
// see candidates. If the input is not ordered, the retraction may instead have overtaken its own row.
// The match is then provisional: the removed row is set aside, and returns if the retracted one arrives.
//
// Invariant: if every retraction equals some insertion, the final content does not depend on the order
// of the changes, and nothing remains set aside.
type bag[T any] struct {
	rows  *MapState[content, member[T]]
	aside *MapState[content, setAside[T]] // by the content of the retraction that removed them
	input func() changelog
	keyed bool // the actor's key is the unique key of the rows
}

// A content stands for all that a row says.
type content [16]byte

type member[T any] struct {
	N   int64 // how often the row is there; below zero: how many retractions wait for it
	Row T
	At  int64 // event time at which it came last, or a number in the order of coming; see searched
}

// searched is the At of a waiting retraction that found no row by its key either. Older versions
// compared only contents and stored 0.
const searched = math.MinInt64

type setAside[T any] struct{ Rows []member[T] }

// An entry is a member with the content under which it is stored.
type entry[T any] struct {
	id content
	member[T]
}

// An effect is what a change did to a bag.
type effect[T any] struct {
	row       T       // that was added or removed, which may differ from that of the change
	id        content // under which that row is, or was, stored
	n         int64   // 1, -1, or 0 if nothing changed
	unmatched bool    // a retraction found no row
}

func newBag[T any](name string, input func() changelog) *bag[T] {
	return &bag[T]{rows: NewMap[content, member[T]](name), aside: NewMap[content, setAside[T]](name + " set aside"), input: input}
}

// contentOf returns what row says, and whether other versions of the job may have said it otherwise.
func (b *bag[T]) contentOf(ctx Scope, row T) (c content, old bool) {
	var buf [256]byte
	stored := b.rows.h.Encode(ctx.core(), buf[:0], &member[T]{Row: row})
	sum := sha256.Sum256(stored)
	return content(sum[:]), len(stored) > 0 && stored[0] > 0
}

// byKey reports whether a retraction may remove a row that differs from it.
func (b *bag[T]) byKey() bool { return b.keyed || b.input().complete || b.input().key != nil }

// apply inserts or retracts the row of a change. at orders the rows of the bag by age.
func (b *bag[T]) apply(ctx Scope, c Change[T], at int64) effect[T] {
	if c.Gone() {
		return b.retract(ctx, c.Row)
	}
	return b.insert(ctx, c.Row, at)
}

func (b *bag[T]) insert(ctx Scope, row T, at int64) effect[T] {
	id, _ := b.contentOf(ctx, row)
	for !b.input().ordered {
		removed, ok := b.takeAside(ctx, id)
		if !ok {
			break
		}
		row, at = removed.Row, removed.At
		id, _ = b.contentOf(ctx, row)
	}
	m, _ := b.rows.Get(ctx, id)
	if m.N < 0 && m.At != searched && b.input().ordered {
		b.repair(ctx, searched)
		m, _ = b.rows.Get(ctx, id)
	}
	if m.N >= 0 {
		m.At = at
	} else if m.At == searched {
		ctx.core().Count(matchedLater, 1)
	}
	m.Row = row
	b.adjust(ctx, entry[T]{id, m}, 1)
	return effect[T]{row: row, id: id, n: 1}
}

func (b *bag[T]) retract(ctx Scope, row T) effect[T] {
	id, old := b.contentOf(ctx, row)
	if m, _ := b.rows.Get(ctx, id); m.N > 0 {
		b.adjust(ctx, entry[T]{id, m}, -1)
		return effect[T]{row: row, id: id, n: -1}
	}
	in := b.input()
	if in.ordered {
		b.repair(ctx, searched)
	}
	var present []entry[T]
	if old || b.byKey() {
		present = b.present(ctx)
	}
	found, sure := b.candidates(present, row)
	for i := 0; old && i < len(found); i++ { // stored by a version that had other fields
		if now, _ := b.contentOf(ctx, found[i].Row); now == id {
			b.adjust(ctx, found[i], -1)
			return effect[T]{row: row, id: found[i].id, n: -1}
		}
	}
	if b.byKey() && (len(found) == 1 || len(found) > 1 && sure) {
		oldest := slices.MinFunc(found, older)
		ctx.core().Count(matchedByKey, 1)
		b.cancel(ctx, oldest, id)
		return effect[T]{row: oldest.Row, id: oldest.id, n: -1}
	}
	ctx.core().Count(unmatched, 1)
	if in.ordered && b.byKey() && len(found) == 0 && (sure || len(present) == 0) {
		return effect[T]{row: row, unmatched: true} // its row was never here, and cannot follow
	}
	m, _ := b.rows.Get(ctx, id)
	b.adjust(ctx, entry[T]{id, member[T]{N: m.N, Row: row, At: searched}}, -1)
	return effect[T]{row: row, id: id, n: -1, unmatched: true}
}

// candidates returns those of rows that a retraction may refer to. If sure is set, they all have its
// unique key and no other row has. Otherwise only a single candidate identifies the row.
func (b *bag[T]) candidates(rows []entry[T], retracted T) (found []entry[T], sure bool) {
	in := b.input()
	key := rowKeyOf[Change[T]](in)
	if key == nil {
		return rows, b.keyed
	}
	want := key(nil, Change[T]{Row: retracted})
	var has []byte
	for _, e := range rows {
		if has = key(has[:0], Change[T]{Row: e.Row}); bytes.Equal(has, want) {
			found = append(found, e)
		}
	}
	if len(found) == 0 && in.mapped && b.keyed {
		return rows, true
	}
	return found, b.keyed || !in.mapped
}

// repair matches the retractions that an older version left waiting, because they differed from their
// rows. It does not remove a row whose At is newest. It reports whether any retraction still waits.
func (b *bag[T]) repair(ctx Scope, newest int64) (waiting bool) {
	var old []entry[T]
	for id, m := range b.all(ctx) {
		switch {
		case m.N > 0:
		case m.At == searched || !b.byKey():
			waiting = true
		default:
			old = append(old, entry[T]{id, m})
		}
	}
	if len(old) == 0 {
		return waiting
	}
	slices.SortFunc(old, older)
	rows := slices.DeleteFunc(b.present(ctx), func(e entry[T]) bool { return e.At == newest })
	slices.SortFunc(rows, older)
	for _, r := range old {
		for ; r.N < 0; r.N++ {
			found, sure := b.candidates(rows, r.Row)
			if len(found) == 0 || len(found) > 1 && !sure && (b.input().key == nil || found[0].At == found[1].At) {
				break
			}
			b.cancel(ctx, found[0], r.id)
			i := slices.IndexFunc(rows, func(e entry[T]) bool { return e.id == found[0].id })
			if rows[i].N--; rows[i].N == 0 {
				rows = slices.Delete(rows, i, i+1)
			}
		}
		switch {
		case b.keyed && b.input().ordered:
			r.N = 0
		case b.keyed:
			r.At = searched
		}
		b.adjust(ctx, r, 0)
		waiting = waiting || r.N < 0
	}
	return waiting
}

// cancel removes a row for a retraction of other content.
func (b *bag[T]) cancel(ctx Scope, e entry[T], retracted content) {
	b.adjust(ctx, e, -1)
	if !b.input().ordered {
		s, _ := b.aside.Get(ctx, retracted)
		b.aside.Put(ctx, retracted, setAside[T]{append(slices.Clip(s.Rows), member[T]{N: 1, Row: e.Row, At: e.At})})
	}
}

// takeAside returns a row that a retraction of that content has removed provisionally.
func (b *bag[T]) takeAside(ctx Scope, retracted content) (m member[T], ok bool) {
	s, ok := b.aside.Get(ctx, retracted)
	switch {
	case !ok:
		return m, false
	case len(s.Rows) == 1:
		b.aside.Delete(ctx, retracted)
	default:
		b.aside.Put(ctx, retracted, setAside[T]{s.Rows[1:]})
	}
	return s.Rows[0], true
}

// adjust stores an entry with n added to its count.
func (b *bag[T]) adjust(ctx Scope, e entry[T], n int64) {
	if e.N += n; e.N == 0 {
		b.rows.Delete(ctx, e.id)
		return
	}
	b.rows.Put(ctx, e.id, e.member)
}

func older[T any](a, b entry[T]) int {
	return cmp.Or(cmp.Compare(a.At, b.At), bytes.Compare(a.id[:], b.id[:]))
}

// all yields the rows, and the retractions that wait.
func (b *bag[T]) all(ctx Scope) iter.Seq2[content, member[T]] { return b.rows.All(ctx) }

// present returns the rows.
func (b *bag[T]) present(ctx Scope) (rows []entry[T]) {
	for id, m := range b.all(ctx) {
		if m.N > 0 {
			rows = append(rows, entry[T]{id, m})
		}
	}
	return rows
}

// empty reports whether the bag holds nothing that a later change could need.
func (b *bag[T]) empty(ctx Scope) bool {
	for range b.all(ctx) {
		return false
	}
	if !b.input().ordered {
		for range b.aside.All(ctx) {
			return false
		}
	}
	return true
}
