package sink

import (
	"testing"

	"github.com/weirstream/weir/sql/exec/endpoint"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/streamtest"
	"github.com/weirstream/weir/test/rig/plantest"
)

type fact = plantest.Fact

// A key may have several rows for a moment, because its changes come from different subtasks.
func TestTheSinkHasTheNewestRowOfAKey(t *testing.T) {
	p := &plantest.Plan{T: t, Lower: func(shared *operator.Builder, n *plan.Node, in []Rows) (Rows, error) {
		b := &Builder{Builder: shared, Endpoints: endpoint.NewOpener(shared.Plan, nil)}
		return b.AddUpserts(n, n.Op.(plan.Upserts), in[0])
	}}
	p.Node("upserts", plan.Upserts{Key: []string{"ak"}}, p.Input("a", true))
	f, five, six := p.Feeder(streamtest.EvictAlways()), fact{K: 1, V: 5}, fact{K: 1, V: 6}
	f.Step("a", []fact{five, six}, "+1 5 0", "+1 6 0")
	f.Restart()
	f.Step("a", []fact{plantest.Gone(five)})
	f.Step("a", []fact{five, plantest.Gone(five)}, "+1 5 0", "+1 6 0")
	f.Step("a", []fact{plantest.Gone(six)}, "-1 6 0")
	f.Step("a", []fact{plantest.Gone(five), five}) // the retraction has overtaken its row
	f.WantState("upserts", 0)
}
