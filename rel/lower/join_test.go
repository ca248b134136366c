package lower

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/rel"
)

func nestedLoops(kind rel.JoinKind, left, right []fact, on func(l, r fact) bool) (rows []string) {
	matched := map[int]bool{}
	for _, l := range left {
		found := false
		for i, r := range right {
			if l.K >= 0 && l.K == r.K && on(l, r) {
				if found, matched[i] = true, true; kind < rel.SemiJoin {
					rows = append(rows, line(l.K, l.V, l.At, r.K, r.V, r.At))
				}
			}
		}
		if kind == rel.SemiJoin && found || kind == rel.AntiJoin && !found {
			rows = append(rows, line(l.K, l.V, l.At))
		} else if !found && (kind == rel.LeftJoin || kind == rel.FullJoin) {
			rows = append(rows, line(l.K, l.V, l.At, -1, -1, -1))
		}
	}
	for i, r := range right {
		if !matched[i] && (kind == rel.RightJoin || kind == rel.FullJoin) {
			rows = append(rows, line(-1, -1, -1, r.K, r.V, r.At))
		}
	}
	return rows
}

func TestJoinsAgainstNestedLoops(t *testing.T) {
	for kind := rel.InnerJoin; kind <= rel.AntiJoin; kind++ {
		for seed := range testenv.Seeds(40) {
			rng := rand.New(rand.NewPCG(seed, uint64(kind)))
			p, op := &testPlan{t: t}, rel.Join{Kind: kind, LeftKeys: []string{"ak"}, RightKeys: []string{"bk"}}
			if rng.IntN(3) > 0 {
				op.Residual = p.expr("av + 2 < bv")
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
	a, b := p.add("a", rel.Input{Schema: factSchema("a"), Key: []string{"av"}}), p.add("b", rel.Input{Schema: factSchema("b"), Key: []string{"bk"}})
	for _, c := range []struct {
		kind  rel.JoinKind
		right string
		key   []string
		mode  rel.Mode
	}{
		{rel.InnerJoin, "bk", []string{"av"}, rel.Append},
		{rel.LeftJoin, "bv", []string{"av", "bk"}, rel.Retract},
		{rel.FullJoin, "bk", nil, rel.Retract},
		{rel.SemiJoin, "bv", []string{"av"}, rel.Append},
	} {
		if n := p.add("j", rel.Join{Kind: c.kind, LeftKeys: []string{"ak"}, RightKeys: []string{c.right}}, a, b); !slices.Equal(n.Key, c.key) || n.Mode != c.mode {
			t.Errorf("%s has the key %v and the mode %s", n.Op, n.Key, n.Mode)
		}
	}
	_, err := p.Add("j", rel.Join{LeftKeys: []string{"ak"}, RightKeys: []string{"bat"}}, a, b)
	if _, ok := errors.AsType[*rel.KeyError](err); !ok {
		t.Errorf("a long is joined with a timestamp: %v", err)
	}
	if _, err := p.Add("j", rel.IntervalJoin{Right: &rel.Expiry{Time: "aat", Column: "cat"}}, p.add("a", rel.Input{Schema: factSchema("a"), Time: "aat"}), p.input("c", true)); !errors.Is(err, rel.ErrChanging) {
		t.Errorf("an interval join of changes: %v", err)
	}
}

// lifetimePlan joins each row of a, which lives until its time av, with rows of b.
func lifetimePlan(t *testing.T, condition string, then rel.Op) *testPlan {
	p, schema := &testPlan{t: t}, factSchema("a")
	schema.Fields[1].Type = column.Of(column.KindTimestamp)
	join := rel.Join{LeftKeys: []string{"ak"}, RightKeys: []string{"bk"}, Residual: p.expr(condition), LeftTime: "aat", RightTime: "bat"}
	p.add("groups", then, p.add("joined", join, p.add("a", rel.Input{Schema: schema, Key: []string{"ak"}}), p.input("b", false)))
	return p
}

func (p *testPlan) fused() *testPlan {
	plan, err := p.FuseJoins()
	if err != nil {
		p.t.Fatal(err)
	}
	return &testPlan{*plan, p.t}
}

var (
	groupSums = rel.Aggregate{Keys: []string{"aat", "ak"}, Calls: []rel.Call{{Name: "n", Function: "count"}, {Name: "sum", Function: "sum", Argument: rel.Col("bv")}}}
	groupBest = rel.TopN{Partition: []string{"ak"}, Order: []rel.SortKey{{Column: "bv", Order: column.Order{Descending: true, NullsLast: true}}}, N: 2, Rank: true, Number: "n"}
)

func TestFusedJoinsGiveTheSameRows(t *testing.T) {
	for seed := range testenv.Seeds(16) {
		rng := rand.New(rand.NewPCG(seed, 7))
		var a []fact
		for k := range int64(12) {
			at := 100 + 2*k + rng.Int64N(2)
			a = append(a, fact{K: k - 1, V: (at + rng.Int64N(8) - 1) * 1e6, At: at})
		}
		b, _ := history(rng, 80, false)
		for i := range b {
			b[i].K = (b[i].At-100)/2 - rng.Int64N(4)
		}
		inputs := map[string][]fact{"a": a, "b": b}
		for _, then := range []rel.Op{groupSums, groupBest} {
			p := lifetimePlan(t, "bat between aat and av", then)
			want, _ := p.run(seed, inputs)
			fused := p.fused()
			if n := fused.Nodes[2]; len(want) == 0 || len(fused.Nodes) != 3 || n.Mode != rel.Append {
				t.Fatalf("seed %d: %d rows from\n%s", seed, len(want), fused.Explain())
			}
			if h := fused.check(seed, inputs, want); h.State("groups") > 0 {
				t.Fatalf("seed %d: %d groups are never freed", seed, h.State("groups"))
			}
		}
	}
}

func TestOtherJoinsAreNotFused(t *testing.T) {
	const lifetime = "aat <= bat and av >= bat"
	shared := lifetimePlan(t, lifetime, groupSums)
	shared.add("also", groupBest, shared.Nodes[2])
	for name, p := range map[string]*testPlan{
		"":                     lifetimePlan(t, lifetime, groupSums),
		"no beginning":         lifetimePlan(t, "bat <= av and bv >= 0", groupSums),
		"more conditions":      lifetimePlan(t, lifetime+" and bv > 0", groupSums),
		"groups of many":       lifetimePlan(t, lifetime, rel.Aggregate{Keys: []string{"aat"}}),
		"a right key":          lifetimePlan(t, lifetime, rel.Aggregate{Keys: []string{"ak", "bv"}}),
		"a left argument":      lifetimePlan(t, lifetime, rel.Aggregate{Keys: []string{"ak"}, Calls: []rel.Call{{Name: "x", Function: "sum", Argument: rel.Col("ak")}}}),
		"a join that two read": shared,
	} {
		if fused := len(p.fused().Nodes) < len(p.Nodes); fused != (name == "") {
			t.Errorf("%q: fused is %v", name, fused)
		}
	}
}
