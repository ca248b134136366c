package project

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/builtin/registry"
	"github.com/weirstream/weir/internal/objstore/stores"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/starter"
	"github.com/weirstream/weir/sql/streaming"
)

// testConnectors spare this test binary the MySQL parser.
var testConnectors = registry.WithoutMySQLDrivers(stores.Openers())

type files map[string]string

type emptyLake struct{}

func (emptyLake) Table(string) (*streaming.LakeTable, error) { return nil, nil }

const projectFile = "project: shop\ntopics: {orders: }\n"

func flowOf(name, topic, table string) string {
	return fmt.Sprintf("flow: %s\nsource: {kafka: {topic: %s, fields: {id: long}}}\nsteps: [{select: [id]}]\nsink: {delta: %s}\n", name, topic, table)
}

func viewOf(name, from string) string {
	return fmt.Sprintf("-- reads %s\nCREATE MATERIALIZED VIEW %s AS\nSELECT id FROM %[1]s;\n", from, name)
}

// load reads a project that has a flow from the topic orders to bronze.orders, and some more files.
func load(t *testing.T, env string, more files) (*Project, error) {
	t.Chdir(t.TempDir())
	all := files{config.FileName: projectFile, "orders.yaml": flowOf("orders", "orders", "bronze.orders")}
	maps.Copy(all, more)
	for name, text := range all {
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	c, err := config.Read(".")
	if err != nil {
		t.Fatal(err)
	}
	return Load(t.Context(), testConnectors, c, Options{Environment: env, Lake: emptyLake{}})
}

func TestLiveIsADatabaseIfAJobWritesIt(t *testing.T) {
	all := files{
		"a.sql": viewOf("events", "shop.bronze.orders"),
		"b.sql": viewOf("reader", "live.events"),
	}
	mustLoad(t, all)
	all["a.sql"] = viewOf("events", "bronze.orders")
	all["c.sql"] = "CREATE MATERIALIZED VIEW live.events AS SELECT id AS other FROM bronze.orders"
	if _, err := load(t, "", all); !strings.Contains(fmt.Sprint(err), "b.sql:3:8: there is no column id") {
		t.Errorf("b.sql does not read live.events: %v", err)
	}
}

// Without its database, the readers of a mirror and their readers are accepted unchecked, unless it is declared.
func TestMirrorWithoutItsDatabase(t *testing.T) {
	all := files{
		"copy.yaml": "flow: copy\nsource: {postgres: {tables: [items]}}\nsink: {delta: {table: 'db.{table}'}}\n",
		"a.sql": "CREATE TABLE a (PRIMARY KEY (id) NOT ENFORCED) WITH ('connector' = 'delta', 'table' = 'g.a') " +
			"AS SELECT id FROM db.items",
		"b.sql": viewOf("g.b", "g.a"),
	}
	p, err := load(t, "", all)
	if !strings.Contains(fmt.Sprint(err), "db.items takes its columns from a database") {
		t.Fatalf("got %v", err)
	}
	if _, err := Load(t.Context(), p.connectors, p.Config, Options{Lake: emptyLake{}, AllowUnplanned: true}); err != nil {
		t.Error(err)
	}
	all[config.FileName] = projectFile + "tables: {db.items: {columns: {id: long}}}\n"
	mustLoad(t, all)
}

func TestMistakesHaveTheirFileAndLine(t *testing.T) {
	const withProd = projectFile + "environments:\n  dev: {parameters: {least: 1}}\n  prod: {cluster: a}\n"
	least := "flow: least\nparameters:\n  least: 5\nsource: {kafka: {topic: orders, fields: {id: long}}}\nsteps: [{where: id > :least}]\nsink: {console: {}}\n"
	for name, c := range map[string]struct {
		env   string
		files files
		want  string
	}{
		"a cycle of views": {"", files{"a.sql": viewOf("g.a", "g.b"), "b.sql": viewOf("g.b", "g.a"), "c.sql": viewOf("g.c", "g.b")},
			"b.sql:3:16: the jobs form a cycle, so none can start first: b.sql reads g.a from a.sql, and a.sql reads g.b from b.sql"},
		"a view of itself": {"", files{"a.sql": viewOf("g.a", "g.a")}, "a.sql:2:26: g.a is read by its own query"},
		"a cycle through a topic": {"", files{"back.yaml": "flow: back\nsource: {delta: bronze.orders}\nsink: {kafka: orders}\n"},
			"back.yaml:2:17: the datasets form a cycle, in which rows would go round for ever: topic:orders is computed from bronze.orders is computed from topic:orders"},
		"two jobs write a table": {"", files{"second.yaml": flowOf("second", "orders", "bronze/orders")},
			"second.yaml:4:15: bronze.orders has two writers, the job second and the job orders (orders.yaml:4)"},
		"two jobs share a queue": {"", files{
			"a.yaml": flowOf("a", "orders", "s.a") + "\nerrors: {delta: s.bad}", "b.yaml": flowOf("b", "orders", "s.b") + "\nerrors: {delta: s.bad}",
		}, "b.yaml:6:17: s.bad is also the dead-letter queue of the job a (a.yaml)"},
		"a job and a DAG write a table": {"", files{"d.yaml": "dag: d\ntasks: {a: {sql: a.sql}}\n", "a.sql": "SELECT 1;\nDELETE FROM bronze.orders WHERE id = 1"},
			"a.sql:2:13: bronze.orders has two writers, the DAG d and the job orders"},
		"a default outside dev": {"prod", files{config.FileName: withProd, "least.yaml": least}, "least.yaml:3:3: the parameter least has no value in the environment prod"},
		"a default of a DAG outside dev": {"prod", files{config.FileName: withProd, "d.yaml": "dag: d\nparameters: {least: 1}\ntasks: {a: {shell: 'true'}}\n"},
			"d.yaml:2:14: the parameter least has no value"},
		"a parameter without a default": {"", files{"a.sql": "CREATE TABLE t (id BIGINT)\nWITH ('connector' = 'kafka', 'topic' = '${in}');\nCREATE MATERIALIZED VIEW v AS SELECT id FROM t"},
			"a.sql:2:40: the parameter in has no value"},
		"a misspelt parameter": {"", files{config.FileName: strings.Replace(withProd, "least", "laest", 1), "least.yaml": least},
			"weir.yaml:4:22: no job or DAG of the project has a parameter laest: did you mean least?"},
		"a misspelt table in SQL": {"", files{"a.sql": viewOf("g.a", "bronze.ordrs"), "b.sql": viewOf("g.b", "g.a")},
			"a.sql:3:16: nothing in the project writes bronze.ordrs: did you mean bronze.orders?"},
		"a misspelt table in a flow":  {"", files{"f.yaml": "flow: f\nsource: {delta: bronze.ordrs}\nsink: {console: {}}\n"}, "f.yaml:2:17: nothing in the project writes bronze.ordrs: did you mean"},
		"a misspelt table in a check": {"", files{"d.yaml": "dag: d\ntasks:\n  a: {expect: {table: bronze.ordrs, rules: ['true']}}\n"}, "d.yaml:3:23: nothing in the project writes bronze.ordrs"},
		"a misspelt parameter of a task": {"", files{"d.yaml": "dag: d\nparameters: {least: 1}\ntasks: {a: {sql: a.sql}}\n", "a.sql": "SELECT :day,\n{'a':1} FROM bronze.orders WHERE id > :leest"},
			"a.sql:2:39: the parameter leest of the task a has no value, because the DAG does not declare it under parameters: did you mean least?"},
		"a misspelt topic":           {"", files{"f.yaml": flowOf("f", "ordres", "b.f")}, "f.yaml:2:25: topic:ordres is not a topic of the project: did you mean topic:orders?"},
		"a misspelt alert":           {"", files{config.FileName: projectFile + "alerts: {on: bronze.ordrs, stale_after: 1d, to: ops}"}, "weir.yaml:3:14: the project has no job or dataset bronze.ordrs: did"},
		"options of no job":          {"", files{config.FileName: projectFile + "jobs: {ordrs: {parallelism: 2}}"}, "weir.yaml:3:8: the project has no job ordrs: did you mean orders?"},
		"two jobs of one name":       {"", files{"second.yaml": flowOf("orders", "orders", "b.c")}, "second.yaml:1:7: the job in orders.yaml is also named orders"},
		"a misspelt key flow":        {"", files{"f.yaml": "flw: f\n"}, "f.yaml:1:1: this file begins with neither flow: NAME nor dag: NAME"},
		"a script that nothing runs": {"", files{"a.sql": "SELECT 1"}, "a.sql:1:1: this file has no materialized view"},
		"tests of nothing":           {"", files{"a.test.yaml": "tests: []"}, "a.test.yaml:1:1: these are the tests of a.sql, which does not exist"},
		"a table of a DAG that has not run": {"", files{"d.yaml": "dag: d\ntasks: {a: {sql: 'CREATE OR REPLACE TABLE g.d AS SELECT 1 AS id'}}\n", "a.sql": viewOf("g.a", "g.d")},
			"a.sql:3:16: g.d does not exist yet, so its columns are not known: declare them under tables"},
		"a wrong column of a table to come": {"", files{"a.sql": "CREATE MATERIALIZED VIEW v AS SELECT idd FROM bronze.orders", "b.sql": viewOf("g.b", "v")}, "a.sql:1:38: "},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := load(t, c.env, c.files); err == nil || !strings.HasPrefix(err.Error(), c.want) || strings.Contains(err.Error(), "\n") {
				t.Errorf("got %v\nwant %s", err, c.want)
			}
		})
	}
}

