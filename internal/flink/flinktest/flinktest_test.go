package flinktest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/flink"
	"github.com/weirstream/weir/internal/testenv"
)

func events(name string) string {
	return "CREATE TABLE " + name + " (k INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts) WITH ('connector' = 'rows')"
}

func event(table string, k, second int) flink.Row {
	return flink.Row{Table: table, Values: []any{k, fmt.Sprintf("2026-01-01 00:00:%02d", second)}}
}

// The runner keeps the order of rows and watermarks, and goes on after a script fails.
func TestRunner(t *testing.T) {
	testenv.Part(t, "sql")
	tests := []struct {
		name   string
		script flink.Script
		want   string
	}{
		{"a late row is dropped", flink.Script{
			Statements: []string{events("a"), `SELECT window_end, count(*)
				FROM TABLE(TUMBLE(TABLE a, DESCRIPTOR(ts), INTERVAL '10' SECOND)) GROUP BY window_start, window_end`},
			Rows: []flink.Row{event("a", 1, 1), event("a", 1, 11), event("a", 1, 2)},
		}, "[{+I [2026-01-01 00:00:10.000000 1]} {+I [2026-01-01 00:00:20.000000 1]}]"},
		{"a refusal", flink.Script{Statements: []string{"SELECT nothing"}}, "Column 'nothing' not found"},
		{"a failure", flink.Script{
			Statements: []string{events("a"), "SELECT 1 / k FROM a"}, Rows: []flink.Row{event("a", 0, 1)},
		}, "by zero"},
		{"a join sees its tables in turn", flink.Script{
			Statements: []string{events("a"), events("b"), "SELECT a.k, b.k FROM a LEFT JOIN b ON a.k = b.k"},
			Rows:       []flink.Row{event("a", 1, 1), event("b", 1, 1), event("b", 2, 1), event("a", 2, 1)},
		}, "[{+I [1 <nil>]} {-D [1 <nil>]} {+I [1 1]} {+I [2 2]}]"},
		{"a lookup", flink.Script{
			Statements: []string{"CREATE TABLE b (k INT, ts TIMESTAMP(3)) WITH ('connector' = 'rows')",
				"CREATE TABLE a (k INT, p AS PROCTIME()) WITH ('connector' = 'rows')",
				"SELECT a.k, second(b.ts) FROM a JOIN b FOR SYSTEM_TIME AS OF a.p ON a.k = b.k"},
			Rows: []flink.Row{{Table: "a", Values: []any{2}}, event("b", 1, 1), event("b", 2, 7)},
		}, "[{+I [2 7]}]"},
		{"changes", flink.Script{
			Statements: []string{"SET 'pipeline.name' = 'x'", "CREATE TABLE a (d DECIMAL(5, 2)) WITH ('connector' = 'rows')", "SELECT ARRAY[d] FROM a"},
			Rows:       []flink.Row{{Table: "a", Values: []any{"1.5"}}, {Table: "a", Kind: flink.Delete, Values: []any{1.5}}},
		}, "[{+I [[1.50]]} {-D [[1.50]]}]"},
		{"RocksDB", flink.Script{
			Statements: []string{
				"CREATE TABLE a (k TINYINT) WITH ('connector' = 'datagen', 'number-of-rows' = '1000')",
				"CREATE TABLE b (k TINYINT, n BIGINT) WITH ('connector' = 'blackhole')",
				"INSERT INTO b SELECT k, count(*) FROM a GROUP BY k"},
			Checkpoints: time.Second,
		}, "[]"},
	}
	p := Start(t)
	for _, tt := range tests {
		r, err := p.Run(tt.script)
		if err != nil {
			t.Fatal(err)
		}
		got := r.Error
		if got == "" {
			got = fmt.Sprint(r.Changes)
		}
		if !strings.Contains(got, tt.want) || r.Error == "" && r.CPU <= 0 {
			t.Errorf("%s: got %s in %v of CPU time, want %s", tt.name, got, r.CPU, tt.want)
		}
	}
}
