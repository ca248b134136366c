package driver

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// failure discards rows until the source fails.
func failure(x *batchtest.Reading) error {
	for {
		if _, _, err := x.Poll(&x.Got, 1000, nil); err != nil {
			return err
		}
		if err := clock.Sleep(context.Background(), clock.Wall(), 5*time.Millisecond); err != nil {
			return err
		}
	}
}

func wantStop(t *testing.T, err error, words ...string) {
	t.Helper()
	if !errors.Is(err, spi.ErrStop) || slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(err.Error(), w) }) {
		t.Errorf("got %v, want a stop with %q", err, words)
	}
}

func (d *database) reset() {
	d.do("DROP SCHEMA public CASCADE", "CREATE SCHEMA public", "GRANT USAGE ON SCHEMA public TO public", "DROP PUBLICATION IF EXISTS given, weir_shop_source")
}

// Each statement either needs a new snapshot for the reason given, or needs none.
func TestDrift(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	s := &server{cfg: &config{publication: "given"}}
	for _, tt := range []struct{ table, sql, want string }{
		{"plain", "VACUUM FULL plain", ""},
		{"plain", "ALTER TABLE plain ALTER n SET NOT NULL; CLUSTER plain USING plain_pkey", ""},
		{"plain", "TRUNCATE plain", ""},
		{"plain", "ALTER TABLE plain ADD x int DEFAULT 5, ALTER v TYPE text, DROP n", ""},
		{"plain", "ALTER TYPE size ADD VALUE 'huge'", ""},
		{"plain", "ALTER TABLE plain ALTER n TYPE int USING n + 1", "rewritten"},
		{"plain", "ALTER TABLE plain ADD x float8 DEFAULT random()", "rewritten"},
		{"plain", `ALTER TABLE plain ADD x bytea DEFAULT '\xff'`, "with a default"},
		{"plain", "ALTER TABLE plain RENAME n TO m", "renamed"},
		{"plain", "ALTER TABLE plain DROP n, ADD n int", "dropped column"},
		{"plain", "ALTER TABLE plain DROP CONSTRAINT plain_pkey, ADD PRIMARY KEY (n)", "key"},
		{"plain", "ALTER TYPE size RENAME VALUE 'small' TO 'tiny'", "enum"},
		{"plain", "ALTER PUBLICATION given DROP TABLE plain; ALTER PUBLICATION given ADD TABLE plain", "publication"},
		{"parted", "VACUUM FULL parted", ""},
		{"parted", "CREATE TABLE two PARTITION OF parted FOR VALUES IN (2); INSERT INTO parted VALUES (2)", ""},
		{"parted", "CREATE TABLE two (LIKE parted); ALTER TABLE parted ATTACH PARTITION two FOR VALUES IN (2)", ""},
		{"parted", "CREATE TABLE two (LIKE parted); INSERT INTO two VALUES (2); ALTER TABLE parted ATTACH PARTITION two FOR VALUES IN (2)", "attached"},
		{"parted", "TRUNCATE one", "truncated"},
		{"parted", "ALTER TABLE one SET UNLOGGED; ALTER TABLE one SET LOGGED", "rewritten"},
		{"parted", "ALTER TABLE parted DETACH PARTITION one; ALTER TABLE parted ATTACH PARTITION one FOR VALUES IN (1)", "detached"},
		{"parted", "ALTER TABLE parted ADD x int DEFAULT 5", "with a default"},
	} {
		d.reset()
		d.do(`CREATE TYPE size AS ENUM ('small'); CREATE TABLE plain (id int PRIMARY KEY, n int, v varchar(5), s size[]); INSERT INTO plain VALUES (1, 2);
			CREATE TABLE parted (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE one PARTITION OF parted FOR VALUES IN (1); INSERT INTO parted VALUES (1);
			CREATE PUBLICATION given FOR TABLE plain, parted`)
		read := func() *definition {
			now, err := s.readCatalog(t.Context(), d.c, &changes.Relation{Table: &changes.Table{Name: tt.table}})
			if err != nil {
				t.Fatal(err)
			}
			return now.tables[0]
		}
		was := read()
		d.do(tt.sql)
		got, err := drift{was: was, now: read(), columns: true}.reason(t.Context(), d.c)
		if err != nil || (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
			t.Errorf("%s: %q (%v), want %q", tt.sql, got, err, tt.want)
		}
	}
}

