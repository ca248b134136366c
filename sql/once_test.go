package sql

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Statements that are run again under the same name change nothing more, however far they came;
// under another name they do.
func TestOnce(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	const text = `create table a.t as select 1::bigint as n; insert into a.t values (2); update a.t set n = n + 10 where n = 1; delete from a.t where n = 2;
		merge into a.t t using (select 11::bigint as n) s on t.n = s.n when matched then update set n = t.n + 100; insert into a.t values (5)`
	first := strings.Join(strings.SplitAfter(text, ";")[:3], "")
	for _, tt := range []struct{ once, text, want string }{
		{"run/1", first, "2 11"},
		{"run/1", text, "5 111"}, // from the fourth on
		{"run/1", text, "5 111"},
		{"run/2", "insert into a.t values (5)", "5 5 111"},
		{"", "insert into a.t values (5)", "5 5 5 111"},
		{"", "insert into a.t values (5)", "5 5 5 5 111"},
	} {
		s := begin(t, Options{Lake: lake, Once: tt.once})
		ask(t, s, tt.text)
		if got := strings.Join(ask(t, s, "select n from a.t order by n"), " "); got != tt.want {
			t.Errorf("%s as %q: %s, want %s", tt.text, tt.once, got, tt.want)
		}
	}
}

func TestARepeatedWriteReportsNoRows(t *testing.T) {
	inEachDialect(t, func(t *testing.T, s *Session) {
		play(t, s, "set spark.databricks.delta.write.txnAppId = a\nset spark.databricks.delta.write.txnVersion = 1")
		for _, statement := range []string{
			"insert into t values (1)",
			"insert overwrite t values (1)",
			"insert into t replace where id = 1 values (1)",
			"insert into t replace where md5(cast(id as string)) <> '' values (1)",
		} {
			play(t, s, "create table t (id bigint)\n"+statement+"\n"+
				statement+" => t stays at version 1: this write was committed before\n"+
				"select count(*) from t => 1\ndrop table t")
		}

		landFiles(t, s, "in/a.json", `{"id": 1}`)
		play(t, s, "create table t (id bigint)")
		const load = "copy into t from 'DIR/in' fileformat = json copy_options ('force' = 'true') => "
		for _, want := range []string{
			"t is at version 1, 1 rows inserted from 1 files", "t stays at version 1: this write was committed before",
		} {
			play(t, s, load+want)
		}
	})
}

// A task that failed resumes after its last statement that took effect, or fails before it changes anything.
func TestResume(t *testing.T) {
	t.Parallel()
	const fail = "; select error('stop')"
	for _, tt := range []struct {
		name, first, second, refusal string
		want                         string // the rows of a.t, and after a bar those of a.u
	}{
		{"a swap keeps the only copy", "drop table a.u; alter table a.t rename to u", "SAME; create table a.t as select 3 n", "",
			"3 | 1"},
		{"a write to a table that is dropped later",
			"insert into a.t values (5); insert into a.u from a.t; drop table a.t", "SAME; create table a.t as select 3 n", "",
			"3 | 1 2 5"},
		{"the session is set up again", "create temp view v as select 7 n; insert into a.t from v", "SAME; insert into a.u from v",
			"", "1 7 | 2 7"},
		{"a committed transaction", "begin; insert into a.t values (5); drop table a.u; commit; create table a.u as select 6 n",
			"SAME", "", "1 5 | 6"},
		{"an unfinished transaction", "begin; insert into a.t values (5)", "SAME; commit", "", "1 5 | 2"},
		{"a query of a dropped table", "select * from a.u; drop table a.u", "SAME; create table a.u as select 6 n", "", "1 | 6"},
		{"an edit of what replaces its result",
			"insert into a.t values (5); create or replace table a.s as select 7 n; insert overwrite a.u select * from a.s",
			"insert into a.t values (5); create or replace table a.s as select 8 n; insert overwrite a.u select * from a.s", "",
			"1 5 | 8"},
		{"an edit before an INSERT", "create or replace table a.s as select 7 n; insert into a.u from a.s",
			"create or replace table a.s as select 8 n; insert into a.u from a.s", "statement 2 of an earlier try", "1 | 2 7"},
		{"an edit of an INSERT", "insert into a.u values (7)", "insert into a.u values (8)", "statement 1 of an earlier try",
			"1 | 2 7"},
		{"an edit of a copy whose source was replaced",
			"create or replace table a.u as from a.t; create or replace table a.t as select 9 n",
			"create or replace table a.u as select n from a.t; create or replace table a.t as select 9 n",
			"statement 1 of an earlier try", "9 | 1"},
		{"a temporary table of rows that are gone", "create temp table moved as from a.t; delete from a.t",
			"SAME; insert into a.u from moved", "would read other rows", " | 2"},
		{"such a table that is no longer needed",
			"create temp table moved as from a.t; insert into a.u from moved; delete from a.t", "SAME; insert into a.t values (4)", "",
			"4 | 1 2"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			lake := t.TempDir()
			user := begin(t, Options{Lake: lake, Threads: 1})
			ask(t, user, "create table a.t as select 1 n; create table a.u as select 2 n")
			try := func(script string) error {
				s, err := New(t.Context(), Options{Lake: lake, Threads: 1, Once: "task", OnlyScript: true})
				if err != nil {
					t.Fatal(err)
				}
				defer s.Close()
				return s.Run(t.Context(), script, &record{})
			}
			for range 2 { // a retry that fails again changes nothing either
				if err := try(tt.first + fail); err == nil || !strings.Contains(err.Error(), "stop") {
					t.Fatalf("the first try: %v", err)
				}
			}
			err := try(strings.Replace(tt.second, "SAME", tt.first, 1))
			if (err != nil) != (tt.refusal != "") || err != nil && !strings.Contains(err.Error(), tt.refusal) {
				t.Errorf("got %v, want %q", err, tt.refusal)
			}
			rows := func(table string) string {
				return strings.Join(ask(t, user, "select n from "+table+" order by n"), " ")
			}
			if got := rows("a.t") + " | " + rows("a.u"); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

// A file that a try has written is not written again, because its reader may have taken it.
func TestResumeAfterCopyTo(t *testing.T) {
	t.Parallel()
	lake, file := t.TempDir(), filepath.Join(t.TempDir(), "out.csv")
	for try := range 2 {
		ask(t, begin(t, Options{Lake: lake, Once: "task"}), "copy (select 1) to '"+file+"'")
		if err := os.Remove(file); (err == nil) != (try == 0) {
			t.Errorf("removing the file of try %d: %v", try+1, err)
		}
	}
}
