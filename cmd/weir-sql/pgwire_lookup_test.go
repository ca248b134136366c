package main_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/catalog/audit"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/index"
	"github.com/weirstream/weir/sql/pgwire"
)

// An indexedServer has the table s.t, with an index on (shop, sku).
type indexedServer struct {
	t       *testing.T
	address string
	root    *pgx.Conn
	audit   *audit.Log
}

const priceLookup = "select price from s.t where shop = 1 and sku = 'k4'"

func serveIndexed(t *testing.T) *indexedServer {
	lake := t.TempDir()
	indexes, err := index.Open(t.Context(), index.Options{Lake: lake, Temp: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { indexes.Close() })
	log := audit.New(lake, clock.Wall(), slog.Default())
	t.Cleanup(log.Close)
	address := start(t, &pgwire.Server{SQL: sql.Options{Lake: lake}, Indexes: indexes, Who: tokenIsName, Audit: log})
	s := &indexedServer{t, address, connectAs(t, address, "root"), log}
	expect(t, s.root, `create schema s; create table s.t as select (i % 3)::int as Shop, 'k' || i as sku,
		(i * 1.25)::decimal(10, 2) as price, i::tinyint as tiny, nullif(i, 4) as gap, (i::float / 10)::real as f, i > 3 as b,
		date '1969-12-29' + i::int as day, timestamptz '2026-01-01 00:00:00Z' + to_microseconds(i) as seen,
		encode(sku) as raw, '' as blank, [seen, null] as l, {'p': price, 'd': day} as r, map {sku: f} as m
		from range(9) r(i)`)
	expect(t, s.root, "create index on s.t (shop, sku) with (max_lag = '1h')")
	testenv.Eventually(t, "the index", func() bool { return indexes.Find("s", "t", []string{"shop"}, 0) != nil })
	return s
}

// lookups returns how many statements of a connection an index has answered.
func (s *indexedServer) lookups(c *pgx.Conn) int64 {
	return ask[int64](s.t, s.root, activityOf(c, "index_lookups"))[0]
}

// wireAnswer returns the types of a query's parameters, its columns and the bytes of its rows.
func wireAnswer(t *testing.T, c *pgx.Conn, mode pgx.QueryExecMode, text string, args []any) string {
	t.Helper()
	described, err := c.PgConn().Prepare(t.Context(), "", text, nil)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	rows, _ := c.Query(t.Context(), text, append([]any{mode}, args...)...)
	answer := fmt.Sprint(described.ParamOIDs, described.Fields, rows.FieldDescriptions())
	for rows.Next() {
		answer += fmt.Sprintf("%#v", rows.RawValues())
	}
	if rows.Err() != nil {
		t.Fatalf("%s: %v", text, rows.Err())
	}
	return answer + rows.CommandTag().String()
}

// An index gives the bytes that DuckDB does, and its connection never has a DuckDB.
func TestLookupEqualsOrdinaryPath(t *testing.T) {
	testenv.Part(t, "random")
	s := serveIndexed(t)
	for _, dialect := range []string{"duckdb", "spark"} {
		fast, ordinary := connectAs(t, s.address, "anna"), connectAs(t, s.address, "anna")
		settings := "set time zone 'Europe/Oslo'; set search_path = s; set dialect = " + dialect
		expect(t, fast, settings)
		expect(t, ordinary, settings+"; set max_lag = 0")
		queries := map[string][]any{
			priceLookup: nil,
			"select * from t where sku = $1 and shop = $2":                                   {"k4", 1},
			"select SHOP, x.sku as name from s.t x where shop = $1 order by f desc limit $2": {2, 2},
			"select gap, gap from t where shop in ($1, $2) and sku in ('k4', 'k2')":          {1, nil},
			"select * from t where shop = -1":                                                nil,
		}
		if dialect == "duckdb" {
			queries["select s.t.sku from s.t where shop = any($1) order by sku"] = []any{[]int32{2, 0, 2}}
			queries["select sku from t where shop = $1::bigint and sku = any($2)"] = []any{1, []string{"k4", "x"}}
			queries["select sku from t where (shop, sku) in ((1, 'k4'), (2, 'k4'))"] = nil
		}
		for text, args := range queries {
			for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeExec} {
				if got, want := wireAnswer(t, fast, mode, text, args), wireAnswer(t, ordinary, mode, text, args); got != want {
					t.Errorf("%s, %s: %s\n got %s\nwant %s", dialect, mode, text, got, want)
				}
			}
		}
		paged := []pgproto3.FrontendMessage{
			&pgproto3.Parse{Query: "select sku from t where shop = 0 order by sku"}, &pgproto3.Bind{},
			&pgproto3.Execute{MaxRows: 2}, &pgproto3.Execute{MaxRows: 2}, &pgproto3.Sync{},
		}
		if got, want := exchange(t, fast, paged...), exchange(t, ordinary, paged...); !slices.Equal(got, want) {
			t.Errorf("in pages: got %q, want %q", got, want)
		}
		expect(t, s.root, activityOf(fast, "index_lookups, holds_duckdb"), fmt.Sprint(2*len(queries)+1, "|f"))
		expect(t, s.root, activityOf(ordinary, "index_lookups"), "0")
	}
}

