package index

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"unsafe"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/deltalake/column"
)

const hashBytes = 16

// A rowHash identifies the values of a row, its key included.
type rowHash [hashBytes]byte

func hashOf(row []byte) rowHash {
	sum := sha256.Sum256(row)
	return rowHash(sum[:hashBytes])
}

// An entry is the value under a row's key. The zero entry is a missing one.
type entry struct {
	further int64  // of a head: the number of the key's other entries
	copies  int64  // of row; 0 in a head whose row has left
	row     []byte // packed
}

func decodeEntry(value []byte) (entry, error) {
	if len(value) == 0 {
		return entry{}, nil
	}
	further, n := binary.Uvarint(value)
	copies, m := binary.Uvarint(value[max(n, 0):])
	if n <= 0 || m <= 0 {
		return entry{}, errDamaged
	}
	return entry{int64(further), int64(copies), value[n+m:]}, nil
}

// A rowWriter applies changes in the order of a sorter. All copies of a row are in one entry. In an empty store, it
// writes ascending keys.
type rowWriter struct {
	out *writer

	key      []byte // whose changes are coming; nil before the first
	head     entry
	headHash rowHash // of the row that the head had before the update
	// A new row waits until the end of its key, because the row of the head may still leave.
	waiting     entry
	waitingHash rowHash

	entryKey, headValue, value []byte // buffers
}

func (w *rowWriter) apply(c change, copies int64) (err error) {
	if !bytes.Equal(c.key(), w.key) {
		if err := w.beginKey(c.key()); err != nil {
			return err
		}
	}
	hash := c.hash()
	if hash == w.headHash {
		w.head.copies += copies
		return nil
	}
	var e entry
	if w.head.further > 0 {
		if e, err = w.get(w.furtherKey(hash), &w.value); err != nil {
			return err
		}
	}
	switch {
	case e.copies == 0 && copies > 0 && w.waiting.copies == 0:
		w.waiting, w.waitingHash = entry{copies: copies, row: append(w.waiting.row[:0], c.row()...)}, hash
		return nil
	case e.copies == 0:
		e.row = c.row()
		w.head.further++
	case e.copies+copies == 0:
		w.head.further--
	default:
		e.row = bytes.Clone(e.row) // put overwrites its buffer
	}
	e.copies += copies
	return w.put(w.furtherKey(hash), e)
}

func (w *rowWriter) beginKey(key []byte) (err error) {
	if err := w.endKey(); err != nil {
		return err
	}
	w.key, w.headHash, w.waiting.copies = append(w.key[:0], key...), rowHash{}, 0
	w.head, err = w.get(w.headKey(), &w.headValue)
	if w.head.copies > 0 {
		w.headHash = hashOf(w.head.row)
	}
	return err
}

func (w *rowWriter) endKey() error {
	switch {
	case w.key == nil:
		return nil
	case w.head.copies == 0:
		w.head.copies, w.head.row = w.waiting.copies, w.waiting.row
	case w.waiting.copies > 0:
		w.head.further++
		if err := w.put(w.furtherKey(w.waitingHash), w.waiting); err != nil {
			return err
		}
	}
	return w.put(w.headKey(), w.head)
}

func (w *rowWriter) headKey() []byte {
	w.entryKey = append(append(w.entryKey[:0], w.key...), headMark)
	return w.entryKey
}

func (w *rowWriter) furtherKey(hash rowHash) []byte {
	w.entryKey = append(append(append(w.entryKey[:0], w.key...), furtherMark), hash[:]...)
	return w.entryKey
}

func (w *rowWriter) get(key []byte, buffer *[]byte) (_ entry, err error) {
	if *buffer, err = w.out.get(key, *buffer); err != nil {
		return entry{}, err
	}
	return decodeEntry(*buffer)
}

func (w *rowWriter) put(key []byte, e entry) error {
	switch {
	case e.copies < 0:
		return errDamaged
	case e.further == 0 && e.copies == 0:
		return w.out.put(key, nil)
	}
	w.value = binary.AppendUvarint(binary.AppendUvarint(w.value[:0], uint64(e.further)), uint64(e.copies))
	if e.copies > 0 {
		w.value = append(w.value, e.row...)
	}
	return w.out.put(key, w.value)
}

const (
	maxResultBytes  = 4 << 20
	keptResultBytes = 64 << 10 // whose memory the next lookup reuses
)

var errTooLarge = errors.New("the result is too large for a lookup")

// A result collects the rows of a lookup, so that no slow client holds on to a snapshot.
type result struct {
	layout *column.Layout
	batch  *column.Batch
	bytes  int

	key, head []byte // buffers
}

func (r *result) reset(s *shape) {
	if r.batch == nil || r.bytes > keptResultBytes {
		*r = result{layout: s.layout, batch: column.NewBatch(s.schema)}
	}
	r.batch.Reset()
	r.bytes = 0
}

// read adds the rows of a key, or unless it is whole, those of all keys that begin with it.
func (r *result) read(from pebble.Reader, key []byte, whole bool) (err error) {
	if whole {
		r.key = append(append(r.key[:0], key...), headMark)
		if r.head, err = get(from, r.key, r.head); err != nil {
			return err
		}
		if head, _ := decodeEntry(r.head); head.further == 0 { // add reports an error
			return r.add(nil, r.head)
		}
	}
	return scan(from, key, r.add)
}

func (r *result) add(_, value []byte) error {
	e, err := decodeEntry(value)
	row := column.Packed(unsafe.String(unsafe.SliceData(e.row), len(e.row))) // Unpack copies
	for n := e.copies; n > 0 && err == nil; n-- {
		r.bytes += len(row)
		if r.bytes > maxResultBytes {
			return errTooLarge
		}
		err = r.layout.Unpack(r.batch.Columns, row)
		r.batch.Len++
	}
	return err
}
