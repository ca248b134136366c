package jobs

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/udf"
)

// One query with a parameter, SQL functions, a Python function and the project's language has one answer everywhere.
func TestAQueryMeansTheSameInAllOfAProject(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	const query = "SELECT marked(shop) AS shop, hour(sold_at) AS h, CAST(price AS INT) AS whole, " +
		"CAST(shop AS INT) IS NULL AS lenient FROM orders_above(3) WHERE shop = :shop"
	const want = "NORTH!,21,3,true" // DuckDB would round the price of 3.50 up, and ANSI mode would fail
	f, ctx := newFolder(t), t.Context()
	f.Env = append(f.Env, udf.InterpreterVariable+"="+testenv.Python(t))
	f.Weir("init")
	f.Edit("weir.yaml", "time_zone: UTC", "ansi: false\ntime_zone: Asia/Tokyo")
	f.Edit("weir.yaml", "{least_price: 0.01}", "{least_price: 0.01, shop: north}")
	f.Write("functions/all.sql", `
		CREATE FUNCTION shout(s STRING) RETURNS STRING LANGUAGE PYTHON DETERMINISTIC AS $$return s.upper()$$;
		CREATE FUNCTION marked(s STRING, mark STRING DEFAULT '!') RETURN concat(shout(s), mark);
		CREATE FUNCTION orders_above(low INT) RETURNS TABLE RETURN SELECT * FROM silver.orders WHERE price > low;`)
	f.Write("sql/answer.sql", "CREATE MATERIALIZED VIEW gold.answer AS "+query)
	f.Write("flows/answer.yaml", `flow: of_flow
parameters: {shop: none, low: 3}
source: {kafka: {topic: orders, fields: {shop: string, price: "decimal(10,2)", at: timestamp}}}
steps:
  - select: {shop: lower(shop), price: price, sold_at: at}
  - name: answer
    sql: `+strings.Replace(query, "orders_above(3) WHERE", "input WHERE price > :low AND", 1)+`
sink: {delta: gold.of_flow}
`)
	f.Write("dags/answer.yaml", `dag: answer
parameters: {shop: none}
tasks:
  copy:
    sql: CREATE OR REPLACE TABLE gold.of_task AS `+query+`
  check: {after: copy, expect: {table: silver.orders, rules: ['min(marked(hour(sold_at))) = "21!"']}}
  done: {after: check, sql: CREATE OR REPLACE TABLE gold.checked AS SELECT * FROM gold.of_task}
`)
	f.Weir("test")
	d := f.dev("--sql-listen", "127.0.0.1:0", "--metastore-listen", "127.0.0.1:0")
	c := must(api.NewClient(api.Options{Addresses: d.Expect(`REST http://(\S+)`)[1:]}))(t)
	d.Expect("is up to date")

	f.answers(want, "SELECT * FROM gold.answer")
	f.Weir("verify", "gold.answer")
	shows(t, f.Weir("verify", "answer"), "of gold.answer has") // by its job
	if out := f.Weir("verify"); !strings.Contains(out, "of silver.orders has") || !strings.Contains(out, " 0 different") {
		t.Errorf("weir verify of the project prints:\n%s", out)
	}
	f.answers(want, query)
	f.answers(want, "SELECT DISTINCT * FROM gold.of_flow")
	must(c.StartRun(ctx, "answer", api.RunRequest{}))(t)
	must(c.StartRun(ctx, "nightly", api.RunRequest{}))(t)
	f.answers(want, "SELECT * FROM gold.checked")
	f.answers("2026-03-01,21.75", "SELECT * FROM gold.days")
	compare := func(row any, want string) {
		t.Helper()
		if got := strings.NewReplacer("[", "", "]", "", `"`, "").Replace(string(must(json.Marshal(row))(t))); got != want {
			t.Errorf("the API gives %s, want %s", got, want)
		}
	}
	compare(must(c.RunSQL(ctx, api.SQLRequest{Statement: query}))(t).Rows.Rows, want)
	live := must(c.FollowSQL(ctx, api.FollowRequest{Statements: query}))(t)
	var event api.QueryEvent
	for event.Changes == nil {
		event = must(live.Next())(t)
	}
	live.Close()
	compare(event.Changes[0].Row, want)

	// A request's own settings win.
	own := api.SQLRequest{Statement: query, TimeZone: "UTC", Params: map[string]string{"shop": "west"}}
	compare(must(c.RunSQL(ctx, own))(t).Rows.Rows, "WEST!,12,12,true")
	f.answers("A!,4", "SELECT marked('a'), 3.5::INT", "--dialect", "duckdb", "--time-zone", "UTC")
	f.answers("0", "SELECT count(*) FROM ("+query+")", "--param", "shop=x' OR 'a' = 'a")

	f.Edit("weir.yaml", "Asia/Tokyo", "Europe/Oslo")
	d.Expect("done: rebuild job answer")
	f.answers("NORTH!,13,3,true", "SELECT * FROM gold.answer")
}
