package sqljob

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/builtin/registry"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/taskmanager/pack"
)

var rewrite = flag.Bool("rewrite", false, "store testdata/*.sql where that was not done yet, and rewrite the graphs")

const tables = `
CREATE TABLE orders (id BIGINT, uid BIGINT, amount BIGINT, note STRING) WITH ('connector' = 'kafka', 'topic' = 'orders');
CREATE TABLE users (user_id BIGINT, name STRING, city STRING) WITH ('connector' = 'kafka', 'topic' = 'users');
CREATE TABLE copies (id BIGINT) WITH ('connector' = 'kafka', 'topic' = 'copies');
`

func tryCompile(t *testing.T, text string) (*Job, error) {
	lake := t.TempDir()
	return Compile(t.Context(), "shop.sql", []byte(text), Options{Connectors: registry.WithoutMySQLDrivers(nil), Lake: func(context.Context) (string, error) { return lake, nil }})
}

func compile(t *testing.T, text string) *Job {
	t.Helper()
	j, err := tryCompile(t, text)
	if err != nil {
		t.Fatal(err)
	}
	return j
}

// graphOf describes all that a job manager stores of a job's operators, and that their state depends on.
func graphOf(t *testing.T, j *Job) string {
	t.Helper()
	built, err := j.Build(nil)
	if err != nil {
		t.Fatal(err)
	}
	g, err := pack.Describe(built)
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	for _, op := range g.Operators {
		fmt.Fprintf(&b, "%s: %s %q %q %q\n", op.Name, op.Kind, op.Key, op.Window, op.Bounds)
		for _, s := range op.States {
			fmt.Fprintf(&b, "  state %s: %s %s\n", s.Name, s.Kind, pack.Sum([]byte(s.Key + strings.Join(s.Schemas, "")))[:8])
		}
		for _, k := range g.In(op.Name) {
			fmt.Fprintf(&b, "  from %s, port %d, %s\n", g.Edges[k].From, g.Edges[k].Port, g.Edges[k].Exchange)
		}
	}
	return b.String()
}

