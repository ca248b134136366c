package window

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file implements the first firing of windows with an allowed lateness. Such a window runs as an "open" window:
// its operator emits every change of the result, and closes the window only after the lateness has passed. The operator
// in this file comes next. It buffers the changes until the watermark reaches the window's end, emits their net effect,
// and from then on passes changes on at once. Together they behave like allowedLateness in Flink:
//
//	input                      output
//	+ sum 5, - sum 5, + sum 7  nothing
//	watermark at window end    + sum 7
//	- sum 7, + sum 9 (late)    - sum 7, + sum 9
//
// A change never overtakes a buffered change of the same key, so a retraction cannot come before its row.

// A dueChange is a change of a window's result, on its way to the buffering operator.
//
// Stored: schemas have the name dueChange and its exported fields. Never rename them.
type dueChange struct {
	Key  string
	Due  int64 // the watermark at which the window fires
	Kind stream.ChangeKind
	Row  column.Packed
}

// HoldUntilDue adds the buffering operator if the node has windows with an allowed lateness. Otherwise it returns rows.
func HoldUntilDue(n *plan.Node, rows Rows) (Rows, error) {
	names, delay := n.Firing()
	ends, err := n.Indexes(names)
	if names == nil || err != nil {
		return rows, err
	}
	key, err := n.Indexes(slices.Concat(names, n.Key))
	layout := column.NewLayout(n.Schema)
	packed := operator.Pack(rows, n.Name+" due keys", func(p *operator.RowPacker, r Row) (dueChange, bool) {
		c := dueChange{Kind: r.Change, Row: p.Row(r, layout)}
		// The key is the window's end and the node's key. Without a key it is the whole row.
		c.Key = string(c.Row)
		if n.Key != nil {
			c.Key = p.Key(r, key)
		}
		// Some of the columns with the window's end may be null; see plan.Node.Firing.
		for _, end := range ends {
			v := r.Batch.Columns[end]
			if !v.Null(int(r.At)) {
				c.Due = v.Longs[r.At] + delay.Microseconds()
			}
		}
		return c, true
	})
	keyed := stream.KeyBy(packed, func(c dueChange) string { return c.Key })
	changes := stream.Actors(keyed, n.Name+" due", func() *dueResult { return new(dueResult) })
	changes = changes.Keeps(fmt.Sprint(rowkey.LayoutOf(n.Schema), " by ", key))
	return operator.UnpackChanges(changes, &plan.Node{Name: n.Name + " due", Schema: n.Schema}, layout), err
}

// dueResult is the actor that buffers one key of a window's result until the window fires. Rows has the net count of
// each distinct row.
//
// Stored: schemas have the name dueResult and its exported fields. Never rename them.
type dueResult struct{ Rows []operator.CountedRow }

// Receive implements stream.Actor.
func (d *dueResult) Receive(ctx stream.Context[operator.PackedChange], c dueChange) {
	sign := stream.Change[Row]{Kind: c.Kind}.Sign()
	switch i := slices.IndexFunc(d.Rows, func(v operator.CountedRow) bool { return v.Row == c.Row }); {
	case len(d.Rows) == 0 && c.Due <= ctx.Watermark().UnixMicro():
		// The window has fired, and nothing is buffered that this change could overtake.
		ctx.Emit(operator.PackedChange{Kind: c.Kind, Row: c.Row})
	case i < 0:
		d.Rows = append(d.Rows, operator.CountedRow{Row: c.Row.Clone(), Count: sign})
		ctx.SetTimer("due", time.UnixMicro(c.Due))
	case d.Rows[i].Count == -sign:
		d.Rows = slices.Delete(d.Rows, i, i+1)
	default:
		d.Rows[i].Count += sign
	}
	if len(d.Rows) == 0 {
		ctx.Clear()
	}
}

// OnTimer implements stream.Timed.
func (d *dueResult) OnTimer(ctx stream.Context[operator.PackedChange], _ string, _ time.Time) {
	many := slices.ContainsFunc(d.Rows, func(v operator.CountedRow) bool { return v.Count > operator.FewRows })
	operator.InPortionsIf(ctx, many, func() {
		for _, v := range d.Rows {
			// A count is negative if a row that was already emitted has been retracted. Such a retraction can be
			// buffered if a rescale has set the watermark back.
			for range -v.Count {
				ctx.Emit(operator.PackedChange{Kind: stream.Delete, Row: v.Row})
			}
			for range v.Count {
				ctx.Emit(operator.PackedChange{Kind: stream.Insert, Row: v.Row})
			}
		}
		ctx.Clear()
	})
}
