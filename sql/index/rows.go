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
	further uint64 // of a head: the number of the key's other entries
	copies  uint64 // of row; 0 in a head whose row has left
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
	return entry{further, copies, value[n+m:]}, nil
}

// A rowWriter changes the multiset of rows. Copies of one row may be both in the head and in a further entry.
type rowWriter struct {
	batch                   *pebble.Batch // indexed
	head, other, key, value []byte        // buffers
}

func (w *rowWriter) get(key []byte, buffer *[]byte) (_ entry, err error) {
	if *buffer, err = get(w.batch, key, *buffer); err != nil {
		return entry{}, err
	}
	return decodeEntry(*buffer)
}

func (w *rowWriter) put(key []byte, e entry) error {
	if e.further == 0 && e.copies == 0 {
		return w.batch.Delete(key, nil)
	}
	w.value = binary.AppendUvarint(binary.AppendUvarint(w.value[:0], e.further), e.copies)
	if e.copies > 0 {
		w.value = append(w.value, e.row...)
	}
	return w.batch.Set(key, w.value, nil)
}

// getFurther leaves the entry's key in w.key.
func (w *rowWriter) getFurther(key []byte, hash rowHash) (entry, error) {
	w.key = append(append(append(w.key[:0], key...), 0), hash[:]...)
	return w.get(w.key, &w.other)
}

func (w *rowWriter) insert(key, row []byte) error {
	head, err := w.get(key, &w.head)
	if err != nil {
		return err
	}
	if head.copies == 0 || bytes.Equal(head.row, row) {
		return w.put(key, entry{head.further, head.copies + 1, row})
	}
	e, err := w.getFurther(key, hashOf(row))
	if err == nil {
		err = w.put(w.key, entry{copies: e.copies + 1, row: row})
	}
	if err != nil || e.copies > 0 {
		return err
	}
	head.further++
	return w.put(key, head)
}

func (w *rowWriter) remove(key []byte, hash rowHash) error {
	head, err := w.get(key, &w.head)
	if err != nil {
		return err
	}
	if head.copies > 0 && hashOf(head.row) == hash {
		head.copies--
		return w.put(key, head)
	}
	e, err := w.getFurther(key, hash)
	if err != nil {
		return err
	}
	if e.copies == 0 || head.further == 0 {
		return errDamaged
	}
	e.copies--
	if err := w.put(w.key, e); err != nil || e.copies > 0 {
		return err
	}
	head.further--
	return w.put(key, head)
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
	head   []byte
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
		if r.head, err = get(from, key, r.head); err != nil {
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
