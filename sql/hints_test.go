package sql

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/sql/internal/duck"
)

// Where DuckDB lacks a function of Spark's, or has another of its name, the error says what does the
// same, and that runs.
func TestHints(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	const from = ` from (select 1 as a, null::int as b, date '2026-01-31' as day, date '2026-02-28' as later, timestamp '2026-01-31 10:00:00' as at, 'a1' as text, '{"k": 1}' as doc, [1, 2] as items)`
	calls := map[string]string{"datediff": "datediff(later, day)", "date_sub": "date_sub(day, 3)", "trunc": "trunc(day, 'month')", "element_at": "element_at(items, 1)"}
	for name, instead := range duck.SparkEquivalents {
		call := calls[name]
		if call == "" {
			call = name + "(a)"
		}
		err := s.Run(t.Context(), "select "+call+from, &record{})
		if err == nil || !strings.Contains(err.Error(), instead) || strings.Contains(err.Error(), "Did you mean") {
			t.Errorf("%s says %v", call, err)
		}
		if err := s.Run(t.Context(), "select "+instead+from, &record{}); err != nil {
			t.Errorf("%s: %v", instead, err)
		}
	}
}

// WITH may stand before INSERT, as in Spark, and behind its table.
func TestWithInsert(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, "create table a.t (id int, name string)")
	const text = "with n as (select 1 as id), m as (select id + 1 as id from n where id in (select 1)) insert into a.t (id) select * from n union all select * from m"
	if _, err := s.Describe(t.Context(), text, nil); err != nil {
		t.Error(err)
	}
	ask(t, s, text+"; with n as (select 3 as id, 'x' as name) insert overwrite table a.t from n")
	if got := strings.Join(ask(t, s, "select count(*) from a.t version as of 1; select * from a.t"), " "); got != "2 3|x" {
		t.Errorf("the table has %s", got)
	}
	if err := s.Run(t.Context(), "prepare x as select 1", &record{}); err == nil || !strings.Contains(err.Error(), "--param") {
		t.Errorf("PREPARE says %v", err)
	}
}

// A slip is told with what mends it, in a few lines.
func TestSlips(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, "create table a.t as select 1 as id, date '2026-01-01' as day, 'a' as region")
	for text, want := range map[string]string{
		`select * from a.t where region = "north"`:  "a text stands in single quotes, as in 'north'",
		"select * from a.t where day = 2026-01-31":  "a date stands in single quotes",
		"select day + region from a.t":              "'+(DATE, VARCHAR)'. You might need to add explicit type casts.\n\nLINE 1",
		"select regoin from a.t":                    `Candidate bindings: "region"`,
		"select o.regoin from a.t o":                "o has no column regoin: did you mean region?",
		"delete from a.t where regoin = 'a'":        "the table has no column regoin: did you mean region?",
		"update a.t set id = idd":                   "the table has no column idd: did you mean id?",
		"insert into a.t values (1, 'x', 'a')":      "casting from source column day",
		"insert into a.t (day, id) values ('x', 1)": "casting from source column day",
	} {
		if err := s.Run(t.Context(), text, &record{}); err == nil || !strings.Contains(err.Error(), want) || strings.Count(err.Error(), "\n") > 6 || strings.Contains(text, "regoin") && strings.Contains(err.Error(), "quotes") {
			t.Errorf("%s says %v, want %s", text, err, want)
		}
	}
}

func TestDuckDBsReaderNamesTheOneForOtherEncodings(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "d.csv")
	if err := os.WriteFile(file, []byte("a,b\n1,K\xf6ln\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	err := begin(t, Options{Lake: t.TempDir()}).Run(t.Context(), "from '"+file+"'", &record{})
	if err == nil || !strings.Contains(err.Error(), "read it with read_files") {
		t.Errorf("got %v", err)
	}
}
