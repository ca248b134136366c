package calc_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/sql/exec/calc"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
	"github.com/weirstream/weir/test/rig/plantest"
)

type fact = plantest.Fact

// newPlan returns a plan that keeps its dead letters. A route or a spread has the rows of its output "out".
func newPlan(t *testing.T) *plantest.Plan {
	lower := func(shared *operator.Builder, n *plan.Node, in []calc.Rows) (rows calc.Rows, err error) {
		b := calc.NewBuilder(shared, false)
		switch op := n.Op.(type) {
		case plan.Expect:
			return b.AddExpect(n, op, in[0], n.Mode == plan.Retract)
		case plan.Repeat:
			return calc.AddRepeat(n, op, in[0]), nil
		case plan.Route:
			err = b.AddRoute(n, op, in[0])
		}
		for name, rows := range b.Outputs[n] {
			if name != "out" {
				stream.Discard(rows, name)
			}
		}
		return b.Outputs[n]["out"], err
	}
	p := &plantest.Plan{T: t, Lower: lower, Batched: true}
	p.Errors = plan.Errors{Action: plan.DeadLetter, SQL: true}
	return p
}

// The rows share a batch, so the operator must find the bad ones by halving it.
func TestOnlyTheFailingRowsOfABatchAreRejected(t *testing.T) {
	p := newPlan(t)
	p.Node("rest", plan.Project{Columns: []plan.Column{{Name: "x", Value: p.Expr("7 % av")}}}, p.Input("a", false))
	f := p.Feeder()
	f.Step("a", []fact{{V: 4}, {K: 1}, {V: 5}, {V: 6}, {K: 2}}, "+3", "+2", "+1")
	letters := streamtest.Rows[calc.Row](f.Harness, operator.Rejected)
	if len(letters) != 2 {
		t.Fatalf("the dead letters are %v", letters)
	}
	for i, letter := range letters {
		if !strings.Contains(letter.Value(2).Text(), fmt.Sprintf(`"ak":%d,"av":0`, i+1)) {
			t.Errorf("dead letter %d is %v", i, letter)
		}
	}
}

func TestRoutes(t *testing.T) {
	rows := map[string][]fact{"a": {{V: 1}, {V: 3}, {V: 9}, {V: -1}}}
	for _, tt := range []struct {
		name              string
		second, otherwise string
		all               bool
		want              []string
	}{
		{"the first case wins", "out", "others", false, []string{"0 3 0"}},
		{"all cases get a row", "out", "others", true, []string{"0 3 0", "0 9 0"}},
		{"a null matches no case", "middle", "out", false, []string{"0 1 0", "0 -1 0"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := newPlan(t)
			cases := []plan.Case{
				{Output: "large", Condition: p.Expr("av > 5")}, {Output: tt.second, Condition: p.Expr("av > 2")},
			}
			p.Node("routed", plan.Route{Cases: cases, Otherwise: tt.otherwise, All: tt.all}, p.Input("a", false))
			p.Check(1, rows, tt.want)
		})
	}
}

func TestViolations(t *testing.T) {
	for action, want := range map[plan.Violation][]string{
		plan.KeepRow: {"+0 1 0", "+0 5 0"}, plan.DropRow: {"+0 5 0"}, plan.RejectRow: {"+0 5 0"},
	} {
		p := newPlan(t)
		p.Node("checked", plan.Expect{Name: "c", Condition: p.Expr("av > 2"), OnViolation: action}, p.Input("a", false))
		f := p.Feeder()
		f.Step("a", []fact{{V: 1}, {V: 5}}, want...)
		letters := streamtest.Rows[calc.Row](f.Harness, operator.Rejected)
		if n := f.Counter("checked", calc.ViolationsMetric); n != 1 ||
			(len(letters) == 1) != (action == plan.RejectRow) {
			t.Errorf("action %d: %d violations, and the dead letters %v", action, n, letters)
		}
	}
}

func TestARowThatIsRetractedBeforeTheCheckpointViolatesNothing(t *testing.T) {
	p := newPlan(t)
	p.Node("checked", plan.Expect{Name: "c", Condition: p.Expr("av > 2"), OnViolation: plan.DropRow},
		p.Input("a", true))
	f := p.Feeder()
	f.Step("a", []fact{{V: 1}, {V: 2}, plantest.Gone(fact{V: 1}), {V: 5}}, "+0 5 0")
	f.Checkpoint()
	if n := f.Counter("checked", calc.ViolationsMetric); n != 1 {
		t.Errorf("%d violations, want 1", n)
	}
}

func TestRepeat(t *testing.T) {
	p := newPlan(t)
	p.Node("copies", plan.Repeat{Times: "av"}, p.Input("a", false))
	p.Feeder().Step("a", []fact{{K: 1, V: 2}, {K: 2, V: 0}, {K: 3, V: 1}}, "+1 2 0", "+1 2 0", "+3 1 0")
}
