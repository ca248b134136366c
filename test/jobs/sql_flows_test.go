package jobs

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/test/rig"
)

func TestFlowsIntoOneTable(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.write("old.json", `{"id":1,"n":1,"name":"a","city":"Oslo"}`, `{"id":2,"n":1,"name":"b","city":"Rome"}`)
	b.write("new.json", `{"id":1,"n":4,"city":""}`, `{"id":1,"n":3,"city":"Bern"}`, `{"id":2,"n":2,"gone":true}`,
		`{"id":1,"city":"Lima"}`, `{"id":-1,"n":5,"city":"Lima"}`)
	b.run(`SET 'sql.dialect' = 'spark'; SET 'errors' = 'files'; SET 'errors.path' = '${dir}/errors';
		CREATE TABLE archive (id INT, n INT, name STRING, city STRING) ` + files("old.json", "json") + `;
		CREATE TABLE moves (id BIGINT, n INT, city STRING, gone BOOLEAN) ` + files("new.json", "json") + `;

		CREATE STREAMING TABLE seen;
		CREATE FLOW a AS INSERT INTO ONCE seen BY NAME SELECT id, name FROM archive WHERE id = 2;
		CREATE FLOW b AS INSERT INTO seen BY NAME SELECT city, id FROM STREAM moves WHERE n = 3;

		CREATE STREAMING TABLE people (id BIGINT, city STRING, name STRING, __START_AT INT, __END_AT INT,
			CONSTRAINT has_city EXPECT (city <> '') ON VIOLATION DROP ROW);
		CREATE FLOW c AS AUTO CDC ONCE INTO people FROM archive KEYS (id) SEQUENCE BY n COLUMNS * EXCEPT (n)
			STORED AS SCD TYPE 2;
		APPLY CHANGES INTO people FROM STREAM moves KEYS (id) WHERE id > 0 APPLY AS DELETE WHEN gone SEQUENCE BY n
			COLUMNS id, city STORED AS SCD TYPE 2`)
	same(t, b.rows("seen"), `{"id": 2, "name": "b", "city": null}`, `{"id": 1, "name": null, "city": "Bern"}`)
	same(t, b.rows("people"),
		`{"id": 1, "city": "Oslo", "name": "a", "__START_AT": 1, "__END_AT": 3}`,
		`{"id": 1, "city": "Bern", "name": "a", "__START_AT": 3, "__END_AT": null}`,
		`{"id": 2, "city": "Rome", "name": "b", "__START_AT": 1, "__END_AT": 2}`)
	letters := b.lines("errors")
	if all := fmt.Sprint(letters); len(letters) != 2 || !strings.Contains(all, "null SEQUENCE BY") ||
		!strings.Contains(all, "does not meet the WHERE") {
		t.Errorf("the dead letters are %q", letters)
	}
}

func TestOnceEndsItsInputs(t *testing.T) {
	job, err := compile(declared + `CREATE VIEW v AS SELECT k FROM t; CREATE STREAMING TABLE s;
		CREATE FLOW direct AS INSERT INTO ONCE s BY NAME SELECT k FROM t;
		CREATE FLOW indirect AS INSERT INTO ONCE s BY NAME SELECT k FROM v`)
	rig.Check(t, err)
	scans := opsOf[plan.Scan](job.Plan)
	if len(scans) != 2 || !slices.Equal(scans[0].Source.Options["until_end"], []string{"true"}) {
		t.Errorf("the scans are %+v", scans)
	}
	if w := job.Warnings; len(w) != 1 || w[0].Line != 4 || !strings.Contains(w[0].Message, "despite ONCE") {
		t.Errorf("the warnings are %v", w)
	}
	again, err := compile(job.Views[0].Definition)
	rig.Check(t, err)
	if got, want := again.Views[0].Node.Name, job.Views[0].Node.Name; got != want {
		t.Errorf("the definition gives the node %s, want %s:\n%s", got, want, job.Views[0].Definition)
	}
}

