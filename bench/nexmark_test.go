package bench

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/bench/nexmark"
	"github.com/weirstream/weir/internal/testenv"
)

// Every answer is what DuckDB makes of the same events, also where the state does
// not fit into memory. The day changes within the events.
func TestNexmarkAnswers(t *testing.T) {
	testenv.QuickPart(t, "tables")
	py := testenv.Python(t)
	for _, tt := range []struct {
		name   string
		events int64
		opts   NexmarkOptions
	}{
		{"density 100k", 60_000, NexmarkOptions{Density: 100_000, Start: time.Date(2015, 7, 15, 23, 59, 59, 700_000_000, time.UTC)}},
		{"density 1k", 40_000, NexmarkOptions{Density: 1000, Start: time.Date(2015, 7, 15, 23, 59, 40, 0, time.UTC), Parallelism: 3}},
		{"little memory", 40_000, NexmarkOptions{Density: 100_000, StateBudget: 1 << 20}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel() // jobs wait for their checkpoints most of the time
			folder := t.TempDir()
			args := []string{"nexmark/sql/check.py", folder}
			for _, q := range nexmark.Queries() {
				o := tt.opts
				o.Query, o.Events, o.Dump, o.Interval = q.Name, tt.events, folder, 100*time.Millisecond
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
				r, err := Nexmark(ctx, o)
				cancel()
				if err != nil {
					t.Fatalf("%s: %v", q.Name, err)
				}
				if _, err := os.Stat(filepath.Join(folder, q.Name+".parquet")); err != nil || r.AnswerRows == 0 {
					t.Errorf("%s: %d rows, %v", q.Name, r.AnswerRows, err)
				}
				args = append(args, q.Name)
			}
			out, err := exec.CommandContext(t.Context(), py, args...).CombinedOutput()
			if err != nil {
				t.Errorf("check.py: %v", err)
			}
			t.Logf("%s", out)
		})
	}
}

// A run beside DuckDB tells what both took and that they agree; an answer to other events is
// found out.
func TestBesideDuckDB(t *testing.T) {
	testenv.QuickPart(t, "tables")
	db, err := OpenDuckDB(t.Context(), testenv.Python(t), io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	folder := t.TempDir()
	r, err := Nexmark(t.Context(), NexmarkOptions{Query: "q5", Events: 60_000, Density: 1000, Dump: folder, Beside: &db, Interval: 100 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	if d := r.DuckDB; d.Wrong != "" || d.Rows != r.AnswerRows || d.Rows == 0 || d.Seconds <= 0 || d.Version == "" || r.Discarding.Seconds <= 0 {
		t.Errorf("DuckDB made %+v of an answer with %d rows", d, r.AnswerRows)
	}
	if err := nexmark.DumpEvents(nexmark.NewGenerator(nexmark.Config{Density: 1000, Seed: 7}), 60_000, folder); err != nil {
		t.Fatal(err)
	}
	if d, err := db.Answer(t.Context(), "q5", folder, 1); err != nil || !strings.Contains(d.Wrong, "lacking") {
		t.Errorf("an answer to other events is taken for right: %+v, %v", d, err)
	}
	if _, err := OpenDuckDB(t.Context(), "/bin/false", io.Discard); err == nil || !strings.Contains(err.Error(), "/bin/false -m pip install duckdb") {
		t.Errorf("an interpreter without DuckDB: %v", err)
	}
}
