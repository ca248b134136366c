package sql

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/internal/prune"
	"github.com/weirstream/weir/sql/internal/result"
)

// A query answers the same whether or not files are left out: over random tables with nulls, long
// texts, times and files without statistics, with conditions at every place where a table can stand.
func TestFilesLeftOut(t *testing.T) {
	t.Parallel()
	for _, tt := range testenv.Sample([]struct{ name, properties string }{
		{"plain", "'a' = 'b'"}, {"with deletion vectors", "'delta.enableDeletionVectors' = 'true'"}, {"with mapped columns", "'delta.columnMapping.mode' = 'name'"},
	}) {
		t.Run(tt.name, func(t *testing.T) { filesLeftOut(t, tt.properties) })
	}
}

func filesLeftOut(t *testing.T, properties string) {
	lake := t.TempDir()
	r := rand.New(rand.NewPCG(7, 7))
	all := begin(t, Options{Lake: lake})
	long := strings.Repeat("é", 40)
	ask(t, all, "create table a.t (i int, l bigint, d decimal(12,3), s string, day date, ts timestamp, n timestamp_ntz, p string, f float, g double) partitioned by (p) tblproperties ("+properties+"); create table a.u (i int, s string)")
	value := func(text string) string {
		if r.IntN(6) == 0 {
			return "null"
		}
		return text
	}
	row := func(base int) string {
		i := base + r.IntN(20)
		return fmt.Sprintf("(%s, %s, %s, %s, %s, %s, %s, %s, %s, %s)", value(fmt.Sprint(i)), value(fmt.Sprint(i*1_000_000)), value(fmt.Sprintf("%d.%03d", i, r.IntN(1000))),
			value(fmt.Sprintf("'%s%c'", []string{"", "k", long}[r.IntN(3)], 'a'+rune(i%26))), value(fmt.Sprintf("date '2026-01-01' + %d", i)),
			value(fmt.Sprintf("timestamptz '2026-01-01 00:00:00Z' + interval (%d) second + interval 123456 microsecond", i*3600)),
			value(fmt.Sprintf("timestamp '2026-01-01 00:00:00.9999' + interval (%d) hour", i)), value(fmt.Sprintf("'p%d'", i%3)),
			value([]string{fmt.Sprintf("%d.1", i), "cast('nan' as float)", "-0.0"}[r.IntN(9)/4]), value([]string{fmt.Sprintf("%d.1", i), "cast('nan' as double)", "cast('-inf' as double)"}[r.IntN(9)/4]))
	}
	for k := range 8 {
		rows := make([]string, 4)
		for i := range rows {
			rows[i] = row(k * 8)
		}
		ask(t, all, "insert into a.t values "+strings.Join(rows, ", "))
		ask(t, all, fmt.Sprintf("insert into a.u values (%d, 'k%c')", k*9, 'a'+k))
	}
	ask(t, all, "delete from a.t where i in (3, 11, 29, 43)")
	logs, err := filepath.Glob(filepath.Join(lake, "a", "t", "_delta_log", "*5.json"))
	if err != nil || len(logs) == 0 {
		t.Fatal(err)
	}
	for _, name := range logs { // other writers have none
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, regexp.MustCompile(`,"stats":"(\\.|[^"\\])*"`).ReplaceAll(text, nil), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	params := map[string]string{"day": "2026-01-20", "n": "40"}
	all = begin(t, Options{Lake: lake, Params: params})
	some := begin(t, Options{Lake: lake, Params: params})
	ask(t, all, "create view a.v as select * from a.t")
	one := func() string {
		i := r.IntN(110)
		op := []string{"=", "<", "<=", ">", ">=", "<>"}[r.IntN(6)]
		return []string{
			fmt.Sprintf("x.i %s %d", op, i), fmt.Sprintf("%d %s x.i", i, op), fmt.Sprintf("x.i %s %d.5", op, i), fmt.Sprintf("l %s %d", op, i*1_000_000), fmt.Sprintf("d %s %d.25", op, i),
			fmt.Sprintf("x.s %s 'k%c'", op, 'a'+i%26), fmt.Sprintf("x.s %s '%s%c'", op, long, 'a'+i%26), fmt.Sprintf("day %s date '2026-01-01' + %d", op, i),
			fmt.Sprintf("day %s '2026-02-%02d'", op, 1+i%28), fmt.Sprintf("ts %s timestamptz '2026-01-03 %02d:00:00.123456Z'", op, i%24), fmt.Sprintf("ts %s '2026-01-03 %02d:00:00.123456'", op, i%24),
			fmt.Sprintf("n %s timestamp '2026-01-03 %02d:00:00.9999'", op, i%24), fmt.Sprintf("ts %s date '2026-01-03'", op), fmt.Sprintf("p %s 'p%d'", op, i%4),
			fmt.Sprintf("x.i in (%d, %d, 3)", i, i+1), fmt.Sprintf("x.i between %d and %d", i, i+9), "x.i is null", "d is not null", "p is null", "day = :day", "x.i < cast(:n as int)",
			fmt.Sprintf("not x.i > %d", i), fmt.Sprintf("x.i + 1 > %d", i), fmt.Sprintf("x.i::varchar < '%d'", i), fmt.Sprintf("x.s like 'k%c%%'", 'a'+i%26),
			fmt.Sprintf("f %s %d.1", op, i), fmt.Sprintf("g %s %d.1", op, i), fmt.Sprintf("g between %d and %d.1", i, i+9), fmt.Sprintf("f %s cast(%d.1 as float)", op, i), fmt.Sprintf("f %s 0", op), fmt.Sprintf("g %s 'nan'", op),
		}[r.IntN(31)]
	}
	left, queries := 0, testenv.Size(12, 60)
	for range queries {
		where := one()
		for range r.IntN(3) {
			where = fmt.Sprintf("(%s %s %s)", where, []string{"and", "or"}[r.IntN(2)], one())
		}
		text := []string{
			"select * from a.t x where %s", "select x.*, u.s us from a.t x join a.u u on x.i = u.i where %s", "select x.*, u.s us from a.t x left join a.u u using (i) where %s",
			"select x.*, u.s us from a.u u left join a.t x on x.i = u.i where %s", "select x.*, u.s us from a.u u full join a.t x on x.i = u.i where %s",
			"select x.* from a.t x semi join a.u u on x.i = u.i where %s", "select u.* from a.u u anti join (select * from a.t x where %s) y on y.i = u.i",
			"with t as (select * from a.t x where %s) select * from t x where x.i > 5", "select x.*, (select count(*) from a.t) c from a.t x where %s", "select * from a.v x where %s union all select * from a.t",
			"select u.*, q.l from a.u u, lateral (select * from a.t x where x.i >= u.i and %s) q", "select count(*) c from a.u u right join a.t x on x.i = u.i where %s and u.i is null",
		}[r.IntN(12)]
		want := ask(t, all, fmt.Sprintf(text, "coalesce("+where+", false)")) // which hides the condition
		text = fmt.Sprintf(text, where)
		got := ask(t, some, text)
		slices.Sort(want)
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Fatalf("%s\ngives %d rows, and %d if all files are read", text, len(got), len(want))
		}
		for _, s := range some.scans {
			left += s.Of - s.Files
		}
	}
	if left < queries*5/3 {
		t.Errorf("only %d files were left out", left)
	}
}

