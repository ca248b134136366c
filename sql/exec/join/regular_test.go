package join

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/exec/aggregate"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/order"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/streamtest"
	"github.com/weirstream/weir/test/rig/plantest"
)

type fact = plantest.Fact

func newPlan(t *testing.T) *plantest.Plan {
	return &plantest.Plan{T: t, Lower: func(b *operator.Builder, n *plan.Node, in []Rows) (Rows, error) {
		switch op := n.Op.(type) {
		case plan.Join:
			return AddRegular(b, n, op, in)
		case plan.IntervalJoin:
			return AddInterval(b, n, op, in)
		case plan.TemporalJoin:
			return AddTemporal(b, n, op, in)
		case plan.LookupJoin:
			return AddLookup(b, n, op, in)
		case plan.Versions:
			return AddVersions(n, in[0]), nil
		case plan.Aggregate:
			return (&aggregate.Builder{Builder: b}).Add(n, op, in[0])
		case plan.TopN:
			return order.AddTopN(b, n, op, in[0])
		case plan.Sort:
			return order.AddSort(b, n, op, in[0])
		}
		return Rows{}, fmt.Errorf("unexpected %T", n.Op)
	}}
}

func TestJoinsAgainstNestedLoops(t *testing.T) {
	for kind := plan.InnerJoin; kind <= plan.AntiJoin; kind++ {
		for seed := range testenv.Seeds(40) {
			rng := rand.New(rand.NewPCG(seed, uint64(kind)))
			p, op := newPlan(t), plan.Join{Kind: kind, LeftKeys: []string{"ak"}, RightKeys: []string{"bk"}}
			if rng.IntN(3) > 0 {
				// only the first makes a range join
				op.Residual = p.Expr([]string{"av + 2 < bv", "av + 2 - bv < 0"}[seed%2])
			}
			form := rng.IntN(4) // its two bits say which sides have retractions
			if rng.IntN(4) == 0 {
				p.TTL = time.Hour
			}
			p.Node("joined", op, p.Input("a", form&1 != 0), p.Input("b", form&2 != 0))
			size := 6 + rng.IntN(30)
			a, left := plantest.History(rng, size, form&1 != 0)
			b, right := plantest.History(rng, size, form&2 != 0)
			if p.TTL == 0 && rng.IntN(2) == 0 {
				plantest.Overtake(rng, a)
				plantest.Overtake(rng, b)
			}
			p.Check(seed, map[string][]fact{"a": a, "b": b},
				plantest.NestedLoops(kind, left, right, func(l, r fact) bool {
					return op.Residual == nil || l.V >= 0 && l.V+2 < r.V
				}))
		}
	}
}

func TestJoinDerivesKeyAndMode(t *testing.T) {
	p := newPlan(t)
	a, b := p.Node("a", plan.Input{Schema: plantest.Schema("a"), Key: []string{"av"}}),
		p.Node("b", plan.Input{Schema: plantest.Schema("b"), Key: []string{"bk"}})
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
		if n := p.Node("j", plan.Join{Kind: c.kind, LeftKeys: []string{"ak"}, RightKeys: []string{c.right}}, a,
			b); !slices.Equal(n.Key, c.key) || n.Mode != c.mode {
			t.Errorf("%s has the key %v and the mode %s", n.Op, n.Key, n.Mode)
		}
	}
	_, err := p.Add("j", plan.Join{LeftKeys: []string{"ak"}, RightKeys: []string{"bat"}}, a, b)
	if _, ok := errors.AsType[*plan.KeyError](err); !ok {
		t.Errorf("a long is joined with a timestamp: %v", err)
	}
	if _, err := p.Add("j", plan.IntervalJoin{Right: &plan.Expiry{Time: "aat", Column: "cat"}}, p.Node("a",
		plan.Input{Schema: plantest.Schema("a"), Time: "aat"}), p.Input("c", true)); !errors.Is(err, plan.ErrChanging) {
		t.Errorf("an interval join of changes: %v", err)
	}
}

func TestDecimalKeysOfDifferentScalesJoin(t *testing.T) {
	p := newPlan(t)
	as := func(name, typ string) *plan.Node {
		key := p.Expr(fmt.Sprintf("cast(%sk as %s)", name, typ))
		return p.Node(name+" key", plan.Project{Columns: []plan.Column{{Name: name + "d", Value: key},
			{Name: name + "v", Value: plan.Col(name + "v")}}}, p.Input(name, false))
	}
	joined := p.Node("joined", plan.Join{LeftKeys: []string{"ad"}, RightKeys: []string{"bd"}}, as("a", "decimal(10,1)"),
		as("b", "decimal(20,6)"))
	p.Node("select", plan.Project{Columns: []plan.Column{{Name: "av", Value: plan.Col("av")},
		{Name: "bv", Value: plan.Col("bv")}}}, joined)
	p.Check(1, map[string][]fact{"a": {{K: 10, V: 1}, {K: 1, V: 2}}, "b": {{K: 10, V: 3}, {K: 100, V: 4}}},
		[]string{"1 3"})
}

func TestAnUpdateDoesNotUnmatchTheOtherSide(t *testing.T) {
	p := newPlan(t)
	p.Node("joined", plan.Join{Kind: plan.LeftJoin}, p.Input("a", false), p.Input("b", true))
	f := p.Feeder()
	f.Step("b", []fact{{V: 1}})
	f.Step("a", []fact{{V: 9}}, "+0 9 0 0 1 0")
	f.Step("b", []fact{plantest.Gone(fact{V: 1}), {V: 2}}, "+0 9 0 0 2 0", "-0 9 0 0 1 0")
}

// The rows of a key expire one by one, and no result is retracted that was never emitted.
func TestJoinedRowsExpire(t *testing.T) {
	p := newPlan(t)
	p.TTL = time.Hour
	p.Node("joined", plan.Join{Kind: plan.LeftJoin, LeftKeys: []string{"ak"}, RightKeys: []string{"bk"}},
		p.Input("a", true), p.Input("b", true))
	f := p.Feeder(streamtest.EvictAlways())
	f.Step("b", []fact{{V: 1}})
	f.Wait(50 * time.Minute)
	f.Step("a", []fact{{V: 7}}, "+0 7 0 0 1 0")
	f.Wait(20 * time.Minute)
	f.Step("b", []fact{plantest.Gone(fact{V: 1})})
	f.Step("a", []fact{{V: 8}}, "+0 8 0 -1 -1 -1")
	f.Step("b", []fact{{V: 2}}, "+0 7 0 0 2 0", "-0 8 0 -1 -1 -1", "+0 8 0 0 2 0")
	f.Wait(2 * time.Hour)
	f.Step("a", []fact{plantest.Gone(fact{V: 7})})
	f.WantState("joined", 0)
}
