package kernel

import (
	"fmt"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A hashRouter sends each row to the owner of its key's group. Hashes are taken
// once per row, also when a batch takes several calls.
type hashRouter struct {
	keys  *KeyFunc
	block keyBlock

	// hashes[i] and to[i] are the hash and the receiver of row first+i of in, as of
	// the last Route, which stopped at row next.
	in     *spi.Head
	first  int
	next   int
	hashes []uint32
	to     []int32
	dests  []dest

	copies int // that were sent of the wildcard that is the next row
}

// A dest is what one receiver gets of one Route.
type dest struct {
	room   int // left
	n      int // rows it gets
	values array
	times  []int64
	hashes []uint32
}

// NewHashRouter returns the router of a keyed edge.
func NewHashRouter(keys *KeyFunc) spi.Router {
	return &hashRouter{keys: keys}
}

// NewBatch implements spi.Router.
func (r *hashRouter) NewBatch(capacity int) spi.Batch { return r.keys.rows.New(capacity) }

// Key implements spi.Keyer.
func (r *hashRouter) Key(b spi.Batch, i int) string {
	return r.keys.text(viewOf(b, r.keys.rows).from(i))
}

// Route implements spi.Router.
func (r *hashRouter) Route(batch spi.Batch, from int, owner []int32, room []int, out []spi.Batch) int {
	if r.keys.wildcard != nil {
		return r.routeWithWildcards(batch, from, owner, room, out)
	}
	return r.routeRows(batch, from, owner, room, out)
}

// routeRows is Route up to the next wildcard.
func (r *hashRouter) routeRows(batch spi.Batch, from int, owner []int32, room []int, out []spi.Batch) int {
	in := viewOf(batch, r.keys.rows)
	r.resolve(in, from, owner)
	hashes, to := r.hashes[from-r.first:], r.to[from-r.first:]
	dests := slices.Grow(r.dests[:0], len(out))[:len(out)]
	for i := range dests {
		dests[i] = dest{room: room[i]}
	}
	n := 0
	for i, t := range to {
		d := &dests[t]
		if d.n >= d.room || r.keys.isWildcard(in, from+i) {
			break
		}
		d.n++
		n++
	}
	hashes, to = hashes[:n], to[:n]
	switch {
	case n == 0:
	case dests[to[0]].n == n:
		o := out[to[0]]
		had := hashesOf(o.Head())
		o.Append(batch, from, from+n)
		o.Head().Hashes = append(had, hashes...)
	default:
		for i := range dests {
			if dests[i].n > 0 {
				dests[i].open(out[i], r.keys.rows)
			}
		}
		r.keys.scatter(dests, in.at(from), in.Times[from:from+n], hashes, to)
	}
	if len(in.Changes) > from {
		r.changes(in, from, n, out)
	}
	clear(dests)
	r.dests, r.in, r.next = dests, in.Head, from+n
	return n
}

// changes gives the n rows of a Route, which are the last of each receiver, their kinds
// of change.
func (r *hashRouter) changes(in rowView, from, n int, out []spi.Batch) {
	to := r.to[from-r.first:][:n]
	at := make([]int, len(out))
	for i := range out {
		at[i] = out[i].Len()
	}
	for _, t := range to {
		at[t]--
	}
	for i, t := range to {
		out[t].Head().SetChange(at[t], in.Change(from+i))
		at[t]++
	}
}

// open makes room for d.n rows at the end of o and leaves d.n at 0.
func (d *dest) open(o spi.Batch, t RowType) {
	hashes := hashesOf(o.Head())
	at := o.(growable).Grow(d.n)
	rows := viewOf(o, t)
	rows.Hashes = slices.Grow(hashes, d.n)[:at+d.n]
	d.values, d.times, d.hashes = rows.from(at), rows.Times[at:], rows.Hashes[at:]
	d.n = 0
}

// hashesOf returns a hash for each row. They are zero for the rows of a sender that did not hash.
func hashesOf(h *spi.Head) []uint32 {
	if len(h.Hashes) == len(h.Times) {
		return h.Hashes
	}
	return append(h.Hashes[:0], make([]uint32, len(h.Times))...)
}

// resolve makes hashes and receivers of rows [from, Len) of in, unless the last
// Route, which stopped there, left them.
func (r *hashRouter) resolve(in rowView, from int, owner []int32) {
	if len(r.to) > 0 && r.in == in.Head && r.next == from && r.first+len(r.to) == in.len() {
		return
	}
	n := in.len() - from
	r.first = from
	r.hashes = slices.Grow(r.hashes[:0], n)[:n]
	r.to = slices.Grow(r.to[:0], n)[:n]
	for i := 0; i < n; i += blockRows {
		r.block.hash(r.keys, in.from(from+i), r.hashes[i:min(i+blockRows, n)])
	}
	groups := len(owner)
	for i, h := range r.hashes {
		r.to[i] = owner[dataflow.GroupOf(h, groups)]
	}
}

// A rebalance deals rows evenly, in runs; full receivers are passed over.
type rebalance struct {
	rows  RowType
	turn  int   // whose turn it is
	given []int // scratch: rows given per receiver in this Route
}

// NewRebalance returns the router of an edge that any receiver may serve.
func NewRebalance(rows RowType) spi.Router { return &rebalance{rows: rows} }

// NewBatch implements spi.Router.
func (r *rebalance) NewBatch(capacity int) spi.Batch { return r.rows.New(capacity) }

// Route implements spi.Router.
func (r *rebalance) Route(batch spi.Batch, from int, _ []int32, room []int, out []spi.Batch) int {
	n := batch.Len() - from
	run := (n + len(out) - 1) / len(out)
	r.given = append(r.given[:0], make([]int, len(out))...)
	done := 0
	for full := 0; done < n && full < len(out); {
		i := r.turn % len(out)
		r.turn = i + 1
		k := min(run, n-done, room[i]-r.given[i])
		if k <= 0 {
			full++
			continue
		}
		full = 0
		out[i].Append(batch, from+done, from+done+k)
		r.given[i] += k
		done += k
	}
	return done
}

// A partitioner gives each row to the receiver that the job says.
type partitioner struct {
	rows RowType
	to   func(row unsafe.Pointer, n int) int
	at   []int // scratch: rows given per receiver in this Route
}

// NewPartitioner returns the router of an edge whose receivers to numbers.
func NewPartitioner(rows RowType, to func(row unsafe.Pointer, n int) int) spi.Router {
	return &partitioner{rows: rows, to: to}
}

// NewBatch implements spi.Router.
func (r *partitioner) NewBatch(capacity int) spi.Batch { return r.rows.New(capacity) }

// Route implements spi.Router.
func (r *partitioner) Route(batch spi.Batch, from int, _ []int32, room []int, out []spi.Batch) int {
	r.at = append(r.at[:0], make([]int, len(out))...)
	in := viewOf(batch, r.rows)
	for i := range in.len() - from {
		to := r.to(in.at(from+i), len(out))
		if to < 0 || to >= len(out) {
			panic(fmt.Sprintf("stream: the function of Partition returned %d for %d subtasks: return 0 to %d", to, len(out), len(out)-1))
		}
		if r.at[to] == room[to] {
			return i
		}
		r.at[to]++
		out[to].Append(batch, from+i, from+i+1)
	}
	return batch.Len() - from
}

// ChoosesReceivers tells the engine that it must not send these rows to whichever receiver has room.
func (*partitioner) ChoosesReceivers() {}

// A broadcast gives every row to every receiver.
type broadcast struct{ rows RowType }

// NewBroadcast returns the router of an edge that all receivers serve.
func NewBroadcast(rows RowType) spi.Router { return broadcast{rows} }

// NewBatch implements spi.Router.
func (r broadcast) NewBatch(capacity int) spi.Batch { return r.rows.New(capacity) }

// Route implements spi.Router.
func (broadcast) Route(batch spi.Batch, from int, _ []int32, room []int, out []spi.Batch) int {
	n := max(0, min(batch.Len()-from, slices.Min(room)))
	for _, o := range out {
		o.Append(batch, from, from+n)
	}
	return n
}
