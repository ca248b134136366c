package exec

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	views "github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/streamtest"
	"github.com/weirstream/weir/test/rig/plantest"
)

// addGroupView adds the view v of some columns of an aggregate, and then a node with the same rows.
func addGroupView(p *plantest.Plan, calls []plan.Call, columns ...string) *plan.Node {
	totals := p.Node("totals", plan.Aggregate{Keys: []string{"ak"}, Calls: calls}, p.Input("a", true))
	p.Node("v", plan.Materialize{Table: "/v", GroupIDs: true}, p.Node("selected", plan.Pick(columns), totals))
	return p.Node("same", plan.Pick(columns), totals)
}

// checkEdits fails unless the edits of the view v leave these rows, which are sorted.
func checkEdits(t *testing.T, h *streamtest.Harness, like *plan.Node, want ...string) {
	t.Helper()
	rows := map[views.RowID]string{}
	for _, e := range streamtest.Rows[views.Edit](h, "v") {
		if _, has := rows[e.ID]; has != (e.Op == views.Delete) {
			t.Fatalf("%+v does not apply to %v", e, rows)
		}
		delete(rows, e.ID)
		if e.Op == views.Put {
			b := column.NewBatch(like.Schema)
			operator.Must(column.NewLayout(like.Schema).Unpack(b.Columns, e.Row))
			rows[e.ID] = plantest.LineOf(Row{Batch: b})
		}
	}
	if got := slices.Sorted(maps.Values(rows)); !slices.Equal(got, want) {
		t.Fatalf("the view has %q, want %q", got, want)
	}
}

func TestGroupsWriteTheirView(t *testing.T) {
	for seed := range testenv.Seeds(16) {
		p, rng := newPlan(t), rand.New(rand.NewPCG(seed, 1))
		calls := []plan.Call{plantest.SumOfV, plantest.MaxOfV}[:rng.IntN(3)]
		same := addGroupView(p, calls, []string{"sum", "ak"}[1-min(1, len(calls)):]...)
		changes, _ := plantest.History(rng, 10+rng.IntN(40), true)
		plantest.Overtake(rng, changes)
		want, h := p.Run(seed, map[string][]fact{"a": changes})
		checkEdits(t, h, same, want...)
	}
}

func TestAnExpiredGroupReplacesItsRow(t *testing.T) {
	p := newPlan(t)
	p.TTL = time.Hour
	same := addGroupView(p, []plan.Call{plantest.SumOfV, plantest.MaxOfV}, "ak", "max")
	f := p.Feeder(streamtest.EvictAlways())
	f.Step("a", []fact{{K: 1, V: 5}}, "+1 5")
	f.Step("a", []fact{{K: 1, V: 4}}, "-1 5", "+1 5")
	if edits := streamtest.Rows[views.Edit](f.Harness, "v"); len(edits) != 1 {
		t.Errorf("a column that the view lacks causes the edits %+v", edits)
	}
	f.Wait(2 * time.Hour)
	checkEdits(t, f.Harness, same, "1 5")
	f.Step("a", []fact{{K: 1, V: 2}}, "+1 2")
	checkEdits(t, f.Harness, same, "1 2")
	f.Step("a", []fact{plantest.Gone(fact{K: 1, V: 2})}, "-1 2")
	checkEdits(t, f.Harness, same)
}

// The view has the rows of the same steps as operators, also where these fail or are shared.
func TestGroupsComputeTheirView(t *testing.T) {
	for seed := range testenv.Seeds(24) {
		p, rng := newPlan(t), rand.New(rand.NewPCG(seed, 2))
		p.Errors = plan.Errors{Action: plan.Drop, SQL: true}
		calls := []plan.Call{plantest.SumOfV, plantest.MaxOfV}
		totals := p.Node("totals", plan.Aggregate{Keys: []string{"ak"}, Calls: calls}, p.Input("a", true))
		having, columns := plan.Filter{Condition: p.Expr("7 % (sum % 5) < 2")}, plan.Pick([]string{"ak", "max"})
		columns.Columns[1].Value = p.Expr("sum % (max % 3)")
		kept := p.Node("having", having, totals)
		p.Node("v", plan.Materialize{Table: "/v", GroupIDs: true}, p.Node("computed", columns, kept))
		if seed%2 == 0 {
			kept = p.Node("having again", having, totals)
		}
		same := p.Node("same", columns, kept)
		changes, _ := plantest.History(rng, 10+rng.IntN(40), true)
		want, h := p.Run(seed, map[string][]fact{"a": changes})
		checkEdits(t, h, same, want...)
	}
}
