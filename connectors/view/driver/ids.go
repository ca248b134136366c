package driver

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"iter"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/deltalake"
)

const blockSlots = 1 << 16

// A run is some row ids of one block, in order. A block is 65,536 slots of a segment.
type run struct {
	block int64
	n     int
	slots []uint16 // nil: 0 to n-1
}

// An idList is the ids of the rows of a data file in their order, or those of deleted rows.
type idList []run

func blockOf(id view.RowID) (block int64, slot uint16) {
	return id.Segment + int64(id.Slot>>16), uint16(id.Slot)
}

// add appends an id. The ids of a block must come together and in order.
func (l *idList) add(block int64, slot uint16) {
	if n := len(*l); n == 0 || (*l)[n-1].block != block {
		*l = append(*l, run{block: block})
	}
	r := &(*l)[len(*l)-1]
	if r.slots == nil && int(slot) != r.n {
		r.slots = make([]uint16, r.n)
		for i := range r.slots {
			r.slots[i] = uint16(i)
		}
	}
	if r.n++; r.slots != nil {
		r.slots = append(r.slots, slot)
	}
}

// A blockSlot is one id.
type blockSlot struct {
	block int64
	slot  uint16
}

// liveIDs yields those of the ids of a file's rows that are not deleted.
func (f *dataFile) liveIDs(ids idList) iter.Seq[blockSlot] {
	return func(yield func(blockSlot) bool) {
		row := int64(0)
		for _, r := range ids {
			for i := range r.n {
				if !f.deleted.Has(row) && !yield(blockSlot{r.block, r.slot(i)}) {
					return
				}
				row++
			}
		}
	}
}

// unusedIDs returns ids for rows that no state refers to.
func unusedIDs(rows int64) (l idList) {
	for ; rows > 0; rows -= blockSlots {
		l = append(l, run{block: view.NewSegmentID(), n: int(min(rows, blockSlots))})
	}
	return l
}

func (r *run) slot(i int) uint16 {
	if r.slots == nil {
		return uint16(i)
	}
	return r.slots[i]
}

// find returns the position of a slot in the run.
func (r *run) find(slot uint16) (int, bool) {
	if r.slots == nil {
		return int(slot), int(slot) < r.n
	}
	return slices.BinarySearch(r.slots, slot)
}

func (l idList) encode() (b []byte) {
	for _, r := range l {
		b = binary.BigEndian.AppendUint64(b, uint64(r.block))
		b = binary.AppendUvarint(b, uint64(r.n)<<1|uint64(min(1, len(r.slots))))
		next := uint64(0)
		for _, slot := range r.slots {
			b, next = binary.AppendUvarint(b, uint64(slot)-next), uint64(slot)+1
		}
	}
	return b
}

var errIDs = errors.New("a list of row ids is damaged")

func decodeIDs(b []byte) (l idList, err error) {
	number := func() uint64 {
		x, n := binary.Uvarint(b)
		if n <= 0 || x > 2*blockSlots+1 {
			b, err = nil, errIDs
			return 0
		}
		b = b[n:]
		return x
	}
	for len(b) > 0 {
		if len(b) < 8 {
			return nil, errIDs
		}
		r := run{block: int64(binary.BigEndian.Uint64(b))}
		b = b[8:]
		head := number()
		if r.n = int(head >> 1); head&1 == 1 {
			r.slots = make([]uint16, r.n)
		}
		next := uint64(0)
		for i := range r.slots {
			next += number() + 1
			r.slots[i] = uint16(next - 1)
		}
		if err != nil || next > blockSlots {
			return nil, errIDs
		}
		l = append(l, r)
	}
	return l, nil
}

// storeIDs returns a reference to ids. That is their text if it has at most so many bytes, and otherwise the path of a
// new object in a folder.
func storeIDs(ctx context.Context, store deltalake.Store, l idList, dir string, inline int) (string, error) {
	b := l.encode()
	if base64.RawStdEncoding.EncodedLen(len(b)) <= inline {
		return base64.RawStdEncoding.EncodeToString(b), nil
	}
	path := dir + uuid.NewString()
	return path, store.Put(ctx, path, b)
}

// isObject reports whether a reference to ids is a path.
func isObject(ref string) bool { return strings.HasPrefix(ref, ownDir) }

func loadIDs(ctx context.Context, store deltalake.Store, ref string) (idList, error) {
	var b []byte
	var err error
	if isObject(ref) {
		b, err = store.Get(ctx, ref)
	} else if b, err = base64.RawStdEncoding.DecodeString(ref); err != nil {
		err = errIDs
	}
	var l idList
	if err == nil {
		l, err = decodeIDs(b)
	}
	if errors.Is(err, errIDs) || errors.Is(err, deltalake.ErrNotFound) {
		return nil, stop("%w: %s", err, rebuild)
	}
	return l, err
}

// idsTag is the tag of a data file with the reference to the ids of its rows.
const (
	idsTag    = "weir.view.ids"
	inlineTag = 256
)

// idsRef returns the reference to the ids of a data file. It is empty in a view that only appends.
func idsRef(a *deltalake.AddFile) string {
	if ref := a.Tags[idsTag]; ref != nil {
		return *ref
	}
	return ""
}