func TestModulesAreParsed(t *testing.T) {
	testenv.Program(t, "python3")
	_, err := load(t, "", files{"functions/good.py": "import no_such_module\n", "functions/bad.py": "x = 1\ndef fare(secs\n"})
	if err == nil || !strings.HasPrefix(err.Error(), "functions/bad.py:2:") || strings.Contains(err.Error(), "good") {
		t.Error(err)
	}
}

func TestWhatIsAllowed(t *testing.T) {
	p, err := load(t, "", files{
		config.FileName:   projectFile + "tables: {bronze.orders: {shared: true}, g.scores: {columns: {id: long}}}\nexternal: {hr.staff: {columns: {id: long}}}\nignore: [drafts, '*.old.sql']\n",
		"a.sql":           viewOf("g.a", "g.b"),
		"b.sql":           viewOf("g.b", "g.z"),
		"z.sql":           "CREATE MATERIALIZED VIEW g.z AS SELECT id FROM bronze.orders JOIN g.scores USING (id) JOIN hr.staff USING (id)",
		"d.yaml":          "dag: d\nalerts: {failure: ops}\ntasks: {a: {sql: 'INSERT INTO g.scores SELECT id FROM g.a; DELETE FROM bronze.orders WHERE id < 0'}, b: {job: batch/load.yaml}}\n",
		"batch/load.yaml": flowOf("load", "orders", "g.loaded"),
		"drafts/x.sql":    "SELECT", "sub/x.old.sql": "SELECT", ".github/ci.yaml": "on: push", "notes.odd": "", "README.md": "",
		"LICENSES.sql": viewOf("g.licenses", "g.z"), "LICENSES.py": "",
	})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, r := range p.Resources() {
		got = append(got, r.Name)
	}
	if want := "topic:orders g.scores orders z b a d"; strings.Join(got, " ") != want {
		t.Errorf("got %v, want %s", got, want)
	}
	if d := p.DAGs[0]; d.Outputs[len(d.Outputs)-1].Dataset.Name != "g.loaded" || len(d.Definition.Alerts.Failure) != 0 {
		t.Errorf("the DAG has %v and %v", d.Outputs, d.Definition.Alerts)
	}
	if text := p.Warnings.Error(); !strings.Contains(text, "notes.odd:1:1: this file is skipped") || strings.Contains(text, "README") ||
		!strings.Contains(text, "LICENSES.sql:1:1: this file is skipped") || !strings.Contains(text, "LICENSES.py:1:1: this file is skipped") {
		t.Errorf("the warnings are %s", text)
	}
}

