package syntax

import "testing"

func TestIndexStatements(t *testing.T) {
	for text, want := range map[string]string{
		"create index concurrently on d.t using btree (a desc, b)": "CREATE INDEX ON d.t (a, b)",
		"create index i on t (a) with (max_lag = '1s')":            "CREATE INDEX i ON t (a) WITH ('max_lag' = '1s')",
		"create index if not exists i on t (a)":                    "CREATE INDEX IF NOT EXISTS i ON t (a)",
		"drop index if exists d.i cascade":                         "DROP INDEX IF EXISTS d.i",
		"drop index i on d.t":                                      "DROP INDEX i ON d.t",
		"show indexes from d.t":                                    "SHOW INDEXES IN d.t",
	} {
		for _, d := range []Dialect{DuckDB, Spark, Flink} {
			if s, err := Parse(text, d); err != nil {
				t.Errorf("%s: %v", text, err)
			} else if got := Print(s, d); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	}
	for _, text := range []string{"create index i on t (lower(a))", "create index i on t (a) where a > 0"} {
		if s, err := Parse(text, DuckDB); err != nil || !hasRaw(s) {
			t.Errorf("%s is not passed on: %v", text, err)
		}
	}
}
