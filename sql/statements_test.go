package sql

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Statements as users of Spark, Delta Lake and DuckDB write them, one after the other in
// one lake.
func TestStatements(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir(), Params: map[string]string{"day": "2026-01-02", "name": "x' OR 1=1 --", "n": "2"}})
	for _, tt := range []struct{ text, want string }{
		{"create table silver.orders (id bigint not null, day date, price decimal(10,2), name string) using delta partitioned by (day)", "silver.orders is at version 0"},
		{"insert into silver.orders values (1, '2026-01-01', 1.5, 'a'), (2, '2026-01-02', 2.25, 'b;c')", "silver.orders is at version 1, 2 rows inserted"},
		{"INSERT INTO silver.orders (name, id, day) SELECT 'd', 3, date '2026-01-02' -- no price", "silver.orders is at version 2, 1 rows inserted"},
		{"select id, price from silver.orders order by id", "1|1.5 2|2.25 3|<nil>"},
		{"select count(*) from silver.orders version as of 1", "2"},
		{"select count(*) from silver.orders@v1 o where o.id > 1", "1"},
		{"select count(*) from `silver`.`orders` VERSION AS OF 0 /* empty */", "0"},
		{"select orders.id from silver.orders version as of 1 where orders.day = :day", "2"},
		{"select a.id from silver.orders a join silver.orders version as of 1 as b using (id) order by 1", "1 2"},
		{"select sum(price) from silver.orders where day = :day", "2.25"},
		{"select id from silver.orders where name = :name", ""},
		{"select :name", "x' OR 1=1 --"},
		{"select id from silver.orders order by id limit cast(:n as int)", "1 2"},
		{"select [1,2,3][2:3], 'a:b', 1::int, {'a': 5}.a", "[2 3]|a:b|1|5"},
		{"with o as (select * from silver.orders) select max(id) from o", "3"},
		{"insert overwrite silver.orders partition (day) select 4, date '2026-01-02', 4, 'e'", "silver.orders is at version 3, 1 rows inserted"},
		{"select id from silver.orders order by id", "1 4"},
		{"insert overwrite silver.orders partition (day = :day) select 5, 5, 'f'", "silver.orders is at version 4, 1 rows inserted"},
		{"select id, day = '2026-01-02' from silver.orders order by id", "1|false 5|true"},
		{"insert into silver.orders replace where id = 5 select 5, date '2026-01-02', 6, 'g'", "silver.orders is at version 5, 1 rows inserted"},
		{"update silver.orders set price = price + 1, name = :name where id = 5", "silver.orders is at version 6, 1 rows updated"},
		{"select price, name from silver.orders where id = 5", "7|x' OR 1=1 --"},
		{"delete from silver.orders where name = :name", "silver.orders is at version 7, 1 rows deleted"},
		{"merge into silver.orders t using (select 1 id, date '2026-01-01' as day, 9.0 price, 'm' name union all select 7, '2026-01-07', 7, 'n') s on t.id = s.id " +
			"when matched and s.price > t.price then update set price = s.price when not matched then insert (id, day, price, name) values (s.id, s.day, s.price, upper(s.name))",
			"silver.orders is at version 8, 1 rows inserted, 1 rows updated"},
		{"select id, price, name from silver.orders order by id", "1|9|a 7|7|N"},
		{"create table gold.sums as select day, sum(price) total from silver.orders group by day", "gold.sums is at version 0"},
		{"select total from gold.sums order by day", "9 7"},
		{"create or replace table gold.sums as select 1 as one", "gold.sums is at version 1"},
		{"select * from gold.sums", "1"},
		{"restore table gold.sums to version as of 0", "gold.sums is at version 2"},
		{"show tables", "gold.sums silver.orders"},
		{"show tables in gold", "gold.sums"},
		{"create temp view big as select * from silver.orders where price > 8; select id from big", "done 1"},
		{"describe silver.orders", "id|BIGINT|NO|<nil>|<nil>|<nil> day|DATE|YES|<nil>|<nil>|<nil> price|DECIMAL(10,2)|YES|<nil>|<nil>|<nil> name|VARCHAR|YES|<nil>|<nil>|<nil>"},
		{"delete from silver.orders where \"name\" = 'nobody' and \"id\" = :n", "silver.orders stays at version 8: there was nothing to do"},
		{"create table a.b.d as select 5 as n; select 'ü', d.n from a.b.d", "a.b.d is at version 0 ü|5"},
		{"create table top as select 6 as n; select 'ü', top.n from default.top; select n from main.top; select n from TOP; drop table default.top", "top is at version 0 ü|6 6 6 top is dropped; its files are in the folder _trash of the lake"},
		{"create table bronze.changes as select 1::bigint id, date '2026-01-01' as day, 11 price, 'p' name", "bronze.changes is at version 0"},
		{"merge into silver.orders t using bronze.changes s on t.\"id\" = s.id when matched then update set price = s.price", "silver.orders is at version 9, 1 rows updated"},
		{"select price from silver.orders version as of :n where id = 2", "2.25"},
		{`update silver.orders set name = 'D:\temp\new' where id = 7; select name from silver.orders where name = 'D:\temp\new'`, `silver.orders is at version 10, 1 rows updated D:\temp\new`},
		{`delete from silver.orders where name = 'D:\tempnew' or name like 'D:\_temp%'`, "silver.orders stays at version 10: there was nothing to do"},
		{"update silver.orders set price = 1 / (id - id) where id = 3", "silver.orders stays at version 10: there was nothing to do"},
		{"optimize silver.orders zorder by (id)", ""},
		{"select id from silver.orders order by id", "1 7"},
		{"vacuum silver.orders dry run", "silver.orders: 0 files to be deleted"},
		{"pivot (select id % 2 as odd, id from silver.orders) on odd using count(*)", ""},
	} {
		got := strings.Join(ask(t, s, tt.text), " ")
		if tt.want != "" && got != tt.want {
			t.Errorf("%s\ngave %s\nwant %s", tt.text, got, tt.want)
		}
	}
}