func TestAuthorityOfAnyEnvironmentIsNoUnknownFile(t *testing.T) {
	p, err := load(t, "dev", files{
		"weir.yaml":     "project: p\ntopics: {orders: {}}\nenvironments: {prod: {cluster: 'a:1', tls_ca: deploy/ca.pem}}\n",
		"deploy/ca.pem": "x", "deploy/other.pem": "x",
	})
	if err != nil {
		t.Fatal(err)
	}
	if text := p.Warnings.Error(); strings.Contains(text, "ca.pem") || !strings.Contains(text, "other.pem") {
		t.Errorf("the warnings are %s", text)
	}
}

func TestJobsGetOnlyTheirConnections(t *testing.T) {
	p, err := load(t, "prod", files{
		config.FileName: "project: shop\ntopics: {orders: , orders@eu: }\nenvironments: {prod: {cluster: a, connections: {kafka: {eu: {bootstrap.servers: 'b:1'}}}}}\n",
		"eu.yaml":       flowOf("eu", "orders, connection: eu", "bronze.eu"),
	})
	if err != nil {
		t.Fatal(err)
	}
	if eu, orders := p.Jobs[0], p.Jobs[1]; len(eu.settings) != 1 || len(orders.settings) != 0 {
		t.Errorf("%s has %v, and %s has %v", eu.Name, eu.settings, orders.Name, orders.settings)
	}
}

func TestStarterIsValidAndReplacesNothing(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "my shop")
	if _, err := starter.Create(dir); err != nil {
		t.Fatal(err)
	}
	c, err := config.Read(dir)
	if err != nil {
		t.Fatal(err)
	}
	if p, err := Load(t.Context(), testConnectors, c, Options{Lake: emptyLake{}}); err != nil || p.Warnings != nil || c.Name != "my_shop" {
		t.Fatalf("%s: %v, %+v", c.Name, err, p)
	}
	before, _ := Fingerprint(c)
	if _, err := starter.Create(dir); err == nil {
		t.Error("a second init is accepted")
	}
	for _, saved := range []struct {
		file   string
		counts bool
	}{{"data/more.jsonl", false}, {"weir-data.log", false}, {"sql/more.sql", true}} {
		if err := os.WriteFile(c.Path(saved.file), nil, 0o644); err != nil {
			t.Fatal(err)
		}
		if now, err := Fingerprint(c); err != nil || (now != before) != saved.counts {
			t.Errorf("%s: the fingerprint goes from %d to %d (%v)", saved.file, before, now, err)
		}
	}
}

func TestAirflowFileWithoutReaderIsRefused(t *testing.T) {
	p := mustLoad(t, nil)
	if err := os.WriteFile("nightly.py", []byte("from airflow import DAG\nDAG('nightly')\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, skip := range []bool{false, true} {
		_, err := Load(t.Context(), p.connectors, p.Config, Options{Lake: emptyLake{}, SkipBroken: skip})
		got := fmt.Sprint(err)
		if !strings.Contains(got, "nightly.py") || !strings.Contains(got, "cannot read Airflow") {
			t.Errorf("SkipBroken %v: got %v, want an error that names the file and the missing reader", skip, err)
		}
	}
}
