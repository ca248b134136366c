package changelog_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/sql/exec/changelog"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/streamtest"
	"github.com/weirstream/weir/test/rig/plantest"
)

func newPlan(t *testing.T) *plantest.Plan {
	return &plantest.Plan{T: t,
		Lower: func(b *operator.Builder, n *plan.Node, in []operator.Rows) (operator.Rows, error) {
			switch op := n.Op.(type) {
			case plan.Deduplicate:
				return changelog.AddDeduplicate(b, n, op, in[0], false)
			case plan.Normalize:
				return changelog.AddNormalize(b, n, op, in[0])
			case plan.Updates:
				return changelog.AddUpdates(n, in[0]), nil
			}
			return operator.Rows{}, fmt.Errorf("unexpected %T", n.Op)
		}}
}

func TestDeduplicateKeepsTheFirstRowWithinItsSpan(t *testing.T) {
	for _, text := range []bool{false, true} {
		p := newPlan(t)
		p.Node("once", plan.Deduplicate{Keys: []string{"ak", "av"}, Within: 10 * time.Second, TextKeys: text},
			p.Input("a", false))
		rows := []plantest.Fact{{K: 1, V: 1, At: 100}, {K: -1, V: 1, At: 101}, {K: 1, V: -1, At: 102},
			{K: -1, V: 1, At: 103}, {K: 1, V: 1, At: 109}, {K: 1, V: 1, At: 110}}
		p.Check(1, map[string][]plantest.Fact{"a": rows}, []string{"1 1 100", "-1 1 101", "1 -1 102", "1 1 110"})
	}
}

type fact = plantest.Fact

func TestNormalizeRetractsTheLastRowOfAKey(t *testing.T) {
	p := newPlan(t)
	in := p.Input("a", false)
	in.Mode = plan.Upsert
	p.Node("rows", plan.Normalize{Key: []string{"ak"}}, in)
	f := p.Feeder(streamtest.EvictAlways())
	f.Step("a", []fact{{K: 1, V: 5}}, "+1 5 0")
	f.Step("a", []fact{{K: 1, V: 5}})
	f.Restart()
	f.Step("a", []fact{{K: 1, V: 6}}, "-1 5 0", "+1 6 0")
	f.Step("a", []fact{plantest.Gone(fact{K: 2})})
	f.Step("a", []fact{plantest.Gone(fact{K: 1, V: -1})}, "-1 6 0")
	f.WantState("rows", 0)
}

func TestUpdatesAreTheRowsThatACheckpointGains(t *testing.T) {
	p := newPlan(t)
	p.Node("gained", plan.Updates{}, p.Input("a", true))
	f := p.Feeder()
	f.Step("a", []fact{{V: 1}, plantest.Gone(fact{V: 1}), {V: 2}, plantest.Gone(fact{V: 3})})
	f.Checkpoint()
	f.Step("a", nil, "+0 2 0")
}
