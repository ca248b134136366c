package stream

import (
	"slices"
	"sort"
)

// Sorted is a list for the state of an actor that keeps many rows in order. Inserting or deleting a row moves at most
// 256 others, however long the list is. The zero value is empty. Its fields are exported only so that they are stored.
type Sorted[T any] struct {
	Rows   []T               // all rows, until they have outgrown one block
	Blocks []*sortedBlock[T] // none is empty

	// The block of each row by its identity. It is built when find first needs it.
	id    func(T) any             `state:"-"`
	where map[any]*sortedBlock[T] `state:"-"`
}

type sortedBlock[T any] struct {
	First int // the position of its first row in the list
	Rows  []T
}

const sortedBlockRows = 256

// Len returns the number of rows.
func (s *Sorted[T]) Len() int {
	if len(s.Blocks) == 0 {
		return len(s.Rows)
	}
	last := s.Blocks[len(s.Blocks)-1]
	return last.First + len(last.Rows)
}

// blockOf returns the number of the block that has position i, or the last one for the position after the end.
func (s *Sorted[T]) blockOf(i int) int {
	return sort.Search(len(s.Blocks), func(k int) bool { return s.Blocks[k].First > i }) - 1
}

// At returns the row at position i.
func (s *Sorted[T]) At(i int) T {
	if len(s.Blocks) == 0 {
		return s.Rows[i]
	}
	b := s.Blocks[s.blockOf(i)]
	return b.Rows[i-b.First]
}

// Search returns the position of the first row for which f is true, or Len. As for sort.Search, f must then be true
// for all later rows.
func (s *Sorted[T]) Search(f func(T) bool) int {
	first, rows := 0, s.Rows
	if len(s.Blocks) > 0 {
		b := s.Blocks[sort.Search(len(s.Blocks)-1, func(k int) bool { return f(s.Blocks[k+1].Rows[0]) })]
		first, rows = b.First, b.Rows
	}
	return first + sort.Search(len(rows), func(i int) bool { return f(rows[i]) })
}

// Insert puts a row at position i. The caller chooses the position that keeps the order.
func (s *Sorted[T]) Insert(i int, row T) {
	if len(s.Blocks) == 0 {
		if s.Rows = slices.Insert(s.Rows, i, row); len(s.Rows) > sortedBlockRows {
			s.Blocks, s.Rows, s.where = []*sortedBlock[T]{{Rows: s.Rows}}, nil, nil
			s.split(0)
		}
		return
	}
	k := s.blockOf(i)
	b := s.Blocks[k]
	b.Rows = slices.Insert(b.Rows, i-b.First, row)
	s.index(b, row)
	s.shift(k+1, 1)
	if len(b.Rows) > sortedBlockRows {
		s.split(k)
	}
}

// Delete removes the row at position i.
func (s *Sorted[T]) Delete(i int) {
	if len(s.Blocks) == 0 {
		s.Rows = slices.Delete(s.Rows, i, i+1)
		return
	}
	k := s.blockOf(i)
	b := s.Blocks[k]
	i -= b.First
	if s.where != nil {
		delete(s.where, s.id(b.Rows[i]))
	}
	b.Rows = slices.Delete(b.Rows, i, i+1)
	s.shift(k+1, -1)
	if k > 0 && len(s.Blocks[k-1].Rows)+len(b.Rows) <= sortedBlockRows/2 {
		before := s.Blocks[k-1]
		s.index(before, b.Rows...)
		before.Rows, b.Rows = append(before.Rows, b.Rows...), nil
	}
	if len(b.Rows) == 0 {
		s.Blocks = slices.Delete(s.Blocks, k, k+1)
	}
}

// shift moves the blocks from number k on.
func (s *Sorted[T]) shift(k, by int) {
	for _, b := range s.Blocks[k:] {
		b.First += by
	}
}

// split replaces block k with blocks that are about half full.
func (s *Sorted[T]) split(k int) {
	var parts []*sortedBlock[T]
	first := s.Blocks[k].First
	for rows := range slices.Chunk(s.Blocks[k].Rows, sortedBlockRows/2+1) {
		part := &sortedBlock[T]{first, slices.Clone(rows)}
		s.index(part, rows...)
		parts, first = append(parts, part), first+len(rows)
	}
	s.Blocks = slices.Replace(s.Blocks, k, k+1, parts...)
}

// index notes that rows are in a block.
func (s *Sorted[T]) index(b *sortedBlock[T], rows ...T) {
	for i := 0; s.where != nil && i < len(rows); i++ {
		s.where[s.id(rows[i])] = b
	}
}

// find returns the position of the row that is the same thing as another, or -1. With id, which must agree with same,
// it reads only one block.
func (s *Sorted[T]) find(row T, same func(a, b T) bool, id func(T) any) int {
	is := func(r T) bool { return same(r, row) }
	blocks := s.Blocks
	switch {
	case len(blocks) == 0:
		return slices.IndexFunc(s.Rows, is)
	case id != nil:
		if s.where == nil {
			s.id, s.where = id, make(map[any]*sortedBlock[T], s.Len())
			for _, b := range blocks {
				s.index(b, b.Rows...)
			}
		}
		b := s.where[id(row)]
		if b == nil {
			return -1
		}
		blocks = []*sortedBlock[T]{b}
	}
	for _, b := range blocks {
		if i := slices.IndexFunc(b.Rows, is); i >= 0 {
			return b.First + i
		}
	}
	return -1
}
