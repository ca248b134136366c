package main_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/pgwire"
)

const endless = "select count(*) from range(1000000000000000) a(i) where hash(i) = 5"

// tokenIsName is a Server.Who. The user root is an admin, and an ID may follow a hyphen.
func tokenIsName(_ context.Context, token string) (catalog.Person, error) {
	name, id, _ := strings.Cut(token, "-")
	return catalog.Person{Name: name, ID: id, Admin: token == "root"}, nil
}

func connectAs(t *testing.T, address, user string) *pgx.Conn {
	t.Helper()
	return connect(t, "postgres://x:"+user+"@"+address+"/lake?sslmode=disable")
}

// submit sends a query and does not wait for its answer.
func submit(t *testing.T, c *pgx.Conn, text string) {
	t.Helper()
	c.PgConn().Frontend().Send(&pgproto3.Query{String: text})
	if err := c.PgConn().Frontend().Flush(); err != nil {
		t.Fatal(err)
	}
}

func activityOf(c *pgx.Conn, columns string) string {
	return fmt.Sprintf("select %s from pg_stat_activity where pid = %d", columns, c.PgConn().PID())
}

func awaitTrue(t *testing.T, c *pgx.Conn, query string) {
	t.Helper()
	testenv.Eventually(t, query, func() bool { return slices.Equal(ask[bool](t, c, query), []bool{true}) })
}

