package sql

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// A meaning is what a statement does to a table that was just set up.
type meaning struct {
	statement string
	rows      string // of the table afterwards
	refusal   string // part of the error; "" if it succeeds
}

func checkMeanings(t *testing.T, setup, query string, cases []meaning) {
	t.Helper()
	for _, tt := range testenv.Sample(cases) {
		s := begin(t, Options{Lake: t.TempDir()})
		ask(t, s, setup)
		err := s.Run(t.Context(), tt.statement, &record{})
		if (err == nil) != (tt.refusal == "") || err != nil && !strings.Contains(err.Error(), tt.refusal) {
			t.Errorf("%s\nerror %v, want %q", tt.statement, err, tt.refusal)
		}
		if got := strings.Join(ask(t, s, query), " "); got != tt.rows {
			t.Errorf("%s\nleaves %s\nwant   %s", tt.statement, got, tt.rows)
		}
	}
}

// INSERT INTO appends, with PARTITION too, as in Spark and Hive.
func TestInsertPartition(t *testing.T) {
	t.Parallel()
	const before = "1ax 2ay 3bx"
	checkMeanings(t, "create table t (n int, shop string, till string) partitioned by (shop, till); insert into t values (1, 'a', 'x'), (2, 'a', 'y'), (3, 'b', 'x')",
		"select n || shop || till from t order by n", []meaning{
			{"insert into t partition (shop = 'a', till = 'x') values (9)", before + " 9ax", ""},
			{"insert into t partition (shop = 'a') values (9, 'y')", before + " 9ay", ""},
			{"insert into t partition (shop = 'a', till) values (9, 'x')", before + " 9ax", ""},
			{"insert into t partition (shop, till) values (9, 'b', 'x')", before + " 9bx", ""},
			{"insert overwrite t partition (shop = 'a') values (9, 'x')", "3bx 9ax", ""},
			{"insert overwrite t partition (shop, till) values (9, 'a', 'x')", "2ay 3bx 9ax", ""},
			{"insert into t replace where shop = 'b' values (9, 'b', 'y')", "1ax 2ay 9by", ""},
			{"insert into t partition (shop = 'a') replace where till = 'x' values (9, 'x')", before, "cannot be combined"},
			{"insert overwrite t partition (shop = 'a', till) values (9, 'x')", before, "say all of them, or none"},
		})
}

// A comment means nothing, wherever it stands.
func TestCommentsInChanges(t *testing.T) {
	t.Parallel()
	checkMeanings(t, "create table t (id int, -- the key\n n int /* pieces, or (none */); insert into t values (1, 10), (2, 30)",
		"select id || ':' || n from t order by id", []meaning{
			{"delete from t where n < 20 -- 25\n and id > 0", "2:30", ""},
			{"update t set n = n /* was /* nested */ */ + 1 -- 5\n + 1 where id = 1", "1:12 2:30", ""},
			{"update t set n = 1 -/**/-2 where '--' <> '/*'", "1:3 2:3", ""},
			{"merge into t using (select 2 as id) s on t.id = -- 1\n s.id when matched then update set n = 7 -- 1\n * 2", "1:10 2:14", ""},
			{"insert into t replace where n < 20 -- 25\n and id > 0 values (5, 5)", "2:30 5:5", ""},
			{"alter table t add constraint small check (n < 40 -- 50\n); insert into t values (3, 60)", "1:10 2:30", "small"},
		})
}

// SET writes the column that it names, or is refused.
func TestQualifiedAssignments(t *testing.T) {
	t.Parallel()
	const merge = "merge into t as d using (select 1 as id) s on d.id = s.id when matched then update set "
	checkMeanings(t, "create table t (id int, zip int, home struct<zip: int>); insert into t select 1, 2, {'zip': 3}",
		"select zip || ' ' || home.zip from t", []meaning{
			{"update t set t.zip = 9", "9 3", ""},
			{"update t as d set D.zip = 9", "9 3", ""},
			{merge + "d.zip = 9", "9 3", ""},
			{"update t set home.zip = 9", "2 9", ""},
			{"update t set t.home.zip = zip, zip = home.zip", "3 2", ""},
			{merge + "d.home.zip = 9", "2 9", ""},
			{"update t set home.city = 9", "2 3", "has no field city"},
			{"update t set zip.a = 9", "2 3", "has no field a"},
			{"update t set home.zip = 9, t.home = null", "2 3", "home is named twice"},
			{"update t set home = {'zip': 1, 'city': 'x'}", "2 3", "no field home.city"},
			{"update t set other.zip = 9", "2 3", "other is not the table that is changed"},
			{merge + "s.zip = 9", "2 3", "s is not the table that is changed"},
		})
}