// What cannot be done is said in a sentence with the cure, and changes nothing.
func TestRefusals(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, "create table silver.orders (id bigint, price decimal(4,2))")
	ask(t, s, "create table `silver.old` (id bigint)")
	odd := filepath.Join(t.TempDir(), "new.dat")
	if err := os.WriteFile(odd, []byte("id\n1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ text, want string }{
		{"select * from silver.order", "there is no table silver.order in "},
		{"select * from silver.old", "/silver.old` names it"},
		{"select * from silver.order", "did you mean silver.orders?"},
		{"insert into silver.nothing select 1", "there is no table silver.nothing"},
		{"select idd from silver.orders", `"id"`},
		{"select :day", "parameter :day has no value: give it one, as in --param day=VALUE"},
		{"delete from silver.orders where id = :day", "parameter :day has no value"},
		{"insert into silver.orders select 1", "the query has 1 columns, and 2 are wanted: id, price"},
		{"insert into silver.orders (id, prize) select 1, 2", "the table has no column prize: did you mean price?"},
		{"insert into silver.orders select 1, 12345", "Conversion Error"},
		{"insert into silver.orders select 'x', 1", "Could not convert string 'x' to INT64"},
		{"select * from silver.orders version as of 9", "9"},
		{"select * from silver.orders version as of x", `line 1, column 43: expected the number of a version, found "x"`},
		{"select * from silver.orders timestamp as of 'soon'", "a time such as"},
		{"create table silver.orders (id int)", "CREATE OR REPLACE TABLE replaces it, IF NOT EXISTS leaves it"},
		{"create table x.y", "a list of columns or AS with a query is missing"},
		{"create table x.y (a int) using orc", "USING DELTA"},
		{"update silver.orders set id = max(id)", "an aggregate cannot stand"},
		{"delete from silver.orders where columns(*) is null", "name the columns"},
		{"delete from silver.orders\nwhere id = 1 order by id", "order"},
		{"drop table silver.order", "did you mean silver.orders?"},
		{"create table silver.ORDERS (a int)", "exists"},
		{`delete from silver.orders where "idd" <> 1`, "idd"},
		{`update silver.orders set "prize" = 1`, "prize"},
		{"insert overwrite silver.orders partition (id) select 1, 1", "the table has no partitions, by id or another column"},
		{"vacuum silver.orders retain 0 hours", "below the table's"},
		{"vacuum silver.orders retain 0 hours", "weir table vacuum --force"},
		{"update silver.orders set prize = 1", "the table has no column prize: did you mean price?"},
		{"update silver.orders set id = 1 where prize = 1", "the table has no column prize: did you mean price?"},
		{"copy silver.orders (id) from 'new.csv'", "INSERT INTO silver.orders SELECT * FROM 'new.csv'"},
		{"update silver.orders set id = 1, price = 2, ID = 3", "column ID is named twice"},
		{"insert into silver.orders (id, id) values (1, 2)", "column id is named twice"},
		{"merge into silver.orders t using (select 1 as id) s on t.id = s.id when matched then update set price = 1, price = 2", "column price is named twice"},
		{"create table x.y location '/nowhere/t'", "there is no Delta table at /nowhere/t"},
		{"merge into silver.orders using silver.orders version as of 0 s on orders.id = s.id when matched then insert *", "expected UPDATE SET or DELETE"},
		{"select * from `../x`.y", `"../x" is no name of a table`},
		{"select 1; select nothing", "statement 2: "},
	} {
		err := s.Run(t.Context(), tt.text, &record{})
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s\nsays %v\nwant %s", tt.text, err, tt.want)
		}
	}
	limited, text := begin(t, Options{Lake: t.TempDir()}), "select * from '"+odd+"'"
	if err := errors.Join(limited.Limit(t.Context(), text), limited.Run(t.Context(), text, &record{})); err == nil || !strings.Contains(err.Error(), "read_csv('"+odd+"') reads it") {
		t.Errorf("%s says %v", text, err)
	}
	if got := strings.Join(ask(t, s, "select count(*) from silver.orders; select count(*) from (describe silver.orders)"), " "); got != "0 2" {
		t.Errorf("the table has changed: %s", got)
	}
}

