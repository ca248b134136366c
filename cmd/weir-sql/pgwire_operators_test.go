package main_test

import (
	"encoding/hex"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirstream/weir/sql/pgwire"
)

// expectWarned runs a query of one row, and returns its warnings.
func expectWarned(t *testing.T, c *pgx.Conn, text, want string) (warnings []string) {
	t.Helper()
	got := ""
	for _, line := range exchange(t, c, &pgproto3.Query{String: text}) {
		if strings.HasPrefix(line, "warning ") {
			warnings = append(warnings, line)
		} else if row, ok := strings.CutPrefix(line, "row "); ok || strings.HasPrefix(line, "error ") {
			got += row
		}
	}
	if got != want {
		t.Errorf("%s\n got %s\nwant %s", text, got, want)
	}
	return warnings
}

// A query has PostgreSQL's meaning unless the connection has chosen DuckDB's. Until it has chosen, the same query is
// refused in a write if the meaning matters.
func TestOperators(t *testing.T) {
	data, err := os.ReadFile("testdata/operators.txt")
	if err != nil {
		t.Fatal(err)
	}
	address := serve(t, 16)
	plain, duck := connect(t, address), connect(t, address+"?operators=duckdb")
	for line := range strings.Lines(string(data)) {
		if strings.HasPrefix(line, "create") {
			expect(t, plain, line)
		}
		fields := strings.Split(strings.ReplaceAll(line, "\n", " "), " => ")
		if len(fields) == 1 {
			continue
		}
		query, part := fields[0], strings.TrimSpace(fields[3])
		if w := append(expectWarned(t, duck, query, fields[1]), expectWarned(t, plain, query, fields[2])...); w != nil {
			t.Errorf("%s warns: %q", query, w)
		}
		_, err := plain.Exec(t.Context(), "create or replace temp table written as "+query)
		failure, _ := errors.AsType[*pgconn.PgError](err)
		switch {
		case part != "" && (failure == nil || failure.Code != "55000" || !strings.Contains(failure.Message, part)):
			t.Errorf("a write of %s: got %v, want a refusal with %q", query, err, part)
		case part == "" && failure != nil && "error "+failure.Code != fields[2]:
			t.Errorf("a write of %s: %v", query, err)
		case part == "" && failure == nil:
			expectWarned(t, plain, "from written", fields[2])
		}
	}
}

func TestWritesNeedAMeaningOnlyIfItMatters(t *testing.T) {
	c := connect(t, serve(t, 1))
	expect(t, c, "create table t (k int, n int, s text); insert into t values (1, 7, 'a'), (2, null, 'b')")
	for _, write := range []string{
		"insert into t values (3, 7 / 2, '')", "update t set n = n / 2", "delete from t where n / 2 = 3",
		"with c as (select n / 2 as n from t) insert into t select 3, n, '' from c",
		"merge into t using t u on t.k = u.k when matched then update set n = u.n / 2",
		"create table u as select * from t order by n desc limit 1", "update t set n = 0 where 'a' like s",
		"create view v as select rank() over (order by k desc) as r from t",
	} {
		expect(t, c, write, "error 55000")
	}
	expect(t, c, "create table u as select * from t order by n desc; update u set n = n * 2 where s like 'a%'")
	expect(t, c, "select sum(n), current_setting('operators_chosen') from t", "7|off")
	expect(t, c, "set operators = postgresql; update t set n = n / 2")
	expect(t, c, "select sum(n), current_setting('operators_chosen') from t", "3|on")
}

// However a uuid is spelled and written, it is found by its usual spelling.
func TestUUIDsAreNormalized(t *testing.T) {
	c := connect(t, serve(t, 1))
	const usual, bare = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "A0EEBC999C0B4EF8BB6D6BB9BD380A11"
	expect(t, c, "create table t (k int, u uuid, others uuid[]); insert into t values (1, '"+bare+"', null), (2, null, null)")
	expect(t, c, "begin; insert into t (k, u) values (3, '{"+usual+"}'); commit; update t set u = '"+bare+"' where k = 2")
	raw, _ := hex.DecodeString(bare)
	for options, data := range map[string]string{
		"":                bare + "\n",
		"(format binary)": "PGCOPY\n\xff\r\n\x00" + strings.Repeat("\x00", 8) + "\x00\x01\x00\x00\x00\x10" + string(raw),
	} {
		if _, err := c.PgConn().CopyFrom(t.Context(), strings.NewReader(data), "copy t (u) from stdin "+options); err != nil {
			t.Errorf("COPY %s: %v", options, err)
		}
	}
	expect(t, c, "select count(*) from t where u = '"+usual+"'", "5")
	expect(t, c, "insert into t (u) values ('none')", "error 22P02")
}

