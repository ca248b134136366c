package order

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/test/rig/plantest"
)

func newPlan(t *testing.T) *plantest.Plan {
	return &plantest.Plan{T: t, Lower: func(b *operator.Builder, n *plan.Node, in []Rows) (Rows, error) {
		switch op := n.Op.(type) {
		case plan.Over:
			return AddOver(b, n, op, in[0])
		case plan.Match:
			return AddMatch(b, n, op, in[0])
		case plan.Sort:
			return AddSort(b, n, op, in[0])
		case plan.FirstRow:
			return AddFirstRow(b, n, op, in[0])
		}
		return AddTopN(b, n, n.Op.(plan.TopN), in[0])
	}}
}

func TestChangingTopNAgainstSorting(t *testing.T) {
	for seed := range testenv.Seeds(80) {
		rng := rand.New(rand.NewPCG(seed, 3))
		p, retracts := newPlan(t), seed%2 == 0
		op, order := plantest.RandomTopN(rng)
		p.Node("best", op, p.Input("a", retracts))
		changes, remain := plantest.History(rng, 70, retracts)
		if seed%4 == 0 {
			plantest.Overtake(rng, changes)
		}
		p.Check(seed, map[string][]fact{"a": changes}, plantest.TopOf(op, order, remain))
	}
}

func TestWindowTopNAgainstSorting(t *testing.T) {
	for seed := range testenv.Seeds(24) {
		rng := rand.New(rand.NewPCG(seed, 4))
		p, slide := newPlan(t), int64(10>>(seed%2))
		op, order := plantest.RandomTopN(rng)
		op.Window = &plan.Window{Size: 10 * time.Second, Slide: time.Duration(slide) * time.Second, Start: "from", End: "to"}
		p.Node("best", op, p.Input("a", false))
		rows, _ := plantest.History(rng, 90, false)
		var want []string
		for start := int64(90); start < 140; start += slide {
			within := slices.DeleteFunc(slices.Clone(rows), func(f fact) bool { return f.At < start || f.At >= start+10 })
			want = append(want, plantest.TopOf(op, order, within, start, start+10)...)
		}
		p.Check(seed, map[string][]fact{"a": rows}, want)
	}
}
