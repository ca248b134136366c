package operator_test

import (
	"testing"
	"time"

	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/test/rig/plantest"
)

func TestOnlyTheInputsOfViewsAreLazy(t *testing.T) {
	p := &plantest.Plan{T: t}
	totals := p.Node("totals", plan.Aggregate{Keys: []string{"ak"}, Calls: []plan.Call{plantest.SumOfV}},
		p.Input("a", false))
	large := p.Node("large", plan.Filter{Condition: p.Expr("ak > 1")}, totals)
	check := func(when string, want bool) {
		t.Helper()
		if got := operator.NewBuilder(nil, &p.Plan, operator.Config{}).Lazy[totals]; got != want {
			t.Errorf("%s, lazy is %v", when, got)
		}
	}
	check("without a view", false)
	p.Node("v", plan.Materialize{Table: "v"}, large)
	check("below a view", true)
	p.TTL = time.Hour
	check("with a TTL", false)
	p.TTL = 0
	p.Node("upserts", plan.Upserts{Key: []string{"ak"}}, large)
	p.Node("w", plan.Materialize{Table: "w"}, large)
	check("below a sink too", false)
}
