package main_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// executions returns the statements of a text as messages of the extended protocol, without a Sync.
func executions(text string) (all []pgproto3.FrontendMessage) {
	for statement := range strings.SplitSeq(text, ";") {
		all = append(all, &pgproto3.Parse{Query: statement}, &pgproto3.Bind{}, &pgproto3.Execute{})
	}
	return all
}

// The cases without a notice or the error 25001 have the results of PostgreSQL.
func TestImplicitTransactions(t *testing.T) {
	t.Parallel()
	config, err := pgx.ParseConfig(serve(t, 1))
	if err != nil {
		t.Fatal(err)
	}
	notices := 0
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		if n.Severity == "NOTICE" {
			notices++
		}
	}
	c, err := pgx.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(t.Context())
	expect(t, c, "create table t (n int not null)")
	long := strings.NewReplacer("ADD", "update t set n = n + 1", "FAIL", "insert into t values (null)")
	for _, k := range []struct {
		text, last, n string
		status        byte
		notices       int
	}{
		{"ADD; ADD", "UPDATE 1", "2", 'I', 0},
		{"ADD; FAIL; ADD", "error 23502", "0", 'I', 0},
		{"drop table t; select * from nowhere", "error 42P01", "0", 'I', 0},
		{"ADD; commit; ADD; FAIL", "error 23502", "1", 'I', 0},
		{"ADD; rollback; ADD", "UPDATE 1", "1", 'I', 0},
		{"ADD; begin; ADD", "UPDATE 1", "0", 'T', 0},
		{"begin; ADD; FAIL; commit", "error 23502", "0", 'E', 0},
		{"ADD; savepoint p", "error 25P01", "0", 'I', 0},
		{"create or replace view v as select 1 as a", "CREATE VIEW", "0", 'I', 0},
		{"optimize t; ADD; FAIL", "error 23502", "0", 'I', 1},
		{"ADD; FAIL; optimize t", "error 23502", "0", 'I', 0},
		{"ADD; optimize t", "error 25001", "0", 'I', 0},
		{"ADD; drop view v", "error 25001", "0", 'I', 0},
		{"ADD; commit; drop view v; ADD", "UPDATE 1", "2", 'I', 1},
	} {
		text := long.Replace(k.text)
		for protocol, messages := range map[string][]pgproto3.FrontendMessage{
			"simple": {&pgproto3.Query{String: text}}, "extended": append(executions(text), &pgproto3.Sync{}),
		} {
			expect(t, c, "create or replace view v as select 1 as a; insert overwrite t values (0)")
			notices = 0
			last := lastAnswer(t, c, messages...)
			if status := c.PgConn().TxStatus(); last != k.last || status != k.status || notices != k.notices {
				t.Errorf("%s, %s: %s, status %c, %d notices", k.text, protocol, last, status, notices)
			}
			expect(t, c, "rollback; select n from t -- after "+k.text, k.n)
		}
	}
}

// lastAnswer returns the last command tag or error before ReadyForQuery or CloseComplete.
func lastAnswer(t *testing.T, c *pgx.Conn, messages ...pgproto3.FrontendMessage) (last string) {
	t.Helper()
	for _, m := range messages {
		c.PgConn().Frontend().Send(m)
	}
	err := c.PgConn().Frontend().Flush()
	for err == nil {
		var m pgproto3.BackendMessage
		m, err = c.PgConn().ReceiveMessage(t.Context())
		switch m := m.(type) {
		case *pgproto3.CommandComplete:
			last = string(m.CommandTag)
		case *pgproto3.ErrorResponse:
			last = "error " + m.Code
		case *pgproto3.ReadyForQuery, *pgproto3.CloseComplete:
			return last
		}
	}
	t.Fatal(err)
	return ""
}

// After a conflict, a batch runs again unless the client has seen an answer that no longer holds.
func TestImplicitTransactionConflicts(t *testing.T) {
	t.Parallel()
	address := serve(t, 2)
	c, other := connect(t, address), connect(t, address)
	for _, k := range []struct {
		query, n string
		atSync   []string
	}{{"select 1", "11", nil}, {"select n from t", "10", []string{"error 40001"}}} {
		expect(t, c, "create or replace table t as select 0 as n")
		messages := executions("update t set n = n + 1;" + k.query)
		lastAnswer(t, c, append(messages, &pgproto3.Close{ObjectType: 'P'}, &pgproto3.Flush{})...)
		expect(t, other, "select n from t; update t set n = n + 10", "0")
		if got := exchange(t, c, &pgproto3.Sync{}); !slices.Equal(got, k.atSync) {
			t.Errorf("with %s, Sync answers %q", k.query, got)
		}
		expect(t, c, "select n from t", k.n)
	}
}

func TestCopyInABatch(t *testing.T) {
	t.Parallel()
	c := connect(t, serve(t, 1))
	expect(t, c, "create table t (n int, d date); insert into t values (1, null)")
	for _, k := range [][2]string{{"2.5\t2026-07-08", "1"}, {"2\t07/08/09", "1"}, {"2\t2026-07-08", "2"}} {
		exchange(t, c, &pgproto3.Query{String: "truncate table t; copy t from stdin"},
			&pgproto3.CopyData{Data: []byte(k[0])}, &pgproto3.CopyDone{})
		expect(t, c, "select n from t", k[1])
	}
}
