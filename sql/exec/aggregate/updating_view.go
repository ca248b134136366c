package aggregate

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	views "github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/calc"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file lets an aggregate without windows write its materialized view directly (plan.Materialize.GroupIDs). To
// update a view's row, the sink needs the row's id. Usually a further keyed operator maps keys to ids. Here each group
// stores the id itself, which saves an exchange and a second copy of the keys:
//
//	Materialize(Project(Filter(Aggregate)))
//	  with GroupIDs:  aggregate -> rejects -> sink
//	  otherwise:      aggregate -> filter -> project -> keys -> (exchange) -> ids -> sink
//
// The aggregate computes the filters and projections, and sends the edits through a side output. Errors of those steps
// are raised by the operator "rejects". That way they do not affect the other readers of the aggregate, such as a
// corrected view that is derived from it.
//
// Invariant: a group has an id exactly while the table has a row for it, even after the group has expired. The id is
// one more slot after those of the calls, so the state of all other aggregates keeps its schema.

// viewEdits is the side output for the edits of the view.
var viewEdits = stream.NewTag[views.Edit](dataflow.ViewEditsOutput)

// rejectedEdit marks an edit that reports a failed row. Its Row has the step, the reason and the row's text, each
// written by appendText.
const rejectedEdit views.EditOp = -1

// A groupView is a view that its aggregate writes.
type groupView struct {
	steps  []viewStep
	layout *column.Layout
}

// A viewStep is a filter or a projection between the aggregate and its view.
type viewStep struct {
	name    string
	shared  bool // other nodes read it too, so it also has an operator, which rejects the failed rows
	filter  func(record.Run) ([]int32, error)
	project calc.ProjectFunc
}

// FindGroupViews finds the aggregates that write their views directly. It fills Bypassed with the steps that only such
// a view reads.
func (b *Builder) FindGroupViews(compiler *calc.Builder) error {
	if b.Test { // a test reads the view's rows, not its edits
		return nil
	}
	b.groupViews, b.Bypassed = map[*plan.Node]*groupView{}, map[*plan.Node]bool{}
	readers := map[*plan.Node]int{}
	for _, n := range b.Plan.Nodes {
		for _, in := range n.Inputs {
			readers[in]++
		}
	}
	for _, n := range b.Plan.Nodes {
		if !n.HasGroupIDs() {
			continue
		}
		aggregate, steps := n.Groups()
		if aggregate == nil || b.groupViews[aggregate] != nil {
			return fmt.Errorf("the plan is damaged: no aggregate has the row ids of %s", n.Name)
		}
		v, shared := &groupView{make([]viewStep, len(steps)), column.NewLayout(n.Schema)}, false
		// Go from the view back to the aggregate: if a step has another reader, all steps before it need operators too.
		for i, step := range slices.Backward(steps) {
			shared = shared || readers[step] > 1
			compiled, err := newViewStep(compiler, step, shared)
			if err != nil {
				return fmt.Errorf("%s: %w", step.Name, err)
			}
			v.steps[i], b.Bypassed[step] = compiled, !shared
		}
		b.groupViews[aggregate] = v
	}
	return nil
}

func newViewStep(b *calc.Builder, n *plan.Node, shared bool) (s viewStep, err error) {
	s.name, s.shared = n.Step, shared
	switch op := n.Op.(type) {
	case plan.Filter:
		s.filter, err = b.CompileFilter(n, op)
	case plan.Project:
		var terms []*operator.Term
		terms, err = operator.CompileAll(plan.Exprs(op), n.Inputs[0].Schema)
		s.project = b.CompileProject(n, op, terms)
	}
	return s, err
}

// ViewEdits returns the edits for the sink of the view n. It adds the operator "rejects", which applies the error
// policy to each rejectedEdit and passes all other edits on.
func ViewEdits(b *operator.Builder, n *plan.Node) stream.Stream[views.Edit] {
	aggregate, _ := n.Groups()
	pass := func(out stream.Emitter[views.Edit], edits []views.Edit) error {
		for from, i := 0, 0; from < len(edits); from = i + 1 {
			i = from
			for i < len(edits) && edits[i].Op != rejectedEdit {
				i++
			}
			if i > from {
				copy(out.Extend(from, i-from), edits[from:])
			}
			if i == len(edits) {
				break
			}
			out.For(i)
			r := accumulatorReader(edits[i].Row)
			step, why, row := r.text(), r.text(), r.text()
			if err := b.Reject(out, step, row, nil, errors.New(why)); err != nil {
				return err
			}
		}
		return nil
	}
	edits := stream.ProcessMany(stream.Side(b.Rows[aggregate], viewEdits), n.Name+" rejects", pass, b.RejectTags()...)
	return operator.CollectRejected(b, edits)
}

// rowID returns the id of a group's row in the view, or zero if it has none.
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
	of *updating

	scope         stream.Scope
	rows          []Row // the view's row for each change; Batch is nil if a step has removed it
	blocks        column.Packer
	before, after []byte
}

