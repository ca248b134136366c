package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

func TestGraphColumnsThroughAFlow(t *testing.T) {
	testenv.QuickPart(t, "projects")
	r := newGraphRig(t)
	r.flow("id: long", "[id]")
	r.define("star", "SELECT * FROM raw")
	r.define("ids", "SELECT sum(id) AS n FROM star")
	r.define("top", "SELECT max(id) AS id FROM star")
	r.applies("ids load star top")
	r.has("ids", "n:3")

	r.flow("id: long, v: long", "[id, v]")
	r.define("top", "SELECT max(v) AS v FROM star")
	r.applies("load raw star top")
	r.add(1)
	r.has("star", "id:1 v:-, id:2 v:-, id:3 v:30")
	r.has("top", "v:30")

	r.flow("id: long, v: long", `{id: id, v: "concat('x', cast(v as string))"}`)
	r.applies("load raw! star top")
	r.add(1)
	r.has("star", "id:1 v:-, id:2 v:-, id:3 v:30, id:4 v:x40")
	r.has("top", "v:x40")

	r.flow("id: long, v: long", "[id, v]")
	r.rejects("--lose-history raw")
	r.flow("id: long, v: long", "{id: id, u: v}")
	r.define("top", "SELECT max(u) AS u FROM star")
	r.applies("load raw star top")
	r.add(1)
	r.has("top", "u:50")
	r.has("ids", "n:15")
}

// The view c reads a on two paths, so the jobs checkpoint in rounds.
func TestGraphColumnsThroughADiamond(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	for name, a := range map[string]string{
		"appends": "SELECT id, %s FROM src",
		"changes": "SELECT id, %s FROM (SELECT id, max(v) AS v, max(w) AS w FROM src GROUP BY id)",
	} {
		t.Run(name, func(t *testing.T) {
			r := newGraphRig(t)
			r.define("b", "SELECT * FROM a")
			for _, step := range []struct{ columns, used, want string }{
				{"v", "v", "m:30 n:3"},
				{"v, w", "w", "m:w4 n:4"},
				{"v, w AS x", "x", "m:w5 n:5"},
				{"v, v + 1 AS x", "x", "m:61 n:6"},
				{"v", "v", "m:70 n:7"},
			} {
				r.define("a", fmt.Sprintf(a, step.columns))
				const both = "SELECT max(a.%s) AS m, count(*) AS n FROM a JOIN b ON a.%[1]s = b.%[1]s"
				r.define("c", fmt.Sprintf(both, step.used))
				r.applies("a b c")
				r.add(1)
				r.has("c", step.want)
			}
			if all := r.versions("c"); slices.Contains(all, "m:- n:0") {
				t.Errorf("c was computed from an empty input: %q", all)
			}
		})
	}
}

func TestGraphColumnsOfALookup(t *testing.T) {
	testenv.QuickPart(t, "projects")
	r := newGraphRig(t)
	const query = "SELECT s.id, d.%s FROM (SELECT id, PROCTIME() AS arrived FROM src) s " +
		"JOIN dim FOR SYSTEM_TIME AS OF s.arrived AS d ON s.id = d.id"
	r.define("dim", "SELECT id, max(v) AS v FROM src GROUP BY id")
	r.define("facts", fmt.Sprintf(query, "v"))
	r.applies("dim facts")
	r.has("facts", "id:1 v:10, id:2 v:20")
	r.define("dim", "SELECT id, max(v) AS v, max(w) AS w FROM src GROUP BY id")
	r.applies("dim")
	r.define("dim", "SELECT id, max(w) AS x FROM src GROUP BY id")
	r.define("facts", fmt.Sprintf(query, "x"))
	r.applies("dim facts")
	r.has("facts", "id:1 x:w1, id:2 x:w2")
}

func TestGraphColumnsOfADeclaredTable(t *testing.T) {
	testenv.QuickPart(t, "projects")
	r := newGraphRig(t)
	r.declare("tables: {raw: {columns: {id: long, v: long}}}")
	r.flow("id: long, v: long", "[id, v]")
	r.define("star", "SELECT * FROM STREAM raw")
	r.applies("load raw star")

	r.flow("id: long, v: long", "{id: id, u: v}")
	r.rejects("the rows do not fit raw")
	r.declare("tables: {raw: {columns: {id: long, u: long}, partition_by: [id]}}")
	r.applies("load raw! star")
	r.add(1)
	r.has("star", "id:1 u:10, id:2 u:20, id:3 u:30")

	r.declare("tables: {raw: {columns: {id: 'long?'}}}")
	r.flow("id: long", "[id]")
	r.rejects("--lose-history raw")
	r.applies("load raw! star", "--lose-history", "raw")
	r.add(1)
	r.has("star", "id:1, id:2, id:3, id:4")
}

