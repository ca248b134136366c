package driver

import (
	"iter"

	"github.com/weirstream/weir/deltalake/column"
)

// A rowSource is one side of a commit.
type rowSource struct {
	next  func() (*column.Batch, error, bool)
	batch *column.Batch // the next one; nil at the end
	sign  int
	read  int // rows so far
}

func (s *rowSource) advance() (err error) {
	s.batch, err, _ = s.next()
	return err
}

// netChanges emits the rows that are only removed or only added, as multisets. It reads both sides in step, because a
// rewritten file tends to keep the order of its rows.
func netChanges(removed, added iter.Seq2[*column.Batch, error], budget int, emit func(b *column.Batch, gone bool) error) error {
	sides := [2]rowSource{{sign: -1}, {sign: 1}}
	for i, rows := range []iter.Seq2[*column.Batch, error]{removed, added} {
		var stop func()
		sides[i].next, stop = iter.Pull2(rows)
		defer stop()
		if err := sides[i].advance(); err != nil {
			return err
		}
	}
	out, in := &sides[0], &sides[1]
	var held *heldRows
	if out.batch != nil && in.batch != nil && out.batch.Schema.Struct().Equal(in.batch.Schema.Struct()) {
		held = &heldRows{schema: in.batch.Schema, layout: column.NewLayout(in.batch.Schema), counts: map[column.Packed]int{}}
	}
	for out.batch != nil || in.batch != nil {
		s := in
		if in.batch == nil || out.batch != nil && (held == nil || out.read <= in.read) {
			s = out
		}
		var err error
		if s.read += s.batch.Len; held == nil {
			err = emit(s.batch, s == out)
		} else if held.add(s.batch, s.sign); held.bytes > budget {
			err = held.flush(emit)
		}
		if err == nil {
			err = s.advance()
		}
		if err != nil {
			return err
		}
	}
	if held == nil {
		return nil
	}
	return held.flush(emit)
}

// heldRows counts how often each row was added, less how often it was removed.
type heldRows struct {
	schema *column.Schema
	layout *column.Layout
	counts map[column.Packed]int
	bytes  int
	row    []byte
}

func (h *heldRows) add(b *column.Batch, sign int) {
	const entryBytes = 48
	for i := range b.Len {
		h.row = h.layout.Append(h.row[:0], b.Columns, i)
		switch n := h.counts[column.Packed(h.row)]; n {
		case -sign:
			delete(h.counts, column.Packed(h.row))
			h.bytes -= len(h.row) + entryBytes
		case 0:
			h.bytes += len(h.row) + entryBytes
			fallthrough
		default:
			h.counts[column.Packed(h.row)] = n + sign
		}
	}
}

// flush emits the rows that go, and then those that come.
func (h *heldRows) flush(emit func(b *column.Batch, gone bool) error) error {
	var rows []column.Packed
	for _, sign := range []int{-1, 1} {
		send := func() error {
			b := column.NewBatch(h.schema)
			b.Len = len(rows)
			err := h.layout.Unpack(b.Columns, rows...)
			if rows = rows[:0]; err != nil || b.Len == 0 {
				return err
			}
			return emit(b, sign < 0)
		}
		for row, n := range h.counts {
			for range n * sign {
				if rows = append(rows, row); len(rows) < pieceRows {
					continue
				}
				if err := send(); err != nil {
					return err
				}
			}
		}
		if err := send(); err != nil {
			return err
		}
	}
	clear(h.counts)
	h.bytes = 0
	return nil
}
