package project

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/project/config"
)

const sparkProject = projectFile + "dialect: spark\n"

// loadTask loads a project with the view g.v, and a task that runs a script after another has made g.made.
func loadTask(t *testing.T, project, script string) (*Project, error) {
	return load(t, "", files{
		config.FileName: project + "external: [hr.staff]\ntables: {g.t: {columns: {id: long, total: long}}}\n",
		"v.sql":         "CREATE MATERIALIZED VIEW g.v AS SELECT id, id * 2 AS qty FROM bronze.orders",
		"d.yaml": "dag: d\ntasks:\n  a: {sql: a.sql, after: b}\n" +
			"  b: {sql: 'CREATE OR REPLACE TABLE g.made AS SELECT qty AS amount FROM g.v'}\n",
		"a.sql": "SELECT 1;\n" + script,
	})
}

func TestTasksWithUnknownColumns(t *testing.T) {
	for _, c := range [][3]string{ // a script, its wrong name and the suggestion
		{"SELECT sum(qyt) AS qyt FROM g.v WHERE id > :day", "qyt", "qty"},
		{"SELECT 1 FROM g.v a JOIN g.v b ON a.id = b.qyt", "b.qyt", "b.qty"},
		{"SELECT amuont FROM g.made", "amuont", "amount"},
		{"CREATE TEMP VIEW w AS SELECT id AS serial FROM g.v; SELECT serail FROM w", "serail", "serial"},
		{"CREATE TABLE g.n (id INT); ALTER TABLE g.n ADD COLUMN label STRING; SELECT lable FROM g.n", "lable", "label"},
		{"INSERT INTO g.t (id, totl) SELECT id, qty FROM g.v", "totl", "total"},
		{"UPDATE g.t SET totl = 1", "totl", "total"},
		{"DELETE FROM g.t WHERE totl > 1", "totl", "total"},
		{"MERGE INTO g.t t USING g.v s ON t.id = s.id WHEN MATCHED THEN UPDATE SET total = s.qyt", "s.qyt", "s.qty"},
	} {
		for _, dialect := range []string{"dialect: spark\n", "dialect: duckdb\n", ""} {
			_, err := loadTask(t, projectFile+dialect, c[0])
			got, place := fmt.Sprint(err), fmt.Sprintf("a.sql:2:%d: the task a ", strings.Index(c[0], c[1])+1)
			if !strings.HasPrefix(got, place) || !strings.HasSuffix(got, "did you mean "+c[2]+"?") {
				t.Errorf("%s%s\ngot %s", dialect, c[0], got)
			}
		}
	}
}

func TestTasksInSparksDialectHaveTypes(t *testing.T) {
	for script, want := range map[string]string{
		"SELECT id, sum(qty) FROM g.v":               "id is not in GROUP BY",
		"INSERT INTO g.t SELECT id FROM g.v":         "g.t has 2 columns, and the query has 1",
		"SELEC id FROM g.v":                          "a.sql:2:1: the task a cannot run",
		"SELECT id FROM g.v WHERE qty":               "a condition is needed here",
		"INSERT INTO g.t SELECT id, qty, 1 FROM g.v": "g.t has 2 columns, and the query has 3",
	} {
		if _, err := loadTask(t, sparkProject, script); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", script, err, want)
		}
	}
}

func TestAMisspeltFunctionIsAWarning(t *testing.T) {
	p, err := loadTask(t, sparkProject, "CREATE TEMPORARY FUNCTION twice(x INT) RETURN x * 2; SELECT twcie(1)")
	if err != nil || !strings.Contains(p.Warnings.Error(), "did you mean twice?") {
		t.Errorf("got %v, and the warnings %v", err, p.Warnings)
	}
}

