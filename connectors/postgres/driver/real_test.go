package driver

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// A database is a real one, of its own for each test.
type database struct {
	t        *testing.T
	c        *session
	settings map[string]string
}

func realDatabase(t *testing.T) *database {
	url := testenv.Server(t, "postgres", "WEIR_POSTGRES")
	d := &database{t: t, settings: map[string]string{"connections.postgres.default.url": url}}
	name := strings.ToLower(t.Name())
	drop := []string{"SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE database = '" + name + "'", "DROP DATABASE IF EXISTS " + name + " WITH (FORCE)"}
	d.connect()
	d.do(append(drop, "CREATE DATABASE "+name)...)
	d.settings["connections.postgres.default.url"] = strings.TrimSuffix(url, "/postgres") + "/" + name
	d.connect()
	t.Cleanup(func() {
		d.settings["connections.postgres.default.url"] = url
		d.connect()
		defer d.c.Close()
		for _, sql := range drop {
			_, err := query(context.WithoutCancel(t.Context()), d.c, sql)
			for code(err) == "55006" { // its reader is just ending
				_, err = query(context.WithoutCancel(t.Context()), d.c, sql)
			}
			if err != nil {
				t.Error(err)
			}
		}
	})
	return d
}

// connect opens the connection of the test, anew where there was one.
func (d *database) connect() {
	d.t.Helper()
	if d.c != nil {
		d.c.Close()
	}
	cfg, err := connection("default", d.settings)
	if err == nil {
		d.c, err = (&server{cfg: &config{server: cfg}}).connect(context.WithoutCancel(d.t.Context()), false)
	}
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *database) do(statements ...string) {
	d.t.Helper()
	for _, sql := range statements {
		if _, err := d.c.Exec(d.t.Context(), sql).ReadAll(); err != nil {
			d.t.Fatalf("%s: %v", sql, err)
		}
	}
}

func (d *database) open(restored []dataflow.SplitState, options ...string) (*batchtest.Reading, error) {
	return batchtest.Read(d.t, Source{}, d.settings, restored, options...)
}

func (d *database) mustOpen(restored []dataflow.SplitState, options ...string) *batchtest.Reading {
	d.t.Helper()
	x, err := d.open(restored, options...)
	if err != nil {
		d.t.Fatal(err)
	}
	return x
}

