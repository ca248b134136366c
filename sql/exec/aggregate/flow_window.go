package aggregate

import (
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/stream"
)

// This file has the keyed operator of the window step of a flow (a pipeline that is declared in YAML). It aggregates
// rows of values by key and window, and emits one row when a window closes: the key columns, the window's start and
// end, and the result of each call. The window aggregates of SQL are in window.go.
//
// A flow's key is a text, from which the typed values are not read back. So the accumulator also stores the key's
// values. The state may have been written by an older version, so each method of totals calls migrate before it reads
// the state.

// totals is the accumulator of one key and window. docs/internals/format/flow.md describes it.
//
// Stored: schemas have the name totals and its exported fields. Never rename them.
type totals struct {
	By []value // the values of the key columns
	slots
	origins
	Released map[string]releasedTotal `weir:"all"` // only in state that an older version wrote
}

// A value is a column.Scalar in the form in which state stores it. For a struct or an array, Text has its binary key.
//
// Stored: schemas have the name value and its exported fields. Never rename them.
type value struct {
	Kind  int64 // older versions have a uint8 here, and therefore refuse this state
	Int   int64
	Real  float64
	Text  string
	Hi    int64
	Lo    uint64
	Scale int32
}

func valueAt(v *column.Vector, i int) value {
	s := column.ScalarAt(v, i)
	if s.Kind == column.OtherScalar {
		s.Str = string(v.AppendSortKey(nil, i, column.Order{}))
	}
	return value{int64(s.Kind), s.Int, s.Real, s.Str, s.Decimal.Hi, s.Decimal.Lo, int32(s.Scale)}
}

func (v value) scalar() column.Scalar {
	return column.Scalar{Kind: column.ScalarKind(v.Kind), Int: v.Int, Real: v.Real, Str: v.Text, Decimal: column.Decimal{Hi: v.Hi, Lo: v.Lo}, Scale: int(v.Scale)}
}

// appendTo appends the value to a column. name is the column's name, for the error message.
func (v value) appendTo(to *column.Vector, name string) error {
	s := v.scalar()
	if s.Kind == column.OtherScalar && !to.Type.Primitive() {
		_, err := to.AppendFromKey(s.Str)
		return err
	}
	if !to.AppendScalar(s) {
		return fmt.Errorf("column %s is %s and cannot hold %s", name, to.Type, s.Text())
	}
	return nil
}

// add adds a row of values to the accumulator. The first row also provides the key's values.
func (t *totals) add(a *aggregation, r Row) {
	t.migrate(a)
	keys := r.Batch.Columns[:len(a.keys)]
	for _, v := range keys[min(len(t.By), len(keys)):] {
		t.By = append(t.By, valueAt(v, int(r.At)))
	}
	operator.Must(t.update(a, r.Batch.Columns[len(keys):], int(r.At), false))
}

func (t *totals) merge(a *aggregation, other totals) {
	t.migrate(a)
	other.migrate(a)
	if t.By == nil {
		t.By = other.By
	}
	operator.Must(t.slots.merge(a, &other.slots))
	t.origins.merge(other.origins)
}

// row returns the result row of a window that has closed.
func (t *totals) row(a *aggregation, p stream.Pane[rowkey.Text]) Row {
	t.migrate(a)
	keys := len(a.keys)
	if len(t.By) != keys {
		operator.Must(fmt.Errorf("the state of key %s has %d values in its field by, and the window has %d columns there",
			p.Key, len(t.By), keys))
	}
	b := column.NewBatch(a.out)
	b.Len = 1
	for i, v := range t.By {
		operator.Must(v.appendTo(b.Columns[i], a.out.Fields[i].Name))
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
		func(p stream.Pane[rowkey.Text], t totals) Row { return t.row(a, p) }, late.OnLate())
	operator.CollectLate(late, results)
	return results.Keeps(a.signature).KeyColumns(rowkey.TextColumns(a.in, a.keys)...)
}