// Emit sends an edit to the sink.
func (w *viewWriter) Emit(e views.Edit) { viewEdits.Emit(w.scope, e) }

// write turns a batch of changes into edits. Row i belongs to the key groups[i]. An UpdateAfter must directly follow
// its UpdateBefore, because the pair becomes one edit.
func (w *viewWriter) write(keys groupKeys, changes *column.Batch, kinds []stream.ChangeKind, groups []int) {
	w.scope, w.rows, changes.Len = keys.Scope(), w.rows[:0], len(kinds)
	for _, kind := range kinds {
		w.rows = append(w.rows, Row{Change: kind})
	}
	all := column.AllRows(len(kinds))
	w.compute(w.of.view.steps, record.Run{Batch: changes, At: all}, all)
	for i, kind := range kinds {
		w.before, w.after = w.before[:0], w.after[:0]
		switch kind {
		case stream.Delete:
			w.before = w.pack(w.before, i)
		case stream.UpdateAfter:
			w.before, w.after = w.pack(w.before, i-1), w.pack(w.after, i)
		case stream.Insert:
			w.after = w.pack(w.after, i)
		}
		// An empty after deletes the row. Nothing is written if the projection hides the change.
		if !bytes.Equal(w.before, w.after) {
			s := keys.Change(groups[i])
			w.of.setRowID(s, w.Upsert(w, w.of.rowID(s), column.Packed(w.blocks.Keep(w.after))))
		}
	}
	clear(w.rows)
}

// pack appends the view's row for a change, if it has one.
func (w *viewWriter) pack(to []byte, change int) []byte {
	r := &w.rows[change]
	if r.Batch == nil {
		return to
	}
	return w.of.view.layout.Append(to, r.Batch.Columns, int(r.At))
}

// compute applies steps to a run, and stores the results in w.rows. changes has the index in w.rows for each row of the
// run. If a step fails, the run is bisected until the failing rows are found.
func (w *viewWriter) compute(steps []viewStep, run record.Run, changes []int32) {
	for ; len(steps) > 0 && len(changes) > 0; steps = steps[1:] {
		next, left, err := steps[0].apply(run, changes)
		if err == nil {
			run, changes = next, left
			continue
		}
		half := len(changes) / 2
		if half > 0 {
			w.compute(steps, record.Run{Batch: run.Batch, At: run.At[:half]}, changes[:half])
			w.compute(steps, record.Run{Batch: run.Batch, At: run.At[half:]}, changes[half:])
		} else if !steps[0].shared && !w.rows[changes[0]].Gone() { // a retracted row was rejected when it was added
			cause := appendText(appendText(nil, steps[0].name), err.Error())
			row := operator.RowText(Row{Batch: run.Batch, At: run.At[0]})
			w.Emit(views.Edit{Op: rejectedEdit, Row: column.Packed(appendText(cause, row))})
		}
		return
	}
	for i, change := range changes {
		w.rows[change].Batch, w.rows[change].At = run.Batch, run.At[i]
	}
}

// apply returns the rows that the step makes of a run, and the elements of changes that belong to them.
func (s *viewStep) apply(run record.Run, changes []int32) (record.Run, []int32, error) {
	if s.project != nil {
		batch, err := s.project(run, false)
		return record.Run{Batch: batch, At: column.AllRows(len(changes))}, changes, err
	}
	kept, err := s.filter(run)
	at, left := make([]int32, len(kept)), make([]int32, len(kept))
	for k, i := range kept {
		at[k], left[k] = run.At[i], changes[i]
	}
	return record.Run{Batch: run.Batch, At: at}, left, err
}

// Barrier is called by stream.ProcessKeyed at each checkpoint barrier, after Release.
func (g *grouper) Barrier() {
	if g.writer != nil {
		g.writer.Barrier()
	}
}

// NeedsCheckpoint implements spi.Idler. Without it, the method Barrier would keep an idle job from skipping
// checkpoints.
func (*grouper) NeedsCheckpoint() bool { return false }

// seedIDs emits the key and row id of each group, for a view that keeps its rows when its query changes.
func (g *grouper) seedIDs(keys groupKeys) {
	out := column.NewBatch(plan.IDSchema)
	for i := range keys.Len() {
		id := g.rowID(keys.Read(i))
		if id != (views.RowID{}) {
			out.Columns[0].AppendString(stream.KeyOf[string](keys.Scope()))
			out.Columns[1].AppendLong(id.Segment)
			out.Columns[2].AppendInt(id.Slot)
		}
	}
	operator.EmitInserts(keys, out, out.Columns[0].Len)
}

// StoredRowOf decodes a row that seedIDs has emitted.
func StoredRowOf(r Row) views.StoredRow {
	c := r.Batch.Columns
	id := views.RowID{Segment: c[1].Longs[r.At], Slot: c[2].Ints[r.At]}
	return views.StoredRow{Key: string(c[0].Bytes(int(r.At))), ID: id}
}
