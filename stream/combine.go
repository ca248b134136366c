package stream

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/stream/internal/kernel"
	"github.com/weirstream/weir/stream/spi"
)

// CombineFirst lets Windowed add up the rows of a key and window where they are, so that one
// accumulator travels to the owner of the key in place of many rows, which merges it: pre-aggregation,
// which Flink calls local-global aggregation and Spark a partial aggregate. It pays where many rows
// that follow each other have one key, as totals of everything do, and keeps a hot key from
// having all work at one subtask. Rows whose keys do not repeat travel as they are.
//
// Results are the same, but for floats that are added without agg.Sum, whose last digits depend on
// the order. Late rows of a key that come together make one new result. The operator counts
// what travels as its input. State does not change: a job may get or lose the option when it is upgraded.
func CombineFirst() Use { return combineUse{} }

type combineUse struct{}

func (combineUse) use(g *Graph, o *opSpec) {
	if o.typ != windowType {
		g.fault("operator %q is given CombineFirst, which is for Windowed: drop it", o.name)
	}
}

// combines returns why the rows of such windows cannot be added up before they are sent.
func (w Window) combines(lateTo bool) error {
	switch {
	case w.calendar != nil:
		return errCalendar
	case w.gap != 0:
		return errors.New("only the owner of a key knows which rows its sessions have: drop CombineFirst")
	case w.always:
		return errors.New("the triggers of AllTime need each row by itself: drop CombineFirst")
	case w.rows != 0:
		return fmt.Errorf("windows of %v are cut where all rows of a key meet: drop CombineFirst", w)
	case w.earlyRows != 0:
		return errors.New("early results after so many rows need each row by itself: drop EarlyRows, for which there is Early, or CombineFirst")
	case lateTo:
		return errors.New("late rows that were added up cannot be sent to a tag: drop LateTo or CombineFirst")
	}
	return nil
}

// combine lets the rows of a window operator be added up before they are sent.
func combine(op *opSpec, spec kernel.WindowSpec) {
	op.ins[0].router = func() spi.Router { return kernel.NewCombiner(spec) }
	op.runner = func(sides *kernel.Sides) (spi.Runner, error) { return kernel.NewCombined(spec, sides), nil }
}
