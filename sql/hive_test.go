package sql

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/sql/internal/localpath"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

func putFiles(t *testing.T, dir string, files map[string]string) {
	for name, text := range files {
		name = filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o777), os.WriteFile(name, []byte(text), 0o666)); err != nil {
			t.Fatal(err)
		}
	}
}

func failsWith(t *testing.T, s *Session, text, want string) {
	t.Helper()
	if err := s.Run(t.Context(), text, &record{}); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%s: got %v, want %q", text, err, want)
	}
}

func TestHivePartitions(t *testing.T) {
	t.Parallel()
	for _, dialect := range []string{"duckdb", "spark"} {
		dir, s := t.TempDir(), begin(t, Options{Lake: t.TempDir(), Dialect: dialect})
		putFiles(t, dir, map[string]string{"t/n=09/a.csv": "id;note\n1;\"a;b\"\n", "t/n=10/a": "id;note\n2;\n", "t/n=10/_SUCCESS": "x", "t/_temporary/0/a": "x",
			"t/n=__HIVE_DEFAULT_PARTITION__/a": "id;note\r\n3;c\r\n", "late/a": "id;note\n4;d;e\n"})
		ask(t, s, "CREATE TABLE raw.t (n int, id int, note string) USING CSV OPTIONS (header 'true', sep ';') PARTITIONED BY (n) LOCATION '"+dir+"/t'")
		answers(t, s, "SELECT count(*) FROM raw.t", "0")
		answers(t, s, "MSCK REPAIR TABLE raw.t", "raw.t: 3 partitions added, 0 dropped")
		answers(t, s, "SELECT * FROM raw.t ORDER BY id", "1|a;b|9", "2|<nil>|10", "3|c|<nil>")
		ask(t, s, "ALTER TABLE raw.t ADD PARTITION (n = -1) LOCATION '"+dir+"/late' PARTITION (n = 7)")
		if plan := ask(t, s, "EXPLAIN SELECT * FROM raw.t WHERE n >= 9"); !strings.Contains(plan[len(plan)-1], "2 of 5 partitions") {
			t.Errorf("the plan ends with %s", plan[len(plan)-1])
		}
		for text, want := range map[string]string{
			"SELECT sum(id) FROM raw.t": dir + "/late/a", "DELETE FROM raw.t": "not a Delta table", "CREATE OR REPLACE TABLE raw.t (a int)": "not a Delta table",
			"ALTER TABLE raw.t ADD PARTITION (n = 1) PARTITION (n = 7)": "exists", "ALTER TABLE raw.t ADD PARTITION (n = 'x')": "not of type",
			"ALTER TABLE raw.t DROP PARTITION (n = 1)": "no such partition", "ALTER TABLE raw.t DROP PARTITION (id = 1)": "partitioned by (n)",
			"CONVERT TO DELTA raw.t": "not exactly", "CREATE TABLE u (a date) USING CSV OPTIONS (dateFormat 'd/M/y') LOCATION '" + dir + "'": "dateFormat",
		} {
			failsWith(t, s, text, want)
		}
		ask(t, s, "ALTER TABLE raw.t DROP IF EXISTS PARTITION (n = -1), PARTITION (n = 1), PARTITION (n = NULL); REPAIR TABLE raw.t DROP PARTITIONS; ALTER TABLE raw.t RENAME TO raw.u")
		answers(t, s, "SHOW PARTITIONS raw.u; SHOW COLUMNS IN raw.u; SELECT count(*) FROM information_schema.columns", "n=09", "n=10", "id", "note", "n", "3")
		ask(t, s, "DESCRIBE raw.u; DESCRIBE EXTENDED raw.u; DROP TABLE raw.u")
		if !localpath.Exists(dir + "/late/a") {
			t.Error("the files of an external table are gone")
		}
	}
}

