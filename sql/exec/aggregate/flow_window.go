package aggregate

import (
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/migrate/sqlstate"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/stream"
)

// This file has the keyed operator of the window step of a flow (a pipeline that is declared in YAML). It aggregates
// rows of values by key and window, and emits one row when a window closes: the key columns, the window's start and
// end, and the result of each call. The window aggregates of SQL are in window.go.
//
// A flow's key is a text, from which the typed values are not read back. So the accumulator also stores the key's
// values.

// totals is the accumulator of one key and window. docs/internals/format/flow.md describes it.
//
// Stored: schemas have the name totals and its exported fields. Never rename them.
type totals struct {
	By []operator.Value // the values of the key columns
	slots
	origins
	Released sqlstate.WindowTotals `weir:"all"` // nil once it is loaded
}

// loaded converts an accumulator that an early release has stored.
func (t *totals) loaded(a *aggregation) {
	old := t.Released
	if old == nil {
		return
	}
	*t = totals{By: t.By}
	t.alignToCalls(a)
	for i, c := range a.calls {
		sqlstate.ResumeResult(old, c.Name, c.Aggregate, &t.Results[i].Slot, &t.Results[i].Tail)
	}
	sqlstate.WindowOrigins(old,
		func(source, split string, n, first, last int64) {
			t.addSplit(splitRange{source, split, n, first, last})
		},
		func(source, split string, offset int64) { t.addSample(sampledRow{source, split, offset}) })
}

// add adds a row of values to the accumulator. The first row also provides the key's values.
func (t *totals) add(a *aggregation, r Row) {
	keys := r.Batch.Columns[:len(a.keys)]
	for _, v := range keys[min(len(t.By), len(keys)):] {
		t.By = append(t.By, operator.ValueAt(v, int(r.At)))
	}
	operator.Must(t.update(a, r.Batch.Columns[len(keys):], int(r.At), false))
}

func (t *totals) merge(a *aggregation, other totals) {
	if t.By == nil {
		t.By = other.By
	}
	operator.Must(t.slots.merge(a, &other.slots))
	t.origins.merge(other.origins)
}

// row returns the result row of a window that has closed.
func (t *totals) row(a *aggregation, p stream.Pane[rowkey.Text]) Row {
	keys := len(a.keys)
	if len(t.By) != keys {
		operator.Must(fmt.Errorf("the state of key %s has %d values in its field by, and the window has %d columns there",
			p.Key, len(t.By), keys))
	}
	b := column.NewBatch(a.out)
	b.Len = 1
	for i, v := range t.By {
		operator.Must(v.AppendTo(b.Columns[i], a.out.Fields[i].Name))
	}
	b.Columns[keys].AppendLong(p.Start.UnixMicro())
	b.Columns[keys+1].AppendLong(p.End.UnixMicro())
	operator.Must(t.appendResults(a, b.Columns[keys+2:]))
	return Row{Batch: b, From: t.origin(a.name)}
}

// flowWindows adds the keyed operator of a flow's window step.
func (a *aggregation) flowWindows(values Rows, w stream.Window, late operator.LateRows, provenance bool) Rows {
	results := stream.Windowed(stream.KeyBy(values, rowkey.TextOf(rowkey.FirstColumns(len(a.keys)))), a.name, w,
		func(t *totals, r Row) {
			t.add(a, r)
			if provenance && r.From != nil {
				t.addOrigin(r.From)
			}
		},
		func(t *totals, other totals) { t.merge(a, other) },
		func(p stream.Pane[rowkey.Text], t totals) Row { return t.row(a, p) },
		late.OnLate(), stream.OnLoad(func(t *totals) { t.loaded(a) }))
	operator.CollectLate(late, results)
	return results.Keeps(a.signature).KeyColumns(rowkey.TextColumns(a.in, a.keys)...)
}
