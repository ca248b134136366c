package main_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/pgwire"
)

// exchange sends messages that end with a Sync or a Query, and returns the answer in short.
func exchange(t *testing.T, c *pgx.Conn, messages ...pgproto3.FrontendMessage) (lines []string) {
	t.Helper()
	wire := c.PgConn().Frontend()
	for _, m := range messages {
		wire.Send(m)
	}
	if err := wire.Flush(); err != nil {
		t.Fatal(err)
	}
	for {
		m, err := wire.Receive()
		if err != nil {
			t.Fatal(err)
		}
		switch m := m.(type) {
		case *pgproto3.RowDescription:
			line := "columns"
			for _, f := range m.Fields {
				line += fmt.Sprintf(" %s:%d", f.Name, f.DataTypeOID)
			}
			lines = append(lines, line)
		case *pgproto3.DataRow:
			lines = append(lines, "row "+string(bytes.Join(m.Values, []byte("|"))))
		case *pgproto3.NoticeResponse:
			if m.Severity == "WARNING" {
				lines = append(lines, "warning "+m.Message)
			}
		case *pgproto3.PortalSuspended:
			lines = append(lines, "suspended")
		case *pgproto3.CommandComplete:
			lines = append(lines, string(m.CommandTag))
		case *pgproto3.ErrorResponse:
			t.Log(m.Message)
			lines = append(lines, "error "+m.Code)
		case *pgproto3.ReadyForQuery:
			return lines
		}
	}
}

