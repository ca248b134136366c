package node

import (
	"testing"

	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
)

// After a change of its DAG, a cleared SQL task gets a new idempotency key unless that could duplicate rows.
func TestClearRunAfterChange(t *testing.T) {
	t.Parallel()
	c, err := Start(t.Context(), Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, tt := range []struct {
		dag, script string
		redone      int
	}{
		{"replaces", "-- totals\nCREATE OR REPLACE TABLE a AS SELECT 1; insert overwrite b select * from a;\n", 1},
		{"quoted-semicolon", "create or replace table a as select ';' as s", 1},
		{"appends", "create or replace table a as select 1; /* rows */ insert into b select * from a;", 0},
	} {
		submit := func(script string) {
			load := schedule.Task{Name: "load", After: []string{"hold"}, Process: &schedule.Process{Command: []string{"weir", "task", "sql", "a.sql"}}}
			hold := schedule.Task{Name: "hold", Wait: &schedule.Wait{DAG: "never"}}
			d := schedule.DAG{Name: tt.dag, Tasks: []schedule.Task{hold, load}, Files: map[string]string{"a.sql": script}}
			if err := c.Scheduler.SubmitDAG(t.Context(), d, ""); err != nil {
				t.Fatal(err)
			}
		}
		submit(tt.script)
		run := book.Key(tt.dag, "r")
		if _, err := c.Schedules().DoAll([]book.Command{{Begin: &book.Begin{DAG: tt.dag, ID: "r", Kind: book.Manual}}, {Cancel: &book.Cancel{Run: run}}}); err != nil {
			t.Fatal(err)
		}
		submit(tt.script + "select 2")
		if _, err := c.Scheduler.ClearRun(t.Context(), tt.dag, book.Clear{Run: run, Tasks: []string{"load"}}, false); err != nil {
			t.Fatal(err)
		}
		c.Book().Look(func(s *book.State) {
			if got := s.Runs[run].Tasks["load"].Redone; got != tt.redone {
				t.Errorf("%s: key %d, want %d", tt.dag, got, tt.redone)
			}
		})
	}
}