// The jobs that released versions have stored still open, and have the same operators and state. Never replace a
// file *.json: add a new one. A graph may be rewritten only until the version that made it is released. After
// that only the sum of a state may change, if the new type reads all fields of the released one.
func TestStoredJobsKeepTheirGraphs(t *testing.T) {
	files, err := filepath.Glob("testdata/*.sql")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, file := range files {
		base := strings.TrimSuffix(file, ".sql")
		stored, err := os.ReadFile(base + ".json")
		if errors.Is(err, os.ErrNotExist) && *rewrite {
			stored = mustIn(t)(compile(t, string(read(t, file))).WithGroupIDs(nil)).Text()
			err = os.WriteFile(base+".json", stored, 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
		j, err := Open(registry.WithoutMySQLDrivers(nil), stored)
		if err != nil {
			t.Fatal(err)
		}
		got := graphOf(t, j)
		if *rewrite {
			if err := os.WriteFile(base+".graph", []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if want := string(read(t, base+".graph")); got != want {
			t.Errorf("%s has another graph:\n%s\nwant\n%s", base, got, want)
		}
	}
}

// A savepoint may have no plan, so a text that is planned again must give its state the same names and guards.
func TestPlannedJobKeepsItsStateNames(t *testing.T) {
	got := graphOf(t, compile(t, string(read(t, "testdata/guards.sql"))))
	if want := string(read(t, "testdata/guards.graph")); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestStoredJobIsNotPlannedAgain(t *testing.T) {
	j := compile(t, tables+"INSERT INTO copies SELECT id FROM orders")
	other, err := Open(registry.WithoutMySQLDrivers(nil), []byte(strings.Replace(string(j.Text()), "INSERT INTO", "no longer SQL", 1)))
	if err != nil || graphOf(t, other) != graphOf(t, j) {
		t.Errorf("the text decides what runs: %v", err)
	}
	for old, now := range map[string]string{`"sql_job": 1`: `"sql_job": 2`, `"file"`: `"folder"`} {
		if _, err := Open(registry.WithoutMySQLDrivers(nil), []byte(strings.Replace(string(j.Text()), old, now, 1))); err == nil || !strings.Contains(err.Error(), "upgrade this one") {
			t.Errorf("%s: %v", now, err)
		}
	}
}

func TestKindOf(t *testing.T) {
	const legacy = "CREATE TABLE t (a INT) WITH ('connector.type' = 'kafka'); INSERT INTO t VALUES (1)"
	for text, want := range map[string]Kind{
		"":                                     Script,
		"INSERT INTO t SELECT 'connector' = x": Script,
		"CREATE TABLE t AS SELECT 1 -- CREATE MATERIALIZED VIEW": Script,
		"CREATE TEMPORARY STREAMING LIVE VIEW v AS SELECT 1":     Writer,
		"SELECT 1; apply changes into t FROM STREAM(s)":          Writer,
		"CREATE FLOW f AS AUTO CDC INTO t":                       Writer,
		"CREATE TABLE live AS SELECT flow FROM streaming":        Script,
		"SELECT 1;" + legacy:                                     Script,
		"SET 'sql.dialect' = 'flink';" + legacy:                  Writer,
		"REFRESH MATERIALIZED VIEW v":                            Script,
		tables + "SELECT * FROM orders":                          Query,
		"EXPLAIN INSERT INTO t SELECT 1":                         Query,
		tables + "INSERT INTO copies SELEKT":                     Writer,
		"create or refresh streaming table t as":                 Writer,
		"SET 'pipeline.name' = 'x'; INSERT INTO a TABLE b":       Writer,
	} {
		if got := KindOf([]byte(text)); got != want {
			t.Errorf("%q: got %d, want %d", text, got, want)
		}
	}
}

func TestWarnsOfUnboundedState(t *testing.T) {
	const view = "CREATE MATERIALIZED VIEW v AS SELECT uid, count(*) AS n FROM orders\nGROUP BY uid;"
	got := compile(t, tables+view).Warnings()
	if len(got) != 1 || got[0].Line < 5 || !strings.Contains(got[0].Text, "without bound") || strings.Contains(got[0].Text, "ttl") {
		t.Errorf("got %v", got)
	}
	for _, text := range []string{
		tables + view + "SET 'table.exec.state.ttl' = '1 h'",
		tables + "CREATE MATERIALIZED VIEW v AS SELECT count(*) AS n FROM orders",
		"CREATE TABLE orders (uid BIGINT) WITH ('connector' = 'files', 'path' = 'ends.json');" + view,
	} {
		if got := compile(t, text).Warnings(); got != nil {
			t.Errorf("%s: %v", text, got)
		}
	}
}

func TestWarnsOfTheLimitsOfATTL(t *testing.T) {
	const events = "CREATE TABLE e (id BIGINT, n BIGINT, ts TIMESTAMP, WATERMARK FOR ts AS ts) " +
		"WITH ('connector' = 'kafka', 'topic' = 'e'); CREATE TABLE keyed (id BIGINT PRIMARY KEY) " +
		"WITH ('connector' = 'upsert-kafka', 'topic' = 'k', 'key.format' = 'json');" +
		"CREATE VIEW f AS SELECT * FROM e QUALIFY row_number() OVER (PARTITION BY id ORDER BY ts) = 1;"
	const view = "CREATE MATERIALIZED VIEW v AS SELECT "
	for text, want := range map[string]string{
		view + "id FROM keyed":                    "must find the row of its key",
		view + "id, n FROM f":                     "its view would get a key twice",
		view + "n FROM f":                         "has no key",
		view + "count(*) AS c FROM e GROUP BY id": "has no key",
		"INSERT INTO copies SELECT id FROM f":     "PRIMARY KEY",
		"INSERT INTO keyed SELECT id FROM f":      "",
		view + "DISTINCT id FROM e":               "",

		view + "window.start, count(*) AS c FROM f GROUP BY window(ts, '1 hour')": "",
	} {
		got := compile(t, "SET 'table.exec.state.ttl' = '1 h'; SET 'sql.dialect' = 'spark';"+tables+events+text).Warnings()
		if len(got) != min(len(want), 1) || want != "" && !strings.Contains(got[0].Text, want) {
			t.Errorf("%s: got %v, want %q", text, got, want)
		}
	}
}

func TestReplayOnlyWhereItIsRight(t *testing.T) {
	const queue, copies = "SET 'errors' = 'files'; SET 'errors.path' = 'bad';" + tables, "INSERT INTO copies SELECT id FROM orders;"
	for text, refusal := range map[string]string{
		copies: "",
		copies + "CREATE MATERIALIZED VIEW v AS SELECT name FROM users":         "",
		copies + "CREATE MATERIALIZED VIEW v AS SELECT id FROM orders":          "would reach the view v",
		"INSERT INTO copies SELECT id FROM orders JOIN users ON uid = user_id":  "without the state of the running job",
		"INSERT INTO copies SELECT id FROM orders UNION ALL SELECT 1":           "a second time",
		"INSERT INTO copies SELECT user_id FROM users WHERE name <> 'no order'": "no longer has that node",
	} {
		j := compile(t, queue+text)
		can, stay, err := j.Back(nil, []flowjob.Refusal{{Step: "orders", Record: `{"id": 1}`}}, false)
		if err != nil || len(can)+len(stay) != 1 || (refusal == "") != (stay == nil) || !strings.Contains(strings.Join(stay, ""), refusal) {
			t.Errorf("%s: %v, %q, %v", text, can, stay, err)
		}
		again, err := j.Again(append(can, flowjob.Refusal{Step: "orders", Reason: flowjob.Done}))
		if err == nil {
			j, err = Open(registry.WithoutMySQLDrivers(nil), again)
		}
		if err != nil {
			t.Fatal(err)
		}
		if g := graphOf(t, j); strings.Contains(g, "copies: sink") != (refusal == "") || strings.Contains(g, "users") {
			t.Errorf("%s: the replay is\n%s", text, g)
		}
	}
}

func TestParametersArePlanned(t *testing.T) {
	j := compile(t, "SET 'parameter.topic' = 'orders';"+strings.Replace(tables, "= 'orders'", "= '${topic}'", 1)+"CREATE MATERIALIZED VIEW v AS SELECT id FROM orders")
	if same, err := j.With(t.Context(), map[string]string{"topic": "orders"}, nil); same != j || err != nil {
		t.Errorf("the same value plans the job again: %v", err)
	}
	other, err := j.With(t.Context(), map[string]string{"topic": "south"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if u, err := other.After(j, false); err != nil || len(u.Replaced) != 1 || u.Rereads[0].Twin != "" {
		t.Errorf("another topic: %+v, %v", u, err)
	}
	if _, err := j.Build(map[string]string{"topik": "x"}); err == nil {
		t.Error("an unknown parameter is accepted")
	}
}

// An upgrade can add or remove a dead-letter queue, because no operator's state depends on it.
func TestStateDoesNotDependOnTheErrorPolicy(t *testing.T) {
	states := func(text string) map[string]string {
		all := map[string]string{}
		for _, op := range regexp.MustCompile(`(?m)^(.+?): .*\n(  state .*\n)+`).FindAllStringSubmatch(graphOf(t, compile(t, text)), -1) {
			all[op[1]] = op[0]
		}
		return all
	}
	text := string(read(t, "testdata/time.sql"))
	without, with := states(text), states("SET 'errors' = 'files'; SET 'errors.path' = 'refused';"+text)
	for name, want := range without {
		if with[name] != want {
			t.Errorf("with a queue:\n%swithout:\n%s", with[name], want)
		}
	}
	if len(without) < 10 {
		t.Errorf("only %d operators have state", len(without))
	}
}

// A list of columns that would give one of them the values of another is refused.
func TestColumnListSwapsNoColumns(t *testing.T) {
	const view = "CREATE MATERIALIZED VIEW v (b INT, a INT, d INT) AS SELECT "
	if _, err := tryCompile(t, view+"1 AS a, 2 AS b, 3 AS c"); err == nil {
		t.Error("b gets the values of a")
	}
	compile(t, view+"2 AS b, 1 AS a, 3 AS c")
}
