package plan_test

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

func parse(t *testing.T, text string) *expr.Expr {
	t.Helper()
	e, err := expr.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func orders(t *testing.T, p *plan.Plan) *plan.Node {
	t.Helper()
	long := column.Of(column.KindLong)
	n, err := p.Add("orders", plan.Input{Schema: column.NewSchema(column.Col("id", long), column.Col("sizes", column.ListOf(long))), Key: []string{"id"}})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// A key survives a filter and a renaming, and is lost where a row becomes several.
func TestExplain(t *testing.T) {
	var p plan.Plan
	n := orders(t, &p)
	for _, step := range []struct {
		name string
		op   plan.Op
	}{
		{"large", plan.Filter{Condition: parse(t, "id > 7")}},
		{"renamed", plan.Project{Columns: []plan.Column{{Name: "order", Value: plan.Col("id")}, {Name: "sizes", Value: plan.Col("sizes")}}}},
		{"each", plan.Unnest{Arrays: []*expr.Expr{plan.Col("sizes")}, As: "size"}},
		{"counts", plan.Aggregate{Keys: []string{"size"}, Calls: []plan.Call{{Name: "n", Function: "count"}}}},
	} {
		var err error
		if n, err = p.Add(step.name, step.op, n); err != nil {
			t.Fatal(err)
		}
	}
	const want = `orders: Input
  columns: id long, sizes array<long>
  changes: append, key: id
large: Filter id > 7
  from: orders
  columns: id long, sizes array<long>
  changes: append, key: id
renamed: Project id AS order, sizes
  from: large
  columns: order long, sizes array<long>
  changes: append, key: order
each: Unnest sizes AS size
  from: renamed
  columns: order long, sizes array<long>, size long
  changes: append
counts: Aggregate count(*) AS n by size
  from: each
  columns: size long, n long
  changes: retract, key: size
  state: the accumulators of each group
  freed: never, so it grows without bound
`
	if got := p.Explain(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// An operator that does not fit its input is refused, and the plan stays as it was.
func TestAddRefuses(t *testing.T) {
	id := plan.Column{Name: "id", Value: plan.Col("id")}
	for want, op := range map[string]plan.Op{
		"a condition is needed": plan.Filter{Condition: parse(t, "id + 1")},
		`"price"`:               plan.Filter{Condition: parse(t, "price > 1")},
		"two columns are named": plan.Project{Columns: []plan.Column{id, id}},
		"not an array":          plan.Unnest{Arrays: []*expr.Expr{plan.Col("id")}, As: "x"},
		`has no output "cheap"`: plan.Branch{Output: "cheap"},
		`have no column "shop"`: plan.Spread{To: []string{"a", "b"}, By: []string{"shop"}},
		"cannot have 1 inputs":  plan.Input{},
		"only declared fields":  plan.OnlyDeclared{},
	} {
		var p plan.Plan
		if _, err := p.Add("n", op, orders(t, &p)); err == nil || !strings.Contains(err.Error(), want) || len(p.Nodes) != 1 {
			t.Errorf("%s: got %v and %d nodes, want %s", op, err, len(p.Nodes), want)
		}
	}
}
