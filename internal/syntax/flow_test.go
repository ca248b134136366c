package syntax

import (
	"cmp"
	"strings"
	"testing"
)

func TestFlows(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"CREATE OR REFRESH STREAMING TABLE t (a int) COMMENT 'c'", ""},
		{"create flow f comment 'c' as insert into once t by name select * from u",
			"CREATE FLOW f COMMENT 'c' AS INSERT ONCE INTO t BY NAME (SELECT * FROM u)"},
		{"create flow f as insert into once by name (select 1) union all select 2",
			"CREATE FLOW f AS INSERT INTO once BY NAME ((SELECT 1) UNION ALL SELECT 2)"},
		{"apply changes into t from stream u keys (a) sequence by (timestamp, n) ignore null updates columns a, b",
			"AUTO CDC INTO t FROM STREAM(u) KEYS (a) IGNORE NULL UPDATES ON * SEQUENCE BY struct(timestamp, n) " +
				"COLUMNS (a, b) STORED AS SCD TYPE 1"},
		{"CREATE FLOW f AS AUTO CDC ONCE INTO d.t FROM (SELECT 1) AS s KEYS (a, b) WHERE a > 0 " +
			"IGNORE NULL UPDATES ON (c) APPLY AS DELETE WHEN op = 'd' APPLY AS TRUNCATE WHEN op = 't' SEQUENCE BY n " +
			"COLUMNS * EXCEPT (op) STORED AS SCD TYPE 2 TRACK HISTORY ON * EXCEPT (c, d) COLUMNS TO UPDATE e", ""},
		{"create streaming table t flow auto cdc from u keys (a) sequence by n",
			"CREATE STREAMING TABLE t FLOW AUTO CDC FROM u KEYS (a) SEQUENCE BY n STORED AS SCD TYPE 1"},
		{"CREATE STREAMING TABLE t FLOW INSERT BY NAME (SELECT 1) FLOW INSERT ONCE (SELECT 2) AS SELECT 3", ""},
		{"select * from t keys (a)", "SELECT * FROM t AS keys(a)"},
	} {
		s, err := Parse(c.text, Spark)
		if err != nil {
			t.Errorf("%s: %v", c.text, err)
			continue
		}
		if got, want := Print(s, Spark), cmp.Or(c.want, c.text); got != want {
			t.Errorf("%s\n got %s\nwant %s", c.text, got, want)
		}
		roundTrip(t, s, Spark, Parse)
	}
}

func TestMistakesInFlows(t *testing.T) {
	const changes = "auto cdc into t from u keys (a) "
	for text, want := range map[string]string{
		changes: "SEQUENCE BY is missing",
		changes + "sequence by n stored as scd type 3": "expected 1 or 2",
		changes + "sequence by n stored as bitemporal": "STORED AS BITEMPORAL is not supported",
		changes + "sequence by n columns a, A":         "column A is named twice",
		"create flow f as select 1":                    "expected INSERT or AUTO CDC",
		"create materialized view v":                   "AS is missing",
	} {
		if _, err := Parse(text, Spark); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}