// Queries and statements that change rows skip the same files, and no needed one, whatever the session's settings are.
func TestFilesLeftOutUnderSettings(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	lake := t.TempDir()
	ask(t, begin(t, Options{Lake: lake}), `create table t (i int, d decimal(4,1), s string, day date, ts timestamp);
		insert into t values (2147483647, 1.5, 'a', '2026-03-01', '2026-02-28 20:00:00');
		insert into t values (1, 7.5, 'Z', '2026-02-01', '2026-02-01 20:00:00')`)
	const tokyo, sparkTokyo = "set timezone = 'Asia/Tokyo'", "set time zone 'Asia/Tokyo'"
	for _, c := range []struct {
		dialect, set, where string
		files               int
	}{
		{"duckdb", tokyo, "ts >= date '2026-02-28' + interval 1 day", 1},
		{"duckdb", tokyo, "ts between '2026-03-01 05:00:00' and date '2026-03-02'", 1},
		{"duckdb", tokyo, "not (d not in ('1.5', 2) or i < -3)", 1},
		{"duckdb", tokyo, "day = timestamptz '2026-02-28 15:00:00Z'", 2},
		{"duckdb", "set default_collation = 'nocase'", "s = 'A'", 2},
		{"duckdb", "pragma default_collation = 'nocase'", "s = 'A'", 2},
		{"spark", sparkTokyo, "ts >= '2026-03-01'", 1},
		{"spark", sparkTokyo, "day = timestamp '2026-03-01 00:00:00'", 2},
		{"spark", "set spark.sql.ansi.enabled = false", "i = -2147483648 - 1", 1},
		{"spark", "set spark.sql.ansi.enabled = false", "i + 1 < 0", 2},
	} {
		s := begin(t, Options{Lake: lake, Dialect: c.dialect})
		ask(t, s, c.set)
		answers(t, s, "select d from t where "+c.where, "1.5")
		if read := s.scans[len(s.scans)-1].Files; read > c.files {
			t.Errorf("%s reads %d files, want %d", c.where, read, c.files)
		}
		if got := ask(t, s, "update t set i = i where "+c.where)[0]; !strings.Contains(got, ", 1 rows updated") {
			t.Errorf("%s: %s", c.where, got)
		}
	}
}

