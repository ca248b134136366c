package main_test

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/pgwire"
)

// serve starts a server over an empty lake and returns its address.
func serve(t *testing.T, connections int) string {
	t.Helper()
	return "postgres://me@" + start(t, &pgwire.Server{Connections: connections}) + "/lake"
}

func start(t *testing.T, s *pgwire.Server) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	s.SQL.Lake, s.Log = cmp.Or(s.SQL.Lake, t.TempDir()), slog.New(slog.DiscardHandler)
	go func() { ended <- s.Serve(ctx, l) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return l.Addr().String()
}

func connect(t *testing.T, address string) *pgx.Conn {
	t.Helper()
	c, err := pgx.Connect(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(context.Background()) })
	return c
}

func ask[T any](t *testing.T, c *pgx.Conn, text string, args ...any) []T {
	t.Helper()
	rows, err := c.Query(t.Context(), text, args...)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	out, err := pgx.CollectRows(rows, pgx.RowTo[T])
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return out
}

// A client of PostgreSQL's writes, reads with parameters of every type, in text and in
// binary, and finds the tables with their columns.
func TestClient(t *testing.T) {
	t.Parallel()
	c := connect(t, serve(t, 2))
	tag, err := c.Exec(t.Context(), "create table silver.orders as select i::bigint id, date '2026-01-01' + i::int as day, (i * 1.25)::decimal(10,2) price, 'n' || i as name from range(10) t(i)")
	if err != nil || tag.String() != "CREATE TABLE" {
		t.Fatalf("%s, %v", tag, err)
	}
	if got := ask[string](t, c, "select name from silver.orders where id > $1 and day < $2 and price <> $3 and name <> $4 order by id", 2, time.Date(2026, 1, 7, 0, 0, 0, 0, time.UTC), "5.00", "x' OR 1=1 --"); !slices.Equal(got, []string{"n3", "n5"}) {
		t.Errorf("%v", got)
	}
	if got := ask[string](t, c, "select $1", "x' OR 1=1 --"); got[0] != "x' OR 1=1 --" {
		t.Errorf("the parameter came back as %v", got)
	}
	if got := ask[time.Time](t, c, "select day from silver.orders where id = 3"); !got[0].Equal(time.Date(2026, 1, 4, 0, 0, 0, 0, time.UTC)) {
		t.Errorf("%v", got)
	}
	columns := "select column_name || ' ' || data_type from information_schema.columns where table_schema = $1 and table_name = $2 order by ordinal_position"
	if got := ask[string](t, c, columns, "silver", "orders"); !slices.Equal(got, []string{"id bigint", "day date", "price numeric", "name text"}) {
		t.Errorf("%v", got)
	}
	if got := ask[string](t, c, "SELECT c.relname FROM pg_catalog.pg_class c WHERE c.relkind IN ('r','p') AND c.relname OPERATOR(pg_catalog.~) '^(orders)$' COLLATE pg_catalog.default"); !slices.Equal(got, []string{"orders"}) {
		t.Errorf("%v", got)
	}
	if _, err := c.Exec(t.Context(), "create view gold.dear as select id, price from silver.orders where price > 5"); err != nil {
		t.Error(err)
	}
	views := "select c.relname || ' ' || pg_get_viewdef(c.oid) from pg_catalog.pg_class c where c.relkind = 'v' union all select table_type from information_schema.tables t order by 1"
	if got := ask[string](t, c, views); !slices.Equal(got, []string{"BASE TABLE", "VIEW", "dear select id, price from silver.orders where price > 5"}) {
		t.Errorf("%v", got)
	}
	if tag, err := c.Exec(t.Context(), "insert into silver.orders values ($1, $2, $3, $4)", 20, nil, "7.5", "é;"); err != nil || tag.RowsAffected() != 1 {
		t.Errorf("%s, %v", tag, err)
	}
	for _, text := range []string{"update silver.orders set price = $2 where \"id\" = $1", "delete from silver.orders where id = $1 and price = $2"} {
		if tag, err := c.Exec(t.Context(), text, 3, "99.5"); err != nil || tag.RowsAffected() != 1 {
			t.Errorf("%s: %s, %v", text, tag, err)
		}
	}
	if got := ask[int64](t, c, "select count(*) from silver.orders; "); got[0] != 10 {
		t.Errorf("%d rows", got)
	}
}

