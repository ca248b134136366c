package aggregate

import (
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/stream"
)

// totals is what a flow's window keeps for a key. docs/internals/format/flow.md describes it.
//
// Stored: schemas have the name totals and its exported fields. Never rename them.
type totals struct {
	By []value // of the key's columns
	slots
	origins
	Released map[string]releasedTotal `weir:"all"` // only in state that an older version wrote
}

// A value is a column.Scalar as state holds it. A struct or an array has its binary key as Text.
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
