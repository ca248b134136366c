package lower

import (
	"fmt"

	"github.com/weirstream/weir/stream"
)

// A contender is a change of the input of a top-n.
type contender struct {
	Partition string
	Gone      bool
	Row       rankedRow
}

// changing adds the keyed operator of a top-n without windows. Unlike stream.Top it takes equal rows, gives tied
// rows one rank, and does not emit a row again whose number has changed unless the number is a column.
func (k *ranking) changing(rows Rows, name string, partition []int, retracts bool) stream.Stream[place] {
	packed := pack(rows, name+" packed", func(p *rowPacker, r Row) (contender, bool) {
		return contender{p.key(r, partition), r.Gone(), k.ranked(k.appendSortKey(make([]byte, 0, 64), r), r)}, true
	})
	return stream.Actors(stream.KeyBy(packed, func(c contender) string { return c.Partition }), name,
		func() *leaders { return &leaders{of: k, retracts: retracts} }).Keeps(fmt.Sprint(k.keeps, ", retractions: ", retracts))
}

// leaders is the actor of a partition. If rows can be retracted it keeps all, and otherwise those of the result.
type leaders struct {
	stream.Sorted[rankedRow]

	of       *ranking `state:"-"`
	retracts bool     `state:"-"`
}

// number returns the number of a row with that sort key at position i.
func (l *leaders) number(i int, sort string) int {
	if l.of.Rank {
		i = l.Search(func(r rankedRow) bool { return r.Sort >= sort })
	}
	return i + 1
}

// Receive implements stream.Actor.
func (l *leaders) Receive(ctx stream.Context[place], c contender) {
	if l.of.Rank || l.of.N > fewRows {
		ctx.InPortions(func() { l.apply(ctx, c) })
		return
	}
	l.apply(ctx, c)
}

// fewRows are emitted at once, because InPortions is not worth its cost for them.
const fewRows = 256

func (l *leaders) apply(ctx stream.Context[place], c contender) {
	at := l.Search(func(r rankedRow) bool { return r.compare(c.Row) > 0 })
	switch {
	case !c.Gone:
		l.emit(ctx, stream.Delete, c.Row, at, false)
		l.emit(ctx, stream.Insert, c.Row, at, true)
		l.Insert(at, c.Row)
		for !l.retracts && l.Len() > l.of.N && l.number(l.Len()-1, l.At(l.Len()-1).Sort) > l.of.N {
			l.Delete(l.Len() - 1)
		}
	case at > 0 && l.At(at-1) == c.Row:
		l.Delete(at - 1)
		l.emit(ctx, stream.Delete, c.Row, at-1, true)
		l.emit(ctx, stream.Insert, c.Row, at-1, false)
	default:
		ctx.Count("unmatched_retractions_total", 1)
	}
	if l.Len() == 0 {
		ctx.Clear()
	}
}

// emit emits the part of the result that depends on whether a row is at position at: as it is with the row, or
// without it. The list does not have the row.
func (l *leaders) emit(ctx stream.Context[place], kind stream.ChangeKind, row rankedRow, at int, with bool) {
	n, numbered, shift := l.of.N, l.of.Number != "", 0
	own := l.number(at, row.Sort)
	if own > n {
		return
	}
	if with {
		ctx.Emit(place{Kind: kind, Row: row.Row, Number: int64(own)})
		shift = 1
	}
	if l.of.Rank { // its ties keep their number
		at = l.Search(func(r rankedRow) bool { return r.Sort > row.Sort })
	}
	if !numbered { // only the rows that it pushes out of the result
		at = max(at, n-1)
	}
	for ; at < l.Len(); at++ {
		r := l.At(at)
		number := l.number(at, r.Sort)
		if number+shift > n || !numbered && number < n {
			return
		}
		ctx.Emit(place{Kind: kind, Row: r.Row, Number: int64(number + shift)})
	}
}
