package stream

import (
	"iter"
	"slices"
)

// A pile keeps rows of a key that wait for their time, on disk where memory is short. They lie in
// sheets of a few, so that a row costs the same however many there are. The actor holds the
// references to the sheets, and a number from which new ones get theirs.
type pile[T any] struct{ sheets *MapState[int64, sheet[T]] }

type sheet[T any] struct{ Rows []stamped[T] }

// A stamped is a row with its event time in microseconds.
type stamped[T any] struct {
	At  int64
	Row T
}

// A sheetRef tells what a sheet has without reading it.
type sheetRef struct {
	ID       int64
	Rows     int
	Earliest int64
}

const sheetRows = 32

func newPile[T any](name string) *pile[T] { return &pile[T]{NewMap[int64, sheet[T]](name)} }

// add puts a row behind those of refs, and returns the references to all. last is the number of
// the newest sheet of the key.
func (p *pile[T]) add(ctx Scope, refs []sheetRef, last *int64, at int64, row T) []sheetRef {
	var s sheet[T]
	if n := len(refs); n > 0 && refs[n-1].Rows < sheetRows {
		s, _ = p.sheets.Get(ctx, refs[n-1].ID)
	} else {
		*last++
		refs = append(refs, sheetRef{ID: *last, Earliest: at})
	}
	ref := &refs[len(refs)-1]
	ref.Rows, ref.Earliest = ref.Rows+1, min(ref.Earliest, at)
	p.sheets.Put(ctx, ref.ID, sheet[T]{append(slices.Clip(s.Rows), stamped[T]{at, row})})
	return refs
}

// all yields the rows of refs, in the order in which they were added.
func (p *pile[T]) all(ctx Scope, refs []sheetRef) iter.Seq[stamped[T]] {
	return func(yield func(stamped[T]) bool) {
		for _, ref := range refs {
			s, _ := p.sheets.Get(ctx, ref.ID)
			for _, row := range s.Rows {
				if !yield(row) {
					return
				}
			}
		}
	}
}

// take gives the rows up to a time to f, in the order in which they were added, and returns the
// references to the others.
func (p *pile[T]) take(ctx Scope, refs []sheetRef, until int64, f func(stamped[T])) (left []sheetRef) {
	for _, ref := range refs {
		if ref.Earliest > until {
			left = append(left, ref)
			continue
		}
		s, _ := p.sheets.Get(ctx, ref.ID)
		var later []stamped[T]
		for _, row := range s.Rows {
			if row.At <= until {
				f(row)
				continue
			}
			if len(later) == 0 || row.At < ref.Earliest {
				ref.Earliest = row.At
			}
			later = append(later, row)
		}
		if ref.Rows = len(later); ref.Rows == 0 {
			p.sheets.Delete(ctx, ref.ID)
			continue
		}
		p.sheets.Put(ctx, ref.ID, sheet[T]{later})
		left = append(left, ref)
	}
	return left
}

// drop forgets the rows of refs.
func (p *pile[T]) drop(ctx Scope, refs []sheetRef) {
	for _, ref := range refs {
		p.sheets.Delete(ctx, ref.ID)
	}
}

// piled returns how many rows refs stand for.
func piled(refs []sheetRef) (rows int) {
	for _, ref := range refs {
		rows += ref.Rows
	}
	return rows
}
