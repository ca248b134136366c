package changelog

import (
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/debezium"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file turns an upsert stream into a full changelog, as Flink's ChangelogNormalize does. It stores the last row of
// each primary key, from which it makes the retractions that the input lacks:
//
//	input          output
//	upsert (1, a)  +I(1, a)
//	upsert (1, b)  -U(1, a), +U(1, b)
//	upsert (1, b)  nothing
//	delete (1)     -D(1, b)
//
// Every retraction equals the row that was last emitted for its key. That is why this state is exempt from the TTL.
//
// The changes of a topic have a debezium.Order, and one that is older than the key's row is ignored. A deleted key
// keeps its order, because an older record may yet come from another partition.
//
// The truncation of a captured table arrives as one excluded delete, and deletes every key.
//
// After an upgrade, the operator may also get the stored rows of its predecessor, in any order with its input. Such an
// inherited row is older than any change from the input, so it counts only if the key has no state yet.

// Row is a row of a plan.
type Row = record.Row

// Rows is a stream of rows.
type Rows = stream.Stream[Row]

// rejectNullKeys adds a filter that rejects the rows with a null in their primary key, other than truncations.
func rejectNullKeys(b *operator.Builder, n *plan.Node, key []int, rows Rows, truncates bool) Rows {
	check := func(r Row) error {
		for _, c := range key {
			if r.Batch.Columns[c].Null(int(r.At)) && !(truncates && r.Excluded) {
				return fmt.Errorf("the column %s of the primary key is null; a delete has only the key of its topic or "+
					"database table, which the primary key must be", n.Schema.Fields[c].Name)
			}
		}
		return nil
	}
	b.AddTrialStep(func(r Row) ([]Row, error) { return []Row{r}, check(r) })
	return b.ProcessRuns(rows, n.Name+" key", func(out stream.Emitter[Row], rows []Row, from int, run record.Run) error {
		own := rows[from : from+len(run.At)]
		for _, r := range own {
			if err := check(r); err != nil {
				return err
			}
		}
		copy(out.Extend(from, len(own)), own)
		return nil
	})
}

// truncation stands for a delete of every key. Its row is damaged on purpose: a task manager of an earlier release
// takes it for an insert, and must fail instead of keeping its keys.
var truncation = operator.KeyChange{Steady: "truncation", Row: "\x00"}

// AddNormalize adds the operators of a plan.Normalize.
func AddNormalize(b *operator.Builder, n *plan.Node, op plan.Normalize, rows Rows) (Rows, error) {
	key, err := n.Indexes(op.Key)
	if err != nil {
		return rows, err
	}
	layout := column.NewLayout(n.Schema)
	truncates := b.Truncating[operator.BelowProjections(n.Inputs[0])]
	rows = rejectNullKeys(b, n, key, rows, truncates)
	packed := operator.Pack(rows, n.Name+" packed", func(p *operator.RowPacker, r Row) (operator.KeyChange, bool) {
		if truncates && r.Excluded {
			return truncation, true
		}
		c := operator.KeyChange{Key: p.Key(r, key), Gone: r.Gone()}
		if !c.Gone {
			c.Row = p.Row(r, layout)
		}
		if r.From != nil { // the order travels in Steady, which a change by key does not otherwise use
			c.Steady = column.Packed(r.From.Order)
		}
		return c, r.Change != stream.UpdateBefore // dropped, because the state has the old row
	})
	state, inherits := b.InheritedState(n)
	if inherits {
		old := operator.Pack(state, n.Name+" inherited", func(p *operator.RowPacker, r Row) (operator.KeyChange, bool) {
			return operator.KeyChange{Key: p.Key(r, key), Row: p.Row(r, layout), Steady: inheritedRow}, true
		})
		packed = stream.Union(packed, old)
	}
	row := stream.NewValue[column.Packed]("row", b.SourceTTL())
	warn := b.TTLWarner(n)
	keyed := stream.KeyBy(packed, operator.KeyOfKeyChange)
	if truncates {
		keyed = stream.WithWildcard(keyed, func(c *operator.KeyChange) bool { return c.Steady == truncation.Steady },
			func(key string) operator.KeyChange { return operator.KeyChange{Key: key, Gone: true} })
	}
	changes := stream.Actors(keyed, n.Name, func() *normalizer {
		warn()
		return &normalizer{row: row, inherits: inherits}
	}, row)
	b.Seeds[n] = func(seed *plan.Node) Rows {
		return operator.UnpackChanges(stream.Seed(changes, seed.Name, operator.SeedPart(seed)), seed, layout)
	}
	return operator.UnpackChanges(changes.Keeps(fmt.Sprint(rowkey.LayoutOf(n.Schema), " by ", key)), n, layout), nil
}

// A normalizer is the actor of a key of plan.Normalize.
//
// Stored: schemas have the name normalizer and its exported fields. Never rename them.
type normalizer struct {
	Newest debezium.Order

	row *stream.ValueState[column.Packed] `state:"-"`
	// inherits says that an inherited row may still arrive. A delete then leaves an empty row as a tombstone, so that
	// the inherited row does not bring the key back.
	inherits bool `state:"-"`
}

// inheritedRow marks a row from the predecessor's state, as the value of operator.KeyChange.Steady.
const inheritedRow = "inherited"

// Receive implements stream.Actor.
func (a *normalizer) Receive(ctx stream.Context[operator.PackedChange], c operator.KeyChange) {
	old, had := a.row.Get(ctx)
	if had && c.Steady == inheritedRow || c.Steady != inheritedRow && !a.Newest.Advance(debezium.Order(c.Steady)) {
		return
	}
	had = old != "" // a tombstone is not a row
	switch {
	case c.Gone && had:
		ctx.Emit(operator.PackedChange{Kind: stream.Delete, Row: old})
	case c.Gone, had && old == c.Row:
	case had:
		ctx.Emit(operator.PackedChange{Kind: stream.UpdateBefore, Row: old})
		ctx.Emit(operator.PackedChange{Kind: stream.UpdateAfter, Row: c.Row})
	default:
		ctx.Emit(operator.PackedChange{Kind: stream.Insert, Row: c.Row})
	}
	if !c.Gone || a.inherits {
		a.row.Set(ctx, c.Row.Clone())
		return
	}
	if a.Newest == "" {
		ctx.Clear()
	}
	a.row.Clear(ctx)
}

// Seed emits the stored row of the key, for nodes that an upgrade has added (see stream.Seed).
func (a *normalizer) Seed(ctx stream.Context[operator.PackedChange], _ string) {
	row, _ := a.row.Get(ctx)
	if row != "" {
		ctx.Emit(operator.PackedChange{Kind: stream.Insert, Row: row})
	}
}
