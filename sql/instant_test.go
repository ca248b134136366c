package sql

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// A time with an offset is the same moment in each statement, and the rows that change are those of a SELECT.
func TestInstants(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir(), Params: map[string]string{"at": "2026-01-31 12:00:00+01:00"}})
	ask(t, s, "create table s.e (id int, at timestamp, said string); create table s.moments as select '2026-01-31 12:00:00+01:00' as said")
	instants := map[string]string{
		"timestamp '2026-01-31 12:00:00+01:00'":                      "11:00",
		"timestamp '2026-01-31T12:00:00-02:30'":                      "14:30",
		"timestamp '2026-01-31 12:00:00Z'":                           "12:00",
		"timestamp '2026-01-31 12:00:00'":                            "12:00",
		"cast('2026-01-31 12:00:00+01:00' as timestamp)":             "11:00",
		"cast('2026-01-31 12:00:00' as timestamp)":                   "12:00",
		"cast(concat('2026-01-31 12:00', ':00+01:00') as timestamp)": "11:00",
		"cast(:at as timestamp)":                                     "11:00",
		"'2026-01-31 12:00:00+01:00'":                                "11:00",
	}
	for _, of := range testenv.Sample(slices.Sorted(maps.Keys(instants))) {
		want := instants[of]
		merge := "merge into s.e using (select 1 as id, %s as at) s on e.id = s.id when "
		for _, text := range []string{
			"insert into s.e values (1, " + of + ", '')",
			"insert into s.e (id) values (1); update s.e set at = " + of,
			"insert into s.e (id) values (1); " + fmt.Sprintf(merge, "null") + "matched then update set at = " + of,
			fmt.Sprintf(merge, of) + "not matched then insert (id, at) values (s.id, s.at)",
		} {
			got := ask(t, s, "truncate table s.e; "+text+"; select strftime(at, '%H:%M'), at = "+of+" from s.e; delete from s.e where at = "+of+"; select count(*) from s.e")
			if cells := strings.Join(got[len(got)-3:], " "); !strings.HasPrefix(cells, want+"|true ") || !strings.HasSuffix(cells, " 0") {
				t.Errorf("%s\ngives %s, want %s", text, cells, want)
			}
		}
	}
	ask(t, s, "insert into s.e values (1, '2026-01-31 11:00:00', '2026-01-31 12:00:00+01:00'), (2, '2026-01-31 12:00:00', '2026-01-31 12:00:00+01:00')")
	for _, query := range []string{
		"select id from s.e where at = cast(said as timestamp)", "select id from s.e where at = said::timestamp", "select id from s.e where at = try_cast(said as timestamp)",
		"select id from (select id, count(at) as timestamp from s.e where id = 1 group by id)",
	} {
		if got := strings.Join(ask(t, s, query), " "); got != "1" {
			t.Errorf("%s gives %s", query, got)
		}
	}
	if got := ask(t, s, "delete from s.e where at = cast(said as timestamp); select id from s.e"); got[1] != "2" {
		t.Errorf("a DELETE leaves %s", got)
	}
}

// In a zone of the session's own no row changes that a SELECT does not show.
func TestSessionZone(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, "create table s.e (id int, at timestamp, day date); insert into s.e values (1, '2026-01-30 23:30:00', '2026-01-31'), (2, '2026-01-31 12:00:00', '2026-01-31'); set timezone='Europe/Berlin'")
	for _, where := range []string{"cast(at as date) = date '2026-01-31'", "at = '2026-01-31 13:00:00'", "at = timestamp '2026-01-31 00:30:00'", "hour(at) = 13", "at < date '2026-01-31' + 1", "at >= day"} {
		want := ask(t, s, "select count(*) from s.e where "+where)[0]
		if got := ask(t, s, "update s.e set id = id where "+where)[0]; !strings.HasSuffix(got, ", "+want+" rows updated") {
			t.Errorf("where %s: %s, and a SELECT shows %s", where, got, want)
		}
	}
	if err := s.Run(t.Context(), "delete from s.e where date_format(at, 'HH') = '12'", &record{}); err == nil || !strings.Contains(err.Error(), "SET TimeZone = 'UTC'") {
		t.Errorf("a function that computes in UTC says %v", err)
	}
	got := ask(t, s, "update s.e set at = '2026-01-31 12:00:00' where id = 2 and day = '2026-01-31'; merge into s.e using s.e s on e.id = s.id when matched then update set *; set timezone='UTC'; delete from s.e where cast(at as date) = date '2026-01-30'; select id, hour(at) from s.e")
	if got[len(got)-1] != "2|11" {
		t.Errorf("%s", got)
	}
}

// A conversion between text and Unix time says once that it ignores the session's zone.
func TestSessionZoneOfUnixTime(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, "create table s.e as select 0 as n, '1970-01-01 01:00:00' as said, '' as a, '' as b")
	for zone, want := range map[string]int{"UTC": 0, "Europe/Berlin": 1} {
		ask(t, s, "set timezone='"+zone+"'")
		for _, call := range []string{"from_unixtime(n)", "unix_timestamp(said)", "to_unix_timestamp(said)"} {
			got := ask(t, s, "update s.e set a = "+call+", b = "+call)[0]
			if strings.Count(got, "computes in UTC") != want {
				t.Errorf("%s in %s says %q, want %d warnings", call, zone, got, want)
			}
		}
	}
}

// A CASE of a MERGE keeps its own WHEN and THEN.
func TestMergeCase(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	got := ask(t, s, "create table t.c as select 1 as id, 0 as n union all select 2, 0; merge into t.c using (select 1 as id, 7 as x union all select 2, 3) s on case when s.x > 0 then c.id = s.id end "+
		"when matched and case when s.x > 5 then true else false end then update set n = case when s.x > 5 then 1 else 2 end, id = case when true then 3 end when matched then delete; select * from t.c")
	if got[len(got)-1] != "3|1" {
		t.Errorf("%s", got)
	}
}
