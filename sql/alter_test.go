package sql

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// Tables are changed as users of Spark write it, one commit each time; what a Delta table does not
// have is said with its cure. DuckDB reads what is left.
func TestAlter(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	s := begin(t, Options{Lake: lake, Params: map[string]string{"n": "1"}})
	for _, tt := range []struct{ text, want string }{
		{"create table a.t (id int not null, name string, s struct<x: int>, day date) partitioned by (day); insert into a.t values (1, 'a', {'x': 1}, '2026-01-01')", "a.t is at version 0 a.t is at version 1, 1 rows inserted"},
		{"alter table a.t add columns (extra int comment 'more', note string)", "a.t is at version 2"},
		{"ALTER TABLE a.t ADD COLUMN IF NOT EXISTS note string", "a.t stays at version 2: there was nothing to do"},
		{"alter table a.t add column s.y decimal(10,2)", "a.t is at version 3"},
		{"alter table a.t alter column note comment 'it''s one'", "a.t is at version 4"},
		{"alter table a.t change column note note string comment 'other'", "a.t is at version 5"},
		{"alter table a.t alter column extra after id", "a.t is at version 6"},
		{"alter table a.t alter column id drop not null", "a.t is at version 7"},
		{"alter table a.t set tblproperties (delta.enableTypeWidening = true, 'delta.columnMapping.mode' = 'name', 'team' = 'shop')", "a.t is at version 8"},
		{"alter table a.t alter column extra type bigint", "a.t is at version 9"},
		{"insert into a.t values (2, 3000000000, 'b', {'x': 2, 'y': 1.5}, '2026-01-02', null)", "a.t is at version 10, 1 rows inserted"},
		{"alter table a.t rename column name to called; alter table a.t rename column day to on_day", "a.t is at version 11 a.t is at version 12"},
		{"alter table a.t drop columns (note, s)", "a.t is at version 13"},
		{"alter table a.t drop column if exists note", "a.t stays at version 13: there was nothing to do"},
		{"alter table a.t unset tblproperties if exists ('team', 'nothing')", "a.t is at version 14"},
		{`alter table a.t add constraint positive check ("id" > 0)`, "a.t is at version 15"},
		{"select id, extra, called, on_day::text from a.t order by id", "1|<nil>|a|2026-01-01 2|3000000000|b|2026-01-02"},
		{"select column_name from (describe a.t)", "id extra called on_day"},
		{"alter table a.t rename to again; show tables; select count(*) from a.again", "a.t is a.again a.again 2"},
		{"alter table a.again rename to b.moved; select count(*) from b.moved; alter table b.moved rename to default.top; select count(*) from top", "a.again is b.moved 2 b.moved is top 2"},
		{"alter table top rename to a.t; truncate table a.t; alter table a.t drop constraint positive; insert into a.t values (-1, 1, 'c', '2026-01-01')", "top is a.t a.t is at version 16, 2 rows deleted a.t is at version 17 a.t is at version 18, 1 rows inserted"},
	} {
		if got := strings.Join(ask(t, s, tt.text), " "); got != tt.want {
			t.Errorf("%s\ngave %s\nwant %s", tt.text, got, tt.want)
		}
	}
	ask(t, s, "create table a.plain (id int, name string)")
	for _, tt := range []struct{ text, want string }{
		{"insert into a.t values (0, 1, 'c', '2026-01-01'); alter table a.t add constraint c check (id > 0)", "statement 2: table a.t: "},
		{"alter table a.t add constraint c check (id > :n)", "write the value"},
		{"alter table a.t add constraint c primary key (id)", "MERGE INTO keeps rows single"},
		{"alter table a.plain rename column name to called", "delta.columnMapping.mode"},
		{"alter table a.plain alter column id type bigint", "delta.enableTypeWidening"},
		{"alter table a.t alter column extra type int", "values that are there may not fit"},
		{"alter table a.t alter column id set not null", "ADD CONSTRAINT has_id CHECK (id IS NOT NULL)"},
		{"alter table a.t add columns (id int)", "there is a column id already"},
		{"alter table a.t add columns (b int not null)", "add it with a type and a comment only"},
		{"alter table a.t add columns (b int, s.c int)", "the table has no column s"},
		{"alter table a.t replace columns (b int)", "the new columns lack"},
		{"alter table a.t drop column on_day", "the partitioning"},
		{"alter table a.t unset tblproperties ('team')", "there is no property team"},
		{"alter table a.t rename to plain", "table a.plain exists already"},
		{"alter table a.nothing rename to b", "there is no table a.nothing"},
		{"alter table a.t do it", "ADD, ALTER, RENAME or DROP COLUMN"},
		{"alter view a.t as select 1", "a.t is a table, no view"},
	} {
		err := s.Run(t.Context(), tt.text, &record{})
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s\nsays %v\nwant %s", tt.text, err, tt.want)
		}
	}
}

// delta-rs reads a table whose columns were added to and reordered.
func TestAlterIsReadByDeltaRS(t *testing.T) {
	testenv.QuickPart(t, "tables")
	lake := t.TempDir()
	s := begin(t, Options{Lake: lake})
	ask(t, s, "create table a.plain (id int, name string)")
	ask(t, s, "alter table a.plain add column more int; alter table a.plain alter column more first; insert into a.plain values (1, 2, 'x')")
	const script = "import sys, json, deltalake\nt = deltalake.DeltaTable(sys.argv[1])\nprint(json.dumps([f.name for f in t.schema().fields]), t.to_pyarrow_table(engine='datafusion').to_pylist(), flush=True)\nimport os; os._exit(0)"
	said, err := exec.Command(testenv.Python(t), "-c", script, filepath.Join(lake, "a", "plain")).CombinedOutput()
	if want := "[\"more\", \"id\", \"name\"] [{'more': 1, 'id': 2, 'name': 'x'}]\n"; err != nil || string(said) != want {
		t.Errorf("delta-rs reads %s, %v, want %s", said, err, want)
	}
}