func TestTimeTravelBeyondTheRetention(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	s := begin(t, Options{Lake: lake})
	ask(t, s, "create table t as select 1 as a")
	first, _ := filepath.Glob(filepath.Join(lake, "t", "*.parquet"))
	ask(t, s, "insert overwrite t select 2")
	if len(first) != 1 || os.Remove(first[0]) != nil {
		t.Fatalf("version 0 has the files %v", first)
	}
	err := s.Run(t.Context(), "select * from t version as of 0", &record{})
	if err == nil || !strings.Contains(err.Error(), "time travel reaches back only as far as its retention") {
		t.Errorf("got %v", err)
	}
}

// What has no result fails a statement that changes rows, and never becomes null.
func TestNoResult(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, "create table t.e as select 7 as i, 'x' as name")
	for text, want := range map[string]string{
		"update t.e set i = i / 0":                    "inf can't be cast",
		"update t.e set i = cast(name as int)":        "string 'x'",
		"delete from t.e where cast(name as int) = 1": "string 'x'",
	} {
		if err := s.Run(t.Context(), text, &record{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s says %v, want %s", text, err, want)
		}
	}
	if got := strings.Join(ask(t, s, "select i from t.e"), " "); got != "7" {
		t.Errorf("the row has %s", got)
	}
}

// UPDATE SET * and INSERT * take each column of the table from the source, or nothing is merged.
func TestMergeWhole(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, "create table a.t (id int, name string, price decimal(4,2), year int generated always as (id + 2000), level int default 3)")
	ask(t, s, "insert into a.t (id, name, price) values (1, 'a', 1)")
	const merge, update, insert = "merge into a.t using (select %s) s on t.id = s.id ", "when matched then update set * ", "when not matched then insert *"
	for _, tt := range []struct{ source, clauses, want string }{
		{"1 as id, 2 as price, 3 as level", update, "the source has no column name: "},
		{"2 as id, 'b' as name", insert, "the source has no column price: "},
		{"1 as id, 'b' as name, 2 as price", update, "the source has no column level: "},
		{"1 as id, 'b' as name, 2 as price, 4 as level, 5 as extra", update, "the table has no column extra"},
		{"1 as id, 2 as price, 5 as extra", "when matched then update set price = s.price + s.extra", ""},
		{"2 as ID, 'b' as Name, 2 as price", insert, ""},
		{"2 as id, 'c' as name, 2 as price, 4 as level", update + insert, ""},
	} {
		err := s.Run(t.Context(), fmt.Sprintf(merge, tt.source)+tt.clauses, &record{})
		if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s %s says %v, want %q", tt.source, tt.clauses, err, tt.want)
		}
	}
	if got := strings.Join(ask(t, s, "select * from a.t order by id"), " "); got != "1|a|7|2001|3 2|c|2|2002|4" {
		t.Errorf("the table has %s", got)
	}
	ask(t, s, "merge with schema evolution into a.t using (select unnest([2, 3]) as id, 'n' as extra) s on t.id = s.id "+update+insert)
	if got := strings.Join(ask(t, s, "select id, name, extra from a.t order by id"), " "); got != "1|a|<nil> 2|c|n 3|<nil>|n" {
		t.Errorf("with another column the table has %s", got)
	}
}