func (d *database) want(got []string, want ...string) {
	d.t.Helper()
	if !slices.Equal(got, want) {
		d.t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// The rows that a table has come first, then what becomes of them, each once, also behind a checkpoint.
func TestFollow(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	d.do("CREATE TABLE orders (id int PRIMARY KEY, note text, price numeric(8,2))", "INSERT INTO orders VALUES (1, 'a', 1.5), (2, NULL, 2)")
	x := d.mustOpen(nil, "tables", "orders")
	d.want(x.Rows(2), "insert id=1 note=a price=1.5", "insert id=2 note=<nil> price=2")
	d.do("BEGIN; INSERT INTO orders VALUES (3, '', 3); UPDATE orders SET price = 4 WHERE id = 1; DELETE FROM orders WHERE id = 2; COMMIT", "UPDATE orders SET id = 5 WHERE id = 3")
	d.want(x.Rows(5), "insert id=3 note= price=3", "update_postimage id=1 note=a price=4", "delete id=2", "update_preimage id=3", "update_postimage id=5 note= price=3")
	at := x.Snapshot()
	x.Close()
	d.do("ALTER TABLE orders ADD COLUMN paid boolean DEFAULT true", "DELETE FROM orders WHERE id = 5", "INSERT INTO orders VALUES (6, 'f', 6)", "TRUNCATE orders")
	x = d.mustOpen(at, "tables", "orders")
	d.want(x.Rows(3), "delete id=5", "insert id=6 note=f paid=true price=6", "truncate")
}

// What was confirmed comes again from a server that was killed, unless the job's place is asked for; and there is no
// way back behind it.
func TestPlaces(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	d.do("CREATE TABLE a (id int PRIMARY KEY)", "INSERT INTO a VALUES (1)")
	x := d.mustOpen(nil, "tables", "a")
	x.Rows(1)
	d.do("INSERT INTO a VALUES (2)")
	x.Rows(1)
	early := x.Snapshot()
	d.do("INSERT INTO a VALUES (3)")
	x.Rows(1)
	late := x.Snapshot()
	x.Completed(1, late)
	for d.one("SELECT confirmed_flush_lsn >= '"+placeOf(t, late).At+"' FROM pg_replication_slots WHERE slot_name = 'weir_shop_source'") != "t" {
	}
	d.stop(x)
	if _, err := d.open(early, "tables", "a"); err == nil || !strings.Contains(err.Error(), "restore that one") {
		t.Errorf("a place that the server has let go of: %v", err)
	}
	far := placeOf(t, late)
	far.At = "FF/0"
	text, err := json.Marshal(far)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := d.open([]dataflow.SplitState{{Split: "tables", Position: text}}, "tables", "a"); err == nil || !strings.Contains(err.Error(), "set back to an older state") {
		t.Errorf("a place beyond the log: %v", err)
	}
	d.do("SELECT pg_drop_replication_slot('weir_shop_source')")
	if _, err := d.open(late, "tables", "a"); err == nil || !strings.Contains(err.Error(), "slot weir_shop_source is gone") {
		t.Errorf("a slot that is gone: %v", err)
	}
}

// A source whose tables do not change gets a checkpoint only when its position differs. That is enough for its slot to
// follow the changes of other tables. On a quiet server the position stays, and no transaction is open.
func TestIdleSlot(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	d.do("CREATE TABLE a (id int PRIMARY KEY)", "CREATE TABLE other (id int)", "INSERT INTO a VALUES (1)")
	x := d.mustOpen(nil, "tables", "a")
	x.Rows(1)
	last := x.Snapshot()
	x.Completed(1, last)
	position := func() []dataflow.SplitState {
		if err := clock.Sleep(t.Context(), clock.Wall(), 20*time.Millisecond); err != nil {
			t.Fatal(err)
		}
		if _, n, err := x.Poll(&x.Got, 1, nil); n > 0 || err != nil {
			t.Fatalf("got %d rows: %v", n, err)
		}
		return x.Snapshot()
	}
	d.do("INSERT INTO other SELECT generate_series(1, 1000)")
	end := d.one("SELECT pg_current_wal_lsn()")
	released := "SELECT confirmed_flush_lsn >= '" + end + "' FROM pg_replication_slots WHERE database = current_database()"
	for parseLSN(placeOf(t, position()).At) < parseLSN(end) {
	}
	if d.one(released) == "t" {
		t.Fatal("the slot has advanced without a checkpoint")
	}
	for d.one(released) != "t" {
		if at := position(); !reflect.DeepEqual(at, last) {
			x.Completed(2, at)
			last = at
		}
	}

	// Other tests may write to the server, so only the log position may differ after the next reads of the catalog.
	const rested = `SELECT max(state_change) FROM pg_stat_activity
		WHERE datname = current_database() AND backend_type = 'client backend' AND pid <> pg_backend_pid()
		HAVING bool_and(xact_start IS NULL)`
	was, moves := placeOf(t, last), 0
	for seen := map[string]bool{"": true}; len(seen) < 4; seen[d.one(rested)] = true {
		now := placeOf(t, position())
		if was.At = now.At; reflect.DeepEqual(was, now) {
			continue
		}
		// The catalog's horizon may still follow the insert above, or an autovacuum. Then it must rest.
		if moves++; moves > 3 {
			t.Fatalf("the position keeps changing, last from %+v to %+v", was, now)
		}
		was.Catalog, seen = now.Catalog, map[string]bool{"": true}
	}
	x.Close()
	d.do("INSERT INTO a VALUES (2)")
	d.want(d.mustOpen(last, "tables", "a").Rows(1), "insert id=2")
}

// A table that was not read for a while is copied again: nobody knows what became of its rows.
func TestTableComesBack(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	d.do("CREATE TABLE a (id int PRIMARY KEY)", "CREATE TABLE b (id int PRIMARY KEY)", "INSERT INTO b VALUES (1)")
	x := d.mustOpen(nil, "tables", "a,b")
	d.want(x.Rows(1), "insert _table=b id=1")
	at := x.Snapshot()
	x.Close()
	x = d.mustOpen(at, "tables", "a")
	d.do("INSERT INTO b VALUES (2)", "INSERT INTO a VALUES (3)")
	d.want(x.Rows(1), "insert id=3")
	at = x.Snapshot()
	x.Close()
	d.want(d.mustOpen(at, "tables", "a,b").Rows(2), "insert _table=b id=1", "insert _table=b id=2")
}

// A table that is made anew under its name is copied and followed at once, as soon as its rows have a key, while one that is
// dropped keeps its rows.
func TestMadeAnew(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	d.do("CREATE TABLE a (id int PRIMARY KEY, v text)", "CREATE TABLE b (id int PRIMARY KEY)", "INSERT INTO a VALUES (1, 'x')")
	x := d.mustOpen(nil, "tables", "a,b")
	d.want(x.Rows(1), "insert _table=a id=1 v=x")
	d.do("DROP TABLE a", "CREATE TABLE a (id int, n int)", "INSERT INTO a VALUES (5, 6)", "INSERT INTO b VALUES (1)")
	d.want(x.Rows(1), "insert _table=b id=1")
	d.do("ALTER TABLE a ADD PRIMARY KEY (id)")
	d.want(x.Rows(2), "truncate _table=a", "insert _table=a id=5 n=6")
	d.do("INSERT INTO a VALUES (7, 8)", "BEGIN; ALTER TABLE a RENAME TO old; CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (9); COMMIT")
	d.want(x.Rows(3), "insert _table=a id=7 n=8", "truncate _table=a", "insert _table=a id=9")
	d.do("INSERT INTO a VALUES (10)", "DROP TABLE a", "INSERT INTO b VALUES (2)")
	d.want(x.Rows(2), "insert _table=a id=10", "insert _table=b id=2")
	testenv.Eventually(t, "the report", func() bool {
		return strings.HasPrefix(x.Reader.(spi.Awaiting).Awaits(), "table a is not followed: it was dropped")
	})
	d.do("DROP TABLE b; CREATE TABLE b (id int PRIMARY KEY)", "INSERT INTO b VALUES (3)")
	d.want(x.Rows(2), "truncate _table=b", "insert _table=b id=3")
	at := x.Snapshot()
	x.Close()
	d.do("INSERT INTO b VALUES (4)", "DROP TABLE b")
	x = d.mustOpen(at, "tables", "a,b") // neither is there
	d.want(x.Rows(1), "insert _table=b id=4")
	d.do("CREATE TABLE a (id int PRIMARY KEY)", "INSERT INTO a VALUES (5)")
	d.want(x.Rows(2), "truncate _table=a", "insert _table=a id=5")
}

// A publication that somebody else made has the tables.
func TestPublication(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	d.do("CREATE TABLE a (id int PRIMARY KEY)", "CREATE TABLE b (id int PRIMARY KEY)", "CREATE PUBLICATION theirs FOR TABLE b")
	if _, err := d.open(nil, "tables", "a,b", "publication", "theirs"); err == nil || !strings.Contains(err.Error(), "let its owner run ALTER PUBLICATION theirs ADD TABLE public.a") {
		t.Errorf("got %v", err)
	}
}

// A table's name is written as people say it, with capitals and spaces, and of another schema.
func TestNames(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	d.do("CREATE SCHEMA sales", `CREATE TABLE sales."Order Items" (id int PRIMARY KEY)`, `INSERT INTO sales."Order Items" VALUES (1)`)
	d.want(d.mustOpen(nil, "tables", "sales.Order Items").Rows(1), "insert id=1")
	if _, err := d.open(nil, "tables", "sales.orders"); err == nil || !strings.HasSuffix(err.Error(), "there is no table sales.orders in database testnames: the job must stop") {
		t.Errorf("a table that is not there: %v", err)
	}
}

func placeOf(t *testing.T, at []dataflow.SplitState) (p changes.Place) {
	if err := json.Unmarshal(at[0].Position, &p); err != nil {
		t.Fatal(err)
	}
	return p
}

// all returns the rows of a statement.
func (d *database) all(sql string) string {
	d.t.Helper()
	rows, err := query(d.t.Context(), d.c, sql)
	if err != nil {
		d.t.Fatal(err)
	}
	return fmt.Sprintf("%s", rows)
}

func (d *database) one(sql string) string {
	d.t.Helper()
	text, err := one(d.t.Context(), d.c, sql)
	if err != nil {
		d.t.Fatal(err)
	}
	return text
}

// A copy that was interrupted goes on behind its last row, and changes made meanwhile count once, whatever part of the
// copy has them.
func TestInterruptedCopy(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	d.do("CREATE TABLE a (k text, n int, v int, PRIMARY KEY (k, n))", "INSERT INTO a SELECT 'k' || i % 10, i, 0 FROM generate_series(1, 6000) i")
	x := d.mustOpen(nil, "tables", "a")
	state := map[string]string{}
	apply := func(rows []string) {
		for _, row := range rows {
			f := strings.Fields(row)
			key := f[1] + f[2]
			_, there := state[key]
			if (f[0] == "insert") == there {
				t.Fatalf("%s, and the row was there: %v", row, there)
			}
			if state[key] = f[len(f)-1]; f[0] == "delete" {
				delete(state, key)
			}
		}
	}
	for range 3 {
		apply(x.Rows(1500))
		at := x.Snapshot()
		x.Close()
		d.do("UPDATE a SET v = v + 1 WHERE n % 70 = 0", "DELETE FROM a WHERE n % 110 = 0", "INSERT INTO a SELECT 'k' || i % 10, -i, 0 FROM generate_series(1, 100) i ON CONFLICT DO NOTHING", "INSERT INTO a SELECT 'k' || i % 10, i, 5 FROM generate_series(1, 6000, 110) i ON CONFLICT DO NOTHING")
		x = d.mustOpen(at, "tables", "a")
	}
	d.do("INSERT INTO a VALUES ('end', 0, 0)")
	for state["k=endn=0"] == "" {
		apply(x.Rows(1))
	}
	rows, err := query(t.Context(), d.c, "SELECT 'k=' || k || 'n=' || n, 'v=' || v FROM a")
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range rows {
		if got := state[string(row[0])]; got != string(row[1]) {
			t.Fatalf("%s has %s, want %s", row[0], got, row[1])
		}
	}
	if len(rows) != len(state) {
		t.Errorf("there are %d rows, want %d", len(state), len(rows))
	}
}

// By a growing column no row is passed over whose transaction ends later than one behind it.
func TestGrowing(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	d.do("CREATE TABLE a (id serial PRIMARY KEY, v text)", "INSERT INTO a (v) VALUES ('x')")
	x := d.mustOpen(nil, "tables", "a", "growing", "id", "every", "10ms")
	d.want(x.Rows(1), "<nil> id=1 v=x")
	other, err := x.Reader.(*reader).server.connect(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	for _, sql := range []string{"BEGIN", "INSERT INTO a (v) VALUES ('late')"} {
		if _, err := query(t.Context(), other, sql); err != nil {
			t.Fatal(err)
		}
	}
	d.do("INSERT INTO a (v) VALUES ('early')")
	for d.one("SELECT count(*) FROM pg_stat_activity WHERE query LIKE '%virtualxid%' AND pid <> pg_backend_pid()") == "0" {
	}
	if _, err := query(t.Context(), other, "COMMIT"); err != nil {
		t.Fatal(err)
	}
	d.want(x.Rows(2), "<nil> id=2 v=late", "<nil> id=3 v=early")
	at := x.Snapshot()
	x.Close()
	d.do("INSERT INTO a (v) VALUES ('more')")
	x = d.mustOpen(at, "query", "SELECT id, upper(v) v FROM a", "growing", "ID", "once", "true")
	d.want(x.Rows(1), "<nil> id=4 v=MORE")
	batchtest.SameTime(t, func(c clock.Clock) spi.SourceDriver { return Source{Clock: c} }, d.settings, d.do)
	batchtest.Scheduled(t, func(c clock.Clock) spi.SourceDriver { return Source{Clock: c} }, d.settings, d.do)
	batchtest.Bound(t, Source{}.Querier("default", d.settings), "$1", d.do)
	batchtest.Repeated(t, func(c clock.Clock) spi.SourceDriver { return Source{Clock: c} }, d.settings, d.do)
}

// A transaction gives its rows the time at which it began, also if it writes the first much later. One that never does is not
// waited for any more.
func TestGrowingTime(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	d.do("CREATE TABLE a (id int, at timestamptz DEFAULT now())")
	x := d.mustOpen(nil, "tables", "a", "growing", "at", "every", "10ms")
	other, err := x.Reader.(*reader).server.connect(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if _, err := query(t.Context(), other, "BEGIN"); err != nil {
		t.Fatal(err)
	}
	d.do("INSERT INTO a VALUES (1)")
	for d.one("SELECT count(*) FROM pg_stat_activity WHERE query LIKE '%virtualxid%' AND pid <> pg_backend_pid()") == "0" {
	}
	for _, sql := range []string{"INSERT INTO a VALUES (2)", "COMMIT"} {
		if _, err := query(t.Context(), other, sql); err != nil {
			t.Fatal(err)
		}
	}
	if rows := x.Rows(2); !strings.HasSuffix(rows[0], "id=2") || !strings.HasSuffix(rows[1], "id=1") {
		t.Errorf("got %s", rows)
	}
	if _, err := query(t.Context(), other, "BEGIN"); err != nil {
		t.Fatal(err)
	}
	c := clock.NewFake(time.Unix(0, 0))
	defer batchtest.Walk(t, c)()
	if x, err = batchtest.Read(t, Source{Clock: c}, d.settings, nil, "tables", "a", "growing", "at"); err != nil {
		t.Fatal(err)
	}
	x.Rows(2)
}

// A checkpoint's rows are written once, and those that the database can never take are told.
func TestSink(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	for _, try := range []func(*testing.T, spi.SinkDriver, map[string]string, func(string) string){batchtest.Once, batchtest.Together, batchtest.Refuses, batchtest.Matched, batchtest.Statements, batchtest.Settles} {
		try(t, Sink{}, d.settings, d.all)
	}
}

// A server that is killed loses no row and doubles none, in either direction.
func TestKilled(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	cfg, err := connection("default", d.settings)
	if err != nil {
		t.Fatal(err)
	}
	kill := batchtest.Restart(t, "postgres", "kill9", fmt.Sprintf("%s:%d", cfg.Host, cfg.Port))
	crash := func() { kill(); d.connect() }
	t.Run("sink", func(t *testing.T) { batchtest.Survives(t, Sink{}, d.settings, d.all, crash) })
	insert := func(from, to int) {
		d.do(fmt.Sprintf("INSERT INTO a SELECT i, %d, repeat('x', 3000) FROM generate_series(%[1]d, %d) i", from, to-1))
	}
	for name, options := range map[string][]string{"log": nil, "growing": {"growing", "n", "every", "10ms"}} {
		d.do("DROP TABLE IF EXISTS a", "CREATE TABLE a (id int PRIMARY KEY, n int, text varchar(3000))")
		t.Run(name, func(t *testing.T) { batchtest.Outlives(t, Source{}, d.settings, insert, crash, options...) })
	}
}

// What PostgreSQL refuses is told with what it says of the value, and what cures a key.
func TestRefused(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	d.do("CREATE TABLE a (id int, price numeric(4,2), CHECK (id <> 5))")
	for sql, want := range map[string]string{
		"INSERT INTO a VALUES (1, 123456.78)":                  "numeric field overflow (SQLSTATE 22003): A field with precision 4, scale 2 must round",
		"INSERT INTO a VALUES (5, 1)":                          "Failing row contains (5, 1.00)",
		"INSERT INTO a VALUES (1) ON CONFLICT (id) DO NOTHING": "(SQLSTATE 42P10): the columns of key need a primary key or a unique index",
	} {
		if err := d.c.Query(t.Context(), sql, nil, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", sql, err, want)
		}
	}
}
