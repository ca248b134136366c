package aggregate

import (
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/stream/agg"
)

// This file migrates the state that older releases wrote for the window step of a flow. They stored a map from the name
// of each result to a releasedTotal (totals.Released), with the provenance in the same map. The current format has one
// slot for each call, and a separate list of origins.
//
// An accumulator is converted when it is first used after a restore, so that a window that was open during the upgrade
// keeps its totals. The old format is only read, never produced.

// A releasedTotal is one result of a window as older versions stored it, under the result's name.
//
// Stored: schemas have the name releasedTotal and its exported fields. Never rename them.
type releasedTotal struct {
	N    int64            // values that are not null
	Real agg.Sum[float64] // the sum of floating-point numbers; for avg, of any numbers
	Sum  value            // the sum of integers or decimals
	Best value            // the result of min or max
}

// Provenance was stored among the results, under names with these prefixes.
const (
	releasedSplit  = "*"  // Best.Int and Best.Hi are the first and the last offset
	releasedSample = "**" // Best.Text is the source and the split, and Best.Int the offset
)

// migrate converts state of the old format, if t has any. It allocates new slices and leaves the old map unchanged,
// because a copy of t may share them.
func (t *totals) migrate(a *aggregation) {
	if t.Released == nil {
		return
	}
	t.slots, t.origins = slots{}, origins{}
	t.alignToCalls(a)
	for i := range a.calls {
		old := t.Released[a.calls[i].Name]
		if old.N > 0 {
			old.resume(&a.calls[i], &t.Results[i])
		}
	}
	for _, name := range slices.Sorted(maps.Keys(t.Released)) {
		old := t.Released[name]
		// Test for the longer prefix first, because it begins with the shorter one.
		if strings.HasPrefix(name, releasedSample) {
			source, split, _ := strings.Cut(old.Best.Text, " ")
			t.addSample(sampledRow{source, split, old.Best.Int})
		} else if place, ok := strings.CutPrefix(name, releasedSplit); ok {
			source, split, _ := strings.Cut(place, " ")
			t.addSplit(splitRange{source, split, old.N, old.Best.Int, old.Best.Hi})
		}
	}
	t.Released = nil
}

// resume initializes a slot from an old result. An avg of decimals was summed as a double, and that sum is rounded to
// the scale of the decimals.
func (old releasedTotal) resume(c *call, s *slot) {
	partial, rest := column.Scalar{Kind: column.FloatScalar, Real: old.Real.Value()}, 0.0
	switch {
	case c.Function == "min" || c.Function == "max":
		partial = old.Best.scalar()
	case old.Sum.scalar().Kind != column.NullScalar:
		partial = old.Sum.scalar()
	case c.Type.Kind == column.KindDouble:
		// Keep both halves of the compensated sum, so that no precision is lost.
		partial.Real, rest = old.Real.High, old.Real.Low
	}
	if c.Resume(&s.Slot, &s.Tail, old.N, partial) {
		s.Error = rest
	}
}
