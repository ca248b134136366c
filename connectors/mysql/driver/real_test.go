package driver

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/google/uuid"

	"github.com/weirstream/weir/connectors/internal/batchtest"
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

// onServers runs a test on each server that WEIR_MYSQL names: HOST:PORT, separated by commas.
func onServers(t *testing.T, f func(d *database)) {
	for address := range strings.SplitSeq(testenv.Server(t, "mysql", "WEIR_MYSQL"), ",") {
		t.Run(address, func(t *testing.T) {
			host, port, err := net.SplitHostPort(address)
			if err != nil {
				t.Fatal(err)
			}
			d := &database{t: t, settings: map[string]string{}}
			name := strings.ToLower(strings.Split(t.Name(), "/")[0])
			for k, v := range map[string]string{"host": host, "port": port, "user": "root", "database": "information_schema"} {
				d.settings["connections.mysql.default."+k] = v
			}
			d.connect()
			t.Cleanup(func() { d.do("DROP DATABASE " + name); d.c.Close() })
			d.do("DROP DATABASE IF EXISTS "+name, "CREATE DATABASE "+name+" CHARACTER SET utf8mb4")
			d.settings["connections.mysql.default.database"] = name
			d.connect()
			f(d)
		})
	}
}

// connect opens the connection of the test, anew where there was one.
func (d *database) connect() {
	d.t.Helper()
	if d.c != nil {
		d.c.Close()
	}
	cfg, err := connection("default", d.settings)
	if err == nil {
		d.c, err = (&server{cfg: cfg}).connect(d.t.Context())
	}
	if err != nil {
		d.t.Fatal(err)
	}
}

// all returns the rows of a statement.
func (d *database) all(sql string) string {
	d.t.Helper()
	rows, err := d.c.all(d.t.Context(), sql)
	if err != nil {
		d.t.Fatal(err)
	}
	return fmt.Sprint(rows)
}

func (d *database) do(statements ...string) {
	d.t.Helper()
	for _, sql := range statements {
		if _, err := d.c.Execute(sql); err != nil {
			d.t.Fatalf("%s: %v", sql, err)
		}
	}
}

