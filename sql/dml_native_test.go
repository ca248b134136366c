package sql

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// A statementMaker makes random rows and statements. In its texts T and U stand for the changed table and another.
type statementMaker struct {
	*rand.Rand
	ids int // that were given out
}

const (
	randomColumns = "id int, n bigint, d decimal(8,2), f float, s string, b boolean, day date, ts timestamp, o struct<a int, p struct<x string, y int>>, l array<int>"
	nativeColumns = "id int, n bigint, d decimal(8,2), f float, s string, b boolean, day date, ts timestamptz, o struct(a int, p struct(x string, y int)), l int[]"
)

// randomValues are values for each column. Those after the first four have other types, and are for comparisons.
var randomValues = map[string][]string{
	"n":     {"-1", "0", "2", "3", "2.5", "'2'", "2e0", "1 + 1", "9007199254740993", "null"},
	"d":     {"0.10", "-2.50", "2", "2.55", "2.549", "'2.549'", "0.1e0"},
	"f":     {"0.1", "-0.0", "'nan'::float", "16777216", "16777217", "0.1e0", "'0.1'", "0"},
	"s":     {"'a'", "'b c'", "'NULL'", "'é'", "''", "'B'", "lower('A')"},
	"b":     {"true", "false", "true", "false", "'t'"},
	"day":   {"date '2026-03-28'", "date '2026-03-29'", "date '1969-12-31'", "date '2026-03-30'", "'2026-03-29 10:00:00'", "timestamp '2026-03-29 10:00:00'", "timestamptz '2026-03-28 23:00:00+00'", "date '2026-03-28' + 1"},
	"ts":    {"timestamptz '2026-03-29 00:00:00+00'", "timestamptz '2026-03-28 23:00:00.000001+00'", "timestamptz '2026-03-28 23:00:00+00'", "timestamptz '1969-12-31 00:00:00+00'", "date '2026-03-29'", "'2026-03-29'", "timestamp '2026-03-29 00:00:00'"},
	"o.a":   {"1", "2", "3", "4", "1.5"},
	"o.p.x": {"'a'", "'b'", "'c'", "''"},
}

var randomNames = []string{"n", "d", "f", "s", "b", "day", "ts", "o.a", "o.p.x"}

func (m *statementMaker) pick(all ...string) string { return all[m.IntN(len(all))] }

func (m *statementMaker) stored(column string) string {
	if m.IntN(6) == 0 {
		return "null"
	}
	return m.pick(randomValues[column][:4]...)
}

func (m *statementMaker) rows(n int) string {
	rows := make([]string, n)
	for i := range rows {
		m.ids++
		o := fmt.Sprintf("{'a': %s, 'p': {'x': %s, 'y': %d}}", m.stored("o.a"), m.stored("o.p.x"), m.IntN(3))
		rows[i] = fmt.Sprintf("(%d, %s, %s, (%s)::float, %s, %s, %s, %s, %s, %s)", m.ids, m.stored("n"), m.stored("d"), m.stored("f"), m.stored("s"), m.stored("b"),
			m.stored("day"), m.stored("ts"), m.pick(o, o, o, "null"), m.pick("[1, 2]", "[]", "[null, 3]", "null"))
	}
	return strings.Join(rows, ", ")
}

// condition is one on the rows of the table t.
func (m *statementMaker) condition(depth int) string {
	name := m.pick(randomNames...)
	column, value, not := "t."+name, m.pick(randomValues[name]...), m.pick("", "not ")
	switch k := m.IntN(16); {
	case depth > 0 && k < 7:
		return fmt.Sprintf("%s(%s %s %s)", m.pick("", "", "not "), m.condition(depth-1), m.pick("and", "or"), m.condition(depth-1))
	case k == 7:
		return column + " is " + not + "null"
	case k == 8:
		return fmt.Sprintf("%s %sin (%s, %s)", column, not, value, m.stored(name))
	case k == 9:
		return fmt.Sprintf("%s %sbetween %s and %s", column, not, m.stored(name), value)
	case k == 10:
		return m.pick("t.b", "t.id % 3 = 0", "t.s like 'b%'", "len(t.l) = 2", "year(t.day) = 2026", "t.l[1] = 1", "1 = 2", "t.n < t.o.a", "t.id in (select id from w)")
	case k == 11:
		return fmt.Sprintf(m.pick("%[1]s %[2]sin (select v.%[3]s from U v where v.b)", "%[2]sexists (from T v where v.%[3]s = %[1]s and v.id < t.id)",
			"%[2]s%[1]s = (select max(v.%[3]s) from T v where v.s = 'a')"), column, not, name)
	case k == 12:
		return value + " " + m.pick("<", ">=", "=") + " " + column
	default:
		return column + " " + m.pick("=", "<>", "<", "<=", ">", ">=") + " " + value
	}
}