func TestHiveParquetBecomesDelta(t *testing.T) {
	t.Parallel()
	dir, s := t.TempDir(), begin(t, Options{Lake: t.TempDir()})
	ask(t, s, "COPY (SELECT i, i % 2 AS p FROM range(5) r(i)) TO '"+dir+"' (FORMAT parquet, PARTITION_BY p); CREATE EXTERNAL TABLE t STORED AS PARQUET LOCATION '"+dir+"'")
	answers(t, s, "SELECT sum(i) FROM t WHERE p = 1", "4")
	failsWith(t, s, "ALTER TABLE t DROP PARTITION (p = 0); CONVERT TO DELTA t", "MSCK REPAIR")
	ask(t, s, "ALTER TABLE t RECOVER PARTITIONS; CONVERT TO DELTA t; DELETE FROM t WHERE i = 1")
	answers(t, s, "SELECT sum(i) FROM t", "9")
	failsWith(t, s, "MSCK REPAIR TABLE t", "a Delta table")
}

// A table that somebody has registered reads no files that its reader could not name.
func TestHiveLocationsAreConfined(t *testing.T) {
	t.Parallel()
	lake, outside := t.TempDir(), t.TempDir()
	putFiles(t, "/", map[string]string{outside + "/a": "private\n", lake + "/closed/files/a": "private\n"})
	owner := begin(t, Options{Lake: lake})
	ask(t, owner, "CREATE TABLE open.a (x string) USING CSV LOCATION '"+outside+"'; CREATE TABLE open.b (x string) USING CSV LOCATION '"+lake+"/closed/files'")
	failsWith(t, owner, "CREATE TABLE c (x string) USING CSV LOCATION '"+lake+"/open/../_catalog/open'", "own files")
	server := begin(t, Options{Lake: lake, Confined: true})
	failsWith(t, server, "FROM open.a", "outside the lake")
	answers(t, server, "FROM open.b", "private")
	if err := owner.lake.Names.ChangeRights(t.Context(), catalog.Person{Name: "root", Admin: true}, "closed",
		func(g *catalog.Grants) { g.Grant([]string{"anna"}, catalog.AllRights) }); err != nil {
		t.Fatal(err)
	}
	failsWith(t, begin(t, Options{Lake: lake, Confined: true}), "FROM open.b", "closed")
	for _, allow := range [][]string{nil, {outside}} {
		s := begin(t, Options{Lake: lake})
		if err := errors.Join(s.Limit(t.Context(), "FROM open.a", allow...), s.Run(t.Context(), "FROM open.a", &record{})); (err == nil) != (allow != nil) {
			t.Errorf("with --allow %v: %v", allow, err)
		}
	}
}

// DuckDB would read each of these without an error.
func TestHiveFilesThatDoNotFitAreRefused(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	const header = "n,s,d\n"
	for want, files := range map[string]map[string]string{
		"quote is not closed":  {"a": header + "1,\"x,\n2,y,\n"},
		"option escape":        {"a": header + `1,"say ""hi\"",`},
		"different headers":    {"a": header + "1,2,\n", "b": "s,n,d\n2,1,\n"},
		`"1.7" is not a whole`: {"a": header + "1.7,x,\n"},
		"year of two digits":   {"a": header + "1,x,01/02/26\n"},
		"use gzip":             {"a.csv.lz4": "1"},
	} {
		dir := t.TempDir()
		putFiles(t, dir, files)
		ask(t, s, "DROP TABLE IF EXISTS t; CREATE TABLE t (n int, s string, d date) USING CSV OPTIONS (header true) LOCATION "+sqltext.Literal(dir))
		failsWith(t, s, "FROM t", want)
	}
	for file, want := range map[string]string{"p=/a": "not a partition", "2026/a": "subfolder"} {
		dir := t.TempDir()
		putFiles(t, dir, map[string]string{file: "1\n"})
		failsWith(t, s, "CREATE TABLE u USING CSV LOCATION "+sqltext.Literal(dir), want)
		failsWith(t, s, "FROM u", "no table")
	}
}