func (d *database) open(restored []dataflow.SplitState, options ...string) *batchtest.Reading {
	d.t.Helper()
	x, err := batchtest.Read(d.t, Source{}, d.settings, restored, options...)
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

// The rows that a table has come first, then what becomes of them, each once, also behind a checkpoint; a value is the
// same from the table and from the log.
func TestFollow(t *testing.T) {
	testenv.QuickPart(t, "databases")
	onServers(t, func(d *database) {
		d.do("CREATE TABLE a (id int unsigned PRIMARY KEY, s varchar(20) CHARACTER SET latin1, e enum('x','y'), z set('p','q'), d decimal(8,2), f float, b binary(3), t timestamp NULL, w datetime(3), u bigint unsigned, j json)")
		row := "'Zoë', 'y', 'p,q', 1.5, 0.1234567, 'a', '2026-12-24 10:00:00', '2026-12-24 10:00:00.123', 18446744073709551615, '{\"k\": 1}'"
		d.do("INSERT INTO a VALUES (1, " + row + ")")
		x := d.open(nil, "tables", "a")
		copied := x.Rows(1)[0]
		d.do("INSERT INTO a VALUES (2, " + row + ")")
		d.want(x.Rows(1), strings.Replace(copied, "id=1", "id=2", 1))
		if !strings.Contains(copied, "s=Zoë") || !strings.Contains(copied, "f=0.1234567") || !strings.Contains(copied, "e=y") {
			t.Errorf("got %s", copied)
		}
		d.do("CREATE TABLE k (a int, b varchar(9), n int, PRIMARY KEY (a, b))", "INSERT INTO k VALUES (1, 'x', 1)")
		x = d.open(nil, "tables", "k")
		d.want(x.Rows(1), "insert a=1 b=x n=1")
		d.do("BEGIN", "INSERT INTO k VALUES (2, '', NULL)", "UPDATE k SET n = 5 WHERE a = 1", "DELETE FROM k WHERE a = 2", "COMMIT")
		d.want(x.Rows(4), "insert a=2 b= n=<nil>", "update_preimage a=1 b=x n=1", "update_postimage a=1 b=x n=5", "delete a=2 b= n=<nil>")
		at := x.Snapshot()
		x.Close()
		d.do("ALTER TABLE k ADD COLUMN m int DEFAULT 7", "UPDATE k SET n = 6", "TRUNCATE TABLE k")
		x = d.open(at, "tables", "k")
		d.want(x.Rows(3), "update_preimage a=1 b=x m=7 n=5", "update_postimage a=1 b=x m=7 n=6", "truncate")
	})
}

// Types that only MariaDB has are the same text from the table and from the log.
func TestOpaque(t *testing.T) {
	testenv.QuickPart(t, "databases")
	onServers(t, func(d *database) {
		if d.c.flavor != mysql.MariaDBFlavor {
			testenv.NotApplicable(d.t, "it is MySQL")
		}
		d.do("CREATE TABLE a (id int PRIMARY KEY, u uuid, i inet6, f inet4)")
		r, rows := rand.New(rand.NewPCG(1, 2)), "(0, '00000000-0000-0000-0000-000000000000', '::', '0.0.0.0'), (1, NULL, '::1', NULL)"
		for i := 2; i < 400; i++ {
			u := uuid.UUID(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, r.Uint64()), r.Uint64()))
			u[6], u[8] = u[6]&0x0f|byte(i%8+1)<<4, u[8]&0x3f|0x80
			var parts []string
			for range 8 {
				parts = append(parts, []string{"0", "0", "0", "1", "ab00", "ffff"}[r.IntN(6)])
			}
			if i%4 == 0 {
				copy(parts, []string{"0", "0", "0", "0", "0", []string{"0", "ffff"}[i%8/4]})
			}
			rows += fmt.Sprintf(", (%d, '%s', '%s', '10.%d.2.0')", i, u, strings.Join(parts, ":"), i%256)
		}
		d.do("INSERT INTO a VALUES " + rows)
		x := d.open(nil, "tables", "a")
		copied := x.Rows(400)
		d.do("UPDATE a SET id = id + 1000")
		for i, row := range x.Rows(800) {
			if of := copied[i/2]; row[strings.Index(row, " f="):strings.Index(row, " id=")] != of[strings.Index(of, " f="):strings.Index(of, " id=")] || row[strings.Index(row, " u="):] != of[strings.Index(of, " u="):] {
				d.t.Fatalf("the log has %s, the table %s", row, of)
			}
		}
	})
}

// A table that is made anew under its name, or gets it, is copied and followed at once; the rows of one that is dropped stay.
func TestMadeAnew(t *testing.T) {
	testenv.QuickPart(t, "databases")
	onServers(t, func(d *database) {
		d.do("CREATE TABLE a (id int PRIMARY KEY, v text)", "CREATE TABLE b (id int PRIMARY KEY)", "INSERT INTO a VALUES (1, 'x')")
		x := d.open(nil, "tables", "a,b")
		d.want(x.Rows(1), "insert _table=a id=1 v=x")
		d.do("INSERT INTO a VALUES (2, 'y')", "CREATE TABLE IF NOT EXISTS a (id int PRIMARY KEY)", "DROP TABLE a", "INSERT INTO b VALUES (1)")
		d.want(x.Rows(2), "insert _table=a id=2 v=y", "insert _table=b id=1")
		d.do("CREATE TABLE a (id int, n int)", "INSERT INTO a VALUES (5, 6)", "INSERT INTO b VALUES (2)")
		d.want(x.Rows(1), "insert _table=b id=2")
		d.do("ALTER TABLE a ADD PRIMARY KEY (id)", "INSERT INTO a VALUES (7, 8)")
		d.want(x.Rows(3), "truncate _table=a", "insert _table=a id=5 n=6", "insert _table=a id=7 n=8")
		at := x.Snapshot()
		x.Close()
		d.do("CREATE TABLE c (id int PRIMARY KEY)", "INSERT INTO c VALUES (9)", "INSERT INTO a VALUES (10, 1)", "RENAME TABLE a TO old, c TO a")
		x = d.open(at, "tables", "a,b")
		d.want(x.Rows(3), "insert _table=a id=10 n=1", "truncate _table=a", "insert _table=a id=9")
		d.do("INSERT INTO a VALUES (11)", "DROP TABLE a", "CREATE TABLE a (id int PRIMARY KEY)", "INSERT INTO a VALUES (12)")
		d.want(x.Rows(3), "insert _table=a id=11", "truncate _table=a", "insert _table=a id=12")
		d.do("DROP TABLE a", "DROP TABLE b", "CREATE TABLE b (id int PRIMARY KEY)", "INSERT INTO b VALUES (3)")
		d.want(x.Rows(2), "truncate _table=b", "insert _table=b id=3")
		at = x.Snapshot()
		x.Close()
		d.do("INSERT INTO b VALUES (4)", "DROP TABLE b")
		x = d.open(at, "tables", "a,b") // neither is there
		d.want(x.Rows(1), "insert _table=b id=4")
		d.do("CREATE TABLE a (id int PRIMARY KEY)", "INSERT INTO a VALUES (5)")
		d.want(x.Rows(2), "truncate _table=a", "insert _table=a id=5")
	})
}