func TestValidTasksPass(t *testing.T) {
	for dialect, script := range map[string]string{
		"duckdb": `SELECT qty + 1 AS more, more * 2 FROM g.v WHERE more > 0;
			SELECT v, current_schema, list_transform([1], x -> 1), [y + 1 FOR y IN [qty]] FROM g.v;
			SELECT v, current_schema, list_transform([1], x -> 1) FROM g.v;
			SELECT a FROM (SELECT unnest(struct_pack(a := id)) FROM g.v);
			SELECT col0, id_1, "count_star()" FROM (VALUES (1)), (SELECT id, id FROM g.v), (SELECT count(*) FROM g.v);
			SELECT id FROM g.v UNION SELECT amount FROM g.made ORDER BY amount;
			SELECT anything FROM read_csv('a.csv', header = true);
			SELECT gone FROM g.v VERSION AS OF 1;
			WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 3) SELECT n FROM r;
			BEGIN; INSERT INTO g.t VALUES (1, DEFAULT); COMMIT;
			ALTER TABLE g.t RENAME COLUMN total TO overall; SELECT overall FROM g.t`,
		"spark": `SELECT id FROM g.v LIMIT CAST(:item AS INT);
			SELECT col, gold.of_the_lake(id) FROM g.v LATERAL VIEW explode(array(1)) e;
			CREATE TEMPORARY FUNCTION twice(x BIGINT) RETURN x * 2; SELECT twice(qty) FROM g.v;
			MERGE INTO g.t t USING g.v s ON t.id = s.id WHEN NOT MATCHED THEN INSERT (id, total) VALUES (id, qty);
			DECLARE smallest = 1; SELECT timestampadd(DAY, 1, now()) FROM g.v WHERE qty > smallest;
			INSERT WITH SCHEMA EVOLUTION INTO g.t BY NAME SELECT id, qty FROM g.v; SELECT qty FROM g.t`,
	} {
		p, err := loadTask(t, projectFile+"dialect: "+dialect+"\n", "SELECT salary FROM hr.staff;"+script)
		if err != nil {
			t.Fatalf("%s: %v", dialect, err)
		}
		const note = "a.sql:2:20: the task a is not fully checked: the columns of hr.staff are not known"
		if p.Notes.Error() != note || strings.Contains(p.Warnings.Error(), "may fail") {
			t.Errorf("%s: the notes are %v, and the warnings %v", dialect, p.Notes, p.Warnings)
		}
	}
}

func TestMistakesWithinTheFileOfADAG(t *testing.T) {
	_, err := load(t, "", files{"v.sql": viewOf("g.v", "bronze.orders"), "d.yaml": `dag: d
tasks:
  idd:
    sql: |
      SELECT 'idd';
      SELECT idd FROM g.v
  b: {expect: {table: g.v, rules: ["count(*) > 0", "min(idd) > 0"]}}
`})
	if got := fmt.Sprint(err); !strings.HasPrefix(got, "d.yaml:6:14: ") || !strings.Contains(got, "\nd.yaml:7:57: ") {
		t.Error(got)
	}
}

func TestTasksTakeTheLanguageOfTheirProject(t *testing.T) {
	const tasks = "tasks: {a: {sql: SELECT 1}, b: {expect: {table: bronze.orders, rules: ['true']}}}\n"
	const all = "dialect: spark\nansi: false\ntime_zone: Asia/Tokyo\n"
	const flags = "[--dialect=spark --ansi=false --time-zone=Asia/Tokyo]"
	for _, c := range [][3]string{ // the keys of the project and of the DAG, and the flags of both tasks
		{"", "", "[] []"},
		{"", "dialect: spark\n", "[--dialect=spark] [--dialect=spark]"},
		{all, "", flags + " " + flags},
		{all, "dialect: duckdb\ntime_zone: UTC\n", "[] []"},
	} {
		p, err := load(t, "", files{config.FileName: projectFile + c[0], "d.yaml": "dag: d\n" + c[1] + tasks})
		if err != nil {
			t.Fatal(err)
		}
		made := p.DAGs[0].Definition.Tasks
		if got := fmt.Sprint(made[0].Process.Command[4:], made[1].Process.Command[5:]); got != c[2] {
			t.Errorf("%q: got %s", c, got)
		}
	}
}

func TestLineageFollowsTheDialectAndTheFunctions(t *testing.T) {
	p, err := load(t, "", files{
		config.FileName:   sparkProject,
		"functions/f.sql": "CREATE FUNCTION above(n BIGINT) RETURNS TABLE RETURN SELECT id FROM bronze.orders WHERE id > n",
		"d.yaml":          "dag: d\ntasks: {a: {sql: 'CREATE OR REPLACE TABLE g.a AS SELECT id, \"id\" AS word FROM above(1)'}}\n",
	})
	if err != nil {
		t.Fatal(err)
	}
	o := p.DAGs[0].Outputs[0]
	if len(o.Inputs) != 1 || len(o.Columns) != 2 || len(o.Columns[0].From) != 1 || len(o.Columns[1].From) != 0 {
		t.Errorf("%+v", o)
	}
}

func TestAChangeOfTheLanguageChangesWhatTakesIt(t *testing.T) {
	digests := func(keys string) map[string]string {
		p, err := load(t, "", files{
			config.FileName: sparkProject + keys, "v.sql": viewOf("g.v", "bronze.orders"),
			"own.sql": "SET 'sql.dialect' = 'flink'; SET 'table.local-time-zone' = 'UTC';" + viewOf("g.own", "g.v"),
		})
		if err != nil {
			t.Fatal(err)
		}
		all := map[string]string{}
		for _, j := range p.Jobs {
			all[j.Name] = j.digest()
		}
		return all
	}
	before := digests("")
	for _, keys := range []string{"ansi: false", "time_zone: Asia/Tokyo"} {
		for name, digest := range digests(keys) {
			if same := digest == before[name]; same != (name == "own") {
				t.Errorf("with %s, the job %s is the same: %t", keys, name, same)
			}
		}
	}
}
