package codec

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

// A batch travels as
//
//	| rows (uvarint) | flags (1) | watermark (8, little-endian) |
//	| times: rows × zigzag varint, each less the one before      |
//	| hashes: rows × 4, little-endian; if flags has bit 0        |
//	| kinds of change: rows × 1; if flags has bit 1              |
//	| place: length (uvarint), text; if flags has bit 2          |
//	| rows × ( length (uvarint) | value by the codec )           |
//
// Rows of a flow stand there all at once, as record.AppendRows writes them. If flags has bit 3 the batch
// is by columns: the times are a column of numbers (batch_numbers.go), one byte wide at least, and the
// values are as batch_columns.go says; with bit 4 it has dictionaries, too (dictionary.go). Nothing
// follows. The schema of the rows is not in it: both ends have the same job version.
const (
	batchHashes  = 1
	batchChanges = 2
	batchPlace   = 4
	batchColumns = 8
	batchTexts   = 16
)

// batchHeadMin is the fewest bytes of a batch.
const batchHeadMin = 10

// AppendBatch appends all rows of b with their times, hashes and watermark.
func AppendBatch(dst []byte, b spi.Batch, c spi.Codec) ([]byte, error) {
	return AppendRows(dst, b, 0, b.Len(), c)
}

// fewRows are not worth the heads of columns.
const fewRows = 4

// AppendColumns is AppendBatch for a reader that knows batches by columns, which cost both ends less.
func AppendColumns(dst []byte, b spi.Batch, c spi.Codec) ([]byte, error) {
	return appendColumns(dst, b, c, nil)
}

// appendColumns is given the dictionaries of all string fields, or none.
func appendColumns(dst []byte, b spi.Batch, c spi.Codec, known []sentTexts) ([]byte, error) {
	typ, ok := c.(*Type)
	if !ok || typ.columns == nil || b.Len() < fewRows {
		return AppendBatch(dst, b, c)
	}
	rows, flags := strided{b.Base(), b.Elem().Size(), b.Len()}, byte(batchColumns)
	for k := range known {
		if known[k].find(rows.field(typ.columns.strings[k])) {
			flags |= batchTexts
		}
	}
	if flags&batchTexts == 0 {
		known = nil
	}
	return typ.columns.append(appendHead(dst, b, 0, b.Len(), flags), rows, known)
}

// appendHead appends all of rows [from, to) but their values.
func appendHead(dst []byte, b spi.Batch, from, to int, flags byte) []byte {
	h := b.Head()
	if len(h.Hashes) == b.Len() && b.Len() > 0 {
		flags |= batchHashes
	}
	if len(h.Changes) > from {
		flags |= batchChanges
	}
	if h.Place != "" {
		flags |= batchPlace
	}
	dst = binary.AppendUvarint(dst, uint64(to-from))
	dst = append(dst, flags)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(h.Watermark))
	if flags&batchColumns != 0 {
		dst = appendNumbers[int64](dst, stridedOf(h.Times[from:to]), 1)
	} else {
		last := int64(0)
		for _, t := range h.Times[from:to] {
			dst = binary.AppendVarint(dst, t-last) // may wrap, and wraps back
			last = t
		}
	}
	if flags&batchHashes != 0 {
		at := len(dst)
		dst = slices.Grow(dst, 4*(to-from))[:at+4*(to-from)]
		copyHashes(dst[at:], hashBytes(h.Hashes[from:to]))
	}
	if flags&batchChanges != 0 {
		for i := from; i < to; i++ {
			dst = append(dst, byte(h.Change(i)))
		}
	}
	if flags&batchPlace != 0 {
		dst = append(binary.AppendUvarint(dst, uint64(len(h.Place))), h.Place...)
	}
	return dst
}

func hashBytes(h []uint32) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(h))), 4*len(h))
}

// copyHashes copies from memory to a batch, or back.
func copyHashes(to, from []byte) {
	copy(to, from)
	if binary.NativeEndian.Uint16([]byte{1, 0}) != 1 {
		for hash := range slices.Chunk(to, 4) {
			slices.Reverse(hash)
		}
	}
}

// AppendRows is AppendBatch for rows [from, to) of b.
func AppendRows(dst []byte, b spi.Batch, from, to int, c spi.Codec) ([]byte, error) {
	dst = appendHead(dst, b, from, to, 0)
	if from == to {
		return dst, nil
	}
	base, size := b.Base(), b.Elem().Size()
	if IsRow(b.Elem()) {
		return record.AppendRows(dst, unsafe.Slice((*record.Row)(base), b.Len())[from:to])
	}
	prefix := 1 // rows tend to be as long as the one before
	typ, _ := c.(*Type)
	for i := from; i < to; i++ {
		if typ != nil && (i-from)%warmRows == 0 {
			typ.enc.warm(unsafe.Add(base, uintptr(i)*size), min(warmRows, to-i), size)
		}
		at := len(dst)
		var pad [binary.MaxVarintLen64]byte
		dst = append(dst, pad[:prefix]...)
		d, err := c.Append(dst, unsafe.Add(base, uintptr(i)*size))
		if err != nil {
			return nil, fmt.Errorf("codec: row %d of the batch: %w", i, err)
		}
		dst = d
		n := len(dst) - at - prefix
		if need := uvarintLen(uint64(n)); need != prefix {
			dst = append(dst, pad[:max(0, need-prefix)]...)
			copy(dst[at+need:], dst[at+prefix:at+prefix+n])
			dst, prefix = dst[:at+need+n], need
		}
		binary.PutUvarint(dst[at:], uint64(n))
	}
	return dst, nil
}

