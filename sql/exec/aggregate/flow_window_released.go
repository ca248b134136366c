package aggregate

import (
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/stream/agg"
)

// A releasedTotal is one result of a window as older versions stored it, under the result's name.
//
// Stored: schemas have the name releasedTotal and its exported fields. Never rename them.
type releasedTotal struct {
	N    int64            // values that are not null
	Real agg.Sum[float64] // of floating-point numbers, and of all numbers for avg
	Sum  value            // of integers and decimals
	Best value            // of min and max
}

// Provenance was stored among the results, under names with these prefixes.
const (
	releasedSplit  = "*"  // Best.Int and Best.Hi are the first and the last offset
	releasedSample = "**" // Best.Text is the source and the split, and Best.Int the offset
)

// migrate moves released state into slots. It does not change what a copy of t shares with it.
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

// resume continues a result in a slot. The double sum of an avg of decimals is rounded to their scale.
func (old releasedTotal) resume(c *call, s *slot) {
	partial, rest := column.Scalar{Kind: column.FloatScalar, Real: old.Real.Value()}, 0.0
	switch {
	case c.Function == "min" || c.Function == "max":
		partial = old.Best.scalar()
	case old.Sum.scalar().Kind != column.NullScalar:
		partial = old.Sum.scalar()
	case c.Type.Kind == column.KindDouble:
		partial.Real, rest = old.Real.High, old.Real.Low
	}
	if c.Resume(&s.Slot, &s.Tail, old.N, partial) {
		s.Error = rest
	}
}
