package sql

import (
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

		// COPY INTO has an identifier only in a task, whose second try is another session.
		landFiles(t, s, "in/a.json", `{"id": 1}`)
		play(t, s, "create table t (id bigint)")
		const load = "copy into t from 'DIR/in' fileformat = json copy_options ('force' = 'true') => "
		for _, want := range []string{
			"t is at version 1, 1 rows inserted from 1 files", "t stays at version 1: this write was committed before",
		} {
			play(t, begin(t, Options{Lake: s.lake.Root, Once: "run"}), load+want)
		}
	})
}