func uvarintLen(u uint64) int { return (bits.Len64(u|1) + 6) / 7 }

var errShortBatch = errors.New("codec: the batch ends too early")

// DecodeBatch appends the rows of src to b and takes over the watermark. Hashes
// are kept if src has them, and b has them or is empty. On an error b is as
// before, but for its hashes.
func DecodeBatch(src []byte, b spi.Batch, c spi.Codec, a *spi.Arena) error {
	return decodeBatch(src, b, c, nil, a)
}

// decodeBatch is given the dictionaries of all string fields, or none.
func decodeBatch(src []byte, b spi.Batch, c spi.Codec, known []readTexts, a *spi.Arena) error {
	rows, n := binary.Uvarint(src)
	if n <= 0 || len(src)-n < batchHeadMin-1 {
		return errShortBatch
	}
	flags := src[n]
	watermark := int64(binary.LittleEndian.Uint64(src[n+1:]))
	src = src[n+9:]
	may := byte(batchHashes | batchChanges | batchPlace | batchColumns)
	if flags&batchColumns != 0 && len(known) > 0 {
		may |= batchTexts
	}
	if flags&^may != 0 {
		return fmt.Errorf("codec: the batch has unknown flags %#x: was it written by a newer version?", flags)
	}
	if rows > uint64(len(src)) { // each has a byte of time at least
		return fmt.Errorf("codec: a batch of %d rows cannot fit in %d bytes", rows, len(src))
	}
	before := b.Len()
	err := decodeRows(src, int(rows), flags, b, c, known, a)
	if err != nil {
		b.Truncate(before)
		return err
	}
	b.Head().Watermark = watermark
	return nil
}

// decodeTimes sets times and returns what follows them.
func decodeTimes(src []byte, times []int64, flags byte) ([]byte, error) {
	if flags&batchColumns != 0 {
		c, rest, ok := readNumbers(src, len(times))
		if !ok || c.width == 0 {
			return nil, errColumn
		}
		setNumbers[int64](c, stridedOf(times))
		return rest, nil
	}
	last := int64(0)
	for i := range times {
		d, n := binary.Varint(src)
		if n <= 0 {
			return nil, errShortBatch
		}
		last += d
		times[i], src = last, src[n:]
	}
	return src, nil
}

// decodeHead appends zero rows to b, with all but their values, and returns those.
func decodeHead(src []byte, rows int, flags byte, b spi.Batch) ([]byte, error) {
	h, before := b.Head(), b.Len()
	if before == 0 {
		h.Place = "" // of rows that were in it
	}
	old := h.Hashes
	if rows > 0 {
		b.Extend(rows)
	}
	src, err := decodeTimes(src, h.Times[before:], flags)
	if err != nil {
		return nil, err
	}
	if flags&batchHashes != 0 {
		if len(src)/4 < rows {
			return nil, errShortBatch
		}
		if len(old) == before && rows > 0 {
			h.Hashes = slices.Grow(old, rows)[:before+rows]
			copyHashes(hashBytes(h.Hashes[before:]), src)
		}
		src = src[4*rows:]
	}
	if flags&batchChanges != 0 {
		if len(src) < rows {
			return nil, errShortBatch
		}
		for i, k := range src[:rows] {
			if k > byte(dataflow.Delete) {
				return nil, fmt.Errorf("codec: row %d of the batch has the unknown kind of change %d", i, k)
			}
			h.SetChange(before+i, dataflow.ChangeKind(k))
		}
		src = src[rows:]
	}
	if flags&batchPlace != 0 {
		n, used := binary.Uvarint(src)
		if used <= 0 || n > uint64(len(src)-used) {
			return nil, errShortBatch
		}
		end := used + int(n)
		h.Place = string(src[used:end])
		src = src[end:]
	}
	return src, nil
}

func decodeRows(src []byte, rows int, flags byte, b spi.Batch, c spi.Codec, known []readTexts, a *spi.Arena) error {
	before, size := b.Len(), b.Elem().Size()
	src, err := decodeHead(src, rows, flags, b)
	if err != nil {
		return err
	}
	if flags&batchColumns != 0 {
		typ, ok := c.(*Type)
		if !ok || typ.columns == nil || rows == 0 {
			return fmt.Errorf("codec: %d rows of %s cannot have been sent by columns", rows, b.Elem())
		}
		if flags&batchTexts == 0 {
			clear(known)
			known = nil
		}
		return typ.columns.decode(src, strided{unsafe.Add(b.Base(), uintptr(before)*size), size, rows}, known, a)
	}
	if IsRow(b.Elem()) {
		all, err := record.ReadRows(src, rows)
		copy(unsafe.Slice((*record.Row)(b.Base()), b.Len())[before:], all)
		return err
	}
	for i := range rows {
		n, used := binary.Uvarint(src)
		if used <= 0 || n > uint64(len(src)-used) {
			return errShortBatch
		}
		end := used + int(n)
		if err := c.Decode(src[used:end], unsafe.Add(b.Base(), uintptr(before+i)*size), a); err != nil {
			return fmt.Errorf("codec: row %d of the batch: %w", i, err)
		}
		src = src[end:]
	}
	if len(src) != 0 {
		return fmt.Errorf("codec: %d bytes follow the batch", len(src))
	}
	return nil
}
