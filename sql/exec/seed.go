package exec

import (
	"cmp"
	"iter"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// seed adds a plan.Seed. rows are those of its input.
func (b *builder) seed(n *plan.Node, rows Rows) Rows {
	if b.Replay != nil {
		return rows
	}
	if !slices.ContainsFunc(b.plan.Nodes, func(reader *plan.Node) bool {
		_, seeds := reader.Op.(plan.Seed)
		return !seeds && slices.Contains(reader.Inputs, n.Inputs[0])
	}) {
		stream.Discard(rows, n.Name+" end")
	}
	if seed := b.seeds[n.Inputs[0]]; seed != nil {
		return seed(n)
	}
	return stream.Seed(rows, n.Name, partOf(n))
}

func partOf(seed *plan.Node) string { return seed.Op.(plan.Seed).Part }

// Seed emits the row of each group, or its accumulators.
func (g *grouper) Seed(keys groupKeys, part string) error {
	g.begin(keys)
	if part == plan.SeedAccumulators {
		return g.seedAccumulators(keys)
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

// Seed emits the pairs of an inner join, or the rows of one side.
func (j *joiner) Seed(keys joinKeys, part string) error {
	j.begin(keys)
	if side := slices.Index([]string{plan.SeedLeft, plan.SeedRight}, part); side >= 0 {
		return j.seedSide(keys, side)
	}
	out, split, pairs, size := column.NewBatch(j.out), len(j.sides[0].schema.Fields), 0, 0
	for i := range keys.Len() {
		s := keys.Read(i)
		for left := range j.storedRows(s, 0) {
			for right := range j.storedRows(s, 1) {
				err := j.sides[0].layout.Unpack(out.Columns[:split], left)
				if err = cmp.Or(err, j.sides[1].layout.Unpack(out.Columns[split:], right)); err != nil {
					return err
				}
				pairs, size = pairs+1, size+len(left)+len(right)
				if pairs == outputRows || size > heldBytes {
					emitInserts(keys, out, pairs)
					out, pairs, size = column.NewBatch(j.out), 0, 0
				}
			}
		}
	}
	emitInserts(keys, out, pairs)
	return nil
}

// storedRows yields each copy of the rows that one side has of the current key.
func (j *joiner) storedRows(s *joinState, side int) iter.Seq[column.Packed] {
	return func(yield func(column.Packed) bool) {
		for _, leaf := range j.forests[side].leaves(&s.Sides[side].Stored, false) {
			for i := range leaf.len() {
				for range j.sides[side].copiesOf(leaf.entry(i)) {
					if !yield(j.sides[side].row(leaf.entry(i))) {
						return
					}
				}
			}
		}
	}
}

// Seed emits the row of the key.
func (a *normalizer) Seed(ctx stream.Context[packedChange], _ string) {
	if row, _ := a.row.Get(ctx); row != "" {
		ctx.Emit(packedChange{stream.Insert, row})
	}
}
