package sql

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// A merge compares and computes with the source's values as they are, whatever types the table's columns of
// their names have.
func TestMergeKeepsFractions(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	for _, tt := range testenv.Sample([]struct{ source, then, want string }{
		{"1.4 as k, 7 as i", "matched then delete", "1|0|<nil>"},
		{"1.4::double as k, 7 as i", "matched then delete", "1|0|<nil>"},
		{"1.0 as k, 7.0 as i", "matched then update set i = s.i", "1|7|<nil>"},
		{"1 as k, 7.5 as i", "matched then update set total = s.i * 2", "1|0|15"},
		{"1 as k, 7.5 as i, 1.25 as total", "matched then update set *", "1|8|1.25"},
		{"'1' as k, 8.5::double as i, 1 as total", "matched then update set *", "1|8|1"},
		{"2 as k, 6.5 as i, null as total", "not matched then insert *", "1|0|<nil> 2|7|<nil>"},
		{"5000000000 as k, 7 as i, 1 as total", "matched then delete", "1|0|<nil>"},
		{"300000.5::double as k, 7 as i, 0.1::double as total", "not matched then insert (k, i) values (1, s.i * 2)", "1|0|<nil> 1|14|<nil>"},
	}) {
		for _, merge := range []string{"merge into", "merge with schema evolution into"} {
			got := ask(t, s, "create or replace table t (k int, i int, total double); insert into t (k, i) values (1, 0); "+merge+" t using (select "+tt.source+") s on t.k = s.k when "+tt.then+"; select * from t order by k, i")
			if got := strings.Join(got[3:], " "); got != tt.want {
				t.Errorf("%s %s, when %s: %s, want %s", merge, tt.source, tt.then, got, tt.want)
			}
		}
	}
	evolved := ask(t, s, "create or replace table t (k int, f float, o struct<a int>); insert into t values (1, 0.1, null), (2, 0.1, null); merge with schema evolution into t using (select unnest([1.4, 2, 3]) as k, 0.1::double as f, 2.5 as more, {'a': 1, 'b': 'x'} as o) s on t.k = s.k and t.f <> s.f "+
		"when matched then update set * when not matched and s.k > 2 then insert *; select k, f, more, o.b from t order by k")
	if got := strings.Join(evolved[3:], " "); got != "1|0.1|<nil>|<nil> 2|0.1|2.5|x 3|0.1|2.5|x" {
		t.Errorf("a merge that adds columns leaves %s", got)
	}
	got := ask(t, s, "create table d (day date, n int); insert into d values ('2026-01-31', 1); merge into d using (select timestamp '2026-01-31 12:00:00' as day) s on d.day = s.day when matched then delete; select n from d")
	if got[len(got)-1] != "1" {
		t.Errorf("a time of the day is not the day: %q", got)
	}
}

// Each statement that writes stores the same values, those that a SELECT has for their CAST.
func TestSameValue(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	numbers := []string{"7 / 2", "5 / 2", "-7 / 2", "2.5", "-2.5", "0.49", "cast(2.5 as double)", "cast(-3.5 as double)", "cast(1.25 as double)", "cast(2.75 as float)", "7", "cast(null as double)"}
	days := []string{"date '2026-01-31'", "timestamp '2026-01-31 23:59:59.5'", "cast('2026-01-31' as string)"}
	var table, names, values, want, given, bySource, byValue, sources, fromSource []string
	for _, of := range []string{"tinyint", "smallint", "int", "bigint", "float", "double", "decimal(10,1)", "string", "date", "timestamp"} {
		all := numbers
		if strings.HasPrefix(of, "date") || of == "timestamp" {
			all = days
		}
		for _, v := range all {
			name := fmt.Sprintf("c%d", len(names))
			table, names, values = append(table, name+" "+of), append(names, name), append(values, v)
			want = append(want, fmt.Sprintf("cast(cast(%s as %s) as string)", v, strings.Replace(of, "timestamp", "timestamptz", 1)))
			given = append(given, fmt.Sprintf("cast(%s as string)", name))
			byValue, bySource = append(byValue, name+" = "+v), append(bySource, name+" = s.p"+name)
			sources, fromSource = append(sources, v+" as p"+name), append(fromSource, "s.p"+name)
		}
	}
	list := func(all []string) string { return strings.Join(all, ", ") }
	cells := strings.Split(ask(t, s, "select "+list(want))[0], "|")
	ask(t, s, "create table t (k int, "+list(table)+")")
	merge := "merge into t using (select 1 as k, " + list(sources) + ") s on t.k = s.k when "
	for _, text := range []string{
		"insert into t values (1, " + list(values) + ")",
		"insert into t (k) values (1); update t set " + list(byValue),
		"insert into t (k) values (1); " + merge + "matched then update set " + list(bySource),
		"insert into t (k) values (1); " + merge + "matched then update set " + list(byValue),
		merge + "not matched then insert (k, " + list(names) + ") values (s.k, " + list(fromSource) + ")",
		merge + "not matched then insert (k, " + list(names) + ") values (s.k, " + list(values) + ")",
		strings.ReplaceAll(merge, " as pc", " as c") + "not matched then insert *",
	} {
		got := ask(t, s, "truncate table t; "+text+"; select "+list(given)+" from t")
		for i, cell := range strings.Split(got[len(got)-1], "|") {
			if cell != cells[i] {
				t.Errorf("%.90s… stores %s in a column %s as %s, want %s", text, values[i], table[i], cell, cells[i])
			}
		}
	}
}

