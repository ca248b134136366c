package streaming

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/streamtest"
)

var visitTables = map[string]testTable{
	"a": {columns: "k INT, ts TIMESTAMP", mode: plan.Retract},
	"b": {columns: "k INT, ts TIMESTAMP"},
	"w": {columns: "k INT, ts TIMESTAMP", time: "ts"},
}

// planWithClock plans a query over visitTables as that of a materialized view. CUTOFF stands for two days ago.
func planWithClock(t *testing.T, text string) (*plan.Plan, error) {
	q, err := syntax.ParseQuery(withCutoff(text), syntax.Spark)
	if err != nil {
		t.Fatal(err)
	}
	nodes := map[string]*plan.Node{}
	for name, table := range visitTables {
		nodes[name] = table.node(t, name)
	}
	b := &builder{scope: dialect.Scope{Dialect: dialect.Spark}}
	b.table = func(name *syntax.TableName) *relation { return relationOf(nodes[name.Name.String()]) }
	var root *plan.Node
	if err := b.try(func() { root = b.result(q, b.query(q)) }); err != nil {
		return nil, err
	}
	if root, _, err = optimize.NewClockUses(func(*plan.Node) bool { return false }).Follow(root); err != nil {
		return nil, err
	}
	return optimize.Plan([]*plan.Node{root}, optimize.Options{})
}

func withCutoff(text string) string {
	return strings.ReplaceAll(text, "CUTOFF", "now() - INTERVAL 2 DAYS")
}

var timeFilterQueries = []string{
	"SELECT * FROM a WHERE ts BETWEEN CUTOFF AND now()",
	"SELECT count(*) AS n FROM b WHERE k = 0 OR to_date(ts) = current_date",
	"SELECT k, max(ts) AS last FROM a GROUP BY k HAVING max(ts) < CUTOFF",
	"SELECT k, count_if(ts > now()) AS n, sum(CASE WHEN ts > CUTOFF THEN 2 END) AS m FROM a GROUP BY k",
	"SELECT count(*) FILTER (WHERE age < 2) AS n FROM (SELECT datediff(now(), ts) AS age FROM a)",
	"SELECT k, count_if(ts > CUTOFF) OVER (PARTITION BY k) AS n FROM a",
	"SELECT * FROM a QUALIFY row_number() OVER (PARTITION BY k ORDER BY ts) = 1 AND ts > CUTOFF",
	"SELECT a.ts FROM a, b WHERE a.k = b.k AND b.ts > CUTOFF AND greatest(a.ts, b.ts) < now()",
	"SELECT a.k, b.ts FROM a LEFT JOIN b ON a.k = b.k AND b.ts > CUTOFF AND a.ts < now()",
	"SELECT a.k, b.ts FROM a RIGHT JOIN b ON a.k = b.k WHERE a.ts IS NULL OR a.ts > CUTOFF",
	"SELECT a.k, b.ts FROM a FULL JOIN b ON a.k = b.k AND (a.ts > CUTOFF OR b.ts > now())",
	"SELECT * FROM a WHERE NOT EXISTS (SELECT * FROM b WHERE b.k = a.k AND b.ts > CUTOFF)",
	"SELECT k, (SELECT count(*) FROM b WHERE b.k = a.k AND b.ts > CUTOFF) AS n FROM a",
	"SELECT * FROM a WHERE k IN (SELECT k FROM b WHERE ts > CUTOFF)",
	"WITH c AS (SELECT CUTOFF AS since) SELECT a.* FROM a, c WHERE ts > since",
	"SELECT count(*) AS n FROM (SELECT datediff(now(), ts) AS age FROM a) WHERE age < 2",
	"SELECT a.k FROM a LEFT JOIN (SELECT k, datediff(now(), ts) AS age FROM b) USING (k) WHERE coalesce(age, 9) > 1",
	"SELECT * FROM a WHERE EXISTS (SELECT * FROM b WHERE b.k = a.k AND a.ts > CUTOFF)",
	"SELECT a.ts FROM a, b WHERE a.k = b.k AND a.ts > now() OR a.k = b.k AND b.ts < CUTOFF",
	"SELECT * FROM a WHERE ts > (SELECT CUTOFF)",
	"SELECT k FROM (SELECT k, ts > CUTOFF AS hot FROM a UNION ALL SELECT k, k = 1 FROM b) WHERE hot",
}

// A filter lies below a join or above a window where that frees state, and nothing is left that reads the wall clock.
func TestTimeFilterPlans(t *testing.T) {
	wanted := map[string]string{ // the operators with state, or a part of the error
		"SELECT k FROM a WHERE ts > (SELECT now())":                                 "<nil> During",
		"SELECT a.k FROM a JOIN b USING (k) WHERE b.ts > CUTOFF":                    "During Join",
		"SELECT x.k FROM w x JOIN w y ON x.ts = y.ts WHERE x.ts > CUTOFF":           "IntervalJoin During",
		"SELECT k FROM w GROUP BY k, window(ts, '1 day') HAVING window.end > now()": "Aggregate During",
		"SELECT k, now() AS seen FROM a":                                            "Stamp",
		"SELECT k, avg(datediff(now(), ts)) AS age FROM a GROUP BY k":               "Stamp Aggregate",
		"SELECT k FROM a GROUP BY k HAVING min(datediff(now(), ts)) < 2":            "apply now() afterwards",
		"SELECT a.k FROM a LEFT JOIN b ON greatest(a.ts, b.ts) > now()":             "both sides of an outer join",
		"SELECT k FROM a WHERE exists(array(ts), x -> x > now())":                   "in a lambda",
	}
	for _, query := range timeFilterQueries {
		wanted[query] = "During"
	}
	for query, want := range wanted {
		p, err := planWithClock(t, query)
		got := fmt.Sprint(err)
		for i := 0; err == nil && i < len(p.Nodes); i++ {
			if n := p.Nodes[i]; n.State().Keeps != "" {
				got += " " + plan.StoredName(n.Op)
			}
			for _, e := range plan.Exprs(p.Nodes[i].Op) {
				if e.Volatile() {
					t.Errorf("%s: the plan computes %s", query, e)
				}
			}
		}
		if !strings.Contains(got, want) || strings.Contains(got, "Stamp") != strings.Contains(want, "Stamp") {
			t.Errorf("%s: got %s, want %s", query, got, want)
		}
	}
}

