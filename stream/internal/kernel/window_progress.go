package kernel

import (
	"bytes"
	"math"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// ProgressState is the state of a sliding-window operator that says which windows have taken their
// slices: a row per key group.
const ProgressState = "progress"

// progress says that of a key group the windows that end before End are done, and the one that ends
// then for keys whose hashes are below Hash. Where Hash is 0 none is.
type progress struct{ End, Hash int64 }

func (p progress) over(hash uint32, end int64) bool {
	return p.Hash > 0 && end < p.End || end == p.End && int64(hash) < p.Hash
}

// passage is how far the windows of a subtask have got, as the store knows it.
type passage struct {
	id     dataflow.StateID
	codec  spi.Codec
	owned  dataflow.KeyGroups
	total  int
	last   int64      // end of the last window that was done
	begun  []progress // by group, of the subtasks that had them before; nil when that is past
	stored []progress // by group
}

func (x *passage) open(h spi.Host) (err error) {
	if x.id, _, x.codec, err = h.State(ProgressState); err != nil {
		return err
	}
	x.owned, x.total = h.Groups()
	x.last = dataflow.MinTime
	x.stored = make([]progress, max(x.owned.Len(), 0))
	for i := range x.stored {
		g := x.owned.From + i
		if h.Empty(x.id, g) {
			continue
		}
		from := dataflow.AppendRowPrefix(nil, g, x.id)
		for _, value := range h.Scan(from, after(from)) {
			if err := x.codec.Decode(value, unsafe.Pointer(&x.stored[i]), nil); err != nil {
				return err
			}
		}
		if err := h.ScanErr(); err != nil {
			return err
		}
		if x.stored[i] != (progress{}) {
			x.begun = append(x.begun[:0:0], x.stored...)
		}
	}
	return nil
}

// furthest returns when the last window ends that may be done in part.
func (x *passage) furthest() int64 {
	most := int64(dataflow.MinTime)
	for _, p := range x.begun {
		if p != (progress{}) {
			most = max(most, p.End)
		}
	}
	return most
}

// over reports whether a window was done for keys of a hash before this subtask began.
func (x *passage) over(hash uint32, end int64) bool {
	return x.begun != nil && x.begun[dataflow.GroupOf(hash, x.total)-x.owned.From].over(hash, end)
}

// progress returns how far the i-th group is; the zero progress where nothing has to be known.
func (x *sliding) progress(i int) progress {
	if !x.due.on && len(x.slices.panes) == 0 {
		return progress{}
	}
	p := progress{x.passage.last, math.MaxInt64}
	g := x.whole.owned.From + i
	if x.due.on && hashOf(g, x.whole.total) < x.due.done {
		p = progress{x.due.end, int64(x.due.done)}
		if x.due.done >= hashOf(g+1, x.whole.total) {
			p.Hash = math.MaxInt64
		}
	}
	if x.begun != nil {
		if b := x.begun[i]; b != (progress{}) && (b.End > p.End || b.End == p.End && b.Hash > p.Hash) {
			return b
		}
	}
	return p
}

// freeze adds the progress of the groups that have made some.
func (x *passage) freeze(f *frozenRows, of func(i int) progress) (spi.Frozen, error) {
	now := make([]progress, len(x.stored))
	var rows []progressRow
	for i := range now {
		if now[i] = of(i); now[i] == x.stored[i] {
			continue
		}
		g := x.owned.From + i
		row := progressRow{key: dataflow.AppendRowKey(nil, g, x.id, uint32(hashOf(g, x.total)), nil)}
		if now[i] != (progress{}) {
			var err error
			if row.value, err = x.codec.Append([]byte{}, unsafe.Pointer(&now[i])); err != nil {
				return nil, err
			}
		}
		rows = append(rows, row)
	}
	if len(rows) == 0 {
		if f.done == nil {
			return nil, nil
		}
		return f, nil
	}
	return &frozenProgress{f, rows, func() { x.stored = now }}, nil
}

type progressRow struct{ key, value []byte }

// frozenProgress is the spi.Frozen of a sliding-window operator whose windows have gone on.
type frozenProgress struct {
	*frozenRows
	rows   []progressRow
	stored func()
}

// Rows implements spi.Frozen.
func (f *frozenProgress) Rows(yield func(key, value []byte) bool) error {
	rows, more := f.rows, true
	before := func(key []byte) bool {
		for ; more && len(rows) > 0 && (key == nil || bytes.Compare(rows[0].key, key) < 0); rows = rows[1:] {
			more = yield(rows[0].key, rows[0].value)
		}
		return more
	}
	err := f.frozenRows.Rows(func(key, value []byte) bool {
		more = before(key) && yield(key, value)
		return more
	})
	if err == nil {
		before(nil)
	}
	return err
}

// Done implements spi.Frozen.
func (f *frozenProgress) Done(err error) {
	if err == nil {
		f.stored()
	}
	if f.done != nil {
		f.done(err)
	}
}