// Change records up to a rewrite are delivered, and then a new snapshot, also if it happened while the job was down.
func TestRewriteWhileDown(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	d.do("CREATE TABLE a (id int, n int, PRIMARY KEY (id) INCLUDE (n))", "INSERT INTO a VALUES (1, 1)")
	x := d.mustOpen(nil, "tables", "a")
	x.Rows(1)
	at := x.Snapshot()
	x.Close()
	d.do("INSERT INTO a VALUES (2, 2)", "DELETE FROM a WHERE id = 1", "ALTER TABLE a ALTER n TYPE int USING n * 10")
	d.want(d.mustOpen(at, "tables", "a").Rows(4), "insert id=2 n=2", "delete id=1", "truncate", "insert id=2 n=20")
}

// A table that takes the name of another listed table is followed under that name.
func TestRenamedToListedName(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	d.do("CREATE TABLE a (id int PRIMARY KEY)", "CREATE TABLE b (id int PRIMARY KEY)", "INSERT INTO a VALUES (1)")
	x := d.mustOpen(nil, "tables", "a,b")
	x.Rows(1)
	d.do("DROP TABLE b; ALTER TABLE a RENAME TO b")
	d.want(x.Rows(2), "truncate _table=b", "insert _table=b id=1")
	d.do("INSERT INTO b VALUES (2)")
	d.want(x.Rows(1), "insert _table=b id=2")
	d.do("CREATE TABLE a (id int PRIMARY KEY DEFERRABLE)")
	wantStop(t, failure(x), "table a", "DEFERRABLE")
}

// A table whose log would be incomplete is refused, and the application can still change it.
func TestRefusedTables(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	const plain, parted = "CREATE TABLE a (id int PRIMARY KEY, n int); ", "CREATE TABLE a (id int PRIMARY KEY) PARTITION BY HASH (id); "
	const partition = "TABLE p PARTITION OF a FOR VALUES WITH (MODULUS 1, REMAINDER 0); "
	for _, tt := range []struct{ sql, tables, publication, want string }{
		{"CREATE TABLE a (id int PRIMARY KEY DEFERRABLE)", "a", "", "DEFERRABLE"},
		{"CREATE TABLE a (id int PRIMARY KEY DEFERRABLE); CREATE PUBLICATION weir_shop_source FOR TABLE a", "a", "", "DEFERRABLE"},
		{plain + "CREATE TABLE b () INHERITS (a); CREATE PUBLICATION weir_shop_source FOR TABLE a", "a", "", "inheritance"},
		{plain, "a,public.a", "", "same table"},
		{"CREATE UNLOGGED TABLE a (id int PRIMARY KEY)", "a", "", "SET LOGGED"},
		{"CREATE TABLE a (n int, id int PRIMARY KEY GENERATED ALWAYS AS (n) STORED)", "a", "", "generated"},
		{parted + "CREATE UNLOGGED " + partition, "a", "", "SET LOGGED"},
		{parted + "CREATE " + partition + "ALTER TABLE p REPLICA IDENTITY NOTHING", "a", "", "REPLICA IDENTITY FULL"},
		{parted + "CREATE " + partition, "a,p", "", "either the parent or its partitions"},
		{parted + "CREATE " + partition + "CREATE PUBLICATION given FOR TABLE a", "a", "given", "publish_via_partition_root"},
		{plain + "CREATE PUBLICATION given FOR TABLE a WHERE (id > 5)", "a", "given", "row filter"},
		{plain + "CREATE PUBLICATION given FOR TABLE a (id)", "a", "given", "the columns n"},
		{plain, "a", "given", "no publication given"},
	} {
		d.reset()
		d.do(tt.sql)
		options := []string{"tables", tt.tables}
		if tt.publication != "" {
			options = append(options, "publication", tt.publication)
		}
		_, err := d.open(nil, options...)
		wantStop(t, err, tt.want)
		d.do("DELETE FROM a")
	}
}