// Whatever type a value has and whatever type its column, each statement stores what a SELECT has for the CAST.
func TestStoresCast(t *testing.T) {
	testenv.Part(t, "random")
	s := begin(t, Options{Lake: t.TempDir()})
	types := []string{"tinyint", "smallint", "int", "bigint", "float", "double", "decimal(10,1)", "decimal(38,8)", "string", "boolean", "date", "timestamp", "timestamp_ntz", "binary"}
	duck := map[string]string{"timestamp": "timestamptz", "timestamp_ntz": "timestamp without time zone", "binary": "blob"}
	for _, of := range types {
		duck[of] = cmp.Or(duck[of], of)
	}
	var from, sources []string
	for _, v := range []struct{ of, a, b string }{
		{"tinyint", "7", "-3"}, {"int", "1", "0"}, {"bigint", "100", "-128"}, {"bigint", "9007199254740993", "16777217"}, {"float", "2.7", "-0.5"}, {"float", "1e10", "16777216"}, {"double", "2.675", "-1.5"}, {"double", "1e20", "0.00001"},
		{"double", "'inf'", "'nan'"}, {"decimal(10,2)", "2.50", "-3.75"}, {"decimal(38,10)", "12345678901234567.0123456789", "0.1"}, {"string", "'3.7'", "' 12 '"}, {"string", "'1e2'", "'-0.5'"}, {"string", "'yes'", "'F'"},
		{"string", "'2026-01-31'", "'2026-1-2'"}, {"string", "'2026-01-31 10:30:00.25'", "'2026-01-31T10:30:00+02:00'"}, {"string", `'\x41b'`, "'ü'"}, {"boolean", "true", "false"}, {"date", "'2026-01-31'", "'1969-12-31'"},
		{"timestamp", "'2026-01-31 23:59:59.123456Z'", "'1969-12-31 12:00:00Z'"}, {"timestamp_ntz", "'2026-01-31 23:59:59.5'", "'2026-01-01'"}, {"binary", `'\xFFa'`, "'3'"}, {"array<int>", "[1, 2]", "[]"}, {"struct<a int>", "{'a': 1}", "{'a': null}"},
	} {
		name := fmt.Sprintf("v%d", len(from))
		from, sources = append(from, name+" "+v.of), append(sources, v.a, v.b)
	}
	ask(t, s, "create table given (k int, "+strings.Join(from, ", ")+")")
	for row := range 2 {
		values := []string{fmt.Sprint(row + 1)}
		for i := row; i < len(sources); i += 2 {
			values = append(values, sources[i])
		}
		ask(t, s, "insert into given values ("+strings.Join(values, ", ")+")")
	}
	ask(t, s, "select * from given")
	var names, columns, values, sets, bySource, renamed, want, got, what []string
	for i, f := range from {
		for _, of := range types {
			v, n := fmt.Sprintf("v%d", i), 0
			cast := fmt.Sprintf("cast(%s as %s)", v, duck[of])
			if s.db.Conn.QueryRowContext(t.Context(), "select count("+cast+") from main.given").Scan(&n) != nil || n < 2 {
				continue // there is no such cast
			}
			name := fmt.Sprintf("c%d", len(names))
			names, columns, values = append(names, name), append(columns, name+" "+of), append(values, "s."+v)
			sets, bySource, renamed = append(sets, name+" = "+v), append(bySource, name+" = s."+v), append(renamed, v+" as "+name)
			want, got = append(want, "cast("+cast+" as varchar)"), append(got, "cast("+name+" as varchar)")
			what = append(what, fmt.Sprintf("%s (%s, %s) in a column of type %s", f, sources[2*i], sources[2*i+1], of))
		}
	}
	if len(what) < 140 {
		t.Fatalf("there are %d casts", len(what))
	}
	list := func(all []string) string { return strings.Join(all, ", ") }
	wanted := ask(t, s, "select "+list(want)+" from given order by k")
	const merge, all = "merge into t using given s on t.k = s.k when ", "insert into t by name select * from given; "
	for how, text := range map[string]string{
		"insert":       "insert into t by name select k, " + list(renamed) + " from given",
		"update":       all + "update t set " + list(sets),
		"merge":        all + merge + "matched then update set " + list(bySource),
		"merge insert": merge + "not matched then insert (k, " + list(names) + ") values (s.k, " + list(values) + ")",
		"merge *":      "merge into t using (select *, " + list(renamed) + " from given) s on t.k = s.k when not matched then insert *",
		"evolving":     "merge with schema evolution into t using (select k, 1 as more, " + list(renamed) + " from given) s on t.k = s.k when not matched then insert *",
	} {
		ask(t, s, "create or replace table t (k int, "+list(from)+", "+list(columns)+"); "+text)
		for row, line := range ask(t, s, "select "+list(got)+" from t order by k") {
			cells := strings.Split(wanted[row], "|")
			for i, cell := range strings.Split(line, "|") {
				if cell != cells[i] {
					t.Errorf("%s stores %s as %s, want %s", how, what[i], cell, cells[i])
				}
			}
		}
	}
}
