package sql

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/internal/write"
)

// A DELETE takes the rows that a SELECT shows with the same condition, also where Spark would take others.
func TestSameRows(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, `create table a.t as select i as id, date '2026-01-01' + i as day, (i / 10)::float as rate,
		['a-b-c', 'ab-c', 'x1', 'y2z3', '', null, 'abc'][i + 1] as name from (select range::int as i from range(7))`)
	for _, condition := range []string{
		"rate = 0.1",
		"cast(rate as string) = '0.3'",
		"DayOfWeek (t.day) = 1",
		"regexp_replace(name, '-', '') = 'abc'",
		`regexp_replace(name, '([a-z])([0-9])', '\2$1\10\\', 'g') = '1$1x0\'`,
		"regexp_extract(name, '([a-z])([0-9])') = 'x1'",
		"concat(name, null) = substr('abcd', 0, 4)",
		"[id, 1] && [6, 7]",
		"to_json(t) ->> 'id' = '2' and len(json_keys(to_json(t))) = 4",
		"name.upper() = 'X1' or [x + 1 for x in [id]] = [1]",
	} {
		want := ask(t, s, "select id from a.t where "+condition+" order by id")
		got := ask(t, s, "create or replace table a.left as select * from a.t; delete from a.left t where "+condition+"; select id from a.t anti join a.left using (id) order by id")
		if fmt.Sprint(got[2:]) != fmt.Sprint(want) || len(want) == 0 {
			t.Errorf("%s\ndeletes %s\nselects %s", condition, got[2:], want)
		}
	}
}

// A statement opens no file that its condition excludes: here those files are gone.
func TestChangesSkipFiles(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	s := begin(t, Options{Lake: lake, Params: map[string]string{"id": "1", "ids": "[1, 2]"}})
	ask(t, s, "create table t (id int, rate float, at timestamp, o struct<a int>, day date) partitioned by (day); "+
		"insert into t values (1, 0.1, '2026-01-01', {'a': 1}, '2026-01-01'), (9, 5, '2999-01-01', {'a': 9}, '2999-01-01')")
	if err := os.RemoveAll(filepath.Join(lake, "t", "day=2999-01-01")); err != nil {
		t.Fatal(err)
	}
	const update, merge = "update t set id = 1 where ", "merge into t using (select '1' as id, 2 as twice) s on %s when matched then update set id = 1"
	for _, text := range []string{
		update + "id = :id", update + "id in :ids", update + "not (id > 4 or t.o.a = 7)", update + "o.a <> 9", update + "rate = 0.1",
		update + "at < now() and upper('a') <> id::string", update + "day < date_add(current_date, 1)", update + "id < 5 and id in (select 1)",
		fmt.Sprintf(merge, "t.id = s.id"), fmt.Sprintf(merge, "twice - 1 = t.id"), fmt.Sprintf(merge, "t.id < s.twice and day = '2026-01-01'"),
	} {
		if got := ask(t, s, text)[0]; !strings.Contains(got, ", 1 rows updated") {
			t.Errorf("%s: %s", text, got)
		}
	}
	if err := s.Run(t.Context(), update+"id % 2 = 1", &record{}); err == nil || !strings.Contains(err.Error(), "is gone") {
		t.Errorf("a condition that excludes no file: %v", err)
	}
	if got := ask(t, s, "delete from t where day > current_date + 30")[0]; !strings.HasSuffix(got, ", 1 rows deleted") {
		t.Errorf("a partition is deleted unread: %s", got)
	}
}

