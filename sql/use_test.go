package sql

import (
	"fmt"
	"strings"
	"testing"
)

// After USE, tables and views that are named without a database are those of one.
func TestUse(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, "create table orders as select 0 as id; create table silver.orders as select 1 as id; create table silver.`use` as select 7 as id")
	for _, tt := range []struct{ text, want string }{
		{"select id from orders", "0"},
		{"USE silver; select id from orders; select id from default.orders; select orders.id from orders where id > 0", "names without a database are those of silver 1 0 1"},
		{"insert into orders values (2); update orders set id = 3 where orders.id = 2; delete from orders where id = 1; select id from silver.orders", "silver.orders is at version 1, 1 rows inserted silver.orders is at version 2, 1 rows updated silver.orders is at version 3, 1 rows deleted 3"},
		{"create table changes as select 4 as id; merge into orders using changes c on orders.id = c.id when not matched then insert *", "silver.changes is at version 0 silver.orders is at version 4, 1 rows inserted"},
		{"create temp view changes as select 5 as id; select id from changes; merge into orders using changes on orders.id = changes.id when not matched then insert *; drop view changes", "done 5 silver.orders is at version 5, 1 rows inserted changes is dropped"},
		{"create view newest as select max(id) as id from orders; select id from newest", "silver.newest is a view 5"},
		{"describe orders; select count(*) from orders version as of 3", "id|INTEGER|YES|<nil>|<nil>|<nil> 1"},
		{"alter table changes rename to old; drop table old", "silver.changes is silver.old silver.old is dropped; its files are in the folder _trash of the lake"},
		{"show tables", "orders silver.newest silver.orders silver.use"},
		{"use database default; select id from silver.newest; select id from orders", "names without a database are those of default 5 0"},
		{"select id from silver.use", "7"},
	} {
		if got := strings.Join(ask(t, s, tt.text), " "); got != tt.want {
			t.Errorf("%s\ngave %s\nwant %s", tt.text, got, tt.want)
		}
	}
}

// USE holds in statements whose tables DuckDB does not name: those of the session, PIVOT, SUMMARIZE, COPY.
func TestUseEverywhere(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	file := t.TempDir() + "/orders.csv"
	ask(t, s, "create table silver.orders as select 3 as id, 'a' as k; create table days as select 4 as id; use silver")
	for _, tt := range []struct{ text, want string }{
		{"create temp view v as select * from orders; select id from v", "done 3"},
		{"create or replace temp table v2 (n) as with o as (select * from orders) select o.id from o join orders using (id) where orders.id > 0; select n from v2", "done 3"},
		{"create temp table v3 as with orders as (select 7 as id) select id from orders; select id from v3", "done 7"},
		{"create temp table v4 as select id from days; select id from v4", "done 4"},
		{"create macro newest() as table select max(id) from orders; select * from newest()", "done 3"},
		{"pivot orders on k using sum(id)", "3"},
		{"select a from (pivot orders on k using sum(id))", "3"},
		{"with orders as (select 7 as id, 'z' as k) pivot orders on k using sum(id)", "7"},
		{"create temp table v5 as pivot orders on k using sum(id); select a from v5", "done 3"},
		{"select column_name, max from (summarize orders)", "id|3 k|a"},
		{"copy orders to '" + file + "'; select id from '" + file + "'", "1 3"},
		{"copy (select id + 1 as id from orders) to '" + file + "'; select id from '" + file + "'", "1 4"},
		{"table orders; show orders", "3|a id|INTEGER|YES|<nil>|<nil>|<nil> k|VARCHAR|YES|<nil>|<nil>|<nil>"},
		{"create temp table orders as select 9 as id, 'q' as k; pivot orders on k using sum(id); select max from (summarize orders) limit 1; table orders", "done 9 9 9|q"},
		{"use default; show days", "names without a database are those of default id|INTEGER|YES|<nil>|<nil>|<nil>"},
	} {
		if got := strings.Join(ask(t, s, tt.text), " "); got != tt.want {
			t.Errorf("%s\ngave %s\nwant %s", tt.text, got, tt.want)
		}
	}
}

// A temporary view, and one of it, reads the newest version, whoever wrote that.
func TestTemporaryViewIsNew(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	s, other := begin(t, Options{Lake: lake}), begin(t, Options{Lake: lake})
	ask(t, s, "create table s.t as select 1 as a; create temp view v as select * from s.t; create temp view w as select a from v; create macro most() as (select max(a) from s.t)")
	for i, who := range []*Session{s, other, s} {
		ask(t, who, fmt.Sprintf("insert into s.t values (%d)", i+2))
		want := fmt.Sprintf("%d %[1]d %[1]d", i+2)
		if got := strings.Join(ask(t, s, "select max(a) from w; select most(); select count(*) from v"), " "); got != want {
			t.Errorf("after insert %d: %s, want %s", i+1, got, want)
		}
	}
}

// Tables are listed by database, those right in the lake by default, and a database that is not there is named
// with the one that may be meant.
func TestDatabaseNamed(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, "create table days as select 1 as id; create table silver.orders as select 1 as id; create view silver.v as select 2 as n; create database gold")
	for text, want := range map[string]string{
		"show tables in default": "days", "show tables in main": "days", "show tables in Silver": "silver.orders silver.v", "show tables in gold": "", "show views in silver": "silver.v",
		"show views in default": "", "show tables": "days silver.orders silver.v",
	} {
		if got := strings.Join(ask(t, s, text), " "); got != want {
			t.Errorf("%s gave %s, want %s", text, got, want)
		}
	}
	for _, verb := range []string{"use", "show tables in", "show views from", "describe database", "drop database"} {
		for name, want := range map[string]string{"sliver": "database sliver: not found: did you mean silver?", "xyz": "database xyz: not found: SHOW DATABASES lists them"} {
			if err := s.Run(t.Context(), verb+" "+name, &record{}); err == nil || err.Error() != want {
				t.Errorf("%s %s: %v, want %s", verb, name, err, want)
			}
		}
	}
}

// Tables without a database are those of the first one in a search_path, as clients of PostgreSQL say it.
func TestSearchPath(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, "create table silver.orders as select 1 as id; create table orders as select 2 as id")
	for _, tt := range []struct{ path, want string }{{"silver", "1"}, {`"$user", public`, "2"}, {"'silver', public, pg_catalog", "1"}, {"", "2"}} {
		if err := s.UseFirst(t.Context(), tt.path); err != nil {
			t.Fatal(err)
		}
		if got := ask(t, s, "select id from orders"); got[0] != tt.want {
			t.Errorf("search_path %s: orders has %s", tt.path, got)
		}
	}
	for path, want := range map[string]string{"sliver": "database sliver: not found", "silver, gold": "leave one out"} {
		if err := s.UseFirst(t.Context(), path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("search_path %s: %v", path, err)
		}
	}
}