// A table that loses its key stops the job and leaves Weir's publication. With a key again, it gets a new snapshot.
func TestKeyLost(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	d.do("CREATE TABLE a (id int PRIMARY KEY)", "INSERT INTO a VALUES (1)")
	x := d.mustOpen(nil, "tables", "a")
	x.Rows(1)
	at := x.Snapshot()
	d.do("ALTER TABLE a DROP CONSTRAINT a_pkey")
	wantStop(t, failure(x), "table a", "no primary key")
	x.Close()
	d.do("UPDATE a SET id = 2", "ALTER TABLE a ADD PRIMARY KEY (id)")
	d.want(d.mustOpen(at, "tables", "a").Rows(2), "truncate", "insert id=2")
}

func TestRowSecurity(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	d.do("DROP ROLE IF EXISTS auditor", "CREATE ROLE auditor LOGIN REPLICATION", "CREATE TABLE a (id int PRIMARY KEY)", "INSERT INTO a VALUES (1)",
		"ALTER TABLE a ENABLE ROW LEVEL SECURITY", "GRANT SELECT ON a TO auditor", "CREATE PUBLICATION given FOR TABLE a")
	d.settings["connections.postgres.default.url"] += "?user=auditor"
	wantStop(t, failure(d.mustOpen(nil, "tables", "a", "publication", "given")), "table a", "ALTER ROLE auditor BYPASSRLS")
	d.do("ALTER ROLE auditor BYPASSRLS")
	d.want(d.mustOpen(nil, "tables", "a", "publication", "given").Rows(1), "insert id=1")
}

