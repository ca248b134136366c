package exec

import (
	"bytes"
	"fmt"
	"slices"

	views "github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// An aggregate writes a view with plan.Materialize.GroupIDs itself, through a side output:
//
//	Materialize(Project(Aggregate))  =>  aggregate -> sink
//	                      otherwise      aggregate -> project -> keys -> (exchange) -> ids -> sink
//
// A group has an id exactly while the table has a row of it, even after the group has expired. The id is one more slot
// behind those of the calls, so that the state of all other aggregates keeps its schema.

var viewEdits = stream.NewTag[views.Edit](dataflow.ViewEditsOutput)

// findGroupViews notes the view of each such aggregate, and the projections that only those views would read.
func (b *builder) findGroupViews() error {
	if b.Test { // it gets the rows themselves
		return nil
	}
	b.groupViews, b.bypassed = map[*plan.Node]*plan.Node{}, map[*plan.Node]bool{}
	for _, n := range slices.Backward(b.plan.Nodes) {
		if n.HasGroupIDs() {
			aggregate, _ := n.Groups()
			if aggregate == nil || b.groupViews[aggregate] != nil {
				return fmt.Errorf("the plan is damaged: no aggregate has the row ids of %s", n.Name)
			}
			b.groupViews[aggregate] = n
		}
		for _, in := range n.Inputs {
			_, projects := in.Op.(plan.Project)
			others, shared := b.bypassed[in]
			b.bypassed[in] = projects && (n.HasGroupIDs() || b.bypassed[n]) && (others || !shared)
		}
	}
	return nil
}

// rowID returns the id of a group's row, or zero.
func (u *updating) rowID(s *groupState) views.RowID {
	if len(s.Slots) <= len(u.calls) {
		return views.RowID{}
	}
	id := &s.Slots[len(u.calls)]
	return views.RowID{Segment: id.Int, Slot: int32(id.Count)}
}

func (u *updating) setRowID(s *groupState, id views.RowID) {
	s.Slots = append(s.Slots[:len(u.calls)], expr.Slot{Int: id.Segment, Count: int64(id.Slot)})
}

// A viewWriter turns the changes of one subtask of an aggregate into the edits of its view.
type viewWriter struct {
	views.Upserter
	of      *updating
	columns []int // of the aggregate
	partial bool  // some are left out, so a changed group may have the same row
	layout  *column.Layout

	scope         stream.Scope
	blocks        column.Packer
	before, after []byte
}

func newViewWriter(of *updating) *viewWriter {
	w := &viewWriter{of: of, layout: column.NewLayout(of.view.Schema)}
	_, w.columns = of.view.Groups()
	for c := range of.out.Fields {
		w.partial = w.partial || !slices.Contains(w.columns, c)
	}
	return w
}

// Emit sends an edit to the sink.
func (w *viewWriter) Emit(e views.Edit) { viewEdits.Emit(w.scope, e) }

// write applies a batch of changes. Row i is of the key groups[i], and an UpdateAfter follows its UpdateBefore.
func (w *viewWriter) write(keys groupKeys, changes *column.Batch, kinds []stream.ChangeKind, groups []int) {
	w.scope = keys.Scope()
	selected := make([]*column.Vector, len(w.columns))
	for i, c := range w.columns {
		selected[i] = changes.Columns[c]
	}
	for i, kind := range kinds {
		if kind == stream.UpdateBefore {
			continue
		}
		w.after = w.after[:0]
		if kind != stream.Delete {
			w.after = w.layout.Append(w.after, selected, i)
		}
		if kind == stream.UpdateAfter && w.partial {
			w.before = w.layout.Append(w.before[:0], selected, i-1)
			if bytes.Equal(w.before, w.after) {
				continue
			}
		}
		s := keys.Change(groups[i])
		w.of.setRowID(s, w.Upsert(w, w.of.rowID(s), column.Packed(w.blocks.Keep(w.after))))
	}
}

// Barrier is called by stream.ProcessKeyed.
func (g *grouper) Barrier() {
	if g.writer != nil {
		g.writer.Barrier()
	}
}

// NeedsCheckpoint implements spi.Idler.
func (*grouper) NeedsCheckpoint() bool { return false }

// seedIDs emits the ids of the groups, for a view that keeps its rows under another query.
func (g *grouper) seedIDs(keys groupKeys) {
	out := column.NewBatch(plan.IDSchema)
	for i := range keys.Len() {
		if id := g.rowID(keys.Read(i)); id != (views.RowID{}) {
			out.Columns[0].AppendString(stream.KeyOf[string](keys.Scope()))
			out.Columns[1].AppendLong(id.Segment)
			out.Columns[2].AppendInt(id.Slot)
		}
	}
	emitInserts(keys, out, out.Columns[0].Len)
}

// storedRowOf reads a row of seedIDs.
func storedRowOf(r Row) views.StoredRow {
	c := r.Batch.Columns
	id := views.RowID{Segment: c[1].Longs[r.At], Slot: c[2].Ints[r.At]}
	return views.StoredRow{Key: string(c[0].Bytes(int(r.At))), ID: id}
}
