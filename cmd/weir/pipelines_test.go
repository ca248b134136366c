package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

func TestCheckPipeline(t *testing.T) {
	const gold = "CREATE MATERIALIZED VIEW main.gold.totals CLUSTER BY (city) AS\nSELECT city, "
	inFolder(t, map[string]string{
		"weir.yaml":      "project: shop\ndialect: spark\n",
		"landing/a.json": `{"city": "Oslo", "cents": 5}` + "\n",
		"bronze/orders.sql": "SET pipelines.tuning = 1\n-- COMMAND ----------\n" +
			"CREATE STREAMING LIVE TABLE raw AS SELECT * FROM STREAM read_files('${source}')",
		"silver/orders.sql": "CREATE OR REFRESH STREAMING TABLE orders",
		"silver/flows.sql":  "CREATE FLOW f AS INSERT INTO LIVE.orders BY NAME SELECT * FROM STREAM(LIVE.paid)",
		"views.sql":         "CREATE TEMPORARY VIEW paid AS SELECT * FROM STREAM raw WHERE cents > 0",
		"gold.sql":          gold + "sum(cents) AS cents FROM LIVE.orders GROUP BY city",
	})
	const found, missing = "check --param source=landing", "check --param source=elsewhere"
	expectLines(t, [][2]string{
		{found, "gold.sql is valid"},
		{found, "CLUSTER BY is ignored"},
		{missing, "gold.sql was only partly checked"},
		{missing, "no file matches"},
		{"check", "the parameter source has no value"},
		{"!explain gold.sql --param source=elsewhere", "cannot be inferred"},
	})
	for _, c := range []struct{ file, text, command, want string }{
		{"gold.sql", gold + "uper(city) AS c FROM orders", missing, "gold.sql:2:14: there is no function uper"},
		{"gold.sql", gold + "1 AS c FROM orders, odrers", missing, "nothing in the project writes odrers"},
		{"views.sql", "CREATE TEMPORARY VIEW paid AS\nSELECT cent FROM raw", found, "views.sql:2:8: there is no column cent"},
	} {
		rig.Check(t, os.WriteFile(c.file, []byte(c.text), 0o600))
		expectLines(t, [][2]string{{"!" + c.command, c.want}})
	}
}

func TestPipelineMatchesColumnsAndFollowsChanges(t *testing.T) {
	inFolder(t, map[string]string{
		"p.sql": `CREATE STREAMING TABLE last (b INT, c INT GENERATED ALWAYS AS (a - b), a INT) AS
			WITH first AS (SELECT * FROM STREAM(LIVE.first)) SELECT a, b FROM first;
			CREATE STREAMING TABLE first TBLPROPERTIES (delta.autoOptimize.autoCompact = true) AS
			SELECT DISTINCT * FROM cloud_files('in', 'json', map('schema', 'a INT, b INT'))`,
		"p.test.yaml": "tests:\n  - name: by name\n    given: {first_files: [{a: 5, b: 2}, {a: 5, b: 2}]}\n" +
			"    expect: {first: [{a: 5, b: 2}], last: [{a: 5, b: 2, c: 3}]}\n",
		"cdc.sql": `CREATE STREAMING TABLE d
			FLOW AUTO CDC FROM STREAM read_kafka(subscribe => 't') KEYS (key) SEQUENCE BY timestamp STORED AS SCD TYPE 2`,
		"plain.sql": "CREATE MATERIALIZED VIEW v (b INT, a INT) AS SELECT 1 AS a, 2 AS b",
	})
	expectLines(t, [][2]string{
		{"test p.sql", ""},
		{"check p.sql", "STREAM follows its updates"},
		{"check cdc.sql", "the state of d keeps every change"},
		{"!check plain.sql", "b gets the column a of the query"},
	})
}

// The second run finds files with other columns and types, and resumes with those that the first one inferred.
func TestPipelineKeepsItsInferredColumns(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	r := newKafkaRig(t)
	for _, folder := range []string{"json/day=1", "csv/day=1"} {
		rig.Check(t, os.MkdirAll(r.path(folder), 0o700))
	}
	script := "SET dir = '" + r.path("") + "';"
	for _, format := range []string{"json", "csv"} {
		script += strings.ReplaceAll(`
			CREATE LIVE TABLE rescued_FORMAT AS SELECT * FROM LIVE.all_FORMAT WHERE _rescued_data:more = 'x';
			CREATE STREAMING TABLE all_FORMAT AS SELECT * FROM STREAM read_files('${dir}/FORMAT', watch => '100ms')
			WHERE day = 1 AND _metadata.file_name LIKE '_.FORMAT' AND _metadata.file_size > 0
			  AND year(_metadata.file_modification_time) > 2000;`, "FORMAT", format)
	}
	file := r.write("p.sql", script)
	r.write("json/day=1/a.json", `{"n": 7}`+"\n")
	r.write("csv/day=1/a.csv", "n\n7\n")
	kill := r.dev(file, "--checkpoint-interval", "100ms")
	r.eventually("the first rows", func() bool { return r.view("all_json").n+r.view("all_csv").n == 14 })
	kill()
	r.write("json/day=1/b.json", `{"n": "many", "more": "x"}`+"\n")
	r.write("csv/day=1/b.csv", "more,n\nx,many\n")
	args := []string{"dev", file, "--until-done", "--dir", r.path("data"), "--kafka", r.broker.Addr, "--listen", ""}
	out, err := exec.Command(testenv.Weir(t), args...).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "p resumes from checkpoint") {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, format := range []string{"json", "csv"} {
		all, rescued := r.view("all_"+format), r.view("rescued_"+format)
		if all.columns != 3 || all.rows != 2 || all.n != 7 || rescued.rows != 1 {
			t.Errorf("%s: the table is %+v, and its rescued rows are %+v", format, all, rescued)
		}
	}
}