// A condition reaches the tables of a subquery or a view only where that changes no answer.
func TestFilesLeftOutBelowSubqueries(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, `create table t partitioned by (a) as select * from (values (1, 3, 0), (2, 2, 0), (3, 1, 0)) v(a, b, c);
		create view v as select b as a, a as b from t; create view w as select * from v`)
	for _, c := range []struct {
		from, want string
		files      int
	}{
		{"(select * from (select b as a, a as b from t order by c))", "3", 1},
		{"(select a, b from t) q(b, a)", "3", 1},
		{"(select distinct a::bigint as a, sum(b) as b from t group by a)", "3", 1},
		{"w", "3", 1},
		{"(select a, (select sum(b) from w where a > 1) as b from w)", "3", 3},
		{"(select * from t) q(b, a)", "3", 3},
		{"(select * replace (b as a) from t)", "1", 3},
		{"(select * rename (a as b, b as a) from t)", "3", 3},
		{"(select a - 1 as a, a, b from t)", "2", 3},
		{"(select unnest({'a': b}), a, b from t)", "1", 3},
		{"(select a, sum(b) over () as b from t)", "6", 3},
		{"(select a, b from t qualify rank() over (order by b) = 3)", "3", 3},
		{"(select a, b from t order by b offset 2)", "3", 3},
		{"(select distinct on (c) a, b from t order by b)", "", 3},
		{"(select a, sum(b) as b from t group by rollup (a))", "3", 3},
		{"(select a, b from range(4) left join t on a = range)", "3", 3},
	} {
		got, files := strings.Join(ask(t, s, "select b from "+c.from+" where a = 1"), " "), 0
		for _, scan := range s.scans {
			files += scan.Files
		}
		if got != c.want || files != c.files {
			t.Errorf("%s gives %q from %d files, want %q from %d", c.from, got, files, c.want, c.files)
		}
	}
	ask(t, s, "create temp macro total(x) as sum(x) over ()")
	answers(t, s, "select b from (select a, total(b) as b from t) where a = 1", "6")
}

func TestPlainComparisonsNeedNoQuery(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	schema, err := deltalake.ParseColumns("i int", "l bigint", "s string", "d date")
	if err != nil {
		t.Fatal(err)
	}
	for _, where := range []string{"i in (1, 2)", "5::bigint < l", "s <> 'a'", "d >= date '2026-01-31'"} {
		tree, err := s.db.SyntaxTree(t.Context(), "select 1 where "+where)
		if err != nil {
			t.Fatal(err)
		}
		query := prune.AnyList(tree["statements"])[0].(map[string]any)["node"].(map[string]any)
		session := prune.Session{Bytewise: true, Select: func(string, *result.OneRow) error { return errors.ErrUnsupported }}
		if (&prune.Where{Tree: query["where_clause"]}).Predicate(schema, session) == nil {
			t.Errorf("%s gives no filter without a query", where)
		}
	}
}

// A statement sees one version of a table, wherever it reads it and whatever is written meanwhile.
func TestOneVersion(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	writer, reader := begin(t, Options{Lake: lake}), begin(t, Options{Lake: lake})
	ask(t, writer, "create table a.t as select -1 as n; insert into a.t values (1)")
	stop, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		for {
			select {
			case <-stop:
				ended <- nil
				return
			default:
			}
			if err := writer.Run(context.Background(), "insert into a.t values (1)", &record{}); err != nil {
				ended <- err
				return
			}
		}
	}()
	for range testenv.Size(4, 20) {
		if got := ask(t, reader, "select (select count(*) from a.t where n > 0) - (select count(*) from a.t)"); got[0] != "-1" {
			t.Errorf("the difference is %s", got[0])
		}
	}
	close(stop)
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// EXPLAIN says which files are read, and names that hide a table of the lake go on doing so.
func TestExplain(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, "create table a.t as select 1 as n; insert into a.t values (2); insert into a.t values (3); create table t as select 7 as n")
	got := ask(t, s, "explain select * from a.t where n > 2")
	if last := got[len(got)-1]; !strings.HasPrefix(last, "files|a.t: 1 of 3 files, ") {
		t.Errorf("%s", last)
	}
	for _, tt := range []struct{ text, want string }{
		{"with t as (select 1 as n) select * from t where n < 5", "1"},
		{"with t as (select n + 1 as n from t) select * from t where n > 7", "8"},
		{"with recursive t as (select 1 as n union all select n + 1 from t where n < 3) select max(n) from t", "3"},
		{"create temp view t as select 2 as n; select * from t where n < 5; drop view t; select n from t where n < 5", "done 2 t is dropped"},
		{"select a.t.n from a.t where n = 2", "2"},
	} {
		if got := strings.Join(ask(t, s, tt.text), " "); got != tt.want {
			t.Errorf("%s gives %s, want %s", tt.text, got, tt.want)
		}
	}
}
