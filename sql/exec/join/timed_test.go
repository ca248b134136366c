package join

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/test/rig/plantest"
)

// within joins the rows of b that are at most so many seconds before or after those of a.
func within(on plan.Join, before, after int64) plan.IntervalJoin {
	return plan.IntervalJoin{
		Join:  on,
		Left:  &plan.Expiry{Time: "bat", Column: "aat", Offset: time.Duration(after) * time.Second},
		Right: &plan.Expiry{Time: "aat", Column: "bat", Offset: time.Duration(before) * time.Second},
	}
}

func TestTimedJoinsAgainstNestedLoops(t *testing.T) {
	for kind := plan.InnerJoin; kind <= plan.AntiJoin; kind++ {
		for seed := range testenv.Seeds(16) {
			rng := rand.New(rand.NewPCG(seed, uint64(kind)))
			p, on := newPlan(t), plan.Join{Kind: kind, LeftKeys: []string{"ak"}, RightKeys: []string{"bk"}}
			if rng.IntN(2) == 0 {
				on.Residual = p.Expr("av < bv")
			}
			holds := func(l, r fact) bool { return on.Residual == nil || l.V >= 0 && l.V < r.V }
			left, _ := plantest.History(rng, 40, false)
			right, _ := plantest.History(rng, 40, false)
			before, after := rng.Int64N(4)-1, 1+rng.Int64N(3)
			p.Node("joined", within(on, before, after), p.TimedInput("a"), p.TimedInput("b"))
			p.Check(seed, map[string][]fact{"a": left, "b": right},
				plantest.NestedLoops(kind, left, right, func(l, r fact) bool {
					return l.At-before <= r.At && r.At <= l.At+after && holds(l, r)
				}))
			if kind > plan.LeftJoin {
				continue
			}
			changes, table := plantest.History(rng, 30, true)
			p = newPlan(t)
			p.Node("joined", plan.LookupJoin{Join: on}, p.TimedInput("a"), p.Input("b", true))
			p.Check(seed, map[string][]fact{"a": left, "b": changes}, plantest.NestedLoops(kind, left, table, holds))
		}
	}
}
