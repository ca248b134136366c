package sql

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// The page's list of what Spark answers otherwise says what is answered here.
func TestOtherThanSpark(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../docs/reference/sql.md")
	if err != nil {
		t.Fatal(err)
	}
	_, list, _ := strings.Cut(string(page), "\n## Where Spark")
	rows := regexp.MustCompile("(?m)^\\| `(.+?)` \\| (.+?) \\|").FindAllStringSubmatch(list, -1)
	if len(rows) < 6 {
		t.Fatalf("%d rows in the list", len(rows))
	}
	s := begin(t, Options{Lake: t.TempDir()})
	for _, r := range rows {
		if got := strings.ReplaceAll(strings.Join(ask(t, s, "select "+r[1]), " "), "<nil>", "null"); got != r[2] {
			t.Errorf("%s is %s, and %s on the page", r[1], got, r[2])
		}
	}
}

// A long IN list reaches DuckDB as one, and has the values of the short lists that it consists of.
func TestLongLists(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir(), Dialect: "spark", Threads: 1})
	ask(t, s, `create table t as select nullif(id, 7) - 3 as l, cast(id as int) as i, concat('K', id) as s,
		cast(id / 4 as decimal(9, 2)) as m, date_add(date '2026-01-01', cast(id as int)) as day,
		case id when 0 then double('NaN') when 1 then -0.0d else id / 4 end as x from range(12)`)
	const numbers = "-3, 0, 1.5, 2, 0.255, 5000000000, 4, 1"
	for _, tt := range [][2]string{
		{"l", numbers}, {"l", numbers + ", null"}, {"i", numbers}, {"m", numbers}, {"l * 2", numbers},
		{"x", "double('NaN'), " + numbers}, {"s", "'K1', 'k2', 'K3', '', 'it''s', null, 'K11', 'K1'"},
		{"lower(s)", "'K1', 'k2', 'k3', '', 'a', 'b', 'c', 'd'"},
		{"day", strings.Repeat("date '2026-01-03', '2026-01-05', ", 4) + "timestamp '2026-01-06 00:00:00'"},
		{"(i, s)", strings.Repeat("named_struct('i',1,'s','K1'), named_struct('i',2,'s','K1'), ", 4) + "null"},
	} {
		var each []string
		for item := range strings.SplitSeq(tt[1], ", ") {
			each = append(each, "true and "+tt[0]+" in ("+item+")")
		}
		for _, form := range []string{"select i, %s from t order by i", "select i from t where not (%s) order by i"} {
			want := ask(t, s, fmt.Sprintf(form, strings.Join(each, " or ")))
			wantAnswer(t, s, fmt.Sprintf(form, tt[0]+" in ("+tt[1]+")"), strings.Join(want, " "))
		}
	}
	// The operand fails in the rows that do not need it.
	wantAnswer(t, s, "select count(*) from t where if(i > 20, cast(s as int) in ("+numbers+"), true)", "12")
	plan := strings.Join(ask(t, s, "explain select count(*) from t where l in ("+numbers+", 9, 10, 11)"), "")
	if strings.Count(plan, " OR ") > 2 {
		t.Errorf("DuckDB compares with each value:\n%s", plan)
	}
}