func TestAutoCDCFollowsAViewThatChanges(t *testing.T) {
	job, err := compile(declared + `CREATE VIEW v AS SELECT t.k, ts, u.n FROM t LEFT JOIN u ON t.k = u.k;
		CREATE STREAMING TABLE s FLOW AUTO CDC FROM STREAM v KEYS (k) SEQUENCE BY ts`)
	rig.Check(t, err)
	if !strings.Contains(fmt.Sprint(job.Warnings), "leaves no history") {
		t.Errorf("the warnings are %v", job.Warnings)
	}
}

func TestMistakesInFlows(t *testing.T) {
	const table, cdc = "CREATE STREAMING TABLE s;", "AUTO CDC INTO s FROM t KEYS (k) SEQUENCE BY ts "
	const insert, type2 = "CREATE FLOW f AS INSERT INTO s BY NAME TABLE t;", "STORED AS SCD TYPE 2"
	for _, c := range [][2]string{
		{table, "nothing writes the streaming table s"},
		{cdc, "s is not a streaming table"},
		{table + insert + insert, "two flows are named f"},
		{table + insert + cdc, "cannot both write s"},
		{table + cdc + ";" + cdc + type2, "the same SCD TYPE"},
		{table + cdc + type2 + ";" + cdc + type2 + " TRACK HISTORY ON n", "track the history of ts"},
		{table + cdc + "TRACK HISTORY ON n", "add STORED AS SCD TYPE 2"},
		{table + cdc + "APPLY AS TRUNCATE WHEN n = 0 " + type2, "only for SCD TYPE 1"},
		{table + cdc + "COLUMNS * EXCEPT (k)", "include k in COLUMNS"},
		{table + cdc + "COLUMNS * EXCEPT (op)", "no column op"},
		{table + cdc + "COLUMNS TO UPDATE k", "needs an ARRAY<STRING>"},
		{table + "AUTO CDC INTO s FROM u KEYS (k) SEQUENCE BY n", "also updated or deleted"},
		{"CREATE STREAMING TABLE s (k STRING);" + insert, "s has no column n"},
		{"CREATE STREAMING TABLE s (k STRING);" + cdc + "COLUMNS k " + type2, "declare them"},
		{"CREATE STREAMING TABLE s SCHEDULE EVERY 1 DAY;" + insert, "remove its SCHEDULE"},
		{"CREATE TABLE d (a INT, c TIMESTAMP METADATA FROM 'commit_time') " +
			"WITH ('connector' = 'kafka', 'topic' = 'd', 'format' = 'debezium-json'); TABLE d", "add PRIMARY KEY"},
	} {
		if _, err := compile(declared + c[0]); err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%s: got %v, want %s", c[0], err, c[1])
		}
	}
}

// One table is read as its current rows, and with STREAM as its changes.
func TestMetadataOfDebeziumEvents(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.write("in.json", `{"op":"c","after":{"id":1,"n":5},"source":{"ts_ms":1}}`,
		`{"op":"r","after":{"id":2,"n":7},"source":{"ts_ms":2}}`,
		`{"op":"u","before":{"id":1,"n":5},"after":{"id":1,"n":6},"source":{"ts_ms":3}}`,
		`{"op":"d","before":{"id":2},"source":{"ts_ms":4}}`)
	b.run(`SET 'sql.dialect' = 'spark';
		CREATE TABLE t (id INT PRIMARY KEY, n INT, operation STRING METADATA,
			committed TIMESTAMP METADATA FROM 'value.source.timestamp') ` + files("in.json", "debezium-json") + `;
		CREATE MATERIALIZED VIEW newest AS SELECT n, operation, unix_millis(committed) AS ms FROM t;
		CREATE STREAMING TABLE versions FLOW AUTO CDC FROM STREAM t KEYS (id) APPLY AS DELETE WHEN operation = 'delete'
			SEQUENCE BY unix_millis(committed) COLUMNS id, n STORED AS SCD TYPE 2`)
	same(t, b.rows("newest"), `{"n": 6, "operation": "update", "ms": 3}`)
	same(t, b.rows("versions"), `{"id": 1, "n": 5, "__START_AT": 1, "__END_AT": 3}`,
		`{"id": 1, "n": 6, "__START_AT": 3, "__END_AT": null}`, `{"id": 2, "n": 7, "__START_AT": 2, "__END_AT": 4}`)
}
