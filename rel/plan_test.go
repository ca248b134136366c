package rel_test

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/rel"
)

func parse(t *testing.T, text string) *expr.Expr {
	t.Helper()
	e, err := expr.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func orders(t *testing.T, p *rel.Plan) *rel.Node {
	t.Helper()
	long := column.Of(column.KindLong)
	n, err := p.Add("orders", rel.Input{Schema: column.NewSchema(column.Col("id", long), column.Col("sizes", column.ListOf(long))), Key: []string{"id"}})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// A key survives a filter and a renaming, and is lost where a row becomes several.
func TestExplain(t *testing.T) {
	var p rel.Plan
	n := orders(t, &p)
	for _, step := range []struct {
		name string
		op   rel.Op
	}{
		{"large", rel.Filter{Condition: parse(t, "id > 7")}},
		{"renamed", rel.Project{Columns: []rel.Column{{Name: "order", Value: rel.Col("id")}, {Name: "sizes", Value: rel.Col("sizes")}}}},
		{"each", rel.Unnest{Arrays: []*expr.Expr{rel.Col("sizes")}, As: "size"}},
		{"counts", rel.Aggregate{Keys: []string{"size"}, Calls: []rel.Call{{Name: "n", Function: "count"}}}},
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
	id := rel.Column{Name: "id", Value: rel.Col("id")}
	for want, op := range map[string]rel.Op{
		"a condition is needed": rel.Filter{Condition: parse(t, "id + 1")},
		`"price"`:               rel.Filter{Condition: parse(t, "price > 1")},
		"two columns are named": rel.Project{Columns: []rel.Column{id, id}},
		"not an array":          rel.Unnest{Arrays: []*expr.Expr{rel.Col("id")}, As: "x"},
		`has no output "cheap"`: rel.Branch{Output: "cheap"},
		`have no column "shop"`: rel.Spread{To: []string{"a", "b"}, By: []string{"shop"}},
		"cannot have 1 inputs":  rel.Input{},
		"only declared fields":  rel.OnlyDeclared{},
	} {
		var p rel.Plan
		if _, err := p.Add("n", op, orders(t, &p)); err == nil || !strings.Contains(err.Error(), want) || len(p.Nodes) != 1 {
			t.Errorf("%s: got %v and %d nodes, want %s", op, err, len(p.Nodes), want)
		}
	}
}
