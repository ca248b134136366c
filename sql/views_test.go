package sql

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/sql/internal/ddl"
)

// Views stay in the lake for every later session, follow the tables that they read, and are told
// apart from tables wherever names are listed.
func TestViews(t *testing.T) {
	lake := t.TempDir()
	s := begin(t, Options{Lake: lake})
	expect := func(s *Session, text, want string) {
		t.Helper()
		if got := strings.Join(ask(t, s, text), " "); got != want {
			t.Errorf("%s\ngave %s\nwant %s", text, got, want)
		}
	}
	expect(s, "create table silver.t as select 1 as id, 'a' as name; create view gold.v as select id, name from silver.t where name <> 'x;'", "silver.t is at version 0 gold.v is a view")
	expect(s, "create view gold.twice (n, m) as select id, id * 2 from gold.v", "gold.twice is a view")
	expect(s, "create view gold.v as select id, name from silver.t where name <> 'x;'", "gold.v is a view already")
	expect(s, "create or replace view top as select count(*) c from gold.twice; create view if not exists top as select 1", "top is a view top is a view already")
	later := begin(t, Options{Lake: lake})
	expect(later, "select * from gold.twice; select c from top; select t.n from GOLD.TWICE t join silver.t on id = n", "1|2 1 1")
	expect(s, "create or replace table silver.t as select 1.5::decimal(4,2) as id, 'b' as name union all select 2, 'c'", "silver.t is at version 1")
	expect(later, "select sum(m) from gold.twice; select count(*) from silver.t", "7 2")
	expect(later, "show tables; show views in gold", "gold.twice gold.v silver.t top gold.twice gold.v")
	expect(later, "select column_name, column_type from (describe gold.twice)", "n|DECIMAL(12,2) m|DECIMAL(18,2)")
	expect(later, "select table_schema, table_name, table_type from information_schema.tables order by all", "gold|twice|VIEW gold|v|VIEW main|top|VIEW silver|t|BASE TABLE")
	expect(later, "select columns.column_name, data_type from information_schema.columns where table_name = 't'", "id|DECIMAL(12, 2) name|VARCHAR")
	expect(later, "show create view gold.v", "CREATE VIEW gold.v AS select id, name from silver.t where name <> 'x;'")
	expect(later, "alter view gold.v as select id + 1 as id from silver.t; select sum(n) from gold.twice; alter view gold.v rename to w; select count(*) from gold.w", "gold.v is a view 5.5 gold.v is gold.w 2")
	expect(later, "create temp view w as select 5 as n; create view w as select 6 as n; select n from w; drop view w; select n from w; drop view w; drop view if exists w",
		"done w is a view 5 w is dropped 6 w is dropped there is no w")
	for _, tt := range []struct{ text, want string }{
		{"select * from gold.twice", "there is no table gold.v"},
		{"create or replace view gold.w as select * from gold.w", "reads itself"},
		{"create view gold.w as select 1", "CREATE OR REPLACE VIEW replaces it"},
		{"create view silver.t as select 1", "silver.t is a table"},
		{"create table gold.w as select 1 as n", "gold.w is a view"},
		{"insert into gold.w values (1)", "gold.w is a view"},
		{"select * from gold.w version as of 1", "gold.w is a view"},
		{"drop table gold.w", "DROP VIEW takes it away"},
		{"drop view silver.t", "silver.t is a table, no view"},
		{"create view gold.x as select :day", "write the value"},
		{"create view gold.x as delete from silver.t", "syntax error"},
		{"create view gold.x (a) as select 1, 2", "2 columns, and 1 are named"},
	} {
		if err := later.Run(t.Context(), tt.text, &record{}); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s\nsays %v\nwant %s", tt.text, err, tt.want)
		}
	}

	// What Spark says of views, it reads otherwise.
	c, err := catalog.Open(t.Context(), lake, clock.Wall())
	if err != nil {
		t.Fatal(err)
	}
	spark := catalog.View{Spark: "select `id`, \"it's\" as s from t", Within: "silver", Schema: []byte(`{"type":"struct","fields":[{"name":"a","type":"integer","nullable":true,"metadata":{}},{"name":"b","type":"string","nullable":true,"metadata":{}}]}`)}
	if err := c.Create(t.Context(), catalog.Entry{Database: "gold", Name: "sparks", View: &spark}); err != nil {
		t.Fatal(err)
	}
	expect(later, "select a, b from gold.sparks order by a", "1.5|it's 2|it's")
	if got, want := ddl.ForSpark(`select "a b", 'it''s \d' from t`), "select `a b`, 'it\\'s \\\\d' from t"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

// A view reads the files that its maker meant, from whatever folder it is asked.
func TestViewsOfFiles(t *testing.T) {
	lake, mine, other := t.TempDir(), t.TempDir(), t.TempDir()
	for dir, text := range map[string]string{mine: "n\n1\n", other: "n\n2\n"} {
		if err := os.WriteFile(filepath.Join(dir, "f.csv"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(mine)
	ask(t, begin(t, Options{Lake: lake}), "create table delta.`./t` as select 1 as n")
	queries := []string{"select * from 'f.csv'", `select n from "f.csv" where 'f.csv' <> ''`, "select * from read_csv(['f.csv'], delim = ',')", "with f as (from './*.csv') from f", "select * from delta.`./t`", "select 1 as n from (select unnest(['f.csv']))"}
	for _, q := range queries {
		t.Chdir(mine)
		s := begin(t, Options{Lake: lake})
		ask(t, s, "create or replace view gold.f as "+q+"; create view gold.f as "+q)
		t.Chdir(other)
		if got := strings.Join(ask(t, begin(t, Options{Lake: lake}), "select n from gold.f"), " "); got != "1" {
			t.Errorf("%s gives %s from another folder", q, got)
		}
	}
	err := begin(t, Options{Lake: lake}).Run(t.Context(), "create view gold.g as select * from read_csv('f' || '.csv')", &record{})
	if err == nil || !strings.Contains(err.Error(), "f.csv is a path from this one: write the whole path") {
		t.Errorf("a path that an expression gives: %v", err)
	}

	// One that is kept with a path from a folder stays as it is.
	c, err := catalog.Open(t.Context(), lake, clock.Wall())
	if err == nil {
		err = c.Create(t.Context(), catalog.Entry{Database: "gold", Name: "old", View: &catalog.View{SQL: "select * from 'f.csv'"}})
	}
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(ask(t, begin(t, Options{Lake: lake}), "create view gold.old as select * from 'f.csv'; select n from gold.old"), " "); got != "gold.old is a view already 2" {
		t.Errorf("an older view gives %s", got)
	}
}
