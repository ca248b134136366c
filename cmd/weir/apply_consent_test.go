package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/project"
)

// warns checks that a plan has a warning with some text, or none if that is empty.
func (r graphRig) warns(want string, more ...string) {
	r.Helper()
	var plan project.Plan
	r.must(json.Unmarshal([]byte(r.accepting(r.apply(append(more, "--dry-run")...)...)), &plan))
	got := strings.Join(plan.Warnings, "\n")
	if !strings.Contains(got, want) || want == "" && got != "" {
		r.Errorf("the warnings are %q, want %q", got, want)
	}
}

func TestGraphWarningsDoNotBlock(t *testing.T) {
	testenv.QuickPart(t, "projects")
	r := newGraphRig(t)
	r.declare("topics: {t: {partitions: 2}}")
	r.applies("topic:t")
	r.declare("topics: {t: {partitions: 1, replicas: 3, retention: 1h}}")
	r.define("a", "SELECT id FROM src -- 'password' = 'old'")
	r.warns("password (a.sql:2)")
	r.rejects("consent with --accept topic:t")
	r.applies("a topic:t!")
	r.warns("keeps its 1 replicas")
	r.says("warning: topic:t: it keeps its 2 partitions", "apply", r.path("p"), "--env", "prod")
}

func TestGraphNotNull(t *testing.T) {
	testenv.QuickPart(t, "projects")
	r := newGraphRig(t)
	const fields, consent = "id: long, v: long", "--lose-history=raw"
	r.declare("tables: {raw: {columns: {id: long, v: 'long?'}}}")
	r.flow(fields, "{id: id, v: 'nullif(v, 10)'}")
	r.define("star", "SELECT * FROM STREAM raw")
	r.applies("load raw star")
	r.has("star", "id:1 v:-, id:2 v:20")

	// The consent costs the renamed column no values.
	r.declare("tables: {raw: {columns: {k: long, v: long}}}")
	r.flow(fields, "{k: id, v: v}")
	r.rejects("1 of 2 rows are deleted")
	r.rejects(`no table, view or sink "rwa"`, "--lose-history", "rwa")
	r.warns("", consent)
	r.applies("load raw! star", consent)
	r.warns("--lose-history raw is not needed", consent)
	r.add(1)
	r.has("star", "k:2 v:20, k:3 v:30")

	// The consent to drop a column does not empty the table.
	r.declare("tables: {raw: {columns: {w: long, k: long}}}")
	r.flow(fields, "{k: id, w: v}")
	r.rejects("the new column w has no value", consent)

	r.declare("tables: {raw: {columns: {k: long, v: long, w: long}}}")
	r.flow(fields, "{k: id, v: v, w: v}")
	r.rejects("2 of 2 rows are deleted")
	r.rejects("2 of 3 steps are refused, so nothing was changed")
	r.applies("load raw! star", consent)
	if all := r.versions("raw"); all[len(all)-1] != "" {
		t.Errorf("raw has kept rows: %q", all)
	}
}

func TestGraphSharedTable(t *testing.T) {
	testenv.QuickPart(t, "projects")
	r := newGraphRig(t)
	writes := func(job, columns, query string) {
		const text = "CREATE TABLE dst (%s) WITH ('connector' = 'delta', 'table' = 'raw'); INSERT INTO dst SELECT %s"
		r.write("p/"+job+".sql", graphSource+fmt.Sprintf(text, columns, query))
	}
	r.declare("tables: {raw: {shared: true}}")
	r.flow("id: long, v: long", "[id, v]")
	r.applies("load")
	r.has("raw", "id:1 v:10, id:2 v:20")
	writes("a", "id BIGINT", "-id FROM src WHERE id > 1")
	writes("z", "id BIGINT, v BIGINT", "0, v FROM src WHERE id > 1")
	r.applies("a z")
	r.has("raw", "id:-2 v:-, id:0 v:20, id:1 v:10, id:2 v:20")

	writes("z", "id BIGINT, v STRING", "0, concat('z', CAST(v AS STRING)) FROM src WHERE id > 1")
	r.rejects("cast it to one type in all writers")
	r.flow("id: long, v: long", `{id: id, v: "cast(v as string)"}`)
	r.rejects("cannot be applied alone", "--select", "z")
	r.applies("a load raw! z")
	r.add(1)
	const others = "id:-2 v:-, id:-3 v:-, id:0 v:20, id:0 v:z30, "
	r.has("raw", others+"id:1 v:10, id:2 v:20, id:3 v:30")

	// A writer that starts from scratch leaves the rows of those that are stopped.
	r.ok("stop", "a")
	r.ok("stop", "z")
	r.ok("cancel", "load", "--delete-checkpoints")
	r.says("the job a has written to raw are deleted", r.apply("--dry-run", "--lose-history", "raw")...)
	r.applies("load!", "--select", "load")
	r.has("raw", others+"id:1 v:10, id:1 v:10, id:2 v:20, id:2 v:20, id:3 v:30, id:3 v:30")
	r.warns("--lose-history dst is not needed", "--lose-history", "dst")
}

func TestGraphFinishedJobAfterRetention(t *testing.T) {
	testenv.QuickPart(t, "projects")
	r := newGraphRig(t)
	source := strings.Replace(graphSource, "'in'", "'in', 'scan.bounded.mode' = 'latest-offset'", 1)
	selects := func(column string) {
		r.write("p/a.sql", source+"CREATE MATERIALIZED VIEW a AS SELECT "+column+" FROM src")
	}
	for column, want := range map[string]string{"id": "id:1, id:2", "w": "w:w1, w:w2"} {
		selects(column)
		r.applies("a")
		r.has("a", want)
		testenv.Within(t, testenv.Patience, "the end of the job", func() error {
			if live := r.Jobs.Live("a"); live != nil {
				return fmt.Errorf("it is %s", live.Phase)
			}
			return nil
		})
	}
	r.expire()
	selects("v")
	r.rejects("--lose-history a")
	r.applies("a", "--lose-history", "a")
	r.has("a", "v:20")
}

func TestARenamedDAGDoesNotLoadItsDaysAgainUnasked(t *testing.T) {
	testenv.QuickPart(t, "projects")
	r := newGraphRig(t)
	const dag = "schedule: {cron: '@daily', start: 2026-01-01, end: 2026-01-01, catchup: true}\n" +
		"tasks: {a: {sql: 'CREATE TABLE IF NOT EXISTS days AS SELECT :day AS day'}}"
	r.write("p/d.yaml", "dag: daily\n"+dag)
	r.applies("daily")
	r.write("p/d.yaml", "dag: nightly\n"+dag)
	r.rejects("consent with --accept days")
}
