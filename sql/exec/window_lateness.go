package exec

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// Windows with an allowed lateness run as open windows that close so much later. A further operator holds their results
// back until the watermark reaches the end of the window, and passes the changes of late rows on at once.

// A dueChange is a change of a window's result.
type dueChange struct {
	Key  string
	Due  int64 // the watermark at which the window fires
	Kind stream.ChangeKind
	Row  column.Packed
}

// whenDue adds that operator, if the node needs it.
func whenDue(n *plan.Node, rows Rows) (Rows, error) {
	names, delay := n.Firing()
	ends, err := n.Indexes(names)
	if names == nil || err != nil {
		return rows, err
	}
	key, err := n.Indexes(slices.Concat(names, n.Key))
	layout := column.NewLayout(n.Schema)
	packed := pack(rows, n.Name+" due keys", func(p *rowPacker, r Row) (dueChange, bool) {
		c := dueChange{Kind: r.Change, Row: p.row(r, layout)}
		c.Key = string(c.Row)
		if n.Key != nil {
			c.Key = p.key(r, key)
		}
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
	changes = changes.Keeps(fmt.Sprint(layoutOf(n.Schema), " by ", key))
	return unpackChanges(changes, &plan.Node{Name: n.Name + " due", Schema: n.Schema}, layout), err
}

// dueResult is the actor of a key of a window's result, which lives until the window fires.
type dueResult struct{ Rows []version }

// Receive implements stream.Actor.
func (d *dueResult) Receive(ctx stream.Context[packedChange], c dueChange) {
	sign := stream.Change[Row]{Kind: c.Kind}.Sign()
	switch i := slices.IndexFunc(d.Rows, func(v version) bool { return v.Row == c.Row }); {
	case len(d.Rows) == 0 && c.Due <= ctx.Watermark().UnixMicro():
		ctx.Emit(packedChange{c.Kind, c.Row})
	case i < 0:
		d.Rows = append(d.Rows, version{Row: c.Row.Clone(), Count: sign})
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
func (d *dueResult) OnTimer(ctx stream.Context[packedChange], _ string, _ time.Time) {
	inPortionsIf(ctx, slices.ContainsFunc(d.Rows, func(v version) bool { return v.Count > fewRows }), func() {
		for _, v := range d.Rows {
			for range -v.Count { // a rescale may have set the watermark back
				ctx.Emit(packedChange{stream.Delete, v.Row})
			}
			for range v.Count {
				ctx.Emit(packedChange{stream.Insert, v.Row})
			}
		}
		ctx.Clear()
	})
}