func TestGraphFlowsReadAReplacedView(t *testing.T) {
	testenv.QuickPart(t, "projects")
	r := newGraphRig(t)
	const flow = "flow: %s\nsource: {delta: {table: a, fields: {v: long}}}\nsteps: [{select: [v]}]\nsink: %s\n"
	r.define("a", "SELECT v FROM src")
	r.write("p/copy.yaml", fmt.Sprintf(flow, "copy", "{delta: copied}"))
	r.write("p/send.yaml", fmt.Sprintf(flow, "send", "{kafka: letters}"))
	r.write("p/sent.sql", strings.Replace(graphSource, "'in'", "'letters'", 1)+
		"CREATE MATERIALIZED VIEW sent AS SELECT v FROM src")
	r.applies("a copy send sent")
	r.has("copied", "v:10, v:20")
	r.define("a", "SELECT v + id AS v FROM src")
	r.applies("a copy send!")
	r.has("copied", "v:11, v:22")
	r.has("sent", "v:10, v:11, v:20, v:22")
}

func TestGraphColumnsOfAnInsert(t *testing.T) {
	testenv.QuickPart(t, "projects")
	r := newGraphRig(t)
	const insert = "CREATE TABLE dst (%s) WITH ('connector' = 'delta', 'table' = 'raw'); INSERT INTO dst SELECT %s FROM src"
	r.write("p/load.sql", graphSource+fmt.Sprintf(insert, "id BIGINT", "id"))
	r.define("star", "SELECT * FROM STREAM raw")
	r.applies("load star")
	r.write("p/load.sql", graphSource+fmt.Sprintf(insert, "id STRING, v BIGINT", "CAST(id AS STRING), v"))
	r.applies("load raw! star")
	r.add(1)
	r.has("star", "id:1 v:-, id:2 v:-, id:3 v:30")
}

// The readers cannot be rebuilt, because they also read the topic.
func TestGraphColumnsAfterRetention(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	t.Run("lookup", func(t *testing.T) {
		r := newGraphRig(t)
		const query = "SELECT s.id, d.%s AS v FROM (SELECT id, 1 AS k, PROCTIME() AS arrived FROM src) s " +
			"JOIN dim FOR SYSTEM_TIME AS OF s.arrived AS d ON s.k = d.id"
		r.define("dim", "SELECT id, max(v) AS v FROM src GROUP BY id")
		r.define("facts", fmt.Sprintf(query, "v"))
		r.applies("dim facts")
		r.has("facts", "id:1 v:10, id:2 v:10")
		r.expire()
		r.define("dim", "SELECT id, max(v) AS x FROM src GROUP BY id")
		r.define("facts", fmt.Sprintf(query, "x"))
		r.applies("dim facts")
		r.add(1)
		r.has("facts", "id:1 v:10, id:2 v:10, id:3 v:10")
	})
	t.Run("added", func(t *testing.T) {
		r := newGraphRig(t)
		r.flow("id: long", "[id]")
		r.define("b", "SELECT id FROM STREAM raw UNION ALL SELECT id FROM src WHERE id = 1")
		r.applies("b load")
		r.has("b", "id:1, id:1, id:2")
		r.expire()
		r.ok("stop", "b") // so that it has to read a version without the new column
		r.add(1)
		r.has("raw", "id:1, id:2, id:3")
		r.flow("id: long, v: long", "[id, v]")
		r.define("b", "SELECT id, v FROM STREAM raw UNION ALL SELECT id, v FROM src WHERE id = 1")
		r.applies("b load raw")
		r.add(1)
		r.has("b", "id:1 v:-, id:1 v:-, id:2 v:-, id:3 v:-, id:4 v:40")
	})
	t.Run("replaced", func(t *testing.T) {
		r := newGraphRig(t)
		r.define("a", "SELECT v FROM src")
		r.define("b", "SELECT * FROM a UNION ALL SELECT id FROM src")
		r.applies("a b")
		r.has("b", "v:1, v:10, v:2, v:20")
		r.expire()
		r.define("a", "SELECT v AS x FROM src")
		r.rejects("--lose-history b")
		r.applies("a b", "--lose-history", "b")
		r.has("b", "x:10, x:2, x:20")
	})
}
