package sqljob

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

const (
	starTables = tables + `
CREATE TABLE sales (shop BIGINT, item BIGINT, cents BIGINT) WITH ('connector' = 'delta', 'table' = 'sales');
CREATE TABLE shops (shop_id BIGINT, town STRING) WITH ('connector' = 'delta', 'table' = 'shops');
CREATE TABLE items (item_id BIGINT, title STRING) WITH ('connector' = 'delta', 'table' = 'items');
`
	teas     = "JOIN items ON item = item_id WHERE title LIKE '%tea%'"
	starView = starTables + "CREATE MATERIALIZED VIEW v AS SELECT town, sum(cents) AS total " +
		"FROM sales JOIN shops ON shop = shop_id " + teas + " GROUP BY town;"
)

// withSales gives the table sales so many rows, and the others as many, up to 1000.
func withSales(rows int64) Statistics {
	return func(table string, _ []string) optimize.Statistics {
		if table == "sales" {
			return optimize.Statistics{Rows: rows}
		}
		return optimize.Statistics{Rows: min(rows, 1000)}
	}
}

var manySales, fewSales = withSales(1e7), withSales(1)

// runningJoins returns the names of the joins that have operators.
func runningJoins(t *testing.T, j *Job) (names []string) {
	graphOf(t, j)
	for _, n := range j.running().Nodes {
		if _, ok := n.Op.(plan.Join); ok {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names
}

func mustIn(t *testing.T) func(*Job, error) *Job {
	return func(j *Job, err error) *Job {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return j
	}
}

// A view keeps its joins through these edits, whichever order it has and whatever the statistics say by then.
func TestStatisticsDoNotChangeTheWayOfAnEdit(t *testing.T) {
	must := mustIn(t)
	written := compile(t, starView)
	ordered := must(written.OrderJoins(nil, manySales))
	if ordered.JoinOrders == nil {
		t.Fatal("the joins keep their written order")
	}
	for _, c := range []struct{ old, now, want string }{
		{"", "", "keep"},
		{"GROUP BY town;", "GROUP BY town;" + counts, "keep create"},
		{"GROUP BY town", "GROUP BY town HAVING sum(cents) > 9", "derive"},
		{"sum(cents)", "max(cents)", "derive"},
	} {
		next := compile(t, strings.Replace(starView, c.old, c.now, 1)+"-- edited")
		for previous, now := range map[*Job]Statistics{written: manySales, ordered: fewSales} {
			u, err := next.After(previous, false)
			staged := must(must(u.Job, err).OrderJoins(previous, now))
			published := must(staged.Published())
			built, err := published.Build(nil)
			must(nil, err)
			for _, j := range []*Job{staged, published, must(next.Restoring(new(built.Graph()), false))} {
				if got, want := runningJoins(t, j), runningJoins(t, previous); waysOf(u) != c.want || !slices.Equal(got, want) {
					t.Errorf("%q: %s with %q, want %s with %q", c.now, waysOf(u), got, c.want, want)
				}
			}
		}
	}
}

func TestAnAppendingViewWithAnOrderIsDerived(t *testing.T) {
	must := mustIn(t)
	text := starTables + "CREATE STREAMING TABLE v AS SELECT town, cents FROM STREAM sales " +
		"JOIN STREAM shops ON shop = shop_id " + strings.Replace(teas, "items", "STREAM items", 1)
	previous := must(compile(t, text).OrderJoins(nil, manySales))
	u, err := compile(t, strings.Replace(text, "cents FROM", "cents + 1 AS more FROM", 1)).After(previous, false)
	got, want := runningJoins(t, must(u.Job, err)), runningJoins(t, previous)
	if previous.JoinOrders == nil || waysOf(u) != "derive" || !slices.Equal(got, want) {
		t.Errorf("%s with %q, want derive with %q", waysOf(u), got, want)
	}
}

func TestAJoinThatDoesNotRunIsNotDerivedFrom(t *testing.T) {
	must := mustIn(t)
	previous := must(compile(t, starView).OrderJoins(nil, manySales))
	u, err := compile(t, strings.Replace(starView, teas, "", 1)).After(previous, false)
	if j := must(must(u.Job, err).Published()); waysOf(u) != "rebuild" || j.JoinOrders != nil {
		t.Errorf("%s:\n%s", waysOf(u), j.running().Explain())
	}
}

func TestARebuildTakesThePresentStatistics(t *testing.T) {
	must := mustIn(t)
	j := compile(t, starView)
	for _, c := range []struct {
		id         string
		statistics Statistics
		orders     int
	}{{"grown", manySales, 1}, {"shrunk", fewSales, 0}} {
		u, err := j.Rebuild(j, c.id, []string{"v"}, change.Facts{})
		j = must(must(must(u.Job, err).OrderJoins(j, c.statistics)).Published())
		if len(j.JoinOrders) != c.orders || len(runningJoins(t, j)) != 2 {
			t.Errorf("%s:\n%s", c.id, j.running().Explain())
		}
	}
}

func TestJoinsThatKeepTheWrittenOrder(t *testing.T) {
	for name, text := range map[string]string{
		"by the setting": starView + "SET 'table.optimizer.join-reorder-enabled' = 'false';",
		"with a topic":   strings.Replace(starView, "WHERE", "JOIN users ON city = town WHERE", 1),
		"of an INSERT":   starTables + "SELECT town FROM sales JOIN shops ON shop = shop_id " + teas,
	} {
		if j := compile(t, text); mustIn(t)(j.OrderJoins(nil, manySales)) != j {
			t.Errorf("the joins %s are reordered", name)
		}
	}
}

func TestStatisticsComeFromTheLog(t *testing.T) {
	dir, long := t.TempDir(), deltalake.Of(deltalake.KindLong)
	schema := deltalake.NewSchema(deltalake.Col("id", long), deltalake.Col("unset", long))
	store := deltalake.NewFolderStore(filepath.Join(dir, "sales"))
	table, err := deltalake.Create(t.Context(), store, deltalake.CreateOptions{Schema: schema})
	mustIn(t)(nil, err)
	for _, id := range []int64{5, -2, 9} {
		b := deltalake.NewBatch(schema)
		b.Columns[0].AppendScalar(plan.Long(id).Val)
		b.Columns[1].AppendNull()
		b.Len = 1
		_, err := table.Append(t.Context(), func(yield func(*deltalake.Batch, error) bool) { yield(b, nil) }, deltalake.WriteOptions{})
		mustIn(t)(nil, err)
	}
	root := func(context.Context) (string, error) { return dir, nil }
	statistics := StatisticsOf(t.Context(), compile(t, tables).connectors.LakeStores(), root, func(err error) { t.Error(err) })
	got := statistics("sales", []string{"id", "unset", "unknown"})
	if b := got.Bounds["id"]; got.Rows != 3 || len(got.Bounds) != 1 || b.Lo.Int != -2 || b.Hi.Int != 9 {
		t.Errorf("got %+v", got)
	}
	if got := statistics("missing", nil); got.Rows != 0 {
		t.Errorf("a missing table has %+v", got)
	}
}
