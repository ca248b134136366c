package driver

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"unsafe"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/formats/tally"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/stream/spi"
)

// The files of a view that retracts have small pages, because a view downstream decodes each page with a deleted row.
const (
	pageRows  = 1024
	pageBytes = 8 << 10
)

var pageOfRows = column.AllRows(pageRows)

// inlineDeletes is the size up to which a handle holds the ids of deleted rows itself.
const inlineDeletes = 32 << 10

func (t *target) fileOptions() deltalake.FileOptions {
	o := deltalake.FileOptions{Now: t.now}
	if t.Retracts {
		o.PageBytes = pageBytes
	}
	return o
}

// An editBuffer is the rowBuffer of a view that retracts. It takes view.Edits.
type editBuffer struct {
	*target
	layout *column.Layout
	open   openSegment
	// toggled has, by segment, the slot of each Delete and Restore outside the open segment since the last barrier.
	toggled map[int64][]int32
	toggles int64               // that take has added to toggled
	memory  *jobmem.Reservation // of open and toggled
}

// An openSegment holds the rows of the newest segment.
type openSegment struct {
	id    int64
	data  []byte
	slots []slot
}

type slot struct {
	at, size, room int32 // in data
	deleted        bool
}

var heldEdits = jobmem.Use{
	What: "the changed rows of a view that are not written yet",
	Cure: "Shorten the checkpoint interval or lower the parallelism",
}

func (s *openSegment) bytes() int64 {
	return int64(cap(s.data) + cap(s.slots)*int(unsafe.Sizeof(slot{})))
}

func newEditBuffer(ctx context.Context, t *target) *editBuffer {
	memory := jobmem.FromContext(ctx).Pinned(heldEdits)
	return &editBuffer{target: t, layout: column.NewLayout(t.Schema), toggled: map[int64][]int32{}, memory: memory}
}

func (e *editBuffer) countMemory() error { return e.memory.Resize(e.open.bytes() + 4*e.toggles) }

func (e *editBuffer) release() error {
	e.memory.Release()
	return nil
}

func (e *editBuffer) take(b spi.Batch, from int) (int, task, error) {
	edits := unsafe.Slice((*view.Edit)(b.Base()), b.Len())[from:]
	for i := range edits {
		id, op, s := edits[i].ID, edits[i].Op, &e.open
		if op == view.Put && id.Segment != s.id {
			if len(s.slots) > 0 {
				return i, e.closeSegment(false), nil
			}
			s.id = id.Segment
		}
		switch {
		case op != view.Put && op != view.Delete && op != view.Restore:
			return i, nil, fmt.Errorf("the edit %d is unknown", op)
		case id.Segment != s.id:
			e.toggled[id.Segment] = append(e.toggled[id.Segment], id.Slot)
			e.toggles++
		case op == view.Put && int(id.Slot) <= len(s.slots):
			s.put(id.Slot, edits[i].Row)
		case int(id.Slot) < len(s.slots):
			s.slots[id.Slot].deleted = op == view.Delete
		default:
			return i, nil, fmt.Errorf("row %d of a segment came before row %d: the sink needs the parallelism of the operator before it", id.Slot, len(s.slots))
		}
	}
	return len(edits), nil, e.countMemory()
}

func (s *openSegment) put(i int32, row column.Packed) {
	if int(i) == len(s.slots) {
		s.slots = append(s.slots, slot{})
	}
	at, size := &s.slots[i], int32(len(row))
	if size > at.room {
		at.at, at.room = int32(len(s.data)), size
		s.data = append(s.data, row...)
	} else {
		copy(s.data[at.at:], row)
	}
	at.size, at.deleted = size, false
}

// closeSegment returns the task that writes the open segment. Before the barrier a deleted row can still be restored,
// so it is written and listed as deleted.
func (e *editBuffer) closeSegment(atBarrier bool) task {
	s := e.open
	e.open = openSegment{data: make([]byte, 0, len(s.data)), slots: make([]slot, 0, len(s.slots))} // the next tends to be as large
	kept := make([]int32, 0, len(s.slots))
	for i, at := range s.slots {
		if at.deleted && !atBarrier {
			e.toggled[s.id] = append(e.toggled[s.id], int32(i))
		}
		if !at.deleted || !atBarrier {
			kept = append(kept, int32(i))
		}
	}
	return func(ctx context.Context, to *handle) error {
		memory := jobmem.FromContext(ctx).Pinned(heldEdits)
		defer memory.Release()
		if err := memory.Resize(2 * s.bytes()); err != nil { // the rows and their files
			return err
		}
		partitions, err := e.partitions(&s, kept)
		if err != nil {
			return err
		}
		adds := make([]*deltalake.AddFile, len(partitions))
		g, ctx := errgroup.WithContext(ctx)
		g.SetLimit(filesAtOnce)
		for i, p := range partitions {
			g.Go(func() (err error) {
				adds[i], err = e.writeFile(ctx, &s, p)
				return err
			})
		}
		err = g.Wait()
		to.Adds = append(to.Adds, adds...)
		return err
	}
}