// No index answers in a transaction that has written, for a name that the session hides, or without a grant.
func TestLookupDeclines(t *testing.T) {
	t.Parallel()
	s := serveIndexed(t)
	c := connectAs(t, s.address, "anna")
	expect(t, s.root, "grant select on schema s to anna, ben")
	expect(t, c, priceLookup, "5.00")
	expect(t, s.root, "revoke select on schema s from anna")
	expect(t, c, priceLookup, "error 42501")
	expect(t, s.root, activityOf(c, "index_lookups"), "1")
	expect(t, c, "select indexname from pg_indexes")

	c = connectAs(t, s.address, "ben")
	expect(t, c, priceLookup, "5.00")
	expect(t, c, "set search_path = s; begin; create temp table other (a int)")
	expect(t, c, priceLookup, "5.00")
	expect(t, c, "commit; create temp table t as select 1 as shop, 2 as price")
	if got := s.lookups(c); got != 1 {
		t.Errorf("the index has answered %d statements, want only the one before BEGIN", got)
	}
	expect(t, s.root, "update s.t set price = 6")
	s.awaitIndex(s.root, priceLookup, "6.00") // so it is also newer than the temporary table
	expect(t, c, "select price from t where shop = 1", "2")
}

// byIndex expects a price from the index. On a busy machine a lookup may give up waiting for it, so it repeats.
func (s *indexedServer) byIndex(c *pgx.Conn, want string) {
	s.t.Helper()
	s.awaitIndex(c, priceLookup, want)
}

// A transaction sees with an index what its isolation level says.
func TestLookupInTransaction(t *testing.T) {
	t.Parallel()
	s := serveIndexed(t)
	c := connectAs(t, s.address, "anna")
	const scan = "select max(price) from s.t"
	expect(t, c, "begin")
	s.byIndex(c, "5.00")
	expect(t, s.root, "update s.t set price = 1")
	s.byIndex(c, "1.00") // at once, although the index may lag by an hour
	expect(t, c, "commit; begin isolation level repeatable read")
	s.byIndex(c, "1.00")
	expect(t, s.root, "update s.t set price = 2")
	s.byIndex(s.root, "2.00")
	s.byIndex(c, "1.00")
	expect(t, c, scan, "1.00")
	expect(t, c, "commit; begin isolation level repeatable read")
	expect(t, c, scan, "2.00")
	expect(t, s.root, "update s.t set price = 3")
	s.byIndex(s.root, "3.00")
	s.byIndex(c, "2.00")
	expect(t, c, "update s.t set price = price + 10")
	expect(t, c, priceLookup, "12.00")
	expect(t, c, "commit", "error 40001")
}

// A lookup counts as a read for the conflicts of a later write, and a transaction keeps no grant that was revoked.
func TestLookupInTransactionConflictsAndGrants(t *testing.T) {
	testenv.Part(t, "random")
	s := serveIndexed(t)
	c := connectAs(t, s.address, "anna")
	expect(t, s.root, "create table s.copies (price int)")
	for _, tt := range []struct {
		level, meanwhile string
		commit           []string
	}{
		{"serializable", "select 1 where false", nil},
		{"repeatable read", "update s.t set price = 5", nil},
		{"serializable", "update s.t set price = 5", []string{"error 40001"}},
	} {
		expect(t, c, "begin isolation level "+tt.level)
		s.byIndex(c, "5.00")
		expect(t, s.root, tt.meanwhile)
		expect(t, c, "insert into s.copies values (5)")
		expect(t, c, "commit", tt.commit...)
	}
	expect(t, s.root, "grant select on schema s to anna, ben")
	c = connectAs(t, s.address, "anna")
	expect(t, c, "begin isolation level repeatable read")
	s.byIndex(c, "5.00")
	expect(t, s.root, "revoke select on schema s from anna")
	expect(t, c, priceLookup, "error 42501")
}

