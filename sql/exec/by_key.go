package exec

import (
	"fmt"
	"log/slog"
	"math"
	"slices"
	"sync"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// A keyChange is a row that is added to its key or leaves it.
type keyChange struct {
	Key    string
	Gone   bool
	Row    column.Packed
	Steady column.Packed // the columns by which a retraction finds its row, unless they are all
}

func keyOfKeyChange(c keyChange) string { return c.Key }

// A packedChange is a result of a keyed operator whose rows change.
type packedChange struct {
	Kind stream.ChangeKind
	Row  column.Packed
}

func unpackChanges(changes stream.Stream[packedChange], n *plan.Node, layout *column.Layout) Rows {
	kind := func(c packedChange) stream.ChangeKind { return c.Kind }
	return unpack(changes, n.Name, n.Schema, kind, func(to []*column.Vector, results []packedChange) error {
		return unpackEach(to, layout, results, func(c *packedChange) column.Packed { return c.Row })
	})
}

// withKey rejects the rows that have a null in their key.
func withKey(b *opBuilder, n *plan.Node, key []int, rows Rows) Rows {
	return b.keep(rows, n.Name+" key", nil, func(run record.Run) ([]int32, error) {
		for _, c := range key {
			v := run.Batch.Columns[c]
			if v.Valid != nil && slices.ContainsFunc(run.At, func(at int32) bool { return !v.Valid[at] }) {
				return nil, fmt.Errorf("the column %s of the primary key is null; a delete has only the key of its topic or database table, which the primary key must be", n.Schema.Fields[c].Name)
			}
		}
		return column.AllRows(len(run.At)), nil
	})
}

func addNormalize(b *opBuilder, n *plan.Node, op plan.Normalize, rows Rows) (Rows, error) {
	key, err := n.Indexes(op.Key)
	if err != nil {
		return rows, err
	}
	layout := column.NewLayout(n.Schema)
	packed := pack(withKey(b, n, key, rows), n.Name+" packed", func(p *rowPacker, r Row) (keyChange, bool) {
		c := keyChange{Key: p.key(r, key), Gone: r.Gone()}
		if !c.Gone {
			c.Row = p.row(r, layout)
		}
		return c, r.Change != stream.UpdateBefore // the row that follows it replaces the one in the state
	})
	state, inherits := b.inherited(n)
	if inherits {
		packed = stream.Union(packed, pack(state, n.Name+" inherited", func(p *rowPacker, r Row) (keyChange, bool) {
			return keyChange{Key: p.key(r, key), Row: p.row(r, layout), Steady: inheritedRow}, true
		}))
	}
	row := stream.NewValue[column.Packed]("row", b.sourceTTL())
	warn := b.ttlWarner(n)
	changes := stream.Actors(stream.KeyBy(packed, keyOfKeyChange), n.Name, func() *normalizer {
		warn()
		return &normalizer{row: row, inherits: inherits}
	}, row)
	b.seeds[n] = func(seed *plan.Node) Rows {
		return unpackChanges(stream.Seed(changes, seed.Name, partOf(seed)), seed, layout)
	}
	return unpackChanges(changes.Keeps(fmt.Sprint(layoutOf(n.Schema), " by ", key)), n, layout), nil
}

// sourceTTL is for the state by which a source retracts its rows. If that expired, an update would double its key
// and a delete would be lost. Released versions gave it the plan's TTL, so it keeps the layout of state that has one.
func (b *opBuilder) sourceTTL() stream.StateOption { return neverExpires((b.ttl > 0) != b.TTLToggled) }

// neverExpires returns the option of state that is kept for ever. timed says that its rows have an expiry time anyway.
func neverExpires(timed bool) stream.StateOption {
	if !timed {
		return stream.TTL(0)
	}
	return stream.TTL(math.MaxInt64)
}

// ttlWarner returns a function whose first call logs that a node is exempt from the TTL, if it is. Nobody checks a job
// that runs on from a release in which that state expired.
func (b *opBuilder) ttlWarner(n *plan.Node) func() {
	return sync.OnceFunc(func() {
		why := b.plan.TTLWarning(n)
		if why != "" && !b.Test {
			slog.Warn("some state does not expire", "pipeline", b.Pipeline, "reason", why)
		}
	})
}

// A normalizer is the actor of a key of plan.Normalize.
type normalizer struct {
	row *stream.ValueState[column.Packed] `state:"-"`
	// inherits says that an inherited row may be yet to come. A delete then leaves an empty row, which cancels that.
	inherits bool `state:"-"`
}

// inheritedRow is keyChange.Steady for a row from the state of a normalizer's predecessor. Any other change is newer.
const inheritedRow = "inherited"

// Receive implements stream.Actor.
func (a *normalizer) Receive(ctx stream.Context[packedChange], c keyChange) {
	old, had := a.row.Get(ctx)
	if had && c.Steady == inheritedRow {
		return
	}
	had = old != ""
	switch {
	case c.Gone && had:
		ctx.Emit(packedChange{stream.Delete, old})
	case c.Gone, had && old == c.Row:
	case had:
		ctx.Emit(packedChange{stream.UpdateBefore, old})
		ctx.Emit(packedChange{stream.UpdateAfter, c.Row})
	default:
		ctx.Emit(packedChange{stream.Insert, c.Row})
	}
	if c.Gone && !a.inherits {
		ctx.Clear()
		a.row.Clear(ctx)
	} else {
		a.row.Set(ctx, c.Row.Clone())
	}
}