// assignments returns a SET list for Weir, and one for DuckDB, which cannot assign fields. Values may read the table
// that is called other.
func (m *statementMaker) assignments(other string) (ours, native string) {
	all := []string{
		"n = t.n * 2 + X.o.a", "d = X.n / 3", "f = t.f + X.d", "s = nullif(left(X.s || t.id, 3), '')", "b = X.n > t.n", "day = X.ts", "ts = X.day + interval 90 minute",
		"l = list_append(t.l, X.id)", "n = (select count(*) from U v where v.s = t.s)", "s = (select min(s) from T)", "day = null",
	}
	first, second := m.pick(all...), m.pick(all...)
	if first[:2] != second[:2] {
		first += ", " + second
	}
	ours, native = first, first
	switch m.IntN(4) {
	case 0:
		ours, native = first+", o.a = X.n", first+", o = {'a': X.n, 'p': t.o.p}"
	case 1:
		ours, native = first+", t.o.p.x = X.s, o.a = t.o.p.y", first+", o = {'a': t.o.p.y, 'p': {'x': X.s, 'y': t.o.p.y}}"
	}
	return strings.ReplaceAll(ours, "X", other), strings.ReplaceAll(native, "X", other)
}

func (m *statementMaker) statement() (ours, native string) {
	text := "with w as (select id - 1 as id from U) "
	var sets []string
	set := func(other string) string {
		ours, native := m.assignments(other)
		sets = append(sets, ours, native)
		return fmt.Sprintf("SET%d", len(sets)/2)
	}
	switch m.IntN(7) {
	case 0:
		text += "delete from T t where " + m.condition(2) + " and " + m.condition(0)
	case 1:
		text += "delete from T t using U u where t.n = u.n and t.s = u.s and " + m.condition(1)
	case 2:
		text += "update T t set " + set("u") + " from U u where t.id = u.id and " + m.condition(1)
	case 3, 4:
		text += "update T t set " + set("t") + " where " + m.condition(2)
	default:
		text += "merge into T t using (from U where id % 4 <> " + m.pick("0", "1", "2") + ") u on t.id = u.id" + m.pick("", " and t.day = u.day", " and t.s > 'a'")
		clauses := []string{" when matched and u.b then delete", " when matched and " + m.condition(0) + " then update set " + set("u"), " when matched then update set *",
			" when not matched and u.n > 0 then insert (id, s) values (-u.id, u.s)", " when not matched then insert *",
			" when not matched by source and t.id % 5 = 0 then delete", " when not matched by source and t.n = 2 then update set " + set("t")}
		for i, c := range clauses {
			if m.IntN(2) == 0 || i == 1 {
				text += c
			}
		}
	}
	ours, native = text, text
	for i := 0; i < len(sets); i += 2 {
		mark := fmt.Sprintf("SET%d", i/2+1)
		ours, native = strings.Replace(ours, mark, sets[i], 1), strings.Replace(native, mark, sets[i+1], 1)
	}
	return ours, native
}

// compareWithNative runs random statements on the Delta table a.t and on a table of DuckDB's own.
func compareWithNative(t *testing.T, s *Session, seed uint64, layout string, statements int) {
	t.Helper()
	m := &statementMaker{Rand: rand.New(rand.NewPCG(seed, 48))}
	inLake, inDuckDB := strings.NewReplacer(" T", " a.t", " U", " a.u"), strings.NewReplacer(" T", " nt", " U", " nu")
	native := func(text string) (int64, error) {
		res, err := s.db.Conn.ExecContext(t.Context(), inDuckDB.Replace(text))
		if err != nil {
			return 0, err
		}
		return res.RowsAffected()
	}
	both := func(ours, theirs string) {
		ask(t, s, inLake.Replace(ours))
		if _, err := native(theirs); err != nil {
			t.Fatal(err)
		}
	}
	both("create table T ("+randomColumns+") "+layout, "create temp table T ("+nativeColumns+")")
	both("create table U ("+randomColumns+")", "create temp table U ("+nativeColumns+")")
	insert := "insert into U values " + m.rows(14)
	both(insert, insert)
	m.ids = 0
	ask(t, s, "set TimeZone = '"+m.pick("UTC", "UTC", "Europe/Berlin")+"'")
	for i := range statements {
		if i < 2 || i%4 == 0 {
			insert = "insert into T values " + m.rows(5)
			both(insert, insert)
		}
		ours, theirs := m.statement()
		want, refusal := native(theirs)
		var got Statement
		if err := s.Run(t.Context(), inLake.Replace(ours), &counted{Output: &record{}, of: &got}); err != nil || refusal != nil {
			t.Fatalf("seed %d: %s\nWeir: %v\nDuckDB: %v", seed, ours, err, refusal)
		}
		if n := differing(t, s, "a.t", "nt"); n != "0" || got.Rows != want {
			t.Fatalf("seed %d, %s: %s\nchanges %d rows and in DuckDB %d; %s rows differ", seed, layout, ours, got.Rows, want, n)
		}
	}
}

