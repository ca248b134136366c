package exec

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	views "github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/streamtest"
)

// groupView adds the view v of some columns of an aggregate, and then a node with the same rows.
func (p *testPlan) groupView(calls []plan.Call, columns ...string) *plan.Node {
	totals := p.add("totals", plan.Aggregate{Keys: []string{"ak"}, Calls: calls}, p.input("a", true))
	p.add("v", plan.Materialize{Table: "/v", GroupIDs: true}, p.add("selected", plan.Pick(columns), totals))
	return p.add("same", plan.Pick(columns), totals)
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
			must(column.NewLayout(like.Schema).Unpack(b.Columns, e.Row))
			rows[e.ID] = lineOf(Row{Batch: b})
		}
	}
	if got := slices.Sorted(maps.Values(rows)); !slices.Equal(got, want) {
		t.Fatalf("the view has %q, want %q", got, want)
	}
}

func TestGroupsWriteTheirView(t *testing.T) {
	for seed := range testenv.Seeds(16) {
		p, rng := &testPlan{t: t}, rand.New(rand.NewPCG(seed, 1))
		calls := []plan.Call{sumOfV, maxOfV}[:rng.IntN(3)]
		same := p.groupView(calls, []string{"sum", "ak"}[1-min(1, len(calls)):]...)
		changes, _ := history(rng, 10+rng.IntN(40), true)
		overtake(rng, changes)
		want, h := p.run(seed, map[string][]fact{"a": changes})
		checkEdits(t, h, same, want...)
	}
}

func TestAnExpiredGroupReplacesItsRow(t *testing.T) {
	p := &testPlan{t: t}
	p.TTL = time.Hour
	same := p.groupView([]plan.Call{sumOfV, maxOfV}, "ak", "max")
	f := p.feeder(streamtest.EvictAlways())
	f.step("a", []fact{{K: 1, V: 5}}, "+1 5")
	f.step("a", []fact{{K: 1, V: 4}}, "-1 5", "+1 5")
	if edits := streamtest.Rows[views.Edit](f.Harness, "v"); len(edits) != 1 {
		t.Errorf("a column that the view lacks causes the edits %+v", edits)
	}
	f.Wait(2 * time.Hour)
	checkEdits(t, f.Harness, same, "1 5")
	f.step("a", []fact{{K: 1, V: 2}}, "+1 2")
	checkEdits(t, f.Harness, same, "1 2")
	f.step("a", []fact{gone(fact{K: 1, V: 2})}, "-1 2")
	checkEdits(t, f.Harness, same)
}

// The view has the rows of the same steps as operators, also where these fail or are shared.
func TestGroupsComputeTheirView(t *testing.T) {
	for seed := range testenv.Seeds(24) {
		p, rng := &testPlan{t: t}, rand.New(rand.NewPCG(seed, 2))
		p.Errors = plan.Errors{Action: plan.Drop, SQL: true}
		calls := []plan.Call{sumOfV, maxOfV}
		totals := p.add("totals", plan.Aggregate{Keys: []string{"ak"}, Calls: calls}, p.input("a", true))
		having, columns := plan.Filter{Condition: p.expr("7 % (sum % 5) < 2")}, plan.Pick([]string{"ak", "max"})
		columns.Columns[1].Value = p.expr("sum % (max % 3)")
		kept := p.add("having", having, totals)
		p.add("v", plan.Materialize{Table: "/v", GroupIDs: true}, p.add("computed", columns, kept))
		if seed%2 == 0 {
			kept = p.add("having again", having, totals)
		}
		same := p.add("same", columns, kept)
		changes, _ := history(rng, 10+rng.IntN(40), true)
		want, h := p.run(seed, map[string][]fact{"a": changes})
		checkEdits(t, h, same, want...)
	}
}

// Checkpoints have this layout.
func TestTheRowIDOfAGroupIsItsLastSlot(t *testing.T) {
	u, id := &updating{aggregation: new(aggregation)}, views.RowID{Segment: 7, Slot: 3}
	var s groupState
	if u.setRowID(&s, id); !slices.Equal(s.Slots, []expr.Slot{{Int: 7, Count: 3}}) || u.rowID(&s) != id {
		t.Errorf("%+v is stored as %+v", id, s)
	}
}