// The server's default applies to every kind of statement, and a view keeps the meaning that it was created with.
func TestOperatorsSetting(t *testing.T) {
	c := connect(t, "postgres://me@"+start(t, &pgwire.Server{Operators: "postgresql"})+"/lake")
	expect(t, c, `create table t as select 31 / 2 as n, 'a_' as s; update t set n = n / 2 where s ~~ 'a\_'; commit;
		create view v as select n / 2 as h from t; create temp table u as select n / 2 as h from t`)
	expect(t, c, "create index i on t (n)")
	expect(t, c, "update t set n = n / 0", "error 22012")
	if got := ask[int](t, c, "select n / $1::int from t where s similar to $2", 2, "a%"); len(got) != 1 || got[0] != 3 {
		t.Errorf("with parameters: %v", got)
	}
	expect(t, c, "set operators = mysql", "error 22023")
	if w := expectWarned(t, c, "set operators = duckdb; select n / 2, v.h, u.h from t, v, u", "3.5|3|3"); w != nil {
		t.Error(w)
	}
	expect(t, c, "reset operators; show operators", "postgresql")
}

// A function keeps the meaning that it was created with, as a view does. A macro can only have DuckDB's.
func TestOperatorsInFunctionsAndMacros(t *testing.T) {
	address := serve(t, 3)
	plain, duck := connect(t, address), connect(t, address+"?operators=duckdb")
	postgres := connect(t, address+"?operators=postgresql")
	expect(t, plain, "create table t as select * from (values (7), (null)) v(n)")
	for _, tt := range [][3]string{
		{"create function half(x int) returns double return x / 2", "select half(7)", "3"},
		{"create function ratio(b decimal(9,2), a decimal(9,2)) return b / a", "select ratio(1, 8)", "0.125000000000000000"},
		{"create function third(x double, y int default 7 / 2) return x / y", "select third(4.5)", "1.5"},
		{"create function top(d int) returns table return select n / d as q from t order by n desc limit 1",
			"select q is null from top(2)", "t"},
		{"create function item(a int[], i int) return a[i]", "select item([1, 2], -1) is null", "t"},
	} {
		expect(t, plain, tt[0], "error 55000")
		expect(t, postgres, tt[0])
		expect(t, postgres, tt[1], tt[2])
		expect(t, duck, tt[1], tt[2])
	}
	expect(t, postgres, "create temp function own(x int) return x / 2; select own(7)", "3")
	for _, kind := range []string{"macro", "temp macro", "function", "temp function"} {
		text := "create or replace " + kind + " m(x) as x / 2"
		expect(t, plain, text, "error 42601")
		expect(t, postgres, text, "error 42601")
		expect(t, duck, text+"; select m(7)", "3.5")
		expect(t, postgres, "create or replace "+kind+" m(x) as x + 2; select m(7)", "9")
	}
}

// A cast to numeric fails where it would have to round.
func TestNumericIsNotRoundedSilently(t *testing.T) {
	c := connect(t, serve(t, 1))
	expect(t, c, `create table t (f float, s text, d numeric);
		insert into t values (1e-30, '0.1234567890123456789', 1234567.89::float)`)
	for _, text := range []string{
		"select f::numeric from t", "select cast(s as numeric) from t", "select (1e0 / 70000)::numeric",
		"select round(0.3333333333333333333333333333::numeric * 300000000000)",
		"create view v as select (f + 1)::numeric as n from t",
	} {
		expect(t, c, text, "error 22003")
	}
	expect(t, c, "select try_cast(s as numeric), s::numeric(18,3), d from t", "|0.123|1234567.890000000000000000")
}
