package join

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/streamtest"
	"github.com/weirstream/weir/test/rig/plantest"
)

func TestUniqueJoinsAgainstNestedLoops(t *testing.T) {
	for seed := range testenv.Seeds(48) {
		rng := rand.New(rand.NewPCG(seed, 14))
		p, timed := newPlan(t), seed/4%2 == 0
		on := plan.Join{Kind: plan.JoinKind(seed % 4), LeftKeys: []string{"ak"}, RightKeys: []string{"bk"}}
		left, _ := plantest.History(rng, 40, false)
		var right []fact
		for i, k := range rng.Perm(6) {
			right = append(right, fact{K: int64(k - 1), V: rng.Int64N(5), At: 100 + 2*int64(i)})
		}
		on.Unique = plan.RightInput
		if rng.IntN(2) == 0 {
			left, right, on.Unique = right, left, plan.LeftInput
		}
		if rng.IntN(2) == 0 {
			on.Residual = p.Expr("av < bv")
		}
		var op plan.Op = on
		if timed {
			op = within(on, 4, 4)
		} else if rng.IntN(3) == 0 {
			p.TTL = time.Hour
		}
		p.Node("joined", op, p.TimedInput("a"), p.TimedInput("b"))
		p.Check(seed, map[string][]fact{"a": left, "b": right},
			plantest.NestedLoops(on.Kind, left, right, func(l, r fact) bool {
				return (!timed || max(l.At-r.At, r.At-l.At) <= 4) && (on.Residual == nil || l.V >= 0 && l.V < r.V)
			}))
	}
}

// uniqueJoins returns a regular join and an interval join whose input b is unique.
func uniqueJoins(t *testing.T) (all []*plantest.Plan) {
	on := plan.Join{LeftKeys: []string{"ak"}, RightKeys: []string{"bk"}, Unique: plan.RightInput}
	for _, op := range []plan.Op{on, within(on, 4, 4)} {
		p := newPlan(t)
		p.Node("joined", op, p.TimedInput("a"), p.TimedInput("b"))
		all = append(all, p)
	}
	return all
}

func TestPartnersOfAUniqueRowAreNotKept(t *testing.T) {
	var many []fact
	for i := range int64(1000) {
		many = append(many, fact{K: 1, V: i, At: 100})
	}
	for _, p := range uniqueJoins(t) {
		h := p.Start()
		streamtest.PushAll(h, "a", many)
		before := h.State("joined")
		h.Push("b", fact{K: 1, At: 100})
		streamtest.PushAll(h, "a", many)
		after := h.State("joined") // the key, and perhaps its timer
		if results := len(sortedResult(h)); before < 8 || after > 2 || results != 2000 {
			t.Errorf("%d rows of state became %d, with %d results\n%s", before, after, results, p.Explain())
		}
	}
}

func TestUniqueRowExpires(t *testing.T) {
	p := uniqueJoins(t)[0]
	p.TTL = time.Hour
	h := p.Start()
	h.Push("a", fact{K: 1})
	h.Push("b", fact{K: 1})
	h.Push("a", fact{K: 1})
	h.Wait(2 * time.Hour)
	if n := h.State("joined"); n != 0 {
		t.Errorf("%d rows of state remain", n)
	}
}

type panickingTB struct{ testing.TB }

func (panickingTB) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func TestRepeatedUniqueKeyFailsTheJob(t *testing.T) {
	for _, p := range uniqueJoins(t) {
		h := streamtest.Run(panickingTB{t}, p.Start().Job())
		h.Push("b", fact{K: 7, At: 100})
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, "a second row with bk = 7") {
					t.Errorf("got %s\n%s", got, p.Explain())
				}
			}()
			h.Push("b", fact{K: 7, V: 1, At: 100})
		}()
	}
}
