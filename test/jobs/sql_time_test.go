package jobs

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestLookupJoins(t *testing.T) {
	t.Parallel()
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch id := r.URL.Query().Get("user"); id {
		case "1":
			fmt.Fprint(w, `{"name": "ann"}`)
		case "2", "3":
			http.NotFound(w, r)
		default:
			t.Errorf("the service was asked for %q", id)
		}
	}))
	defer service.Close()
	b := newBench(t)
	b.write("users.json", `{"id":1,"name":"ann"}`, `{"id":2,"name":"bob"}`, `{"id":2,"name":"bea"}`, `{"name":"nobody"}`)
	b.write("orders.json", `{"n":10,"uid":1}`, `{"n":20,"uid":2}`, `{"n":30,"uid":3}`, `{"n":40}`)
	tables := "CREATE TABLE users (id INT, name STRING) " + files("users.json", "json") + ";" +
		"CREATE TABLE orders (n INT, uid BIGINT, p AS PROCTIME()) " + files("orders.json", "json") + ";"
	b.run(tables + "CREATE MATERIALIZED VIEW dim.users AS SELECT * FROM users")
	text := tables + "CREATE TABLE web (id BIGINT, name STRING) WITH ('connector' = 'http', 'url' = '" + service.URL + "', 'lookup.parameter' = 'user');" +
		"CREATE VIEW loud AS SELECT id, upper(name) AS name FROM dim.users WHERE name <> 'bob';"
	for view, join := range map[string]string{
		"in_files": "LEFT JOIN users %s AND name <> 'bob'", "in_lake": "LEFT JOIN dim.users %s AND (name <> 'bob' OR n = 0)", "in_view": "JOIN loud %s",
		"in_web": "JOIN web %s", "maybe_in_web": "LEFT JOIN web %s",
	} {
		text += fmt.Sprintf("CREATE MATERIALIZED VIEW "+view+" AS SELECT n, name FROM orders "+join+";", "FOR SYSTEM_TIME AS OF p AS u ON uid = u.id")
	}
	b.run(text)
	for _, view := range []string{"in_files", "in_lake"} {
		same(t, b.rows(view), `{"n": 10, "name": "ann"}`, `{"n": 20, "name": "bea"}`, `{"n": 30, "name": null}`, `{"n": 40, "name": null}`)
	}
	same(t, b.rows("in_view"), `{"n": 10, "name": "ANN"}`, `{"n": 20, "name": "BEA"}`)
	same(t, b.rows("in_web"), `{"n": 10, "name": "ann"}`)
	same(t, b.rows("maybe_in_web"), `{"n": 10, "name": "ann"}`, `{"n": 20, "name": null}`, `{"n": 30, "name": null}`, `{"n": 40, "name": null}`)

	_, err := compile(declared + "SELECT 1 FROM (SELECT *, PROCTIME() AS p FROM t) JOIN u FOR SYSTEM_TIME AS OF p USING (k)")
	if err == nil || !strings.Contains(err.Error(), "u has no end") {
		t.Errorf("a lookup in a topic: %v", err)
	}
}

// The versions of a table are the records of an upsert topic, or those of a file with a primary key.
func TestTemporalJoins(t *testing.T) {
	t.Parallel()
	b := newBench(t, "rates")
	b.produce("rates", 0, `a|{"k":"a","rate":2,"ts":"2026-01-01 00:00:20"}`, `a|{"k":"a","rate":1,"ts":"2026-01-01 00:00:10"}`, `a|`)
	b.write("rates.json", `{"k":"a","rate":2,"ts":"2026-01-01 00:00:20"}`, `{"k":"a","rate":1,"ts":"2026-01-01 00:00:10"}`)
	b.write("orders.json", `{"k":"a","n":5}`, `{"k":"a","n":10}`, `{"k":"a","n":20}`, `{"k":"a","n":21}`)
	const rates = " (k STRING PRIMARY KEY, rate INT, ts TIMESTAMP, WATERMARK FOR ts AS ts - INTERVAL '1' MINUTE) "
	const join = " AS SELECT n, rate FROM orders o JOIN %s FOR SYSTEM_TIME AS OF o.ts USING (k);"
	b.run("CREATE TABLE orders (k STRING, n INT, ts AS TIMESTAMP '2026-01-01 00:00:00' + n * INTERVAL '1' SECOND, WATERMARK FOR ts AS ts) " + files("orders.json", "json") +
		"; CREATE TABLE topic" + rates + "WITH ('connector' = 'upsert-kafka', 'topic' = 'rates', 'key.format' = 'raw'); CREATE TABLE file" + rates + files("rates.json", "json") +
		fmt.Sprintf("; CREATE MATERIALIZED VIEW of_topic"+join+"CREATE MATERIALIZED VIEW of_file"+join, "topic", "file"))
	same(t, b.rows("of_topic"), `{"n": 10, "rate": 1}`, `{"n": 20, "rate": 2}`)
	same(t, b.rows("of_file"), `{"n": 10, "rate": 1}`, `{"n": 20, "rate": 2}`, `{"n": 21, "rate": 2}`)
}