// What a server refuses has PostgreSQL's code, and the connection goes on.
func TestServerRefuses(t *testing.T) {
	t.Parallel()
	address := serve(t, 1)
	c := connect(t, address)
	if _, err := c.Exec(t.Context(), "create table t as select 1 as a; create table templates as select 1 as a", pgx.QueryExecModeSimpleProtocol); err != nil {
		t.Fatal(err)
	}
	refused := func(text, code, want string) {
		t.Helper()
		_, err := c.Exec(t.Context(), text)
		e, ok := errors.AsType[*pgconn.PgError](err)
		if !ok || e.Code != code || !strings.Contains(e.Message, want) {
			t.Errorf("%s: %v, want %s %s", text, err, code, want)
		}
	}
	refused("select * from nothing", "42P01", "there is no table nothing")
	refused("select b from t", "42703", "")
	refused("select from where", "42601", "")
	refused("select 'x'::int", "22P02", "")
	refused("select * from read_csv('/etc/passwd')", "42501", "outside of what this server reads")
	refused("select * from delta.`/etc/x`", "XX000", "outside of the lake")
	refused("copy (select 1) to '/tmp/x'", "0A000", "TO STDOUT")
	if _, err := pgx.Connect(t.Context(), address); err == nil || !strings.Contains(err.Error(), "there are 1 connections already") {
		t.Errorf("a second connection: %v", err)
	}
	if _, err := c.Exec(t.Context(), "begin"); err != nil {
		t.Fatal(err)
	}
	if got := ask[int32](t, c, "select a from t"); !slices.Equal(got, []int32{1}) {
		t.Errorf("%v", got)
	}
	refused("/* all */ vacuum templates", "25001", "VACUUM statement cannot be rolled back")
	refused("select 1", "25P02", "the transaction has failed")
	refused("delete from t", "25P02", "the transaction has failed")
	if _, err := c.Exec(t.Context(), "rollback"); err != nil {
		t.Fatal(err)
	}
	if got := ask[int32](t, c, "select a from t"); !slices.Equal(got, []int32{1}) {
		t.Errorf("%v", got)
	}
}

// A statement that runs ends when its client cancels it.
func TestCancel(t *testing.T) {
	t.Parallel()
	c := connect(t, serve(t, 2))
	begun := make(chan error, 1)
	go func() {
		_, err := c.Exec(context.Background(), "select count(*) from range(100000000000) a(i), range(1000) b(j) where hash(i, j) = 5", pgx.QueryExecModeSimpleProtocol)
		begun <- err
	}()
	testenv.Eventually(t, "the statement to end", func() bool {
		if err := c.PgConn().CancelRequest(t.Context()); err != nil {
			t.Fatal(err)
		}
		select {
		case err := <-begun:
			if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Code != "57014" {
				t.Fatalf("%v", err)
			}
			return true
		default: // it may not have begun yet
			return false
		}
	})
}

// A list is a parameter, with its type or that of the column that it is compared with.
func TestLists(t *testing.T) {
	t.Parallel()
	c := connect(t, serve(t, 2))
	if _, err := c.Exec(t.Context(), "create table a.t as select i::bigint n, 'x' || chr(39) || i s, date '2026-01-01' + i::int as day from range(9) t(i)"); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		text string
		list any
	}{
		{"select n from a.t where n = any($1) order by n", []int64{2, 4}},
		{"select n from a.t where s = any($1) order by n", []string{"x'2", "x'4", `"`}},
		{"select n from a.t where s in $1 order by n", []string{"x'2", "x'4"}},
		{"select n from a.t where day = any ($1) order by n", []time.Time{time.Date(2026, 1, 3, 0, 0, 0, 0, time.UTC), time.Date(2026, 1, 5, 0, 0, 0, 0, time.UTC)}},
		{"select n from a.t where n in (select unnest($1::int[])) order by n", []*int32{new(int32(2)), nil, new(int32(4))}},
	} {
		if got := ask[int64](t, c, tt.text, tt.list); !slices.Equal(got, []int64{2, 4}) {
			t.Errorf("%s: %v", tt.text, got)
		}
	}
}

// COPY TO STDOUT answers as PostgreSQL does.
func TestCopy(t *testing.T) {
	t.Parallel()
	c := connect(t, serve(t, 2))
	if _, err := c.Exec(t.Context(), `create table a.t as select * from (values (1, 'a,"b"', 1.50::decimal(4,2)), (2, null, null), (3, '', 0), (4, e'x\ty\\z\n', -1)) v(n, s, d)`); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ text, want string }{
		{"copy (select * from a.t order by n) to stdout", "1\ta,\"b\"\t1.50\n2\t\\N\t\\N\n3\t\t0.00\n4\tx\\ty\\\\z\\n\t-1.00\n"},
		{"COPY (select * from a.t order by n) TO STDOUT WITH (FORMAT csv, HEADER true)", "n,s,d\n1,\"a,\"\"b\"\"\",1.50\n2,,\n3,\"\",0.00\n4,\"x\ty\\z\n\",-1.00\n"},
		{"copy a.t (n) to stdout csv delimiter ';' null 'x'", "1\n2\n3\n4\n"},
	} {
		var out strings.Builder
		tag, err := c.PgConn().CopyTo(t.Context(), &out, tt.text)
		if err != nil || out.String() != tt.want || tag.String() != "COPY 4" {
			t.Errorf("%s: %v, %v\n%q, want\n%q", tt.text, tag, err, out.String(), tt.want)
		}
	}
	if _, err := c.PgConn().CopyTo(t.Context(), &strings.Builder{}, "copy a.t to stdout (format parquet)"); err == nil || !strings.Contains(err.Error(), "not format parquet") {
		t.Errorf("%v", err)
	}
}