// A partitionRows is the slots of a segment whose rows are in one partition.
type partitionRows struct {
	values map[string]*string
	slots  []int32
}

// unpack calls f with the rows of some slots, batch by batch.
func (e *editBuffer) unpack(s *openSegment, slots []int32, f func(b *column.Batch, slots []int32) error) error {
	data := column.Packed(unsafe.String(unsafe.SliceData(s.data), len(s.data))) // the segment does not change any more
	b, rows := column.NewBatch(e.Schema), make([]column.Packed, 0, min(len(slots), pageRows))
	for some := range slices.Chunk(slots, pageRows) {
		rows = rows[:0]
		for _, i := range some {
			rows = append(rows, data[s.slots[i].at:][:s.slots[i].size])
		}
		b.Reset()
		b.Len = len(rows)
		if err := e.layout.Unpack(b.Columns, rows...); err != nil {
			return err
		}
		if err := f(b, some); err != nil {
			return err
		}
	}
	return nil
}

// partitions groups slots by the partitions of their rows.
func (e *editBuffer) partitions(s *openSegment, slots []int32) (all []*partitionRows, err error) {
	if len(slots) > 0 && len(e.PartitionBy) == 0 {
		return []*partitionRows{{slots: slots}}, nil
	}
	schema := column.NewSchema(e.spec.PartitionFields()...)
	layout, byKey := column.NewLayout(schema), map[string]*partitionRows{}
	var key []byte
	err = e.unpack(s, slots, func(b *column.Batch, slots []int32) error {
		by := b.Project(schema)
		for row, slot := range slots {
			key = layout.Append(key[:0], by.Columns, row)
			p := byKey[string(key)]
			if p == nil {
				p = &partitionRows{values: partitionValues(by, row)}
				byKey[string(key)], all = p, append(all, p)
			}
			p.slots = append(p.slots, slot)
		}
		return nil
	})
	return all, err
}

// partitionValues returns a row of the partition columns as the log has it.
func partitionValues(by *column.Batch, row int) map[string]*string {
	values := map[string]*string{}
	for i, f := range by.Schema.Fields {
		values[f.Name] = column.FormatPartitionValue(by.Columns[i], row)
	}
	return values
}

func (e *editBuffer) writeFile(ctx context.Context, s *openSegment, p *partitionRows) (*deltalake.AddFile, error) {
	f, err := deltalake.NewFileWriter(ctx, e.store, e.spec, p.values, e.fileOptions())
	if err != nil {
		return nil, err
	}
	// Rows are counted here and not as edits, most of which a later one replaces before the checkpoint.
	var written tally.Columns
	err = e.unpack(s, p.slots, func(b *column.Batch, _ []int32) error {
		written.Add(record.Run{Batch: b, At: pageOfRows[:b.Len]}, e.env.Count)
		return f.Write(b.Project(e.spec.DataSchema()))
	})
	var ids idList
	for _, slot := range p.slots {
		ids.add(blockOf(view.RowID{Segment: s.id, Slot: slot}))
	}
	return e.closeFile(ctx, f, err, ids, inlineTag)
}

func (e *editBuffer) seal() task {
	write, toggled := e.closeSegment(true), e.toggled
	e.toggled, e.toggles = map[int64][]int32{}, 0
	_ = e.countMemory() // an error has already failed the attempt
	return func(ctx context.Context, to *handle) (err error) {
		if err := write(ctx, to); err != nil {
			return err
		}
		to.Deletes, err = storeIDs(ctx, e.store, deletedIDs(toggled), deletesDir, inlineDeletes)
		return err
	}
}

// deletedIDs returns the ids that were toggled an odd number of times.
func deletedIDs(toggled map[int64][]int32) (ids idList) {
	for _, segment := range slices.Sorted(maps.Keys(toggled)) {
		slots := toggled[segment]
		slices.Sort(slots)
		for i := 0; i < len(slots); i++ {
			if i+1 < len(slots) && slots[i+1] == slots[i] {
				i++
			} else {
				ids.add(blockOf(view.RowID{Segment: segment, Slot: slots[i]}))
			}
		}
	}
	return ids
}