func startWithClock(t *testing.T, query string) *testQuery {
	p, err := planWithClock(t, query)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	q := startPlan(t, p, visitTables, streamtest.Parallelism(2))
	for _, n := range p.Nodes {
		if op, ok := n.Op.(plan.Values); ok {
			q.Generate(n.Name, len(op.Rows))
		}
	}
	return q
}

// At any time, a query has the rows that it has with that time as a constant, also across restarts and rescales.
func TestTimeFiltersFollowTheClock(t *testing.T) {
	for seed, query := range timeFilterQueries {
		r, q := rand.New(rand.NewPCG(uint64(seed), 0)), startWithClock(t, query)
		tables := map[string]testTable{"a": visitTables["a"], "b": visitTables["b"]}
		for step := range 6 {
			for range 8 - 2*step { // the last steps have no input
				name := []string{"a", "b"}[r.IntN(2)]
				table, ts := tables[name], q.Now().Add(time.Duration(r.IntN(10)-5)*12*time.Hour)
				row := fmt.Sprint(r.IntN(3), ",", ts.Format(time.DateTime))
				if name == "a" && len(table.rows) > 0 && r.IntN(3) == 0 {
					row, table.rows = "-|"+table.rows[0], table.rows[1:]
				} else {
					table.rows = append(table.rows, row)
				}
				tables[name] = table
				q.push(name, row)
			}
			[]func(){q.Checkpoint, q.Restart, func() { q.Rescale(1 + r.IntN(3)) }}[step%3]()
			q.Wait(time.Duration(1+r.IntN(3)) * 12 * time.Hour)
			now := q.Now().Format("TIMESTAMP '2006-01-02 15:04:05'")
			fixed := strings.NewReplacer("now()", now, "current_date", "to_date("+now+")").Replace(withCutoff(query))
			if got, want := q.rows(), runQuery(t, fixed, tables); !slices.Equal(got, want) {
				t.Fatalf("%s\ngot  %q\nwant %q\n%s", fixed, got, want, q.plan.Explain())
			}
		}
	}
}

// Only rows with a change ahead have state, however many leave at once.
func TestTimeFiltersFreeTheirState(t *testing.T) {
	q := startWithClock(t, "SELECT * FROM a WHERE k < 0 OR ts > CUTOFF")
	i := slices.IndexFunc(q.plan.Nodes, func(n *plan.Node) bool { return plan.StoredName(n.Op) == "During" })
	expect := func(rows int, state bool) {
		t.Helper()
		if got, kept := len(q.rows()), q.State(q.plan.Nodes[i].Name); got != rows || (kept > 0) != state {
			t.Fatalf("%d rows and %d of state, want %d and %v", got, kept, rows, state)
		}
	}
	q.push("a", "-1,2026-01-01", "1,2020-01-01", "1,null", "2,2026-01-01", "-|2,2026-01-01")
	expect(1, false)
	var rows []string
	for k := range 10_000 { // more than one page in each bucket
		rows = append(rows, fmt.Sprint(k, ",2026-01-01"))
	}
	q.push("a", rows...)
	expect(10_001, true)
	q.Wait(48 * time.Hour)
	expect(1, false)
}

// The operators after a time filter free the rows that have left too.
func TestTimeFiltersFreeTheStateOfTheirReaders(t *testing.T) {
	q := startWithClock(t, `SELECT k, count(DISTINCT b.ts) AS n, max(datediff(now(), a.ts)) AS age
		FROM a JOIN b USING (k) WHERE a.ts > CUTOFF AND b.ts > CUTOFF GROUP BY k`)
	q.push("a", "1,2026-01-01", "2,2026-01-01")
	q.push("b", "1,2026-01-01", "3,2026-01-01")
	for _, keeps := range []bool{true, false} {
		q.Rescale(3)
		for _, n := range q.plan.Nodes {
			if n.State().Keeps != "" && q.State(n.Name) > 0 != keeps {
				t.Errorf("at %v, %s has %d of state", q.Now(), n.Name, q.State(n.Name))
			}
		}
		q.Wait(48 * time.Hour)
	}
}

// A retraction has the time of its row, even if it comes first.
func TestNowOverChangingRows(t *testing.T) {
	q := startWithClock(t, "SELECT k, hour(now()) AS h FROM a")
	for _, row := range []string{"1,null", "1,null", "-|2,null", "-|1,null", "2,null", "3,null"} {
		q.push("a", row)
		q.Rescale(3)
		q.Wait(time.Hour)
	}
	if got, want := q.rows(), []string{"1,1", "3,5"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
