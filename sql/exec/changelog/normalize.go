package changelog

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// Row is a row of a plan.
type Row = record.Row

// Rows is a stream of rows.
type Rows = stream.Stream[Row]

// rejectNullKeys rejects the rows that have a null in their key.
func rejectNullKeys(b *operator.Builder, n *plan.Node, key []int, rows Rows) Rows {
	return b.Filter(rows, n.Name+" key", nil, func(run record.Run) ([]int32, error) {
		for _, c := range key {
			v := run.Batch.Columns[c]
			if v.Valid != nil && slices.ContainsFunc(run.At, func(at int32) bool { return !v.Valid[at] }) {
				return nil, fmt.Errorf("the column %s of the primary key is null; a delete has only the key of its topic or database table, which the primary key must be", n.Schema.Fields[c].Name)
			}
		}
		return column.AllRows(len(run.At)), nil
	})
}

// AddNormalize adds the operators that turn upserts into a full changelog, as Flink's ChangelogNormalize does.
func AddNormalize(b *operator.Builder, n *plan.Node, op plan.Normalize, rows Rows) (Rows, error) {
	key, err := n.Indexes(op.Key)
	if err != nil {
		return rows, err
	}
	layout := column.NewLayout(n.Schema)
	rows = rejectNullKeys(b, n, key, rows)
	packed := operator.Pack(rows, n.Name+" packed", func(p *operator.RowPacker, r Row) (operator.KeyChange, bool) {
		c := operator.KeyChange{Key: p.Key(r, key), Gone: r.Gone()}
		if !c.Gone {
			c.Row = p.Row(r, layout)
		}
		return c, r.Change != stream.UpdateBefore // the row that follows it replaces the one in the state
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
	changes := stream.Actors(stream.KeyBy(packed, operator.KeyOfKeyChange), n.Name, func() *normalizer {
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
	row *stream.ValueState[column.Packed] `state:"-"`
	// inherits says that an inherited row may be yet to come. A delete then leaves an empty row, which cancels that.
	inherits bool `state:"-"`
}

// inheritedRow is operator.KeyChange.Steady for a row from the state of a normalizer's predecessor. Any other change is
// newer.
const inheritedRow = "inherited"

// Receive implements stream.Actor.
func (a *normalizer) Receive(ctx stream.Context[operator.PackedChange], c operator.KeyChange) {
	old, had := a.row.Get(ctx)
	if had && c.Steady == inheritedRow {
		return
	}
	had = old != ""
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
	if c.Gone && !a.inherits {
		ctx.Clear()
		a.row.Clear(ctx)
	} else {
		a.row.Set(ctx, c.Row.Clone())
	}
}

// Seed emits the row of the key.
func (a *normalizer) Seed(ctx stream.Context[operator.PackedChange], _ string) {
	row, _ := a.row.Get(ctx)
	if row != "" {
		ctx.Emit(operator.PackedChange{Kind: stream.Insert, Row: row})
	}
}
