package lineage

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/schedule"
)

func sqlTask(name string, after ...string) schedule.Task {
	return schedule.Task{Name: name, After: after, Process: &schedule.Process{Command: []string{"weir", "task", "sql", name + ".sql"}}}
}

func dagOf(text string) *schedule.DAG {
	return &schedule.DAG{Tasks: []schedule.Task{sqlTask("t")}, Files: map[string]string{"t.sql": text}}
}

func catalogOf(tables map[string]string) Catalog {
	return func(d api.Dataset) []string {
		if tables[d.Name] == "" {
			return nil
		}
		return strings.Fields(tables[d.Name])
	}
}

func TestStatements(t *testing.T) {
	catalog := catalogOf(map[string]string{"a": "id x y", "b": "id z", "t": "p q"})
	for _, c := range [][2]string{
		{"CREATE OR REPLACE TABLE gold.n AS SELECT * FROM a JOIN b USING (id)", "gold.n (replace) <- a b | id: a.id | x: a.x | y: a.y | z: b.z"},
		{"CREATE TABLE n AS SELECT id FROM a FULL JOIN b USING (id)", "n (append) <- a b | id: a.id b.id"},
		{"CREATE TABLE n (k BIGINT, d DECIMAL(9,2)); INSERT INTO n SELECT z, id FROM b", "n (append) <- b | k long: b.z | d decimal(9,2): b.id"},
		{"INSERT OVERWRITE t SELECT x + y AS s, s * 2 FROM a WHERE id IN (SELECT id FROM b)", "t (replace) <- a b | p: a.x a.y | q: a.x a.y"},
		{"INSERT OVERWRITE t PARTITION (p = :day) SELECT z FROM b", "t (partitions) <- b | q: b.z"},
		{"INSERT INTO t BY NAME SELECT current_date AS p, v AS q FROM other", "t (append) <- other | p: | q: other.v"},
		{"INSERT INTO other SELECT x FROM a", "other (append) <- a"},
		{"INSERT INTO t SELECT * FROM other", "t (append) <- other | p: other.* | q: other.*"},
		{"CREATE VIEW v AS SELECT w, o.v, o.* FROM one o, two", "v (replace) <- one two | w: one.* two.* | v: one.v | *: one.*"},
		{"WITH a AS (SELECT z AS x FROM b) INSERT INTO t (q) SELECT x FROM a", "t (append) <- b | q: b.z"},
		{"INSERT INTO t WITH RECURSIVE r(m, n) AS (SELECT x, y FROM a UNION ALL SELECT n, z FROM r, b) SELECT * FROM r", "t (append) <- a b | p: a.x a.y b.z | q: a.y b.z"},
		{"INSERT INTO t SELECT x, y FROM a EXCEPT SELECT * FROM b", "t (append) <- a b | p: a.x | q: a.y"},
		{"INSERT INTO t SELECT sum(x) OVER w, (SELECT max(z) FROM b WHERE b.id = a.id) FROM a WINDOW w AS (ORDER BY y)", "t (append) <- a b | p: a.x a.y | q: b.z"},
		{"INSERT INTO t SELECT list_transform(l, e -> e + k), u.e FROM other, unnest(m) AS u(e)", "t (append) <- other | p: other.k other.l | q: other.m"},
		{"INSERT INTO t SELECT * EXCLUDE (id) REPLACE (id AS y) FROM a", "t (append) <- a | p: a.x | q: a.id"},
		{"CREATE TEMP TABLE m AS SELECT x AS k FROM a; INSERT INTO m SELECT z FROM b; INSERT INTO t (p) SELECT k FROM m", "t (append) <- a b | p: a.x b.z"},
		{"INSERT INTO t SELECT i, decode(value) FROM range(3) r(i), read_kafka('o', connection => 'eu')", "t (append) <- topic:o@eu | p: | q: topic:o@eu.value"},
		{"CREATE TABLE k (v INT) WITH ('connector' = 'kafka', 'topic' = 'o'); INSERT INTO t (p) SELECT v FROM k", "t (append) <- topic:o | p: topic:o.v"},
		{"UPDATE t u SET u.p = q + z FROM b WHERE b.id = u.q", "t (change) <- b | p: b.z t.q"},
		{"DELETE FROM t WHERE EXISTS (SELECT 1 FROM a)", "t (change) <- a"},
		{"DELETE FROM t; INSERT INTO t FROM b", "t (replace) <- b | p: b.id | q: b.z"},
		{"MERGE INTO b USING (SELECT id, x AS z, y FROM a) s ON s.id = b.id WHEN MATCHED THEN UPDATE SET z = y WHEN NOT MATCHED THEN INSERT *", "b (change) <- a | z: a.x a.y | id: a.id"},
		{"USE gold; DROP TABLE IF EXISTS n; CREATE TABLE n AS SELECT v FROM delta.`s3://k:secret@shop/x`", "gold.n (replace) <- s3://shop/x | v: s3://shop/x.v"},
		{"COPY (SELECT z FROM b) TO 'out/z.csv'", "files:out/z.csv (replace) <- b | z: b.z"},
		{"CREATE FUNCTION f(v INT) RETURNS INT LANGUAGE PYTHON AS 'm.f'; INSERT INTO t (p) SELECT f(x) FROM a", "t (append) <- a | p: a.x"},
		{
			"INSERT INTO t (p) " + strings.Repeat("WITH RECURSIVE r AS (SELECT x FROM a UNION (", 30) +
				"FROM r" + strings.Repeat(")) FROM r", 30),
			"t (append) <- a | p: a.x",
		},
		{"OPTIMIZE t; VACUUM t; ALTER TABLE t ADD COLUMN r INT; SELECT * FROM a; SET threads = 1", ""},
	} {
		outputs, _, _, unknown := catalog.OfDAG(dagOf(strings.ReplaceAll(c[0], "`", `"`)))
		if got := strings.TrimSpace(strings.ReplaceAll(show(outputs), "\n  ", " | ")); got != c[1] || unknown != nil {
			t.Errorf("%s\n got %s %q\nwant %s", c[0], got, unknown, c[1])
		}
	}
}

