package clockfilter

import (
	"testing"
	"time"

	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/streamtest"
	"github.com/weirstream/weir/test/rig/plantest"
)

type fact = plantest.Fact

func newPlan(t *testing.T) *plantest.Plan {
	return &plantest.Plan{T: t, Lower: func(b *operator.Builder, n *plan.Node, in []Rows) (Rows, error) {
		if op, ok := n.Op.(plan.During); ok {
			return AddDuring(b, n, op, in[0])
		}
		return AddStamp(b, n, in[0]), nil
	}}
}

// A fact is in the result from the second V to the second At.
func TestRowsComeAndGoWithTheClock(t *testing.T) {
	p := newPlan(t)
	periods := p.Node("periods", plan.Project{Columns: []plan.Column{
		{Name: "ak", Value: plan.Col("ak")},
		{Name: "from", Value: p.Expr("av * 1000000")},
		{Name: "until", Value: p.Expr("cast(aat as long) * 1000000")},
	}}, p.Input("a", true))
	p.Node("during", plan.During{From: "from", Until: "until"}, periods)
	f, cancelled := p.Feeder(streamtest.StartAt(time.Unix(100, 0))), fact{K: 4, V: 105, At: 200}
	f.Step("a", []fact{{K: 1, V: 50, At: 90}, {K: 2, V: 50, At: 120}, {K: 3, V: 110, At: 130}, cancelled}, "+2")
	f.Step("a", []fact{plantest.Gone(cancelled)})
	f.Restart()
	for _, want := range []string{"+3", "-2", "-3"} {
		f.Wait(11 * time.Second)
		f.Step("a", nil, want)
	}
	f.WantState("during", 0)
}

func TestARetractionHasTheStampOfItsRow(t *testing.T) {
	p := newPlan(t)
	p.Node("stamped", plan.Stamp{Name: "now"}, p.Input("a", true))
	f := p.Feeder(streamtest.StartAt(time.Unix(100, 0)))
	f.Step("a", []fact{{K: 1}}, "+1 0 0 100")
	f.Wait(5 * time.Second)
	f.Step("a", []fact{{K: 1}}, "+1 0 0 105")
	f.Wait(5 * time.Second)
	f.Restart()
	f.Step("a", []fact{plantest.Gone(fact{K: 1}), plantest.Gone(fact{K: 1})}, "-1 0 0 100", "-1 0 0 105")
	f.WantState("stamped", 0)
}