// An index answers only those who may read the whole table. The audit log has its reads like any others.
func TestLookupGrantsAndAudit(t *testing.T) {
	testenv.Part(t, "random")
	s := serveIndexed(t)
	expect(t, s.root, "create table s.other (a int)")
	expect(t, s.root, "grant select on table s.other to carl")
	expect(t, s.root, "grant select (shop, sku, price) on table s.t to ben")
	expect(t, s.root, "grant select on table s.t to anna")
	anna, ben := connectAs(t, s.address, "anna"), connectAs(t, s.address, "ben")
	expect(t, anna, priceLookup, "5.00")
	expect(t, ben, priceLookup, "5.00")
	var hidden int
	if ben.QueryRow(t.Context(), "select tiny from s.t where shop = 1 and sku = 'k4'").Scan(&hidden) == nil {
		t.Errorf("ben has read %d from a column without a grant", hidden)
	}
	if a, b := s.lookups(anna), s.lookups(ben); a != 1 || b != 0 {
		t.Errorf("the index has answered anna %d times and ben %d times, want 1 and 0", a, b)
	}
	expect(t, connectAs(t, s.address, "carl"), priceLookup, "error 42501")
	expect(t, connectAs(t, s.address, "anna-2"), priceLookup, "error 42501")
	expect(t, s.root, "revoke select on table s.t from anna")
	expect(t, anna, priceLookup, "error 42501")
	expect(t, anna, "drop table s.other", "error 42501")
	expect(t, s.root, "truncate table s.other")
	expect(t, s.root, "drop table s.other")

	page, err := s.audit.Search(t.Context(), audit.Query{}, 1000)
	var got []string
	for _, e := range page.Entries {
		got = append(got, fmt.Sprint(e.Who, " ", e.What, " ", e.With, " ", e.Status))
	}
	if err != nil || strings.Contains(fmt.Sprint(page), "k4") {
		t.Errorf("the audit log has %v, %v", page, err)
	}
	for _, want := range []string{
		"anna drop TABLE s.other map[] 403", "root truncate TABLE s.other map[] 200",
		"root grant TABLE s.t map[grantees:anna privileges:select] 200", "anna read TABLE s.t map[] 200",
		"root revoke TABLE s.t map[grantees:anna privileges:select] 200", "carl read TABLE s.t map[] 403",
		"ben read TABLE s.t map[column:price] 200", "root drop TABLE s.other map[] 200",
	} {
		if !slices.Contains(got, want) {
			t.Errorf("%q is not among %q", want, got)
		}
	}
}

// awaitIndex repeats a lookup until an index answers it. Each answer must be right.
func (s *indexedServer) awaitIndex(c *pgx.Conn, text string, want ...string) {
	s.t.Helper()
	before := s.lookups(c)
	testenv.Eventually(s.t, "the index to answer", func() bool {
		expect(s.t, c, text, want...)
		return s.lookups(c) > before
	})
}

// A connection reads its own writes at once, whatever the bound is, and then returns to the index.
func TestLookupReadsOwnWrites(t *testing.T) {
	testenv.Part(t, "random")
	s := serveIndexed(t)
	for _, tt := range [][2]string{
		{"update s.t set price = 1", "1.00"},
		{"begin; update s.t set price = 2; commit", "2.00"},
		{"begin; update s.t set price = 3; rollback", "2.00"},
		{"create or replace table s.t as select 1 as shop, 'k4' as sku, 'free' as price", "free"},
	} {
		expect(t, s.root, tt[0])
		s.awaitIndex(s.root, priceLookup, tt[1])
	}
}

