package sqlstate

import (
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/stream/agg"
)

// WindowTotals is how early releases stored a window of a flow: its results by name, and its provenance under names
// with the prefixes below. Later releases converted a window only when they used it.
// It is an alias, because the name of a map type would change the stored schema.
type WindowTotals = map[string]releasedTotal

// Stored: schemas have the name releasedTotal and its exported fields. Never rename them.
type releasedTotal struct {
	N    int64            // values that are not null
	Real agg.Sum[float64] // the sum of floating-point numbers; for avg, of any numbers
	Sum  operator.Value   // the sum of integers or decimals
	Best operator.Value   // the result of min or max
}

const (
	splitPrefix  = "*"  // Best.Int and Best.Hi are the first and the last offset
	samplePrefix = "**" // Best.Text is the source and the split, and Best.Int the offset
)

// ResumeResult sets the empty accumulator of a function to the result with a name, if there is one. An avg of
// decimals was summed as a double, and that sum is rounded to the scale of the decimals.
func ResumeResult(w WindowTotals, name string, f *expr.Aggregate, slot *expr.Slot, tail *expr.Tail) {
	old := w[name]
	if old.N <= 0 {
		return
	}
	partial, rest := column.Scalar{Kind: column.FloatScalar, Real: old.Real.Value()}, 0.0
	switch {
	case f.Function == "min" || f.Function == "max":
		partial = old.Best.Scalar()
	case old.Sum.Scalar().Kind != column.NullScalar:
		partial = old.Sum.Scalar()
	case f.Type.Kind == column.KindDouble:
		// Keep both halves of the compensated sum, so that no precision is lost.
		partial.Real, rest = old.Real.High, old.Real.Low
	}
	if f.Resume(slot, tail, old.N, partial) {
		slot.Error = rest
	}
}

// WindowOrigins reports the ranges of offsets that a window has read, and the records of its sample.
func WindowOrigins(w WindowTotals,
	addSplit func(source, split string, rows, first, last int64), addSample func(source, split string, offset int64),
) {
	for _, name := range slices.Sorted(maps.Keys(w)) {
		old := w[name]
		// Test for the longer prefix first, because it begins with the shorter one.
		if strings.HasPrefix(name, samplePrefix) {
			source, split, _ := strings.Cut(old.Best.Text, " ")
			addSample(source, split, old.Best.Int)
		} else if place, ok := strings.CutPrefix(name, splitPrefix); ok {
			source, split, _ := strings.Cut(place, " ")
			addSplit(source, split, old.N, old.Best.Int, old.Best.Hi)
		}
	}
}
