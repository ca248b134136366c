package sql

import (
	"strings"
	"testing"
)

const stockTable = `CREATE TABLE t (id int, a int, bay smallint, x double, n bigint, s string);
	INSERT INTO t VALUES (1, 3, 4, 1.5, 0, ''), (2, 70000, NULL, 2.5, 0, '')`

// Where DuckDB fails on a row, that row gets the value of ac35262, and the others keep today's.
func TestLegacyValuesWhereDuckDBFails(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, stockTable)
	for _, tt := range [][3]string{
		{"UPDATE t SET n = a * a, s = coalesce(bay, 'yard')", "9|4", "4900000000|yard"},
		{"UPDATE t SET n = a * a + nullif(a * a, 0) WHERE a * a BETWEEN 1 AND 5000000000", "18|4", "9800000000|yard"},
		{"UPDATE t SET n = 0, s = concat(ceil(x), NULL, '/', a * a)", "0|2.0/9", "0|3/4900000000"},
		{"UPDATE t SET s = CASE WHEN id = 1 THEN x ELSE 'many' END", "0|1.5", "0|many"},
		{"UPDATE t SET n = 1 WHERE id > 0 AND a * a > 10", "0|1.5", "1|many"},
		{"MERGE INTO t USING (SELECT 2 AS id, 80000 AS b) u ON t.id = u.id WHEN MATCHED THEN UPDATE SET n = a * b", "0|1.5", "5600000000|many"},
		{"MERGE INTO t USING (SELECT 2 AS id, 80000 AS b) u ON t.id = u.id AND a * b > 0 WHEN MATCHED THEN UPDATE SET n = 2", "0|1.5", "2|many"},
	} {
		ask(t, s, tt[0])
		answers(t, s, "SELECT n, s FROM t ORDER BY id", tt[1:]...)
	}
	for _, set := range []string{"a = a * a", "n = coalesce(bay, 'yard')", "n = a * a * a * a * a"} {
		if err := s.Run(t.Context(), "UPDATE t SET "+set, &record{}); err == nil {
			t.Errorf("SET %s succeeds, and no release had a value for it", set)
		}
	}
}

func TestWarningWhereReleasesDisagree(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, stockTable)
	for statement, want := range map[string]string{
		"UPDATE t SET s = 'size ' || ceil(x)": `gives "size 2.0", where Weir 0.2.0 gave "size 2". The dialect spark gives`,
		"MERGE INTO t USING (SELECT 1 AS id, 7.5::double AS y) u ON t.id = u.id WHEN MATCHED THEN UPDATE SET s = floor(y)": `gave "7"`,
		"UPDATE t SET n = ceil(x), s = upper(s) || uuid()":                                                                 "",
	} {
		_, got, _ := strings.Cut(strings.Join(ask(t, s, statement), "\n"), "warning: ")
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s warns with %q, want %q", statement, got, want)
		}
	}
}
