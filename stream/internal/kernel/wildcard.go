package kernel

import (
	"fmt"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file has the wildcards of a keyed edge: rows that stand for one row of each key with state. The router sends a
// copy for each key group, in its place among the other rows. A copy has a hash of its group, so it stays in order with
// that group's rows also during a live rescale. The actor operator lists the group's keys, and takes the rows that it
// makes of them like any input. So it can spill and evict meanwhile, and no barrier passes until the copy is consumed.

// A wildcard says which rows are wildcards, and appends the row for a key to a batch.
type wildcard struct {
	is     func(row unsafe.Pointer) bool
	expand func(to spi.Batch, key unsafe.Pointer, at int64)
}

// WithWildcard returns a copy of a key function whose edge has wildcards.
func WithWildcard[K comparable, T any](f *KeyFunc, is func(*T) bool, rowOf func(K) T) *KeyFunc {
	with := *f
	with.wildcard = &wildcard{
		is: func(row unsafe.Pointer) bool { return is((*T)(row)) },
		expand: func(to spi.Batch, key unsafe.Pointer, at int64) {
			rows := to.(*Rows[T])
			rows.Values, rows.Meta.Times = append(rows.Values, rowOf(*(*K)(key))), append(rows.Meta.Times, at)
		},
	}
	return &with
}

func (f *KeyFunc) isWildcard(in rowView, i int) bool {
	return f.wildcard != nil && f.wildcard.is(in.at(i))
}

// nextWildcard returns the index of the first wildcard from a row on, or the number of rows.
func (f *KeyFunc) nextWildcard(in rowView, from int) int {
	for i := from; f.wildcard != nil && i < in.len(); i++ {
		if f.isWildcard(in, i) {
			return i
		}
	}
	return in.len()
}

// routeWithWildcards is Route for an edge that has wildcards.
func (r *hashRouter) routeWithWildcards(batch spi.Batch, from int, owner []int32, room []int, out []spi.Batch) int {
	in, at, room := viewOf(batch, r.keys.rows), from, slices.Clone(room)
	for ; at < in.len(); at++ {
		n := r.routeRows(batch, at, owner, room, out)
		for _, to := range r.to[at-r.first:][:n] {
			room[to]--
		}
		at += n
		if at == in.len() || !r.keys.isWildcard(in, at) || !r.copyWildcard(batch, at, owner, room, out) {
			break
		}
		r.in = nil // the rows after it are resolved again
	}
	return at - from
}

// copyWildcard sends the copies of row i as far as there is room, and reports whether the last one is sent.
func (r *hashRouter) copyWildcard(batch spi.Batch, i int, owner []int32, room []int, out []spi.Batch) bool {
	for ; r.copies < len(owner); r.copies++ {
		to := owner[r.copies]
		if room[to] <= 0 {
			return false
		}
		room[to]--
		had, largest := hashesOf(out[to].Head()), (uint64(r.copies+1)<<32-1)/uint64(len(owner))
		out[to].Append(batch, i, i+1)
		out[to].Head().Hashes = append(had, uint32(largest))
	}
	r.copies = 0
	return true
}

// An expansion is the progress of one wildcard. It takes the keys in memory first, and then the stored ones, so it
// misses no key that is spilled meanwhile. A key that is in both places gets its row twice.
type expansion struct {
	cached [][]byte           // the encoded keys that are left
	groups dataflow.KeyGroups // that are left to scan
	from   []byte             // the next row key in the first of them; nil at its start
	rows   spi.Batch
	done   int // of rows
}

// expand works on the wildcard that is row i, and reports whether it is consumed.
func (x *actors) expand(p *ActorInput, in rowView, i int) (consumed bool, err error) {
	if x.expansion == nil {
		x.expansion = x.newExpansion(p, in, i)
	}
	e := x.expansion
	for sent := x.sent; x.sent == sent; { // the host calls again only after output, or when there is room again
		if e.done == e.rows.Len() {
			if err := x.nextKeys(p, in.Times[i]); err != nil {
				return false, err
			}
		}
		if e.rows.Len() == 0 {
			x.expansion = nil
			return true, nil
		}
		n, err := x.stepRows(p, viewOf(e.rows, p.Keys.rows), e.done, e.rows.Len())
		e.done += n
		if err != nil || e.done < e.rows.Len() {
			return false, err
		}
	}
	return false, nil
}

func (x *actors) newExpansion(p *ActorInput, in rowView, i int) *expansion {
	t := &x.table
	owned, groups := x.host.Groups()
	if in.hashed() { // otherwise no router has copied it
		group := dataflow.GroupOf(in.Hashes[i], groups)
		owned = dataflow.KeyGroups{From: group, To: group + 1}
	}
	e := &expansion{groups: owned, rows: p.Keys.rows.New(outputRows)}
	for id := uint32(1); id <= t.n; id++ {
		h := t.head(id)
		if h.flags&(flagUsed|flagAbsent) == flagUsed && owned.Contains(dataflow.GroupOf(h.hash, groups)) {
			e.cached = append(e.cached, t.appendKey(nil, t.at(id)))
		}
	}
	return e
}

// nextKeys fills the expansion with the rows of its next keys. It leaves none after the last key.
func (x *actors) nextKeys(p *ActorInput, at int64) error {
	e, t := x.expansion, &x.table
	e.rows.Reset()
	e.done = 0
	key := t.lay.key.new()
	add := func(encoded []byte) error {
		if !decodeKey(slices.Clone(encoded), key, t.lay.key.steps) {
			return fmt.Errorf("stream: the state has the key %x, which is not a %v", encoded, t.lay.key.typ)
		}
		p.Keys.wildcard.expand(e.rows, key, at)
		return nil
	}
	for ; len(e.cached) > 0; e.cached = e.cached[1:] {
		if err := add(e.cached[0]); err != nil || e.rows.Len() == outputRows {
			e.cached = e.cached[1:]
			return err
		}
	}
	for ; e.groups.Len() > 0; e.groups.From, e.from = e.groups.From+1, nil {
		if e.from == nil {
			e.from = dataflow.AppendRowPrefix(nil, e.groups.From, t.id)
		}
		for stored := range x.host.Scan(e.from, dataflow.AppendRowPrefix(nil, e.groups.From, t.id+1)) {
			if e.rows.Len() == outputRows {
				e.from = slices.Clone(stored)
				return nil
			}
			k, _ := dataflow.ParseRowKey(stored, false) // add reports a damaged one
			if err := add(k.Key); err != nil {
				return err
			}
		}
		if err := x.host.ScanErr(); err != nil {
			return err
		}
	}
	return nil
}
