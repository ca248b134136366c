package view

import (
	"crypto/rand"
	"encoding/binary"

	"github.com/weirstream/weir/deltalake/column"
)

// A RowID identifies a row of a view. A segment is the new rows that one subtask has between two barriers, or a part of
// them if they are many. The sink keeps a segment in memory, where changes cancel, and writes it when the next begins.
type RowID struct {
	Segment int64 // random, and never 0
	Slot    int32
}

// An Edit tells the sink what happens to a row.
type Edit struct {
	ID RowID
	Op EditOp
	// Row is the row of a Put.
	Row column.Packed
}

// An EditOp is the kind of an Edit.
type EditOp int32

// The kinds of edits.
const (
	Put     EditOp = iota // into the next slot of the newest segment, or into one whose row was deleted
	Delete                // of any row
	Restore               // undoes a Delete that came since the last barrier
)

// The limits of a segment. They bound the memory of a subtask.
var (
	segmentRows  = 1 << 18
	segmentBytes = 16 << 20
)

// An editor takes the edits of a subtask.
type editor interface{ Emit(Edit) }

// A placed row is one that the sink has.
type placed struct {
	ID   RowID
	Hash int64 // of its values
}

// A segment hands out ids. While its id is 0, the next change begins a new segment.
type segment struct {
	id    int64
	sizes []int32 // by slot: its largest row so far
	free  []int32 // slots whose rows are gone
	bytes int     // that the sink and deleted hold

	// deleted are the rows of older segments that went during this one, by key. If one comes back, it is restored.
	deleted map[string]placed
}

// begin starts a new segment if this one is full.
func (s *segment) begin() {
	if s.id != 0 && len(s.sizes) < segmentRows && len(s.deleted) < segmentRows && s.bytes < segmentBytes {
		return
	}
	*s = segment{id: NewSegmentID(), sizes: s.sizes[:0], free: s.free[:0], deleted: map[string]placed{}}
}

// NewSegmentID returns an id that no subtask of any attempt has used, without their having to agree.
func NewSegmentID() int64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // it never fails
	return int64(binary.BigEndian.Uint64(b[:])>>1) | 1
}

// add puts the row of a change into the view.
func (s *segment) add(out editor, c *change) placed {
	s.begin()
	if p, ok := s.deleted[c.Key]; ok && p.Hash == c.Hash {
		delete(s.deleted, c.Key)
		out.Emit(Edit{ID: p.ID, Op: Restore})
		return p
	}
	return placed{s.put(out, c.Row), c.Hash}
}

// put gives a row a slot of the segment, which must have begun.
func (s *segment) put(out editor, row column.Packed) RowID {
	slot := int32(len(s.sizes))
	if n := len(s.free); n > 0 {
		slot, s.free = s.free[n-1], s.free[:n-1]
	} else {
		s.sizes = append(s.sizes, 0)
	}
	if size := int32(len(row)); size > s.sizes[slot] {
		s.sizes[slot], s.bytes = size, s.bytes+len(row)
	}
	id := RowID{s.id, slot}
	out.Emit(Edit{ID: id, Op: Put, Row: row})
	return id
}

// remove takes a row of a key out of the view.
func (s *segment) remove(out editor, key string, p placed) {
	out.Emit(Edit{ID: p.ID, Op: Delete})
	if s.begin(); p.ID.Segment == s.id {
		s.free = append(s.free, p.ID.Slot)
		return
	}
	s.deleted[key] = p
	s.bytes += len(key)
}

// An Upserter makes the edits of one subtask of an operator that keeps the id of each row itself.
type Upserter struct{ segment segment }

// Upsert deletes the row with an id, unless that is zero. It then adds a row, unless that is empty, and returns its id.
func (u *Upserter) Upsert(out interface{ Emit(Edit) }, old RowID, row column.Packed) RowID {
	s := &u.segment
	s.begin()
	if old != (RowID{}) {
		out.Emit(Edit{ID: old, Op: Delete})
	}
	if old.Segment == s.id {
		s.free = append(s.free, old.Slot)
	}
	if row == "" {
		return RowID{}
	}
	return s.put(out, row)
}

// Barrier must be called at each checkpoint barrier.
func (u *Upserter) Barrier() { u.segment.id = 0 }
