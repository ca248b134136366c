package sql

import (
	"fmt"
	"testing"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/clock"
)

func TestIndexDeclarations(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	s := begin(t, Options{Lake: lake, Confined: true})
	names, err := catalog.Open(t.Context(), lake, clock.Wall())
	if err != nil {
		t.Fatal(err)
	}
	declares := func(text, want string) {
		t.Helper()
		ask(t, s, text)
		if got, err := names.Indexes(t.Context()); err != nil || fmt.Sprint(got) != want {
			t.Errorf("%s: got %v (%v), want %s", text, got, err, want)
		}
	}
	const first = "[{s t i [a] 1s  false}]"
	declares(`begin; create table s.t (a int, b text) tblproperties ('delta.columnMapping.mode' = 'name');
		create index i on s.t (a) with (max_lag = '1s'); commit`, first)
	if rows := ask(t, s, "show indexes in s.t"); len(rows) != 1 {
		t.Errorf("SHOW INDEXES gives %q", rows)
	}
	for _, text := range []string{
		"begin; drop index s.i; rollback", "begin; savepoint p; create index on s.t (b); rollback to p; commit",
		"create index if not exists i on s.t (b) with (max_lag = '2s')", "drop index if exists other",
		"create temp table mine as select 1 as a; create index m on mine (a); drop index m",
		"create index j on s.t (a) with (fillfactor = 70)",
	} {
		declares(text, first)
	}
	for _, mistake := range []string{`"I" on s.t (b)`, "j on s.t (a, a)", "j on s.t (lower(b))"} {
		declares("create index "+mistake, first) // PostgreSQL and released servers accept these
		if s.Run(t.Context(), "create index "+mistake+" with (max_lag = '1s')", &record{}) == nil {
			t.Errorf("%s was accepted with a bound", mistake)
		}
	}
	declares("alter table s.t rename column a to c; alter table s.t rename to u", "[{s u i [c] 1s  false}]")
	declares("drop index i on s.u; create index on S.U (b, c)", "[{s u u_b_c_idx [b c] 0s  false}]")
	declares("drop table s.u", "[]")
}
