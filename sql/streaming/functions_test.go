package streaming

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/sql/plan"
)

// Aggregate functions follow deletes, also those that overtake their rows.
func TestAggregateFunctionsRetract(t *testing.T) {
	tables := map[string]testTable{"t": {columns: "k INT, n INT, s STRING, x DOUBLE", mode: plan.Retract, rows: []string{
		"1,2,b,1", "1,0,z,1e30", "-|1,9,y,7", "1,1,a,3", "1,1,a,5", "1,9,y,7", "-|1,0,z,1e30", "1,null,null,null",
	}}}
	for call, want := range map[string]string{
		"var_samp(x), stddev_pop(x) < 2":                              "4.0,true",
		"first(s), last(s, true), listagg(s, '+')":                    "b,a,b+a+a",
		"min_by(s, n), max_by(s, n), last(s ORDER BY n DESC)":         "a,b,null",
		"listagg(s, '+') WITHIN GROUP (ORDER BY x DESC)":              "a+a+b",
		"array_join(collect_set(s), '+'), collect(s)['a']":            "a+b,2",
		"count(DISTINCT n, s), count_if(x > 1), bool_and(n > 0)":      "2,2,true",
		"any_value(s), approx_count_distinct(s), every(s = 'a')":      "b,2,false",
		"array_join(array_agg(DISTINCT s ORDER BY s DESC), '+'), 1.0": "b+a,1.0",
	} {
		if got := strings.Join(runQuery(t, "SELECT "+call+" FROM t GROUP BY k", tables), " "); got != want {
			t.Errorf("%s is %s, want %s", call, got, want)
		}
	}
}

// UNION matches the fields of structs by position, and gives its columns Spark's types.
func TestUnionConverts(t *testing.T) {
	const query = "SELECT r.a, d FROM (SELECT named_struct('a', 1, 'b', 2) AS r, 1 AS d UNION ALL SELECT named_struct('b', 3L, 'a', 4), 0.25)"
	if got := strings.Join(runQuery(t, query, nil), " "); got != "1,1.00 3,0.25" {
		t.Errorf("got %s", got)
	}
}