// expect runs a simple query, and compares its rows and errors.
func expect(t *testing.T, c *pgx.Conn, text string, want ...string) {
	t.Helper()
	var got []string
	for _, line := range exchange(t, c, &pgproto3.Query{String: text}) {
		if row, ok := strings.CutPrefix(line, "row "); ok || strings.HasPrefix(line, "error ") {
			got = append(got, row)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s\n got %q\nwant %q", text, got, want)
	}
}

// Statements of all kinds, in an order in which they can run in every dialect.
var describedStatements = []string{
	"create database s", "create table s.t (a int, d decimal(9,2), p string) partitioned by (p) tblproperties ('delta.enableChangeDataFeed' = 'true')",
	"insert into s.t values (1, 2, 'x')", "with n as (select 2 as a) insert into s.t select a, 3, 'y' from n", "update s.t set a = a + 1",
	"merge into s.t t using (select 3 as a) n on t.a = n.a when matched then delete", "delete from s.t where a = 9", "create view s.v as select a from s.t",
	"select a, a, a + 1, d, null as n, array(a) as l from s.t", "(select 1) union all (select 2)", "values (1, 'a')", "with n as (select * from s.v) select * from n",
	"select * from s.t version as of 1", "select * from s.t where false", "select version(), current_schema()", "select typdelim from pg_type limit 1",
	"explain select * from s.t", "describe s.t", "desc s.v", "describe extended s.t", "describe history s.t", "describe database s",
	"show tables", "show views", "show databases", "show grants", "show columns in s.t", "show partitions s.t", "show tblproperties s.t", "show create table s.t",
	"describe detail s.t", "select * from table_changes('s.t', 1)", "create table s.c shallow clone s.t", "reorg table s.t apply (purge)",
	"comment on table s.t is 'x'", "create function s.f(x int) returns int return x + 1", "select s.f(a) as y from s.t", "describe function s.f",
	"set spark.sql.sources.partitionOverwriteMode = dynamic",
	"alter table h add partition (p = 'x')", "msck repair table h", "show partitions h",
	"select * from h", "describe h",
	"show timezone", "show all", "optimize s.t", "vacuum s.t dry run", "restore s.t to version as of 1", "refresh table s.t", "use s", "set statement_timeout = 0",
	"begin", "declare c cursor for select a from t", "fetch 1 from c", "close c", "commit", "alter table s.t add columns (b int)", "truncate table s.t", "drop view s.v",
}

// withParquetTable connects to a lake with the table h, which a server cannot register itself.
func withParquetTable(t *testing.T, dialect string) *pgx.Conn {
	server := &pgwire.Server{SQL: sql.Options{Dialect: dialect}}
	address := start(t, server)
	s, err := sql.New(t.Context(), sql.Options{Lake: server.SQL.Lake})
	if err != nil {
		t.Fatal(err)
	}
	text := fmt.Sprintf(`copy (select 1 as a, 'y' as p) to %[1]s (format parquet, partition_by p);
		create table h (a int, p string) using parquet partitioned by (p) location %[1]s`, "'"+server.SQL.Lake+"/files'")
	if err := errors.Join(s.Run(t.Context(), text, &sql.Cursor{}), s.Close()); err != nil {
		t.Fatal(err)
	}
	return connect(t, "postgres://me@"+address+"/lake")
}

// Describe tells the columns that a statement gives when it runs as a simple query, and has no effect.
func TestDescribeAgreesWithExecute(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Parallel()
	for dialect, own := range map[string][]string{
		"spark": {"create temporary view u as select 1 as a", "describe u", "show user functions", "declare variable v int", "set var v = 2", "select v", "describe query select 1 as a", "select explode(array(1, 2))"},
		"duckdb": {"from s.t", "summarize s.t", "pivot (select 1 a, 'x' p) on p in ('x') using sum(a)", "pivot (select 1 a, 'x' p) on p using sum(a)",
			"describe select 1 a", "pragma version", "call range(2)", "explain analyze select 1", "create temp table u as select 1"},
	} {
		simple, prepared := withParquetTable(t, dialect), withParquetTable(t, dialect)
		for i, text := range slices.Concat(describedStatements, own) {
			text = "-- a comment\n/* another */ " + text + "; -- the end"
			want := exchange(t, simple, &pgproto3.Query{String: text})
			got := exchange(t, prepared, &pgproto3.Parse{Query: text}, &pgproto3.Bind{}, &pgproto3.Describe{ObjectType: "SP"[i%2]},
				&pgproto3.Execute{MaxRows: uint32(i % 3 * 1000)}, &pgproto3.Sync{})
			same := func(a, b string) bool { return a == b || strings.HasPrefix(a, "row ") && strings.HasPrefix(b, "row ") }
			if !slices.EqualFunc(got, want, same) || strings.HasPrefix(want[len(want)-1], "error") {
				t.Errorf("%s in %s\nprepared: %q\n  simple: %q", text, dialect, got, want)
			}
		}
	}
}

// A parameter has the type that the client declares, also as text and as NULL.
func TestDeclaredParameters(t *testing.T) {
	t.Parallel()
	c := connect(t, serve(t, 1))
	for _, dialect := range []string{"duckdb", "spark"} {
		expect(t, c, "set dialect = "+dialect)
		for oid, value := range map[uint32]string{
			pgtype.BoolOID: "t", pgtype.Int2OID: "-3", pgtype.Int8OID: "9007199254740993", pgtype.Float8OID: "-Infinity", pgtype.TextOID: `a'\`,
			pgtype.NumericOID: "12345678901234567890.0120", pgtype.DateOID: "2026-01-31", pgtype.ByteaOID: `\x005cff`,
			pgtype.TimestampOID: "2026-01-31 01:02:03.5", pgtype.TimestamptzOID: "2026-01-31 01:02:00+00",
		} {
			got := exchange(t, c, &pgproto3.Parse{Query: "select $1 as x", ParameterOIDs: []uint32{oid}}, &pgproto3.Describe{ObjectType: 'S'},
				&pgproto3.Bind{Parameters: [][]byte{nil}}, &pgproto3.Execute{},
				&pgproto3.Bind{Parameters: [][]byte{[]byte(value)}}, &pgproto3.Execute{MaxRows: 5}, &pgproto3.Sync{})
			if want := []string{fmt.Sprint("columns x:", oid), "row ", "SELECT 1", "row " + value, "SELECT 1"}; !slices.Equal(got, want) {
				t.Errorf("%s: %q, want %q", dialect, got, want)
			}
		}
	}
}

// A portal gives its rows in parts and in order, while other statements run, and keeps on disk what exceeds the memory.
func TestRowLimits(t *testing.T) {
	t.Parallel()
	s := &pgwire.Server{}
	s.SQL.Memory, s.SQL.Threads = "48MB", 1
	c := connect(t, "postgres://me@"+start(t, s)+"/lake")
	expect(t, c, "create table t as select range as n from range(5); begin")
	next := &pgproto3.Execute{Portal: "p", MaxRows: 2}
	got := exchange(t, c, &pgproto3.Parse{Query: "select n as rowid from t order by n desc"}, &pgproto3.Bind{DestinationPortal: "p"}, next, &pgproto3.Sync{})
	expect(t, c, "delete from t")
	got = append(got, exchange(t, c, next, next, next, &pgproto3.Sync{})...)
	if want := "row 4,row 3,suspended,row 2,row 1,suspended,row 0,SELECT 1,SELECT 0"; strings.Join(got, ",") != want {
		t.Errorf("%q, want %s", got, want)
	}
	exchange(t, c, &pgproto3.Parse{Query: "select range from range(10000000)"}, &pgproto3.Bind{DestinationPortal: "p"}, next, &pgproto3.Sync{})
	expect(t, c, "select sum(temporary_storage_bytes) > 0 from duckdb_memory(); move 130000 in p; fetch 2 p", "t", "130002", "130003")
	expect(t, c, "commit; select count(*) from duckdb_tables() where temporary; fetch p", "0", "error 34000")
}

// What COPY writes in a format, it reads back, wherever the messages are cut.
func TestCopyRoundTrip(t *testing.T) {
	t.Parallel()
	c := connect(t, serve(t, 1))
	expect(t, c, `create table t (n int8, s text, x float(53), d numeric, b bytea, day date, seen timestamptz, local timestamp(6) without time zone, ok bool, l int4 array, r struct(a text));
		insert into t values (1, e'a,"b"\t\\N\r\né''', 0.1, -1.000000001, '\x005cff'::bytea, '2026-01-31', '2026-01-31 01:02:03.000004+05', '1969-01-01 01:02:03', true, [1, null], {'a': '"'}),
			(2, '', '-inf'::double, 0, '', null, null, null, false, [], null);
		insert into t (s) values ('\.'), (null); create table u like t; select hex(b), d from t where n = 1`, "005CFF|-1.000000001000000000")
	for _, options := range []string{"", "(format 'csv', header true)", "with binary", `csv quote '''' escape '\' delimiter ';' null 'none'`, "delimiter ','"} {
		var data bytes.Buffer
		if _, err := c.PgConn().CopyTo(t.Context(), &data, "copy t to stdout "+options); err != nil {
			t.Fatal(err)
		}
		if tag, err := c.PgConn().CopyFrom(t.Context(), iotest.OneByteReader(&data), "copy u from stdin "+options); err != nil || tag.String() != "COPY 4" {
			t.Errorf("%s: %s, %v", options, tag, err)
		}
		expect(t, c, "from t except all from u; truncate table u -- "+options)
	}
	when := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	if _, err := c.CopyFrom(t.Context(), pgx.Identifier{"lake", "main", "u"}, []string{"seen", "l", "d"}, pgx.CopyFromRows([][]any{{when, []int{7}, 1.5}})); err != nil {
		t.Error(err)
	}
	if _, err := c.PgConn().CopyFrom(t.Context(), strings.NewReader("\\101\\x42\t{ 8 , NULL}\r\n\\.\n"), "copy u (s, l) from stdin"); err != nil {
		t.Error(err)
	}
	expect(t, c, "select seen, l, d::double, s from u order by l", "2026-01-02 03:04:05+00|[7]|1.5|", "|[8,null]||AB")
}

// A COPY that fails adds no row, and the connection goes on.
func TestCopyRefuses(t *testing.T) {
	t.Parallel()
	c := connect(t, serve(t, 1))
	expect(t, c, "create table t (n int, day date)")
	header := "PGCOPY\n\xff\r\n\x00" + strings.Repeat("\x00", 8)
	for _, tt := range []struct{ options, data, code string }{
		{"csv", "1,\n2\n", "22P04"}, {"csv", "1,\"", "22P04"}, {"csv", "1.5,\n", "22P02"}, {"csv", "1,never\n", "22P02"}, {"csv", "1,\xff\n", "22P02"},
		{"csv", "1,\n\\.\n2,\n", "22P04"}, {"binary", "1,\n", "22P04"}, {"binary", header + "\x00\x02\x00", "22P04"},
		{"binary", header + "\x00\x02\x7f\xff\xff\xff", "54000"}, {"csv where n > 1", "1,\n", "0A000"}, {"csv", "1,\n", "57014"},
	} {
		data := io.Reader(strings.NewReader(tt.data))
		if tt.code == "57014" {
			data = io.MultiReader(data, iotest.ErrReader(io.ErrClosedPipe))
		}
		_, err := c.PgConn().CopyFrom(t.Context(), data, "copy t from stdin "+tt.options)
		if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Code != tt.code {
			t.Errorf("%q: %v, want %s", tt.data, err, tt.code)
		}
	}
	expect(t, c, "select count(*) from t", "0")
	expect(t, c, "begin read only; copy t from stdin", "error 25006")
}

func TestTransactions(t *testing.T) {
	t.Parallel()
	address := serve(t, 2)
	c, other := connect(t, address), connect(t, address)
	expect(t, c, "begin; create table t as select 1 as n; select tablename from pg_tables", "t")
	expect(t, other, "select n from t", "error 42P01")
	expect(t, c, "savepoint a; update t set n = 2; select nothing", "error 42703")
	expect(t, c, "rollback to a; commit; begin; delete from t; select nothing", "error 42703")
	if got := exchange(t, c, &pgproto3.Query{String: "commit"}); got[0] != "ROLLBACK" {
		t.Errorf("the commit of a failed transaction answers %q", got)
	}
	expect(t, c, "begin isolation level repeatable read; select n from t", "1")
	expect(t, other, "update t set n = 5")
	expect(t, c, "update t set n = n + 1; commit", "error 40001")
	expect(t, c, "begin; delete from t")
	c.PgConn().Conn().Close()
	expect(t, other, "select n from t", "5")
}

func TestTimeZoneAndDialect(t *testing.T) {
	t.Parallel()
	c := connect(t, serve(t, 1))
	const query = "select x, x::date from (select timestamptz '2026-01-31 23:30:00+00' x)"
	expect(t, c, "begin; set time zone 'Asia/Kolkata'; "+query+"; rollback; "+query, "2026-02-01 05:00:00+05:30|2026-02-01", "2026-01-31 23:30:00+00|2026-01-31")
	if ask[string](t, c, "select set_config('TimeZone', $1, false)", "Asia/Tokyo"); c.PgConn().ParameterStatus("TimeZone") != "Asia/Tokyo" {
		t.Error("the client was not told of its time zone")
	}
	expect(t, c, `reset all; create table t (n int); set dialect = 'spark'; select cast(1.7 as int), "pg_class", '\';'`, "1|pg_class|';")
	expect(t, c, `select "c"."relname" from "pg_catalog"."pg_class" "c"; select cast(1.7 as int); reset dialect; select cast(1.7 as int)`, "t", "1", "2")
	expect(t, c, "set dialect = cobol", "error 22023")
}

// Parameters get the types of their columns in every statement and dialect, also in a transaction.
func TestWritesWithParameters(t *testing.T) {
	t.Parallel()
	for _, dialect := range []string{"duckdb", "spark"} {
		c := connect(t, serve(t, 1)+"?options=-c%20dialect%3D"+dialect)
		expect(t, c, "begin; create table t (n bigint, d decimal(9,2), seen timestamp, b binary, p int) partitioned by (p)")
		when := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
		for _, call := range [][]any{
			{"insert into t values ($1, $2, $3, $4, $5)", 1, 1.5, when, []byte{0, 255}, 1},
			{"insert into t partition (p = $1) values ($2, $3, $4, $5)", 2, 2, nil, nil, nil},
			{"update t set d = d * $1 where seen = $2 and n in ($3, 7)", 2, when, 1},
			{"merge into t using (select cast($1 as int) as k) s on n = k when matched then update set d = $2", 2, 9},
			{"delete from t where d between $1 and $2", 8, 10},
		} {
			if tag, err := c.Exec(t.Context(), call[0].(string), call[1:]...); err != nil || tag.RowsAffected() != 1 {
				t.Fatalf("%s in %s: %s, %v", call[0], dialect, tag, err)
			}
		}
		if _, err := c.PgConn().CopyFrom(t.Context(), strings.NewReader("5,3\n"), `copy "t" ("n", "p") from stdin csv`); err != nil {
			t.Fatal(err)
		}
		expect(t, c, "set local spark.sql.sources.partitionOverwriteMode = dynamic; insert overwrite t select n + 1, d, seen, b, p from t where p = 3; commit")
		expect(t, c, "select * from t order by n", `1|3.00|2026-01-02 03:04:05+00|\x00ff|1`, "6||||3")
		if got := ask[int64](t, c, "select n from t version as of $1 where n > $2 limit $3", 0, 1, 1); !slices.Equal(got, []int64{6}) {
			t.Errorf("%s: %v", dialect, got)
		}
		expect(t, c, "insert overwrite t select * from t where p = 3; select n from t", "6")
	}
}

// The forms that BI tools and drivers use in their catalog queries.
func TestCatalog(t *testing.T) {
	t.Parallel()
	c := connect(t, serve(t, 1))
	expect(t, c, `create schema empty; create table shop."Big Orders" (id int not null comment 'the key', pg_type decimal(9,2)) comment 'all'; create table t (n int)`)
	for text, want := range map[string][]string{
		"select current_setting('server_version_num')::int, current_user, current_database(), current_setting('no', true)":              {"160000|me|lake|"},
		"select nspname from pg_namespace where nspname !~ '^pg_|^inf' order by 1":                                                      {"empty", "main", "shop"},
		"select relname from pg_class where pg_table_is_visible(oid)":                                                                   {"t"},
		"select oid::regclass, obj_description(oid), has_table_privilege(oid, 'insert') from pg_class order by 1":                       {`shop."Big Orders"|all|t`, "t||t"},
		`select format_type(atttypid, atttypmod) from pg_attribute where attrelid = 'shop."Big Orders"'::regclass::oid order by attnum`: {"integer", "numeric(9,2)"},
		`select col_description(cast(cast(format('%I.%I', table_schema, table_name) as regclass) as oid), ordinal_position)
			from lake."information_schema"."columns" where column_name = 'id'`: {"the key"},
		"select description from pg_class c left join pg_description d on c.oid = objoid and objsubid = 0 and classoid = 'pg_class'::regclass order by 1": {"all", ""},
		"select typreceive::text, typelem::regtype::text from pg_type where typreceive != 0 and oid = 1007":                                               {"array_recv|integer"},
		"select s[i], user from generate_series(array_lower([1], 1), 1) as i, string_to_array(current_setting('search_path'), ',') s, pg_am":              {"main|me"},
		`select quote_ident('order'), quote_ident('a_1'), parse_ident('A."b.""c"')[2]`:                                                                    {`"order"|a_1|b."c`},
		"select to_char(to_timestamp('2026-01-31 13:02:03.5', 'YYYY-MM-DD HH24:MI:SS.US'), 'Dy DD Mon, HH12:MI:SS.MS AM')":                                {"Sat 31 Jan, 01:02:03.500 PM"},
		"select to_char(now(), 'Month')":            {"error 0A000"},
		`select id, pg_type from shop."Big Orders"`: nil,
	} {
		expect(t, c, text, want...)
	}
	definitions, err := os.ReadFile("../../sql/pgwire/catalog.sql")
	relations := regexp.MustCompile(`CREATE (?:TABLE|VIEW) pgc\.(pg_\w+)`).FindAllStringSubmatch(string(definitions), -1)
	if len(relations) == 0 {
		t.Fatalf("found no table of the catalog: %v", err)
	}
	for _, relation := range relations {
		expect(t, c, "select * from "+relation[1]+" limit 0")
	}
}

// Npgsql takes a type for an array if its receive function is array_recv. The answers are those of PostgreSQL 17.
func TestReceiveFunctions(t *testing.T) {
	t.Parallel()
	c := connect(t, serve(t, 1))
	expect(t, c, `select t.typname, f.oid, f.proname, t.typreceive from pg_type t join pg_proc f on f.oid = t.typreceive
		where t.oid in (16, 114, 1007, 1184) order by t.oid`,
		"bool|2436|boolrecv|boolrecv", "json|323|json_recv|json_recv", "_int4|2400|array_recv|array_recv",
		"timestamptz|2476|timestamptz_recv|timestamptz_recv")
	expect(t, c, `select typname from pg_catalog.pg_type left join pg_catalog.pg_proc on typreceive = pg_proc.oid
		where proname is null or (proname = 'array_recv') <> (typcategory = 'A')`)
	expect(t, c, "select typreceive::oid from pg_type where typname = 'numeric'", "2460")
}

func TestEverydayLoads(t *testing.T) {
	t.Parallel()
	c := withParquetTable(t, "duckdb")
	expect(t, c, `begin; create table t (ok boolean not null, d date); create index "ix" on t (d); commit`)
	expect(t, c, "insert into t values (null, null)", "error 23502")
	if _, err := c.Exec(t.Context(), "create unique index ix on t (d)"); err == nil {
		t.Error("a unique index was accepted")
	}
	for line, valid := range map[string]bool{"on,2026-01-02": true, "on,01/02/26": false} {
		if _, err := c.PgConn().CopyFrom(t.Context(), strings.NewReader(line), "copy t from stdin (format csv)"); (err == nil) != valid {
			t.Errorf("%s: %v", line, err)
		}
	}
	expect(t, c, "select * from t", "t|2026-01-02")
}
