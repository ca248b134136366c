package sql

import (
	"strings"
	"testing"
)

// A list is compared by its elements wherever a list can stand, and what is none is refused there.
func TestLists(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir(), Params: map[string]string{"ids": "[a1, c3]", "one": "a1", "n": "[1, 2]", "none": "[]", "two": "2"}})
	ask(t, s, "create table t.sk as select * from (values ('a1', 1), ('a', 2), ('c3', 3), ('1, c', 4)) v(sku, n)")
	for _, tt := range []struct{ where, want string }{
		{"sku in :ids", "1 3"},
		{"sku in (:ids)", "1 3"},
		{"sku not in :ids", "2 4"},
		{"sku = any(:ids)", "1 3"},
		{"sku <> all(:ids)", "2 4"},
		{"n in :n::int[]", "1 2"},
		{"n = any(:n::int[])", "1 2"},
		{"sku in (:one)", "1"},
		{"sku in :none", ""},
		{"sku >= all(:ids) and sku in :ids", "3"},
		{"n = :two::int", "2"},
		{"n = -(:two::double / -2)::smallint + n::decimal(4, 1)::int % 1", "1"},
		{"sku in (:one, :ids)", "1"},
	} {
		if got := strings.Join(ask(t, s, "select n from t.sk where "+tt.where+" order by n"), " "); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.where, got, tt.want)
		}
		if got := ask(t, s, "create or replace table t.left as select * from t.sk; delete from t.left where "+tt.where+"; select n from t.sk where n not in (select n from t.left) order by n"); strings.Join(got[2:], " ") != tt.want {
			t.Errorf("%s: a DELETE takes %s, want %s", tt.where, got[2:], tt.want)
		}
	}
	for _, tt := range []struct{ text, want string }{
		{"select n from t.sk where sku in :one", "parameter :one is no list such as [a, b]"},
		{"select n from t.sk where n in :n", "say the type of a list, as in = any(:ids::int[])"},
		{"alter table t.sk add constraint c check (n::int > 0)", "::"},
	} {
		if err := s.Run(t.Context(), tt.text, &record{}); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %s", tt.text, err, tt.want)
		}
	}
}

// at is a name like others, and a word of SQL's where it stands before a zone.
func TestColumnAt(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, "create table t.e (k int, at timestamp); insert into t.e (k, at) values (1, '2026-01-01 12:00:00'), (2, '2026-01-02')")
	for _, tt := range []struct{ text, want string }{
		{"select k from t.e where at > '2026-01-01' order by at desc", "2 1"},
		{"select count(at), max(e.at) = max(at) from t.e version as of 1", "2|true"},
		{"select hour(at at time zone 'UTC') at from t.e where k = 1", "12"},
		{"create view t.v as select at, k as n from t.e; select n from t.v where at = '2026-01-02'", "t.v is a view 2"},
		{"update t.e set k = 3 where at = '2026-01-02'; select k from t.e order by at", "t.e is at version 2, 1 rows updated 1 3"},
	} {
		if got := strings.Join(ask(t, s, tt.text), " "); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.text, got, tt.want)
		}
	}
}

// What DuckDB keeps takes the values of parameters, and a colon behind a value begins none.
func TestParametersWrittenOut(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, "create table t.d as select date '2026-01-02' as day, 'it''s' s, 7 n")
	args := map[string]any{"day": "2026-01-02", "s": "it's", "n": int64(7), "none": nil, "ids": `["it's", b]`}
	r := &record{}
	if err := s.RunWith(t.Context(), "create temp view v as select s, :n + 1 m, :none as o from t.d where day = :day and s = :s and n=:n and s in :ids; select * from v; select {'x':s}.x, [4, 5, 6][n-6:n] from t.d", args, r); err != nil {
		t.Fatal(err)
	}
	if got, want := strings.Join(r.lines, " "), "done it's|8|<nil> it's|[4 5 6]"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	if got := strings.Join(ask(t, s, "describe information_schema.statements"), " "); !strings.HasPrefix(got, "id|VARCHAR|") {
		t.Error(got)
	}
}

// A parameter that no statement has is told.
func TestUnused(t *testing.T) {
	t.Parallel()
	if got := Unused("select ':b', :a; delete from t where x = :c -- :d", map[string]string{"a": "", "b": "", "c": "", "d": ""}); strings.Join(got, " ") != "b d" {
		t.Errorf("unused are %s", got)
	}
}
