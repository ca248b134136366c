package sql

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/viewdiff"
)

func TestDiff(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	o := newWorld(t)
	s := begin(t, o.options())
	path := o.file("t.json", `{"k": "a", "n": 1}`, `{"k": "a", "n": 2}`, `{"k": "b", "n": 4}`, `{"k": "late", "n": 8}`)
	table := "CREATE TABLE t (k STRING, n INT) WITH ('connector' = 'files', 'path' = '" + path + "');"
	define := func(query string) string { return table + "CREATE MATERIALIZED VIEW v AS SELECT " + query }
	const reader = "CREATE MATERIALIZED VIEW w AS SELECT max(total) AS most FROM v"
	// The group old stands for history that the input no longer has.
	o.commit(s, define("k, sum(n) AS total FROM t GROUP BY k"),
		"FROM (VALUES ('a', 3::BIGINT), ('b', 4), ('old', 1)) v(k, total)", false, 0,
		position("t", path, `{"next": 1, "line": 4}`))
	o.commitView(s, "w", view.Info{Owner: "w", Definition: reader}.Properties(), "SELECT 4::BIGINT AS most",
		view.Progress{}, position("v", "log", `{"version": 2}`))

	for _, tt := range []struct {
		way         model.Way
		query, want string
	}{
		{model.WayRebuild, "k, sum(n * n) AS total FROM t GROUP BY k",
			`v +0 -1 ~2 [{k 0} {total 2}] [k]; w +0 -0 ~1 [{most 1}] []; new +2 -0 ~0|{"before":["4"],"after":["16"]}`},
		{model.WayLoseHistory, "k, 4 AS total FROM t", "v +2 -2 ~0|w +0 -0 ~0"},
		{model.WayRebuild, "k, sum(n * 1e-1) * 10 AS total FROM t GROUP BY k", "v +0 -1 ~0"},
		{model.WayRebuild, "k, CAST(sum(n) AS STRING) AS total FROM t GROUP BY k", "v +0 -1 ~0"},
		{model.WayRebuild, "k, sum(6 DIV (n - 1)) AS total FROM t GROUP BY k", "v +0 -1 ~2|fails for some rows"},
		{model.WayRebuild, "k, n AS total, now() AS at FROM t WHERE n > 1", "v +0 -1 ~1 [{k 0} {total 1} {at 0}] [k]"},
		{model.WayRebuild, "k, rand() AS total FROM t", "not deterministic|its input v cannot be read"},
		{model.WayDerive, "k, sum(n) AS total, sum(n) * 2 AS twice FROM t GROUP BY k", "v +0 -0 ~3|{twice 3}"},
		{model.WayDerive, "k, sum(n) AS total, 6 DIV (sum(n) - 1) AS q FROM t GROUP BY k", "v +0 -0 ~2|{q 2}"},
		{model.WayRebuild, "k FROM t GROUP BY k", `v +0 -1 ~2 [{k 0} {total 2}] [k]|"after":["a",null]`},
		{model.WayContinue, "k, sum(n) AS total, count(*) AS c, max(n) AS m FROM t WHERE n > 3 GROUP BY k",
			"v +0 -0 ~3 [{k 0} {total 0} {c 3} {m 0}]"},
		{model.WayContinue, "k, sum(n) AS total FROM t WHERE n > 1 GROUP BY k HAVING sum(n) > 3", "the state of its job"},
	} {
		results, err := s.Diff(t.Context(), []viewdiff.View{
			{Name: "v", Live: "v", Definition: define(tt.query), Way: tt.way, FromState: tt.way == model.WayContinue,
				FromRows: tt.way == model.WayDerive},
			{Name: "w", Live: "w", Definition: reader, Way: model.WayDerive},
			{Name: "new", Live: "new", Definition: "CREATE MATERIALIZED VIEW new AS SELECT k FROM v", Way: model.WayCreate},
		})
		o.must(err)
		var got string
		for _, r := range results {
			got += fmt.Sprintf("%s +%d -%d ~%d %v %v%s; ", r.View, r.Added, r.Removed, r.Changed, r.Columns, r.Key, r.Unknown)
		}
		got += sqltext.JSON(results)
		for want := range strings.SplitSeq(tt.want, "|") {
			if !strings.Contains(got, want) {
				t.Errorf("%s %s: %q is missing from\n%s", tt.way, tt.query, want, got)
			}
		}
	}
}

// DuckDB's casts would round both numbers to 11.
func TestDiffCastsCarriedRowsAsTheJobDoes(t *testing.T) {
	t.Parallel()
	o := newWorld(t)
	s := begin(t, o.options())
	path := o.file("t.json", `{}`)
	define := func(columns string) string {
		return "CREATE TABLE t (k STRING, " + columns + ", l ARRAY<INT>, ts TIMESTAMP) WITH ('connector' = 'files', " +
			"'path' = '" + path + "'); CREATE MATERIALIZED VIEW v AS SELECT * FROM t"
	}
	o.commit(s, define("a DOUBLE, b DECIMAL(4, 2), c STRING"),
		"SELECT 'k' AS k, 10.55::DOUBLE AS a, 10.55 AS b, 'x' AS c, [1] AS l, TIMESTAMP '2026-01-01' AS ts", false, 0,
		position("t", path, `{"next": 1, "line": 2}`))
	results, err := s.Diff(t.Context(), []viewdiff.View{{
		Name: "v", Live: "v", Definition: define("a BIGINT, b INT, c INT, d ARRAY<INT>"),
		Way: model.WayContinue, FromRows: true,
	}})
	o.must(err)
	const want = `"after":["k","10","10",null,null,"[1]","2026-01-01`
	if got := sqltext.JSON(results); !strings.Contains(got, want) {
		t.Errorf("%s is missing from\n%s", want, got)
	}
}