// A query has the same answer whether its rows lie in one file or in one file each.
func TestPruningFollowsCasts(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir(), Params: map[string]string{"noon": "2026-05-04 12:00:00"}})
	const columns = " (seen timestamp, x double, price decimal(10, 4)); "
	ask(t, s, "create table apart"+columns+"insert into apart values ('2026-05-04 07:00:00', 2, 1.2340); insert into apart values ('2026-05-04 19:00:01', 5, 7)")
	ask(t, s, "create table together"+columns+"insert into together select * from apart")
	for _, where := range []string{
		"seen >= :noon::date", "seen >= cast('2026-05-04 12:00:00' as date)", "seen >= '2026-05-04 19:00:01.4'::timestamp_s",
		"x = '1.6'::int", "price = '1.2341'::decimal",
	} {
		const count = "select count(*) from "
		got, want := ask(t, s, count+"apart where "+where), ask(t, s, "with everything as materialized (from together) "+count+"everything where "+where)
		if got[0] != want[0] || want[0] == "0" {
			t.Errorf("where %s: %s rows, want %s, and more than 0", where, got[0], want[0])
		}
	}
}

// Expressions of a MERGE see the source's values as they are, also in columns that the target has in another type.
func TestMergeSeesSourceAsItIs(t *testing.T) {
	t.Parallel()
	const merge = "merge into t using (select '01' as id, 2.50::decimal(4,2) as n, 'none' as at) s on t.id = s.id when matched then update set "
	checkMeanings(t, "create table t (id bigint, n int, at date, note string); insert into t values (1, 0, '2026-03-01', '')",
		"select concat_ws(' ', id, n, t.at, note) from t", []meaning{
			{merge + "note = s.id", "1 0 2026-03-01 01", ""},
			{merge + "n = s.n * 10, note = s.at", "1 25 2026-03-01 none", ""},
			{merge + "at = cast(nullif(s.at, 'none') as date), note = 'x'", "1 0 x", ""},
			{merge + "at = s.at", "1 0 2026-03-01 ", "none"},
			{"merge into t using (select '01' as id, 2.5 as n, '2026-04-01' as at, 7 as note) s on s.id = t.id when matched then update set *", "1 3 2026-04-01 7", ""},
		})
}

// CREATE OR REPLACE leaves the table that it describes, with the id and the history of the old one.
func TestReplaceRedefines(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, `create table t (id int, zip int) cluster by (zip) comment 'old' tblproperties ('team' = 'x', 'delta.columnMapping.mode' = 'name');
		alter table t add constraint small check (zip < 10); insert into t values (1, 1)`)
	before, _ := s.lake.Existing(t.Context(), []string{"t"})
	id := before.Latest().Metadata().ID
	ask(t, s, "create or replace table t comment 'new' tblproperties ('delta.appendOnly' = true, 'delta.enableDeletionVectors' = 'true') as select 50 as id")
	now := before.Latest()
	m := now.Metadata()
	if got := strings.Join(slices.Sorted(maps.Keys(m.Configuration)), " "); got != "delta.appendOnly delta.columnMapping.maxColumnId delta.columnMapping.mode delta.enableDeletionVectors" {
		t.Errorf("properties %s", got)
	}
	if m.ID != id || m.Description != "new" || len(now.ClusteringColumns()) > 0 || !slices.Contains(*now.Protocol().WriterFeatures, "deletionVectors") {
		t.Errorf("%+v, clustered by %v, %v", m, now.ClusteringColumns(), *now.Protocol().WriterFeatures)
	}
	for statement, want := range map[string]string{
		"delete from t": "append", "create or replace table t (id int)": "append",
		"create table u (id int); create or replace table u (id int) tblproperties ('delta.columnMapping.mode' = 'id')": "column mapping",
	} {
		if err := s.Run(t.Context(), statement, &record{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", statement, err)
		}
	}
}

// A name means the same table in a statement that writes as in a query, and no statement only pretends to write.
func TestTemporaryNameHidesTable(t *testing.T) {
	t.Parallel()
	const temporary = "temporary table or view"
	checkMeanings(t, "create table t as select 1 as n; create temp table t as select 2 as n",
		"create temp table if not exists t (n int); drop table t; select n from t", []meaning{
			{"delete from t", "done the temporary table t is dropped 1", temporary},
			{"insert overwrite T select 3", "done the temporary table t is dropped 1", temporary},
			{"merge into t using (select 1 as n) s on t.n = s.n when matched then delete", "done the temporary table t is dropped 1", temporary},
			{"alter table t rename to u", "done the temporary table t is dropped 1", temporary},
			{"drop table t", "done the temporary table t is dropped 1", ""},
			{"update default.t set n = 4", "done the temporary table t is dropped 4", ""},
			{"drop table default.t; create table t as select 5 as n", "done the temporary table t is dropped 5", ""},
			{"comment on table t is 'x'", "done the temporary table t is dropped 1", "is a temporary table"},
		})
}

// Numbers of different types are equal in a MERGE where they are in a join.
func TestMergeKeysOfOtherTypes(t *testing.T) {
	t.Parallel()
	const clauses = " s on s.given = t.k when matched then update set n = 1 when not matched then insert (k, n) values (s.given, 2)"
	checkMeanings(t, "create table t as select 0.3::float as k, 0 as n", "select n from t order by n", []meaning{
		{"merge into t using (select 0.3 as given)" + clauses, "1", ""},
		{"merge into t using (select 0.3::double as given)" + clauses, "0 2", ""},
	})
}