// Clients say how long a statement may take.
func TestStatementTimeout(t *testing.T) {
	c := connect(t, serve(t, 2))
	if _, err := c.Exec(t.Context(), "set statement_timeout = '200ms'"); err != nil {
		t.Fatal(err)
	}
	_, err := c.Exec(t.Context(), "select count(*) from range(100000000000) a(i), range(1000) b(j) where hash(i, j) = 5", pgx.QueryExecModeSimpleProtocol)
	if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Code != "57014" || !strings.Contains(e.Message, "longer than 200ms") {
		t.Errorf("%v", err)
	}
}

// What psql asks for \d TABLE and \l has an answer.
func TestPsql(t *testing.T) {
	t.Parallel()
	c := connect(t, serve(t, 1))
	if _, err := c.Exec(t.Context(), "create table silver.orders (id int)"); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string][]string{
		`SELECT conname FROM pg_catalog.pg_constraint c WHERE confrelid IN (SELECT pg_catalog.pg_partition_ancestors('7')
			UNION ALL VALUES ('7'::pg_catalog.regclass)) AND contype = 'f' AND conparentid = 0 ORDER BY conname`: {},
		`SELECT d.datname FROM pg_catalog.pg_database d WHERE d.daticulocale IS NULL AND d.daticurules IS NULL`: {"lake"},
	} {
		if rows, err := c.Query(t.Context(), text); err != nil {
			t.Errorf("%s: %v", text, err)
		} else if got, err := pgx.CollectRows(rows, pgx.RowTo[string]); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %q (%v), want %q", text, got, err, want)
		}
	}
}

// Clients say the database of tables that are named without one when they connect, or later.
func TestSearchPath(t *testing.T) {
	t.Parallel()
	at := serve(t, 4)
	c := connect(t, at)
	if _, err := c.Exec(t.Context(), "create table silver.orders as select 1 as id"); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Exec(t.Context(), "set search_path to silver, public"); err != nil {
		t.Fatal(err)
	}
	for _, c := range []*pgx.Conn{c, connect(t, at+"?search_path=silver"), connect(t, at+"?options=-c%20search_path%3Dsilver")} {
		if got := ask[int32](t, c, "select id from orders"); !slices.Equal(got, []int32{1}) {
			t.Errorf("orders has %v", got)
		}
		if got := ask[string](t, c, "show search_path"); !slices.Equal(got, []string{"silver"}) {
			t.Errorf("the search_path is %s", got)
		}
	}
	if got := ask[string](t, c, "show Server_Encoding;"); !slices.Equal(got, []string{"UTF8"}) {
		t.Errorf("the encoding is %s", got)
	}
	if _, err := c.Exec(t.Context(), "set search_path to sliver"); err == nil || !strings.Contains(err.Error(), "sliver") {
		t.Errorf("a database that is not there: %v", err)
	}
}

// A fault of our own ends the statement that meets it: the connection, and those of others, go on.
func TestBroken(t *testing.T) {
	t.Parallel()
	var breaks atomic.Bool
	srv := &pgwire.Server{Connections: 2}
	srv.SQL.Person = func(context.Context) (catalog.Person, error) {
		if breaks.Swap(false) {
			panic("here")
		}
		return catalog.Person{Name: "me"}, nil
	}
	address := "postgres://me@" + start(t, srv) + "/lake"
	c, other := connect(t, address), connect(t, address)
	for _, how := range []pgx.QueryExecMode{pgx.QueryExecModeSimpleProtocol, pgx.QueryExecModeExec} {
		breaks.Store(true)
		if _, err := c.Exec(t.Context(), "select 1", how); err == nil || !strings.Contains(err.Error(), "here") {
			t.Errorf("the statement that broke off says %v", err)
		}
		for _, c := range []*pgx.Conn{c, other} {
			if got := ask[int32](t, c, "select 1"); got[0] != 1 {
				t.Errorf("%v", got)
			}
		}
	}
}

// Strings arrive as they were written, also where they look like questions to the catalog.
func TestStringsAreNotRewritten(t *testing.T) {
	t.Parallel()
	c := connect(t, serve(t, 1))
	for written, want := range map[string]string{
		"'see pg_class and version()'":             "see pg_class and version()",
		"$q$it's x::text in current_database()$q$": "it's x::text in current_database()",
		"'information_schema.tables, ''0'' x'":     "information_schema.tables, '0' x",
	} {
		for _, from := range []string{"", " from pg_catalog.pg_namespace limit 1"} {
			if got := ask[string](t, c, "select "+written+from); len(got) != 1 || got[0] != want {
				t.Errorf("select %s%s gives %q, want %q", written, from, got, want)
			}
		}
	}
}