// Settings of the database change no value, and intervals keep the style that the job began with.
func TestSettings(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	set := func(setting string) { d.do("ALTER DATABASE testsettings SET " + setting) }
	set("extra_float_digits = -5")
	set("IntervalStyle = iso_8601")
	d.do("CREATE TABLE a (id int PRIMARY KEY, x float8 DEFAULT 0.30000000000000004, span interval DEFAULT '1 day')", "INSERT INTO a VALUES (1)")
	x := d.mustOpen(nil, "tables", "a")
	d.want(x.Rows(1), "insert id=1 span=P1D x=0.30000000000000004")
	at := x.Snapshot()
	x.Close()
	set("IntervalStyle = postgres_verbose")
	d.do("INSERT INTO a VALUES (2)")
	d.want(d.mustOpen(at, "tables", "a").Rows(1), "insert id=2 span=P1D x=0.30000000000000004")

	set("standard_conforming_strings = off")
	d.connect()
	sink, err := target{}.Dialect("default", d.settings, nil)
	if err != nil {
		t.Fatal(err)
	}
	text := column.Of(column.KindString)
	if got := d.one("SELECT " + sink.Literal(`a\n\`, text)); got != `a\n\` {
		t.Errorf("the sink writes %q", got)
	}
	if _, err := one(t.Context(), d.c, "SELECT "+sink.Literal("a\x00b", text)); !sink.Unfit(err) {
		t.Errorf("a zero byte: %v, want a bad row", err)
	}
}

// A snapshot gives up its locks when DDL waits for them, because writers would queue behind that DDL.
func TestSnapshotYields(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	d.do("CREATE TABLE a (id int PRIMARY KEY, v text)", "INSERT INTO a SELECT i, repeat('x', 600) FROM generate_series(1, 50000) i")
	x := d.mustOpen(nil, "tables", "a")
	x.Rows(1) // the source now waits within its first chunk
	other, err := x.Reader.(*reader).server.connect(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	locked := make(chan error, 1)
	go func() {
		_, err := other.Exec(t.Context(), "SET lock_timeout = 0; BEGIN; LOCK TABLE a").ReadAll()
		locked <- err
	}()
	for d.one("SELECT count(*) FROM pg_locks WHERE NOT granted AND relation = 'a'::regclass") == "0" {
	}
	for len(locked) == 0 {
		if _, _, err := x.Poll(&x.Got, 1000, nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := <-locked; err != nil || len(x.Got.Values) > 20000 {
		t.Fatalf("the lock was granted after %d more rows (%v), want at most one chunk", len(x.Got.Values), err)
	}
	other.Close()
	for last := ""; !strings.HasPrefix(last, "insert id=50000 "); {
		rows := x.Rows(1)
		if last = rows[len(rows)-1]; slices.Contains(rows, "truncate") {
			t.Fatal("the snapshot started from scratch")
		}
	}
}

// The first poll reads rows with null in the incremental column, and later ones stop at new such rows.
func TestGrowingNulls(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	open := func(at []dataflow.SplitState, more ...string) *batchtest.Reading {
		return d.mustOpen(at, append([]string{"tables", "a", "growing", "n", "every", "10ms"}, more...)...)
	}
	d.do("CREATE TABLE a (id int, n int)", "INSERT INTO a VALUES (1, NULL), (2, 1)")
	x := open(nil)
	d.want(x.Rows(2), "<nil> id=1 n=<nil>", "<nil> id=2 n=1")
	d.do("INSERT INTO a VALUES (3, NULL), (4, 2)")
	wantStop(t, failure(x), "a has new rows with null", "column n")
	x = open([]dataflow.SplitState{{Split: "tables", Position: []byte(`{"after":"1"}`)}}) // as earlier versions wrote it
	d.want(x.Rows(1), "<nil> id=4 n=2")
	x.Close()

	d.do("TRUNCATE a") // start: now on an empty table must not skip its first rows
	x = open(nil, "start", "now")
	for placeOf(t, x.Snapshot()).Nulls == nil {
		if _, n, err := x.Poll(&x.Got, 1, nil); n > 0 || err != nil {
			t.Fatal(n, err)
		}
	}
	d.do("INSERT INTO a VALUES (5, 1)")
	d.want(x.Rows(1), "<nil> id=5 n=1")
}

// A key value is never replaced by another one.
func TestExactKeys(t *testing.T) {
	for text, oid := range map[string]uint32{"NaN": 1700, "0044-03-15 BC": 1082, "12000-01-01 00:00:00": 1114} {
		columns := []changes.Column{{Key: true}}
		columns[0].Type, columns[0].Parse = typeOf(oid, 10<<16|2+4)
		exactKeys(columns)
		if err := columns[0].Parse(column.NewVector(columns[0].Type), []byte(text)); err == nil {
			t.Errorf("%s was accepted as a key", text)
		}
	}
}

// Only a mirror needs all actions, and only a source with a snapshot needs all rows.
func TestPublicationFilters(t *testing.T) {
	rel := &changes.Relation{Table: &changes.Table{Name: "tickets"}}
	r := &reader{cfg: &config{publication: "given"}, Reader: &changes.Reader{Env: spi.Env{Log: slog.New(slog.DiscardHandler)}, Keeps: true}}
	wantStop(t, r.checkFilters(rel, "truncate", "", ""), "tickets", "leaves out truncate")
	r.Keeps = false
	wantStop(t, r.checkFilters(rel, "", "(id > 5)", ""), "tickets", "row filter")
	withoutActions := r.checkFilters(rel, "update, delete", "", "")
	r.FromNow = true
	if err := errors.Join(withoutActions, r.checkFilters(rel, "", "(id > 5)", "note")); err != nil {
		t.Error(err)
	}
}
