package window

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/test/rig/plantest"
)

type fact = plantest.Fact

// newPlan returns a plan that adds the columns of a window to the input a.
func newPlan(t *testing.T, w plan.Window, partition ...string) *plantest.Plan {
	p := &plantest.Plan{T: t, Lower: func(b *operator.Builder, n *plan.Node, in []Rows) (Rows, error) {
		return AddColumns(b, n, n.Op.(plan.Windows), in[0])
	}}
	w.Time, w.Start, w.End = "aat", "from", "to"
	p.Node("windows", plan.Windows{Window: w, Partition: partition}, p.TimedInput("a"))
	return p
}

// The slides give a row one window, a few, and more than maxEagerWindows.
func TestRowsAreInEachWindowThatCoversThem(t *testing.T) {
	const size = 20
	for _, slide := range []int64{20, 5, 1} {
		p := newPlan(t, plan.Window{Size: size * time.Second, Slide: time.Duration(slide) * time.Second})
		rows, _ := plantest.History(rand.New(rand.NewPCG(1, uint64(slide))), 70, false)
		var want []string
		for _, f := range rows {
			for start := f.At - f.At%slide; start > f.At-size; start -= slide {
				want = append(want, plantest.Line(f.K, f.V, f.At, start, start+size))
			}
		}
		p.Check(uint64(slide), map[string][]fact{"a": rows}, want)
	}
}

func TestSessionsAgainstScanning(t *testing.T) {
	for seed := range testenv.Seeds(8) {
		gap := int64(1 + seed%2)
		p := newPlan(t, plan.Window{Gap: time.Duration(gap) * time.Second}, "ak")
		rows, _ := plantest.History(rand.New(rand.NewPCG(seed, 2)), 60, false)
		var want []string
		for _, f := range rows {
			first, last := f.At, f.At
			for range rows { // each pass reaches at least one more row of the session
				for _, other := range rows {
					if other.K == f.K && other.At >= first-gap && other.At <= last+gap {
						first, last = min(first, other.At), max(last, other.At)
					}
				}
			}
			want = append(want, plantest.Line(f.K, f.V, f.At, first, last+gap))
		}
		if n := p.Check(seed, map[string][]fact{"a": rows}, want).State("windows"); n != 0 {
			t.Errorf("seed %d: %d rows of state remain", seed, n)
		}
	}
}

// Windows of 6 seconds that begin every 4 have a bound at every even second.
func TestNoWindowBeginsOrEndsWithinASlice(t *testing.T) {
	w := Assigner{Cutter: (&plan.Window{Size: 6 * time.Second, Slide: 4 * time.Second}).Cutter()}
	for at, want := range map[int64]int64{-1: -2e6, 0: 0, 2e6 - 1: 0, 5e6: 4e6} {
		if from, to := w.sliceOf(at); from != want || to != want+2e6 {
			t.Errorf("%d is in the slice from %d to %d", at, from, to)
		}
	}
}
