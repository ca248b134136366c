package sql

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/formats/erasure/erasuretest"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/internal/journal"
)

const endless = "select count(*) from range(100000000000) a(i), range(1000) b(j) where hash(i, j) = 5"

func TestHistoryLacksTheScriptOfAView(t *testing.T) {
	t.Parallel()
	const refresh = "REFRESH MATERIALIZED VIEW a.v FOR JOB 'j' AS "
	if got := journal.Redact(refresh + "'CREATE TABLE t (n INT) WITH (''password'' = ''walnut'')'"); got != refresh+"'…'" {
		t.Error(got)
	}
}

// Nothing that a session has stored makes the history unreadable, and it shows no password.
func TestDamagedHistory(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	day := filepath.Join(lake, "_statements", "2999-01-01")
	lines := `{"id":"a","who":"a\u0000","ended":"2999-01-01T00:00:00Z","statement":"S\u0000E\u0000","error":"at \u0000"}
{"id":"b","statem
{"id":"c","ended":"2999-01-01T00:00:00Z","statement":"create table t (n int) with ('password' = 'walnut')"}
`
	if err := errors.Join(os.MkdirAll(day, 0o700), os.WriteFile(day+"/a.jsonl", []byte(lines), 0o600)); err != nil {
		t.Fatal(err)
	}
	s := begin(t, Options{Lake: lake})
	answers(t, s, "select statement, error from information_schema.statements where id = 'a'", "S␀E␀|at ␀")
	answers(t, s, "select error[:42] from information_schema.statements where state = 'unreadable'",
		"line 2 of _statements/2999-01-01/a.jsonl i")
	answers(t, s, "select statement from information_schema.statements where id = 'c'",
		"create table t (n int) with ('password' = 'secret:redacted')")
	if got := journal.Redact("select f(password => 'walnut')"); strings.Contains(got, "walnut") {
		t.Errorf("the history stores %s", got)
	}
}

func TestStatementsInACodePageDoNotRun(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, "create table towns as select 'Växjö' as name")
	err := s.Run(t.Context(), "delete from towns;\ndelete from towns where name <> 'V\xe4xj\xf6'", &record{})
	if err == nil || !strings.Contains(err.Error(), ":2:35: the text is not UTF-8") {
		t.Errorf("got %v", err)
	}
	answers(t, s, "select name from towns", "Växjö")
}

func TestInformationSchemaHasItsTypesWithoutRows(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	const types = "select count(*), typeof(max(began)), typeof(max(ended)), typeof(max(rows)), typeof(max(bytes)), typeof(max(error)) " +
		"from information_schema.statements"
	testenv.Eventually(t, "a statement in the history", func() bool {
		count, got, _ := strings.Cut(ask(t, s, types)[0], "|")
		if got != "TIMESTAMP WITH TIME ZONE|TIMESTAMP WITH TIME ZONE|BIGINT|BIGINT|VARCHAR" {
			t.Fatalf("with %s rows, the types are %s", count, got)
		}
		return count != "0"
	})
	answers(t, s, "select count(*) from information_schema.columns where ordinal_position > 1", "0")
}

// The lake keeps what every session ran: who, when, rows, bytes and how it ended. What runs is seen
// and stopped from another session.
func TestHistory(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	first := begin(t, Options{Lake: lake, Who: "ann", Threads: 1})
	ask(t, first, "create table a.t as select i from range(10) t(i); select * from a.t where i < 3")
	options := fakeBucket(t, func(*http.Request) bool { return true })
	if err := first.Run(t.Context(), "select * from 's3://b/x"+options+"'", &record{}); err == nil {
		t.Error("a bucket that denies everything was read")
	}
	ended := make(chan error, 1)
	go func() { ended <- first.Run(t.Context(), endless, &record{}) }()
	second := begin(t, Options{Lake: lake, Who: "ben"})
	id := ""
	testenv.Eventually(t, "the statement to be shown as running", func() bool {
		// The history lags by a second, so an earlier statement can still be shown as running.
		id = strings.Join(ask(t, second, "select id from information_schema.statements "+
			"where state = 'running' and who = 'ann' and statement = '"+endless+"'"), "")
		return id != ""
	})
	ask(t, second, "cancel '"+id+"'")
	if err := <-ended; err == nil || err.Error() != "the statement was stopped: ben cancelled it" {
		t.Errorf("it ended with %v", err)
	}
	want := "create table a.t as select i from range(10) t(i)|done|0|0 select * from a.t where i < 3|done|3|true " +
		"select * from 's3://b/x?…'|failed|0|0 " + endless + "|failed|0|0"
	got := ""
	testenv.Eventually(t, "its end to be written", func() bool {
		got = strings.Join(ask(t, second, "select statement, state, rows, "+
			"case when bytes > 0 then 'true' else '0' end "+
			"from information_schema.statements where who = 'ann' order by began"), " ")
		return strings.Contains(got, endless+"|failed")
	})
	if got != want {
		t.Errorf("the history is\n%s\nwant\n%s", got, want)
	}
	if err := second.Run(t.Context(), "cancel '"+id+"'", &record{}); err == nil || !strings.Contains(err.Error(), "SHOW STATEMENTS tells which do") {
		t.Errorf("a second time: %v", err)
	}
	if n := len(ask(t, second, "show statements")); n < 4 {
		t.Errorf("%d statements are shown", n)
	}
}

// A statement that takes too long is ended, and the session goes on.
func TestTimeout(t *testing.T) {
	s := begin(t, Options{Lake: t.TempDir(), Timeout: 300 * time.Millisecond})
	if err := s.Run(t.Context(), endless, &record{}); err == nil || err.Error() != "the statement was stopped: it took longer than 300ms, its time-out" {
		t.Errorf("%v", err)
	}
	s.timeout = 0
	if got := ask(t, s, "select 1"); got[0] != "1" {
		t.Errorf("%v", got)
	}
}

// A session that outlives an erasure does not write the erased statements again.
func TestHistoryStaysErased(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	lake, session := deltalake.NewFolderStore(dir), begin(t, Options{Lake: dir, Who: "ann", Threads: 1})
	ask(t, session, "select 'walnut'; select 'walnuts'")
	erasuretest.Erase(t, lake, "a.t", "name", "walnut", erasure.Cut{})
	l, err := erasure.Load(t.Context(), lake)
	if err == nil {
		_, err = erasure.PurgeStatements(t.Context(), lake, l.People(l.Records[0]), clock.Wall().Now())
	}
	if err != nil {
		t.Fatal(err)
	}
	ask(t, session, "select 3")
	reader := begin(t, Options{Lake: dir, Who: "ben", Threads: 1})
	testenv.Eventually(t, "only the first statement to be erased", func() bool {
		got := ask(t, reader, "select statement from information_schema.statements where who = 'ann' order by began")
		return strings.Join(got, "; ") == "[erased]; select 'walnuts'; select 3"
	})
}
