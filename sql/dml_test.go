package sql

import (
	"fmt"
	"testing"
)

// A DELETE takes the rows that a SELECT shows with the same condition, also where Spark would take others.
func TestSameRows(t *testing.T) {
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
