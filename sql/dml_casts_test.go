package sql

import (
	"fmt"
	"strings"
	"testing"
)

// A statement on which DuckDB fails changes nothing, and runs with the cast that its error names.
func TestFailedChangeNamesItsCast(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, `CREATE TABLE t (id int, a int, bay smallint, x double, n bigint, s string);
		INSERT INTO t VALUES (1, 3, 4, 1.5, 0, ''), (2, 70000, NULL, 2.5, 0, '')`)
	rows := []string{"0|", "0|"}
	for _, tt := range []struct {
		statement, operand, cast string
		rows                     []string
	}{
		{"UPDATE t SET n = § * a", "a", "CAST(a AS BIGINT)", []string{"9|", "4900000000|"}},
		{"UPDATE t SET s = coalesce(§, 'yard')", "bay", "CAST(bay AS VARCHAR)", []string{"9|4", "4900000000|yard"}},
		{
			"UPDATE t SET n = 0, s = CASE WHEN id = 1 THEN § ELSE 'many' END", "x", "CAST(x AS VARCHAR)",
			[]string{"0|1.5", "0|many"},
		},
		{
			"MERGE INTO t USING (SELECT 2 AS id, 80000 AS b) u ON t.id = u.id WHEN MATCHED THEN UPDATE SET n = § * b",
			"a", "CAST(a AS BIGINT)", []string{"0|1.5", "5600000000|many"},
		},
		{"DELETE FROM t WHERE § * a > 10", "a", "CAST(a AS BIGINT)", []string{"0|1.5"}},
	} {
		failing := strings.Replace(tt.statement, "§", tt.operand, 1)
		if err := s.Run(t.Context(), failing, &record{}); err == nil || !strings.Contains(err.Error(), tt.cast) {
			t.Errorf("%s: got %v, want an error with %s", failing, err, tt.cast)
		}
		answers(t, s, "SELECT n, s FROM t ORDER BY id", rows...)
		ask(t, s, strings.Replace(tt.statement, "§", tt.cast, 1))
		rows = tt.rows
	}
	answers(t, s, "SELECT n, s FROM t ORDER BY id", rows...)
}

// A generated column fails where Spark fails, and is null only if its rule asks for that.
func TestGeneratedColumnIsNotNullForAFailure(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	for rule, tried := range map[string]string{"10 / n": "try_divide(10, n)", "cast(s as int)": "try_cast(s as int)"} {
		create := "CREATE OR REPLACE TABLE t (n int, s string, g double GENERATED ALWAYS AS (%s))"
		const insert = "INSERT INTO t (n, s) VALUES (0, 'none')"
		ask(t, s, fmt.Sprintf(create, rule))
		if err := s.Run(t.Context(), insert, &record{}); err == nil {
			t.Errorf("%s has a value", rule)
		}
		ask(t, s, fmt.Sprintf(create, tried)+";"+insert)
		answers(t, s, "SELECT g IS NULL FROM t", "true")
	}
}
