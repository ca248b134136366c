package sink

import (
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// This file adapts an upsert stream (plan.Upsert) to what one sink accepts. A sink that applies changes gets inserts,
// updates and deletes by its own key, and never the old row of an update (the preimage):
//
//	UpdateBefore(k=1), UpdateAfter(k=1)  =>  UpdateAfter(k=1)
//	UpdateBefore(k=1), UpdateAfter(k=2)  =>  Delete(k=1), UpdateAfter(k=2)
//	UpdateAfter(k=1), excluded           =>  Delete(k=1)
//
// An excluded row is one that a step has filtered out. It travels on only so that the sink deletes the earlier row of
// its key. An append-only sink gets all other rows as inserts.
//
// The adapter has no checkpointed state, and runs inside the sink's writer.

// A changeAdapter converts the rows of an upsert stream for one sink.
type changeAdapter struct {
	appliesChanges bool
	key            []int // the columns of the sink's key

	// before is the preimage of the update that comes next, if it has a Batch. It is not state: a source takes no
	// checkpoint between the two, and a preimage whose primary key has changed comes as a delete.
	before Row
}

// adapt emits up to two rows for an input row. more is true for the first of two.
func (a *changeAdapter) adapt(r Row, emit func(r Row, more bool)) {
	before, excluded := a.before, r.Excluded
	a.before, r.Excluded = Row{}, false
	switch {
	case !a.appliesChanges:
		r.Change = dataflow.Insert
		if !excluded {
			emit(r, false)
		}
	case r.Change == dataflow.UpdateBefore:
		a.before = r
	case r.Change != dataflow.UpdateAfter:
		emit(r, false)
	default:
		if before.Batch != nil && a.hasKey(before) && !a.sameKey(before, r) {
			before.Change = dataflow.Delete
			emit(before, true)
		}
		if excluded {
			r.Change = dataflow.Delete
		}
		if !excluded || a.hasKey(r) { // without a key it was never in the sink
			emit(r, false)
		}
	}
}

func (a *changeAdapter) hasKey(r Row) bool {
	return !slices.ContainsFunc(a.key, func(i int) bool { return r.Value(i).Kind == column.NullScalar })
}

func (a *changeAdapter) sameKey(x, y Row) bool {
	return !slices.ContainsFunc(a.key, func(i int) bool { return string(x.AppendKeyPart(nil, i)) != string(y.AppendKeyPart(nil, i)) })
}

// adaptChanges puts a changeAdapter before a sink. It wraps the sink's writer, because the graphs that older versions
// stored have no operator for it. A test job has no writers, so there the adapter is an operator.
func (b *Builder) adaptChanges(n *plan.Node, op plan.Write, sink *spec.Sink, rows Rows, to *stream.Sink) (Rows, error) {
	if n.Mode != plan.Upsert {
		return rows, nil
	}
	key, err := n.Indexes(sink.KeyColumns(op.Sink.Options))
	if err != nil {
		return rows, err
	}
	a := changeAdapter{appliesChanges: op.Changes, key: key}
	if b.Test {
		return stream.Process(rows, n.Name+" changes", func(out stream.Emitter[Row], r Row) {
			a.adapt(r, func(r Row, _ bool) { out.Emit(r) })
		}).Parallelism(1), nil
	}
	wrap := func(w spi.Writer) spi.Writer { return &changeWriter{Writer: w, adapter: a} }
	to.Hooks = append(slices.Clone(to.Hooks), stream.Hook{Name: spec.ChangesHook, Elem: reflect.TypeFor[Row](), Wrap: wrap})
	return rows, nil
}

// A changeWriter passes rows through a changeAdapter to a writer.
type changeWriter struct {
	spi.Writer
	adapter changeAdapter
	out     spi.Batch
	resume  []int // for each row of out, the input row that comes next once the writer has taken it
}

// Write implements spi.Writer. Under backpressure the wrapped writer may take only some of the adapted rows. Write then
// reports the input rows that are complete, and the engine offers the others again.
func (w *changeWriter) Write(b spi.Batch, from int) (consumed int, err error) {
	rows := unsafe.Slice((*Row)(b.Base()), b.Len())
	// Inserts need no conversion.
	if w.adapter.before.Batch == nil && !record.HasChanges(rows[from:]) {
		return w.Writer.Write(b, from)
	}
	if w.out == nil {
		w.out = b.New(b.Len())
	}
	defer w.out.Reset()
	tentative := w.adapter // a copy, which is kept only if the writer takes all rows
	w.resume = w.resume[:0]
	for i := from; i < len(rows); i++ {
		tentative.adapt(rows[i], func(r Row, more bool) {
			*(*Row)(w.out.Extend(1)) = r
			w.out.Head().Times[len(w.resume)] = b.Head().Times[i]
			if more {
				w.resume = append(w.resume, i)
			} else {
				w.resume = append(w.resume, i+1)
			}
		})
	}
	w.out.Head().Watermark, w.out.Head().Place = b.Head().Watermark, b.Head().Place
	taken := 0
	for n := 1; n > 0 && taken < w.out.Len() && err == nil; taken += n {
		n, err = w.Writer.Write(w.out, taken)
	}
	switch taken {
	case w.out.Len():
		w.adapter = tentative
		return len(rows) - from, err
	case 0:
		return 0, err
	}
	// Any preimage up to the last row taken has been dealt with. Forgetting it avoids a second delete.
	w.adapter.before = Row{}
	return w.resume[taken-1] - from, err
}

// Completed implements spi.Bounded.
func (w *changeWriter) Completed(epoch dataflow.Epoch) {
	if bounded, ok := w.Writer.(spi.Bounded); ok {
		bounded.Completed(epoch)
	}
}

// NeedsCheckpoint implements spi.Idler. The engine asks the wrapped writer itself.
func (*changeWriter) NeedsCheckpoint() bool { return false }
