package exec

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// seed adds a plan.Seed. rows are those of its input.
func (b *builder) seed(n *plan.Node, rows Rows) Rows {
	if b.replays {
		return rows
	}
	if !slices.ContainsFunc(readersOf(b.plan, n.Inputs[0]), func(reader *plan.Node) bool {
		_, seeds := reader.Op.(plan.Seed)
		return !seeds
	}) {
		stream.Discard(rows, n.Name+" end")
	}
	seed := b.seeds[n.Inputs[0]]
	if seed != nil {
		return seed(n)
	}
	return stream.Seed(rows, n.Name, partOf(n))
}

func partOf(seed *plan.Node) string { return seed.Op.(plan.Seed).Part }

// Seed emits the row of each group, or another part of its state.
func (g *grouper) Seed(keys groupKeys, part string) error {
	g.begin(keys)
	switch part {
	case plan.SeedAccumulators:
		return g.seedAccumulators(keys)
	case plan.SeedIDs:
		g.seedIDs(keys)
		return nil
	}
	out := column.NewBatch(g.out)
	for i := range keys.Len() {
		row, err := g.result(keys.Read(i))
		if err == nil && row != noRow {
			err = unpackKey(out.Columns[:len(g.keys)], stream.KeyOf[string](keys.Scope()))
		}
		if err != nil {
			return err
		}
	}
	for k, v := range g.results.Columns {
		out.Columns[len(g.keys)+k].Gather(v, column.AllRows(g.results.Len))
	}
	emitInserts(keys, out, g.results.Len)
	g.results.Reset()
	return nil
}

func emitInserts[S any](keys stream.Keys[S, Row], batch *column.Batch, rows int) {
	emitBatch(keys, batch, slices.Repeat([]stream.ChangeKind{stream.Insert}, rows))
}

// Seed emits the first rows of each partition.
func (t *ranker) Seed(keys partitionKeys, _ string) error {
	t.forest.begin(keys.Scope())
	for i := range keys.Len() {
		t.after = t.leaders(t.after[:0], keys.Read(i))
		if err := t.emitDifference(keys, nil, t.after); err != nil {
			return err
		}
	}
	return t.flush(keys)
}

// Seed emits the row of the key.
func (a *normalizer) Seed(ctx stream.Context[packedChange], _ string) {
	row, _ := a.row.Get(ctx)
	if row != "" {
		ctx.Emit(packedChange{stream.Insert, row})
	}
}