// By a growing column a row is waited for that was added earlier and is committed later.
func TestGrowing(t *testing.T) {
	testenv.QuickPart(t, "databases")
	onServers(t, func(d *database) {
		d.do("CREATE TABLE a (id int PRIMARY KEY AUTO_INCREMENT, v text)", "INSERT INTO a (v) VALUES ('x')")
		x := d.open(nil, "tables", "a", "growing", "id", "every", "10ms")
		d.want(x.Rows(1), "<nil> id=1 v=x")
		other, err := x.Reader.(*reader).server.connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer other.Close()
		for _, sql := range []string{"BEGIN", "INSERT INTO a (v) VALUES ('late')"} {
			if _, err := other.Execute(sql); err != nil {
				t.Fatal(err)
			}
		}
		d.do("INSERT INTO a (v) VALUES ('early')")
		for n := ""; n < "1"; {
			if n, err = d.c.one(t.Context(), "SELECT count(*) FROM information_schema.processlist WHERE info LIKE '%SHARE MODE' AND info NOT LIKE '%processlist%'"); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := other.Execute("COMMIT"); err != nil {
			t.Fatal(err)
		}
		d.want(x.Rows(2), "<nil> id=2 v=late", "<nil> id=3 v=early")
		batchtest.SameTime(d.t, func(c clock.Clock) spi.SourceDriver { return Source{Clock: c} }, d.settings, d.do)
		batchtest.Scheduled(d.t, func(c clock.Clock) spi.SourceDriver { return Source{Clock: c} }, d.settings, d.do)
		batchtest.Bound(d.t, Source{}.Querier("default", d.settings), "?", d.do)
		batchtest.Repeated(d.t, func(c clock.Clock) spi.SourceDriver { return Source{Clock: c} }, d.settings, d.do)
	})
}

// A checkpoint's rows are written once, and those that the database can never take are told.
func TestSink(t *testing.T) {
	testenv.QuickPart(t, "databases")
	onServers(t, func(d *database) {
		for _, try := range []func(*testing.T, spi.SinkDriver, map[string]string, func(string) string){batchtest.Once, batchtest.Together, batchtest.Refuses, batchtest.Matched, batchtest.Statements} {
			try(d.t, Sink{}, d.settings, d.all)
		}
	})
}

// A server that is killed loses no row and doubles none, in either direction.
func TestKilled(t *testing.T) {
	testenv.QuickPart(t, "databases")
	onServers(t, func(d *database) {
		name, address := "mysql", strings.Split(d.t.Name(), "/")[1]
		if d.c.flavor == mysql.MariaDBFlavor {
			name = "mariadb"
		}
		kill := batchtest.Restart(d.t, name, "kill9", address)
		crash := func() { kill(); d.connect() }
		d.t.Run("sink", func(t *testing.T) { batchtest.Survives(t, Sink{}, d.settings, d.all, crash) })
		insert := func(from, to int) {
			var rows []string
			for i := from; i < to; i++ {
				rows = append(rows, fmt.Sprintf("(%d, %d, repeat('x', 3000))", i, from))
			}
			d.do("INSERT INTO a VALUES " + strings.Join(rows, ", "))
		}
		for name, options := range map[string][]string{"log": nil, "growing": {"growing", "n", "every", "10ms"}} {
			d.do("DROP TABLE IF EXISTS a", "CREATE TABLE a (id int PRIMARY KEY, n int, text varchar(3000))")
			d.t.Run(name, func(t *testing.T) { batchtest.Outlives(t, Source{}, d.settings, insert, crash, options...) })
		}
	})
}