// Keys in the forms that drivers send find the same rows with and without an index, and EXPLAIN says which it is.
func TestLookupKeyForms(t *testing.T) {
	testenv.Part(t, "random")
	s := serveIndexed(t)
	const id = "00000000-0000-0000-0000-0000000000ab"
	const create = "create table k (i int, m numeric(10,2), w numeric, y bytea, u uuid, z timestamp without time zone)"
	expect(t, s.root, create)
	expect(t, s.root, `insert into k values (7, 9.95, 0.00000001, '\x00ff'::bytea, '`+strings.ReplaceAll(id, "-", "")+
		`', '2026-03-29 02:30:00'), (9, 1, 1, null, null, null)`)
	for _, name := range strings.Fields("i m w y u z") {
		expect(t, s.root, "create index on k ("+name+" nulls last) with (max_lag = '1h')")
	}
	config, notice := s.root.Config(), ""
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { notice = n.Message }
	config.RuntimeParams["options"] = "-c TimeZone=Europe/Oslo"
	fast, err := pgx.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer fast.Close(t.Context())
	expect(t, s.root, "set max_lag = 0; set time zone 'Europe/Oslo'")
	for _, tt := range []struct {
		where   string
		oid     uint32
		value   string
		rows    int64
		indexed bool
	}{
		{"m = any($1)", pgtype.NumericArrayOID, "{10,9.95,NULL}", 1, true},
		{"m = any($1::numeric[])", pgtype.NumericArrayOID, "{9.95}", 1, true},
		{"m = any($1)", pgtype.NumericArrayOID, "{9.949,1E+12}", 0, false},
		{"m = any($1)", 0, "{9.95}", 1, false},
		{"w = any($1)", pgtype.NumericArrayOID, "{1E-8}", 1, true},
		{"w = any($1)", pgtype.NumericArrayOID, "{1.0000000000000000001}", 0, false},
		{"w = $1", pgtype.NumericOID, "1E-8", 1, true},
		{"y = any($1)", pgtype.ByteaArrayOID, `{"\\x00ff",NULL}`, 1, true},
		{"y = any($1::bytea[])", pgtype.ByteaArrayOID, `{"\\x00ff"}`, 1, false},
		{`y = '\x00ff'::bytea`, 0, "", 1, true},
		{"z = '2026-03-29 02:30:00'::timestamp", 0, "", 1, true},
		{"u = $1", pgtype.UUIDOID, id, 1, false},
		{"u = any($1)", pgtype.UUIDArrayOID, "{" + id + "}", 1, false},
		{"i = any('{7, 8}')", 0, "", 1, false},
		{"i = any('{7,9}'::int[])", 0, "", 2, false},
		{"i <> all('{}')", 0, "", 2, false},
	} {
		run := func(c *pgx.Conn, start string) int64 {
			values, oids := [][]byte{[]byte(tt.value)}, []uint32{tt.oid}
			if tt.value == "" {
				values, oids = nil, nil
			}
			r := c.PgConn().ExecParams(t.Context(), start+" from k where "+tt.where, values, oids, nil, nil).Read()
			if r.Err != nil {
				t.Errorf("%s, %v: %v", start, tt, r.Err)
			}
			return r.CommandTag.RowsAffected()
		}
		testenv.Eventually(t, "the notice for "+tt.where, func() bool {
			notice = ""
			run(fast, "explain select i")
			return t.Failed() || strings.HasPrefix(notice, "the index") == tt.indexed
		})
		before := s.lookups(fast)
		expect(t, s.root, "begin")
		got := [3]int64{run(fast, "select i"), run(s.root, "select i"), run(s.root, "delete")}
		expect(t, s.root, "rollback")
		if indexed := s.lookups(fast) > before; got != [3]int64{tt.rows, tt.rows, tt.rows} || indexed != tt.indexed {
			t.Errorf("%v: lookup, scan and DELETE find %v rows, by an index: %t", tt, got, indexed)
		}
	}
	if _, err := fast.Exec(t.Context(), "create index on s.t (f)"); err != nil || !strings.Contains(notice, "floating") {
		t.Errorf("an index on a real: %q, %v", notice, err)
	}
	expect(t, s.root, "update k set u = u::uuid::text; select i from k where u = '"+id+"'", "7")
}

// An index outlasts CREATE OR REPLACE TABLE, until a script declares its name again.
func TestIndexOfReplacedTable(t *testing.T) {
	t.Parallel()
	config, notice := connect(t, serve(t, 2)).Config(), ""
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { notice = n.Message }
	c, err := pgx.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(t.Context())
	expect(t, c, "create table t (a int, b int); create index i on t (a)")
	expect(t, c, "create or replace table t as select 1 as a, 2 as b")
	expect(t, c, "create index if not exists i on t (b)")
	expect(t, c, "show indexes in t", "i|a||")
	_, err = c.Exec(t.Context(), "create index i on t (b)")
	if err != nil || !strings.Contains(notice, "warning: this replaces the index i on (a)") {
		t.Errorf("the notice is %q: %v", notice, err)
	}
	expect(t, c, "show indexes in t", "i|b||")
}

// Statements about indexes end with PostgreSQL's tags and codes.
func TestIndexTagsAndCodes(t *testing.T) {
	t.Parallel()
	c := connect(t, serve(t, 2))
	expect(t, c, "create table t (a int, b int); create index i on t (a) with (max_lag = '1s')")
	expect(t, c, "select * from pg_indexes", `main|t|i|CREATE INDEX "i" ON "main"."t" ("a") WITH (max_lag = '1s')`)
	for _, tt := range [][2]string{
		{"create index on t (nope)", "error 42703"},
		{"create index on t (a) with (maxlag = '1s')", "error 22023"},
		{"create index i on t (b)", "error 42P07"},
		{"create unique index u on t (b)", "error 0A000"},
		{"drop table t; create table t (a int, b int); create index i on t (b)", "CREATE INDEX"},
		{"create or replace table t (a int, b int)", "CREATE TABLE"},
		{"create index i on t (a)", "CREATE INDEX"},
		{"create index i on t (b)", "error 42P07"},
		{"begin; create or replace table t (a int, b int); create index i on t (b); commit", "COMMIT"},
		{"drop index i", "DROP INDEX"},
		{"drop index i", "error 42704"},
		{"show indexes", "error 42601"},
		{"select pg_terminate_backend(1)", "error 0A000"},
	} {
		if got := exchange(t, c, &pgproto3.Query{String: tt[0]}); got[len(got)-1] != tt[1] {
			t.Errorf("%s: got %q, want %s", tt[0], got, tt[1])
		}
	}
}
