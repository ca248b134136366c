package exec

import (
	"testing"
	"time"

	"github.com/weirstream/weir/sql/plan"
)

func TestOnlyTheInputsOfViewsAreLazy(t *testing.T) {
	p := &testPlan{t: t}
	totals := p.add("totals", plan.Aggregate{Keys: []string{"ak"}, Calls: []plan.Call{sumOfV}}, p.input("a", false))
	large := p.add("large", plan.Filter{Condition: p.expr("ak > 1")}, totals)
	check := func(when string, want bool) {
		t.Helper()
		if got := lazyNodes(&p.Plan)[totals]; got != want {
			t.Errorf("%s, lazy is %v", when, got)
		}
	}
	check("without a view", false)
	p.add("v", plan.Materialize{Table: "v"}, large)
	check("below a view", true)
	p.TTL = time.Hour
	check("with a TTL", false)
	p.TTL = 0
	p.add("upserts", plan.Upserts{Key: []string{"ak"}}, large)
	p.add("w", plan.Materialize{Table: "w"}, large)
	check("below a sink too", false)
}
