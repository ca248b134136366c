package sql

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// However the rows of a transaction are inserted, each partition gets one file, and no other file stays.
func TestSmallInsertsShareFiles(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, `create table t (k int not null, p int, id bigint generated always as identity) partitioned by (p)
		tblproperties ('delta.enableChangeDataFeed' = 'true', 'delta.enableRowTracking' = 'true');
		alter table t add constraint positive check (k > 0);
		begin; insert into t (k, p) values (1, 0); insert into t (p, k) values (1, 2); savepoint s;
		insert into t (p, k) values (0, 90); rollback to s; insert into t (p, k) values (0, 91)`)
	files := func(want int) {
		t.Helper()
		if all, _ := filepath.Glob(filepath.Join(s.opts.Lake, "t", "*", "*.parquet")); len(all) != want {
			t.Errorf("want %d data files: %q", want, all)
		}
	}
	files(0)
	answers(t, s, "select sum(k) from t", "94")
	ask(t, s, "rollback to s; insert into t (k, p) select 3, 0; insert into t (k, p) values (4, 1)")
	for _, rows := range []string{"(7, 0), (null, 0)", "(-1, 0)", "(7)"} {
		if s.Run(t.Context(), "insert into t (k, p) values "+rows, &record{}) == nil {
			t.Errorf("%s was accepted", rows)
		}
	}
	ask(t, s, "alter table t add columns (v text); insert into t (k, p, v) values (5, 0, 'x'); commit")
	ask(t, s, "begin; insert into t (k, p) values (6, 0); select 1; insert into t (k, p) values (7, 0); rollback")
	files(2)
	answers(t, s, "select count(*), sum(k), max(v) from t where id = k", "5|15|x")
	answers(t, s, "select _change_type, count(*), sum(k) from table_changes('t', 2) group by 1", "insert|5|15")
}

// A constant is stored or refused alike, whether it is buffered or DuckDB computes it.
func TestBufferedValuesAreDuckDBs(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	for of, values := range map[string]string{
		"smallint":      "-32768; 32768; '007'; 1.5; true; null::int",
		"double":        "0.30000000000000004; -0.0; '-0'; '-0'::int; 1e-7; 9007199254740993; 1.5::int; 70000::smallint",
		"decimal(5,2)":  "-1.5; 1.005; 1000; 1.25::decimal(3,1); '2'::bigint",
		"text":          `''; 'it''s \n'; E'a\tb'; 007; true; '007'::int`,
		"boolean":       "'t'; false; 2",
		"date":          "'2024-02-29'; '2025-02-29'; '1500-03-01'::date",
		"timestamp":     "'2026-01-31 01:02:03.4-05:30'; '2026-02-30 01:02:03Z'; '2026-01-31T01:02:03+01'::timestamptz",
		"timestamp_ntz": "'1969-12-31 23:59:59.000001'; '2026-01-31 01:02:03+01:00'",
	} {
		var results [2][]string
		for i, form := range []string{"insert into t values (%d, %s)", "insert into t select %d, %s"} {
			ask(t, s, "begin; create table t (k int, v "+of+")")
			for k, value := range strings.Split(values, "; ") {
				_ = s.Run(t.Context(), fmt.Sprintf(form, k, value), &record{}) // a refused row is missing below
			}
			results[i] = ask(t, s, "select k, v::text from t order by k")
			ask(t, s, "rollback")
		}
		if len(results[0]) == 0 || !slices.Equal(results[0], results[1]) {
			t.Errorf("%s: buffered %q, computed %q", of, results[0], results[1])
		}
	}
}