func TestStatementsThatCannotBeFollowedAreNamed(t *testing.T) {
	for _, statement := range []string{
		"INSERT INTO t PIVOT a ON x USING sum(y)", "INSERT INTO", "CREATE MACRO m() AS TABLE SELECT * FROM a",
		"INSERT INTO t FROM query_table('a')", "CREATE TEMP TABLE m AS PIVOT a ON x", "INSERT INTO t FROM read_kafka(:topic)",
		"INSERT INTO t SELECT sum(x) OVER missing FROM a",
	} {
		_, _, _, unknown := OfDAG(dagOf("SELECT 1;\n" + statement))
		if len(unknown) != 1 || !strings.Contains(unknown[0], "task t") || !strings.Contains(unknown[0], "line 2") {
			t.Errorf("%s: %q", statement, unknown)
		}
	}
}

func TestADAG(t *testing.T) {
	outputs, checks, reads, unknown := OfDAG(&schedule.DAG{
		Parameters: map[string]string{"db": "ref"},
		Schedule:   schedule.Schedule{After: &schedule.Wait{Topic: "o"}},
		Files:      map[string]string{"second.sql": "CREATE TABLE gold.b AS SELECT * FROM gold.a; OPTIMIZE old", "first.sql": "CREATE TABLE gold.a AS SELECT x FROM s"},
		Tasks: []schedule.Task{
			sqlTask("second", "first"), sqlTask("first"), {Name: "wait", Wait: &schedule.Wait{Table: "${db}/stores"}},
			{Name: "check", Process: &schedule.Process{Command: []string{"weir", "task", "expect", "gold/b", "count(*) > 0"}}},
		},
	})
	compare(t, show(outputs), "gold.a (append) <- s\n  x: s.x\ngold.b (append) <- gold.a\n  x: gold.a.x")
	compare(t, fmt.Sprintln(outputs[1].Task, checks, reads, unknown), "second [{check gold.b}] [old ref.stores s topic:o] []")
}

func TestTheRefreshOfAView(t *testing.T) {
	job := compile(t, "a.sql", orders+`
CREATE MATERIALIZED VIEW silver.o AS SELECT id, store FROM orders;
CREATE VIEW hours AS SELECT * FROM TABLE(TUMBLE(TABLE orders, DESCRIPTOR(ts), INTERVAL '1' HOUR));
CREATE MATERIALIZED VIEW gold.r SCHEDULE EVERY 1 DAY AS SELECT s.store, window_end, price FROM silver.o s JOIN hours USING (id);`)
	refreshes, err := job.(*sqljob.Job).Refreshes("a")
	if err != nil {
		t.Fatal(err)
	}
	outputs, _, _, unknown := OfDAG(&refreshes[0].DAG)
	compare(t, show(outputs)+strings.Join(unknown, "\n"), `
gold.r (replace) <- silver.o topic:o
  store: silver.o.store
  window_end: topic:o.ms
  price: topic:o.price`)
}

func TestStatementsInSparksDialect(t *testing.T) {
	catalog := catalogOf(map[string]string{"a": "id x", "t": "p q"})
	for text, want := range map[string]string{
		`DECLARE n = 1; CREATE TEMP VIEW v AS SELECT x, "id" AS s, 'it\'s;' FROM a; INSERT INTO t SELECT x, s FROM v`: "t (append) <- a | p: a.x | q:",
		"SET " + overwriteMode + " = dynamic; INSERT OVERWRITE t SELECT id, _change_type FROM table_changes('a', 1)":  "t (partitions) <- a | p: a.id | q:",
		"CREATE OR REPLACE TABLE n DEEP CLONE a":                                     "n (replace) <- a | id: a.id | x: a.x",
		"COPY INTO n FROM 'in' FILEFORMAT = CSV":                                     "n (append) <- files:in",
		"ALTER TABLE t ADD COLUMN o int FIRST; INSERT INTO t SELECT id, x, 1 FROM a": "t (append) <- a | o: a.id | p: a.x | q:",
	} {
		d := dagOf(text)
		d.Tasks[0].Process.Command = append(d.Tasks[0].Process.Command, "--dialect=spark")
		outputs, _, _, unknown := catalog.OfDAG(d)
		if got := strings.TrimSpace(strings.ReplaceAll(show(outputs), "\n  ", " | ")); got != want || unknown != nil {
			t.Errorf("%s\n got %s %q\nwant %s", text, got, unknown, want)
		}
	}
}