// A statement runs again if another writer has added rows that its condition or a subquery could read, and only then.
func TestChangesConflict(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	s, other := begin(t, Options{Lake: lake}), begin(t, Options{Lake: lake})
	runs := 0
	if err := duckdb.RegisterScalarUDF(s.db.Conn, "meanwhile", meanwhile{func() {
		if runs++; runs == 1 {
			if err := other.Run(context.Background(), "insert into t values (2, 'b')", &record{}); err != nil {
				t.Error(err)
			}
		}
	}}); err != nil {
		t.Fatal(err)
	}
	const once = " and (select meanwhile())"
	for _, tt := range []struct {
		statement, rows string
		runs            int
	}{
		{"delete from t where shop = 'a'" + once, "2b", 1},
		{"delete from t where shop >= 'a'" + once, "", 2},
		{"update t set id = (select count(*) * 10 from t) where shop = 'a'" + once, "2b 20a", 2},
		{"update t set id = (select count(*) * 10 from t where shop = 'a') where shop = 'a'" + once, "2b 10a", 1},
		{"merge into t using (select 'a' as shop where true" + once + ") s on t.shop = s.shop when matched then delete", "2b", 1},
		{"merge into t using (select 'b' as shop where true" + once + ") s on t.shop = s.shop when not matched then insert (id, shop) values (3, shop)", "1a 2b", 2},
	} {
		ask(t, s, "create or replace table t partitioned by (shop) as select 1 as id, 'a' as shop")
		runs = 0
		ask(t, s, tt.statement)
		if got := strings.Join(ask(t, s, "select id || shop from t order by id"), " "); got != tt.rows || runs != tt.runs {
			t.Errorf("%s\nleaves %q after %d runs, want %q after %d", tt.statement, got, runs, tt.rows, tt.runs)
		}
	}
}

// Every table that a statement reads needs the right to select from it.
func TestChangesNeedRightsForWhatTheyRead(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	ask(t, as(t, lake, "root"), "create table silver.orders as select 1 as id; create table open.t as select 1 as id; grant select on database silver to bob")
	anna, bob := as(t, lake, "anna"), as(t, lake, "bob")
	for _, text := range []string{
		"update open.t set id = (select max(id) from silver.orders)",
		"update open.t set id = o.id from silver.orders o",
		"with o as (from silver.orders) merge into open.t using (select 5 as id) s on t.id = s.id when not matched and s.id in (from o) then insert *",
		"delete from open.t using silver.orders o where t.id > o.id",
		"insert into open.t replace where id in (select id from silver.orders) values (1)",
	} {
		if err := anna.Run(t.Context(), text, &record{}); !errors.As(err, new(*catalog.DeniedError)) {
			t.Errorf("anna: %s: %v", text, err)
		}
		ask(t, bob, text)
	}
}

func TestChangesWithOtherTables(t *testing.T) {
	t.Parallel()
	const before, twice = "1:10 2:20", "(values (1, 5), (1, 6)) s(id, n)"
	checkMeanings(t, "create table t as select * from (values (1, 10), (2, 20)) v(id, n)", "select id || ':' || n from t order by id", []meaning{
		{"update t set n = s.n from " + twice + " where t.id = s.id", before, "the same row of the table (id = 1)"},
		{"merge into t using " + twice + " on t.id = s.id when matched then update set *", before, "the same row of the table (id = 1)"},
		{"delete from t using " + twice + " where t.id = s.id", "2:20", ""},
		{"merge into t using (select 1 as id, 7 as file_row_number) s on t.id = s.id + (select 1) when matched then update set n = file_row_number when not matched then insert (id) values (9)", "1:10 2:7", ""},
		{"update t set n = (select len(to_json(t)))", before, "name its columns"},
		{"update t set n = n + '5' where id::string < 2 && nvl(n, 0) <=> 10L", "1:15 2:20", ""},
		{"delete from t where n like '2%' and n::string not between 3 and 19", "1:10", ""},
		{"insert into t replace where nvl(id, 0) % 2 = 1 values (3, 30)", "2:20 3:30", ""},
		{"insert into t replace where id % 2 = 1 values (3, 30), (4, 40)", before, "violated by 1 of the new rows"},
	})
}

// The substitute for split names its string four times, so that it grows with each level.
func TestNestedSubstitutesAreBounded(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		testenv.NotApplicable(t, "reaching the limit takes seconds")
	}
	s := begin(t, Options{Lake: t.TempDir()})
	deep := strings.Repeat("split(", 30) + "n::text" + strings.Repeat(", ',', 2)[1]", 30)
	if err := s.Run(t.Context(), "create table t (n int); update t set n = "+deep, &record{}); !errors.Is(err,
		write.ErrTooManyProbes) {
		t.Error(err)
	}
}
