package main_test

import (
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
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

// An operator keeps DuckDB's meaning and warns once, unless the connection has chosen a meaning.
func TestOperators(t *testing.T) {
	data, err := os.ReadFile("testdata/operators.txt")
	if err != nil {
		t.Fatal(err)
	}
	address := serve(t, 16)
	plain, postgres := connect(t, address), connect(t, address+"?operators=postgresql")
	warned := map[string]bool{}
	// Casts warn with either meaning of the operators, which TestNumericIsNotRoundedSilently checks.
	operatorWarnings := func(c *pgx.Conn, query, want string) (all []string) {
		for _, w := range expectWarned(t, c, query, want) {
			if !strings.Contains(w, "numeric(38,18) or numeric(18,3)") {
				all = append(all, w)
			}
		}
		return all
	}
	for line := range strings.Lines(string(data)) {
		if strings.HasPrefix(line, "create") {
			expect(t, plain, line)
		}
		fields := strings.Split(strings.ReplaceAll(line, "\n", " "), " => ")
		if len(fields) == 1 {
			continue
		}
		query, part := fields[0], strings.TrimSpace(fields[3])
		if warned[part] {
			plain, warned = connect(t, address), map[string]bool{}
		}
		warned[part] = part != ""
		warnings := operatorWarnings(plain, query, fields[1])
		if (warnings == nil) != (part == "") || !strings.Contains(strings.Join(warnings, ""), part) {
			t.Errorf("%s: want a warning with %q, got %q", query, part, warnings)
		}
		w := append(operatorWarnings(plain, query, fields[1]), operatorWarnings(postgres, query, fields[2])...)
		if w != nil {
			t.Errorf("%s: further warnings: %q", query, w)
		}
	}
}

// The server's default applies to every kind of statement, and a view keeps the meaning that it was created with.
func TestOperatorsSetting(t *testing.T) {
	c := connect(t, "postgres://me@"+start(t, &pgwire.Server{Operators: "postgresql"})+"/lake")
	expect(t, c, `create table t as select 31 / 2 as n, 'a_' as s; update t set n = n / 2 where s ~~ 'a\_';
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

// A cast to numeric warns where it may have to round.
func TestNumericIsNotRoundedSilently(t *testing.T) {
	c := connect(t, serve(t, 1))
	expect(t, c, `create table t (f float, s text, d numeric);
		insert into t values (1e-30, '0.1234567890123456789', 1234567.89::float)`)
	for cast, want := range map[string]string{
		"f::numeric": "0.000000000000000000", "cast(s as numeric)": "0.123456789012345679",
		"(1e0 / 70000)::numeric": "0.000014285714285714",
	} {
		query := "select " + cast + " from t"
		if got := strings.Join(expectWarned(t, c, query, want), ""); !strings.Contains(got, cast+" is rounded") {
			t.Errorf("%s warns %q", cast, got)
		}
		if again := expectWarned(t, c, query, want); again != nil {
			t.Errorf("%s warns again: %q", cast, again)
		}
	}
	const third = "select round(0.3333333333333333333333333333::numeric * 300000000000)"
	if expectWarned(t, c, third, "100000000000") == nil {
		t.Error("a constant was rounded silently")
	}
	expect(t, c, "select try_cast(s as numeric), d from t", "|1234567.890000000000000000")
}
