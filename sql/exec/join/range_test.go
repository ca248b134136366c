package join

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/migrate/sqlstate"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
	"github.com/weirstream/weir/test/rig/plantest"
)

// spread returns facts with values of many sizes. Equal facts stay equal, and nulls stay null.
func spread(facts []fact) (all []fact) {
	for _, f := range facts {
		f.V *= f.V * f.V * (f.At%7 + 1)
		all = append(all, f)
	}
	return all
}

func TestRangeJoinsAgainstNestedLoops(t *testing.T) {
	conditions := []struct {
		text  string
		holds func(a, b int64) bool
	}{
		{"av >= bv AND av <= bv * 2", func(a, b int64) bool { return a >= b && a <= b*2 }},
		{"bv > av - 9 AND av + 9 > bv", func(a, b int64) bool { return b > a-9 && a+9 > b }},
		{"av <= bv * 2 AND av + 5 >= bv", func(a, b int64) bool { return a <= b*2 && a+5 >= b }},
		{"av >= bv AND av <= 100 - bv", func(a, b int64) bool { return a >= b && a <= 100-b }},
		{"av < bv AND 9 - av > 0 - bv", func(a, b int64) bool { return a < b }},
		{"av - 40 > bv * 1.5 - 60", func(a, b int64) bool { return 2*a+40 > 3*b }},
		{"av <= CAST(bv AS DOUBLE)", func(a, b int64) bool { return a <= b }},
		{"bv != 0 AND av < 500 % bv", func(a, b int64) bool { return b != 0 && a < 500%b }},
	}
	for seed := range testenv.Seeds(48) {
		rng := rand.New(rand.NewPCG(seed, 12))
		c, kind, form := conditions[seed%8], plan.JoinKind(seed/8%6), rng.IntN(4)
		p := newPlan(t)
		op := plan.Join{Kind: kind, LeftKeys: []string{"ak"}, RightKeys: []string{"bk"}, Residual: p.Expr(c.text)}
		p.Node("joined", op, p.Input("a", form&1 != 0), p.Input("b", form&2 != 0))
		size := 20 + 130*rng.IntN(2) // one side has several pages
		a, left := plantest.History(rng, size, form&1 != 0)
		b, right := plantest.History(rng, 170-size, form&2 != 0)
		if rng.IntN(3) == 0 {
			p.TTL = time.Hour
		} else {
			plantest.Overtake(rng, a)
			plantest.Overtake(rng, b)
		}
		on := func(l, r fact) bool { return l.V >= 0 && r.V >= 0 && c.holds(l.V, r.V) }
		want := plantest.NestedLoops(kind, spread(left), spread(right), on)
		p.Check(seed, map[string][]fact{"a": spread(a), "b": spread(b)}, want)
	}
}

// pointsInRanges returns the join of 300 points with 30 short ranges and a long one, their rows, and the sorted result.
func pointsInRanges(t *testing.T) (p *plantest.Plan, points, ranges []fact, want []string) {
	p = newPlan(t)
	op := plan.Join{Residual: p.Expr("ak < bv AND av >= bk AND av <= bv")}
	p.Node("joined", op, p.Input("a", false), p.Input("b", true))
	ranges = append(ranges, fact{V: 1 << 40})
	for i := range int64(300) {
		v := i * 7 % 300
		points = append(points, fact{V: v})
		if v%10 == 0 {
			ranges = append(ranges, fact{K: v, V: v + 9})
		}
		want = append(want, plantest.Line(0, v, 0, v/10*10, v/10*10+9, 0), plantest.Line(0, v, 0, 0, 1<<40, 0))
	}
	slices.Sort(want)
	return p, points, ranges, want
}

func TestRangeJoinTestsOnlyOverlappingRows(t *testing.T) {
	p, points, ranges, want := pointsInRanges(t)
	h := p.Check(2, map[string][]fact{"a": points, "b": ranges}, want)
	if n := len(streamtest.Rows[Row](h, "joined")); n != len(want) {
		t.Errorf("%d pairs were tested for %d results", n, len(want))
	}
}

// releasedJoin stores facts as the left rows of a released join without retractions.
type releasedJoin struct {
	operator.HoldsNothing[sqlstate.RangeKey, int]
	t *testing.T
}

func (r releasedJoin) Process(keys stream.Keys[sqlstate.RangeKey, int], _ int, rows [][]fact) error {
	s, f := keys.Change(0), btree.Forest{Trees: 2, LeafBytes: btree.PageBytes, Unordered: true}
	f.Begin(keys.Scope())
	var old joinState
	for _, row := range rows[0] {
		f.Put(&old.Sides[0].Stored, []byte(timedRowOf(row).Row))
		old.Sides[0].Rows++
	}
	*s = reread[sqlstate.RangeKey](r.t, old, "", "17f60654")
	return nil
}

func TestReleasedJoinStateIsSorted(t *testing.T) {
	p, points, ranges, want := pointsInRanges(t)
	h := streamtest.New(t, func(g *stream.Graph) error {
		spec := stream.KeyedSpec[sqlstate.RangeKey, []fact, int]{Uses: []stream.Use{btree.Pages}}
		spec.New = func() stream.KeyedProcessor[sqlstate.RangeKey, []fact, int] { return releasedJoin{t: t} }
		rows := stream.Read(g, "once", gen.Sequence(0, func(int64) []fact { return nil }))
		stream.Discard(stream.ProcessKeyed("joined", spec, stream.KeyBy(rows, func([]fact) string { return "" })), "none")
		return nil
	}, nil, streamtest.EvictAlways())
	h.Push("once", points[:290])
	h.Upgrade(p.Start().Job())
	streamtest.PushAll(h, "b", ranges)
	h.Rescale(2)
	streamtest.PushAll(h, "a", points[290:])
	if got := sortedResult(h); !slices.Equal(got, want) {
		t.Errorf("\n got %q\nwant %q", got, want)
	}
}

func TestRangeJoinSeedsItsPairs(t *testing.T) {
	p, points, ranges, want := pointsInRanges(t)
	joined := p.Nodes[2]
	p.Node("none", plan.Filter{Condition: p.Expr("av < 0")}, joined)
	h := p.Start()
	streamtest.PushAll(h, "a", points)
	streamtest.PushAll(h, "b", ranges)
	p.Nodes = p.Nodes[:3]
	p.Node("seeded", plan.Seed{}, joined)
	h.Upgrade(p.Start().Job())
	if got := sortedResult(h); !slices.Equal(got, want) {
		t.Errorf("\n got %q\nwant %q", got, want)
	}
}

// sortedResult ends the input, and returns all rows that were emitted.
func sortedResult(h *streamtest.Harness) (rows []string) {
	h.Drain()
	for _, c := range streamtest.Rows[stream.Change[string]](h, "result") {
		rows = append(rows, c.Row)
	}
	slices.Sort(rows)
	return rows
}
