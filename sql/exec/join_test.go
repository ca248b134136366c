package exec

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/plan"
)

func nestedLoops(kind plan.JoinKind, left, right []fact, on func(l, r fact) bool) (rows []string) {
	matched := map[int]bool{}
	for _, l := range left {
		found := false
		for i, r := range right {
			if l.K >= 0 && l.K == r.K && on(l, r) {
				if found, matched[i] = true, true; kind < plan.SemiJoin {
					rows = append(rows, line(l.K, l.V, l.At, r.K, r.V, r.At))
				}
			}
		}
		if kind == plan.SemiJoin && found || kind == plan.AntiJoin && !found {
			rows = append(rows, line(l.K, l.V, l.At))
		} else if !found && (kind == plan.LeftJoin || kind == plan.FullJoin) {
			rows = append(rows, line(l.K, l.V, l.At, -1, -1, -1))
		}
	}
	for i, r := range right {
		if !matched[i] && (kind == plan.RightJoin || kind == plan.FullJoin) {
			rows = append(rows, line(-1, -1, -1, r.K, r.V, r.At))
		}
	}
	return rows
}

func TestJoinsAgainstNestedLoops(t *testing.T) {
	for kind := plan.InnerJoin; kind <= plan.AntiJoin; kind++ {
		for seed := range testenv.Seeds(40) {
			rng := rand.New(rand.NewPCG(seed, uint64(kind)))
			p, op := &testPlan{t: t}, plan.Join{Kind: kind, LeftKeys: []string{"ak"}, RightKeys: []string{"bk"}}
			if rng.IntN(3) > 0 {
				op.Residual = p.expr([]string{"av + 2 < bv", "av + 2 - bv < 0"}[seed%2]) // only the first makes a range join
			}
			form := rng.IntN(4) // its two bits say which sides have retractions
			if rng.IntN(4) == 0 {
				p.TTL = time.Hour
			}
			p.add("joined", op, p.input("a", form&1 != 0), p.input("b", form&2 != 0))
			size := 6 + rng.IntN(30)
			a, left := history(rng, size, form&1 != 0)
			b, right := history(rng, size, form&2 != 0)
			if p.TTL == 0 && rng.IntN(2) == 0 {
				overtake(rng, a)
				overtake(rng, b)
			}
			p.check(seed, map[string][]fact{"a": a, "b": b}, nestedLoops(kind, left, right, func(l, r fact) bool {
				return op.Residual == nil || l.V >= 0 && l.V+2 < r.V
			}))
		}
	}
}

func TestJoinDerivesKeyAndMode(t *testing.T) {
	p := &testPlan{t: t}
	a, b := p.add("a", plan.Input{Schema: factSchema("a"), Key: []string{"av"}}), p.add("b", plan.Input{Schema: factSchema("b"), Key: []string{"bk"}})
	for _, c := range []struct {
		kind  plan.JoinKind
		right string
		key   []string
		mode  plan.Mode
	}{
		{plan.InnerJoin, "bk", []string{"av"}, plan.Append},
		{plan.LeftJoin, "bv", []string{"av", "bk"}, plan.Retract},
		{plan.FullJoin, "bk", nil, plan.Retract},
		{plan.SemiJoin, "bv", []string{"av"}, plan.Append},
	} {
		if n := p.add("j", plan.Join{Kind: c.kind, LeftKeys: []string{"ak"}, RightKeys: []string{c.right}}, a, b); !slices.Equal(n.Key, c.key) || n.Mode != c.mode {
			t.Errorf("%s has the key %v and the mode %s", n.Op, n.Key, n.Mode)
		}
	}
	_, err := p.Add("j", plan.Join{LeftKeys: []string{"ak"}, RightKeys: []string{"bat"}}, a, b)
	if _, ok := errors.AsType[*plan.KeyError](err); !ok {
		t.Errorf("a long is joined with a timestamp: %v", err)
	}
	if _, err := p.Add("j", plan.IntervalJoin{Right: &plan.Expiry{Time: "aat", Column: "cat"}}, p.add("a", plan.Input{Schema: factSchema("a"), Time: "aat"}), p.input("c", true)); !errors.Is(err, plan.ErrChanging) {
		t.Errorf("an interval join of changes: %v", err)
	}
}
