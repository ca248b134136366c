package sql

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/sql/internal/sqltext"
)

// What cannot be staged is refused in a transaction, and what can be leaves no trace after a rollback.
func TestTransaction(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, "create table s.t as select 1 as a; create view s.v as select a from s.t; create temp table mine as select 7 as n")
	for _, text := range []string{
		"alter table s.t rename to s.u", "restore table s.t to version as of 0", "optimize s.t", "vacuum s.t", "create view s.w as select 1 as a",
		"create or replace view s.v as select 2 as a", "drop view s.v", "create database d", "drop database s cascade", "grant select on database s to public",
		"create table s.u shallow clone s.t", "reorg table s.t apply (purge)", "create function s.f() returns int return 1",
		"create table s.u (a int) location " + sqltext.Literal(t.TempDir()),
	} {
		if err := s.Run(t.Context(), "begin; "+text, &record{}); !errors.As(err, new(*TransactionError)) {
			t.Errorf("%s in a transaction: %v", text, err)
		}
		ask(t, s, "commit")
	}
	const state = "select * from s.v; select * from s.t; show tables; show databases"
	for _, text := range []string{
		"delete from s.t", "update s.t set a = nvl(null, 2)", "insert into s.t values (2)", "insert overwrite s.t select 2", "truncate table s.t",
		"merge into s.t using (select 2 as a) n on false when not matched then insert *", "create table d.u as select 1 as a", "create table s.u like s.t",
		"create or replace table s.t as select 2 as a", "alter table s.t add columns (b int)", "drop table s.t; create table s.t (a text)",
	} {
		ask(t, s, "start transaction; "+text)
		during := strings.Join(ask(t, s, state), " ")
		ask(t, s, "rollback")
		if after := strings.Join(ask(t, s, state), " "); after != "1 1 s.t s.v default s" || during == after {
			t.Errorf("%s: %q in the transaction, %q after it", text, during, after)
		}
		if err := s.Run(t.Context(), "begin read only; "+text, &record{}); !errors.Is(err, ErrReadOnly) {
			t.Errorf("%s in a read-only transaction: %v", text, err)
		}
		ask(t, s, "rollback")
	}
	if files, _ := filepath.Glob(filepath.Join(s.opts.Lake, "s", "*", "*.parquet")); len(files) != 1 {
		t.Errorf("the rollbacks have left data files: %q", files)
	}
	for _, tt := range []struct{ text, last string }{
		{"begin; create temp table own as select a from s.t; rollback; select count(*) from duckdb_tables() where table_name = 'own'", "0"},
		{"begin transaction; create temp view own as select a + n as a from s.t, mine; commit; select a from own", "8"},
		{"begin; drop view own; create or replace temp table mine as select 0 as n; drop table mine; rollback; select a from own", "8"},
		{"begin; create table s.New (a int); insert into s.new values (1), (2); delete from s.NEW where a = 1; commit", "the transaction has ended; s.New is at version 0"},
		{"begin; drop table s.new; create table s.new as select 'x' as b; commit; select a || b from s.new@v0 x, s.new@v1 y", "2x"},
		{"begin; drop table if exists s.none; drop table s.new; commit", "the transaction has ended; s.New is dropped"},
		{"begin; insert into s.t values (2); insert into s.t values (3); commit", "the transaction has ended; s.t is at version 1"},
	} {
		if got := ask(t, s, tt.text); got[len(got)-1] != tt.last {
			t.Errorf("%s\ngave %q\nwant %s", tt.text, got, tt.last)
		}
	}
}

// COMMIT fails, and changes no table, exactly if another writer has changed what the transaction depends on.
func TestTransactionConflicts(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	s, other := begin(t, Options{Lake: lake}), begin(t, Options{Lake: lake})
	for i, tt := range []struct {
		modes, mine, theirs string
		conflict            bool
	}{
		{"", "insert into # values (3, 1); insert into # values (4, 1)", "delete from #", false},
		{"", "update # set a = 5 where p = 1; delete from # where p = 1", "update # set a = 6 where p = 2", false},
		{"", "select * from #", "delete from #", false},
		{"", "insert into # values (3, 1); update # set a = 5 where p = 1", "update # set a = 6 where p = 1", true},
		{"", "insert into # select max(a) + 1, 1 from #", "insert into # values (3, 2)", true},
		{"", "insert into # values (-1, 1)", "alter table # add constraint positive check (a > 0)", true},
		{"", "insert into # values (3, 1)", "drop table #; create table # (a int, p int)", true},
		{"", "create table #x (a int)", "create table #x (b int)", true},
		{"", "drop table #", "insert into # values (3, 2)", true},
		{"isolation level serializable", "select * from #", "delete from #", true},
	} {
		named := strings.NewReplacer("#", fmt.Sprint("t", i)).Replace
		ask(t, s, named("create table # partitioned by (p) as select * from (values (1, 1), (2, 2)) v(a, p); begin "+tt.modes+"; create table #first (a int); "+tt.mine))
		ask(t, other, named(tt.theirs))
		err := s.Run(t.Context(), "commit", &record{})
		if created := slices.Contains(ask(t, other, "show tables"), named("#first")); errors.Is(err, ErrSerialization) != tt.conflict || created == tt.conflict {
			t.Errorf("%s beside %s: %v; its other table was created: %t", tt.mine, tt.theirs, err, created)
		}
	}
}

// A script that runs again under the same key does not repeat its transaction, and one without COMMIT says so.
func TestTransactionInScript(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	const script = "create table if not exists t (a int); begin; insert into t values (1); update t set a = a + 1; commit; select list(a) from t"
	for range 2 {
		if got := ask(t, begin(t, Options{Lake: lake, Once: "run"}), script); got[len(got)-1] != "[2]" {
			t.Errorf("%q", got)
		}
	}
	s, err := New(t.Context(), Options{Lake: lake})
	if err != nil {
		t.Fatal(err)
	}
	ask(t, s, "begin; delete from t")
	if err := s.Close(); err == nil {
		t.Error("a write was discarded silently")
	}
}

// After a rollback the lake's tables are there that the transaction was the first to read.
func TestReadAfterRollback(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	ask(t, begin(t, Options{Lake: lake}), "create table s.t as select 1 as a")
	if got := ask(t, begin(t, Options{Lake: lake}), "begin; select a from s.t; rollback; select a from s.t"); got[len(got)-1] != "1" {
		t.Errorf("%q", got)
	}
}