// Queries beyond the limit wait. Meanwhile their users and admins can see and cancel them, and nobody else can.
func TestQueueAndCancelBackend(t *testing.T) {
	t.Parallel()
	address := start(t, &pgwire.Server{Queries: 1, Who: tokenIsName})
	running, waiting := connectAs(t, address, "anna"), connectAs(t, address, "ben")
	root, ben := connectAs(t, address, "root"), connectAs(t, address, "ben")
	answers := func(c *pgx.Conn, want string) {
		t.Helper()
		if got := exchange(t, c); !slices.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	submit(t, running, endless)
	awaitTrue(t, root, activityOf(running, "state = 'active' and holds_duckdb"))
	submit(t, waiting, "select 7 from range(1)")
	awaitTrue(t, ben, activityOf(waiting, "wait_event is not distinct from 'QuerySlot'"))
	expect(t, root, activityOf(running, "usename, query"), "anna|"+endless)
	expect(t, ben, activityOf(running, "usename, query, state"), "anna|<insufficient privilege>|")
	expect(t, ben, activityOf(running, "pg_cancel_backend(pid)"), "error 42501")
	expect(t, ben, activityOf(waiting, "holds_duckdb, pg_cancel_backend(pid), pg_cancel_backend(0)"), "f|t|f")
	answers(waiting, "error 57014")
	expect(t, waiting, "set statement_timeout = 1; select 7 from range(1)", "error 57014")

	submit(t, waiting, "select 7 from range(1)")
	if got := ask[bool](t, root, "select pg_cancel_backend($1)", int64(running.PgConn().PID())); !got[0] {
		t.Error("the admin has not found the connection")
	}
	answers(running, "error 57014")
	answers(waiting, "row 7")
}

// A query ends when its client leaves, also if that has said so first.
func TestClientLeaves(t *testing.T) {
	testenv.Part(t, "random")
	address := start(t, &pgwire.Server{Queries: 1})
	leaver, c := connectAs(t, address, "x"), connectAs(t, address, "x")
	submit(t, leaver, endless)
	awaitTrue(t, c, activityOf(leaver, "holds_duckdb"))
	if err := leaver.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	awaitTrue(t, c, activityOf(leaver, "count(*) = 0"))
	expect(t, c, "select 7 from range(1)", "7")
}

// An endless result has first rows, and a client that stops reading it does not block the queue.
func TestResultIsStreamed(t *testing.T) {
	testenv.Part(t, "random")
	address := start(t, &pgwire.Server{Queries: 1})
	const query = "select i, repeat('x', 1000) from range(1000000000000000) a(i)"
	for _, text := range []string{query, "copy (" + query + ") to stdout"} {
		reader := connectAs(t, address, "x")
		submit(t, reader, text)
		for range 3 {
			m, err := reader.PgConn().Frontend().Receive()
			if _, failed := m.(*pgproto3.ErrorResponse); failed || err != nil {
				t.Fatalf("%s: %v, %v", text, m, err)
			}
		}
		expect(t, connectAs(t, address, "x"), "select 7 from range(1)", "7")
	}
}

// A thousand clients connect and change settings without a DuckDB.
func TestThousandConnections(t *testing.T) {
	testenv.Part(t, "random")
	address := start(t, &pgwire.Server{})
	for range 999 {
		expect(t, connectAs(t, address, "x"), "set time zone 'Europe/Oslo'; begin; commit")
	}
	const count = "select count(*), count(*) filter (where holds_duckdb) from pg_stat_activity"
	expect(t, connectAs(t, address, "x"), count, "1000|1")
}

// An idle connection gives up its DuckDB and keeps its settings, unless it has something in that DuckDB.
func TestIdleConnectionReleasesDuckDB(t *testing.T) {
	testenv.Part(t, "random")
	address := start(t, &pgwire.Server{Queries: 1})
	observer := connectAs(t, address, "x")
	expect(t, observer, "create table s.t as select 7 as a")
	for range 4 { // these crowd the server
		expect(t, connectAs(t, address, "x"), "begin; select 2", "2")
	}
	for setup, query := range map[string]string{
		"create temp table u as select 7":                     "select * from u",
		"create macro m() as 7":                               "select m()",
		"declare c cursor with hold for select 7":             "fetch c",
		"begin; create table s.u as select 7 as a":            "select * from s.u",
		"set dialect = spark; create temp view v as select 7": "select * from v",
	} {
		c := connectAs(t, address, "x")
		expect(t, c, setup)
		defer expect(t, c, query, "7")
	}
	c := connectAs(t, address, "x")
	expect(t, c, "set search_path = s; set time zone 'Asia/Tokyo'; set dialect = spark; set spark.sql.ansi.enabled = false")
	for range 2 {
		expect(t, c, `select a, cast("x" as int), hour(timestamp_seconds(0)) from t`, "7||9")
		expect(t, c, "select pg_cancel_backend(0) from pg_database", "f")
		awaitTrue(t, observer, activityOf(c, "not holds_duckdb"))
	}
}

// What pools send has DuckDB's answer, and starts no DuckDB.
func TestPoolChecksNeedNoDuckDB(t *testing.T) {
	t.Parallel()
	address := start(t, &pgwire.Server{})
	pooled, ordinary := connectAs(t, address, "x"), connectAs(t, address, "x")
	for _, dialect := range []string{"duckdb", "spark", "flink"} {
		expect(t, pooled, "set dialect = "+dialect)
		expect(t, ordinary, "set dialect = "+dialect)
		for text, same := range map[string]string{
			"/* ping */ SELECT 1;":            "select 1 limit 1",
			"select pg_advisory_unlock_all()": "select pg_catalog.pg_advisory_unlock_all()",
			"show TimeZone":                   "select 'UTC' as timezone",
		} {
			const mode = pgx.QueryExecModeDescribeExec
			if got, want := wireAnswer(t, pooled, mode, text, nil), wireAnswer(t, ordinary, mode, same, nil); got != want {
				t.Errorf("%s: %s\n got %s\nwant %s", dialect, text, got, want)
			}
		}
		expect(t, pooled, "begin; select 1; rollback; close all; unlisten *; reset all; discard all", "1")
	}
	expect(t, ordinary, activityOf(pooled, "holds_duckdb"), "f")
}

// Where only the connections are limited, as before there was a queue, none of them queues.
func TestConnectionsAloneDoNotQueue(t *testing.T) {
	testenv.Part(t, "random")
	const count = pgwire.DefaultQueries + 1
	address := start(t, &pgwire.Server{Connections: count + 1, SQL: sql.Options{Threads: 1}})
	for range count {
		submit(t, connectAs(t, address, "x"), endless)
	}
	all := fmt.Sprint("select count(*) filter (where holds_duckdb) > ", count, " from pg_stat_activity")
	awaitTrue(t, connectAs(t, address, "x"), all)
}

// The statements of a name's former holders, with or without an ID, are hidden from the next. A renamed user keeps theirs.
func TestReusedNameSeesNoStatements(t *testing.T) {
	testenv.Part(t, "random")
	address := start(t, &pgwire.Server{Who: tokenIsName})
	const history = " from information_schema.statements where statement ilike 'select 77%'"
	next := connectAs(t, address, "anna-2")
	for former, same := range map[string]string{"anna": "anna", "anna-1": "renamed-1"} {
		c := connectAs(t, address, former)
		expect(t, c, "select 77 from range(1)", "77")
		awaitTrue(t, connectAs(t, address, same), "select count(*) > 0"+history)
		expect(t, next, "select count(*)"+history, "0")
		expect(t, next, activityOf(c, "query"), "<insufficient privilege>")
		expect(t, next, activityOf(c, "pg_cancel_backend(pid)"), "error 42501")
	}
}