// UPDATE, DELETE and MERGE do to a Delta table what DuckDB does to one of its own.
func TestChangesAgainstNative(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(testenv.Size(8, 16)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			properties := fmt.Sprintf("'delta.enableDeletionVectors' = %t, 'delta.enableRowTracking' = %t, 'delta.enableChangeDataFeed' = %t, 'delta.columnMapping.mode' = '%s'",
				seed&1 > 0, seed&2 > 0, seed&4 > 0, []string{"none", "name"}[seed>>3&1])
			layout := []string{"", "partitioned by (day)", "", "partitioned by (s, b)", "partitioned by (ts)"}[seed%5] + " tblproperties (" + properties + ")"
			compareWithNative(t, begin(t, Options{Lake: t.TempDir(), Threads: 1}), seed, layout, testenv.Size(3, 20))
		})
	}
}

// delta-rs reads the same rows after random changes, and the changes in its feed add up to those rows.
func TestChangesAreReadByDeltaRS(t *testing.T) {
	testenv.QuickPart(t, "tables")
	const script = `import os, sys, deltalake, pyarrow as pa, pyarrow.parquet as pq
t = deltalake.DeltaTable(sys.argv[1])
pq.write_table(pa.table(deltalake.QueryBuilder().register("t", t).execute("select * from t").read_all()), sys.argv[2])
pq.write_table(pa.table(t.load_cdf(starting_version=0).read_all()), sys.argv[3])
os._exit(0)`
	for seed := range uint64(2) {
		lake := t.TempDir()
		s := begin(t, Options{Lake: lake})
		compareWithNative(t, s, seed, fmt.Sprintf("partitioned by (day) tblproperties ('delta.enableChangeDataFeed' = true, 'delta.enableDeletionVectors' = %t)", seed == 1), 20)
		rows, feed := filepath.Join(lake, "rows.parquet"), filepath.Join(lake, "feed.parquet")
		if said, err := exec.Command(testenv.Python(t), "-c", script, filepath.Join(lake, "a", "t"), rows, feed).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, said)
		}
		const columns = "select id, n, d, f, s, b, day, ts, o, l from "
		summed := fmt.Sprintf("(%[1]s where _change_type in ('insert', 'update_postimage') except all %[1]s where _change_type in ('delete', 'update_preimage'))", columns+sqltext.Literal(feed))
		for _, read := range []string{"(" + columns + sqltext.Literal(rows) + ")", summed} {
			if n := differing(t, s, read, "nt"); n != "0" {
				t.Errorf("seed %d: %s rows differ in %s", seed, n, read)
			}
		}
	}
}

// Since version 2.0.1, DuckDB itself applies one of several source rows that match a row. No MERGE may do that.
func TestMergeRefusesSeveralMatches(t *testing.T) {
	s, _ := bothDialects(t)
	const using = "USING (VALUES (1, 1), (1, 2)) u(id, n) ON t.id = u.id WHEN MATCHED"
	play(t, s, `
		CREATE TABLE t AS SELECT 1 AS id, 0 AS n
		MERGE INTO t `+using+` THEN UPDATE SET n = u.n !! several source rows match
		CREATE TEMP TABLE own AS FROM t
		EXPLAIN ANALYZE MERGE INTO own t `+using+` THEN UPDATE SET n = u.n !! several source rows match
		EXPLAIN MERGE INTO own t `+using+` THEN UPDATE SET n = u.n
		SELECT n FROM t UNION ALL SELECT n FROM own => 0 0
		EXPLAIN ANALYZE MERGE INTO own t `+using+` AND u.n = 2 THEN UPDATE SET n = u.n
		SELECT n FROM own => 2`)
}
