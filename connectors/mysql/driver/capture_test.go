package driver

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/mysql/mysqlspec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// stops waits for the source to stop with a reason that has some words.
func (d *database) stops(x *batchtest.Reading, words ...string) {
	d.t.Helper()
	defer x.Close()
	var err error
	for tries := 0; err == nil && tries < 6000; tries++ {
		if _, _, err = x.Poll(&x.Got, 1000, nil); err == nil {
			err = clock.Sleep(d.t.Context(), clock.Wall(), 10*time.Millisecond)
		}
	}
	for _, word := range words {
		if !errors.Is(err, spi.ErrStop) || !strings.Contains(err.Error(), word) {
			d.t.Errorf("got %v, want a stop that says %q", err, word)
		}
	}
}

// other returns a second connection to the test's database.
func (d *database) other() *database {
	o := &database{t: d.t, settings: d.settings}
	o.connect()
	d.t.Cleanup(o.c.Close)
	return o
}

// An event that is not understood stops the source, unless the server marks it as ignorable.
func TestUnknownEvent(t *testing.T) {
	r := &reader{cfg: &config{Options: changes.Options{Tables: []string{"orders"}}}}
	for header, stops := range map[replication.EventHeader]bool{
		{EventType: 99}: true, {EventType: replication.INCIDENT_EVENT}: true, {EventType: 99, Flags: replication.LOG_EVENT_IGNORABLE_F}: false,
	} {
		err := r.event(t.Context(), &replication.BinlogEvent{Header: &header, Event: new(replication.GenericEvent)})
		if errors.Is(err, spi.ErrStop) != stops || stops && !strings.Contains(err.Error(), "orders") {
			t.Errorf("%+v: got %v", header, err)
		}
	}
}

// An open XA transaction counts against the memory limit, together with the prepared ones.
func TestXAIsCounted(t *testing.T) {
	const size = 64 << 10
	memory := jobmem.NewPool(jobmem.Limits{Process: 3 * size}, "").Open(func(error) {}).Operator("in", 0)
	r := &reader{prepared: map[string]buffer{"a": {bytes: size}}, memory: memory.Pinned(heldEvents)}
	r.tx.xa = true
	for i, want := range []bool{false, false, true} {
		err := r.add(t.Context(), &replication.BinlogEvent{RawData: make([]byte, size)})
		if errors.As(err, new(*jobmem.ExceededError)) != want {
			t.Errorf("event %d: got %v", i, err)
		}
	}
}

// What the log does not tell stops a source of change records, with the table and the cause.
func TestStops(t *testing.T) {
	testenv.QuickPart(t, "databases")
	onServers(t, func(d *database) {
		for cause, sql := range map[string][]string{
			"cascade":          {"DELETE FROM root"},
			"binlog_row_image": {"SET binlog_row_image = NOBLOB", "UPDATE leaf SET n = 2"},
			"PARTIAL_JSON":     {"SET binlog_row_value_options = PARTIAL_JSON", "UPDATE leaf SET j = json_remove(j, '$.b')"},
			"binlog_format":    {"SET binlog_format = STATEMENT", "/* job */ UPDATE leaf SET n = 2"},
			"the view":         {"CREATE OR REPLACE VIEW v AS SELECT id, n FROM leaf", "SET binlog_format = STATEMENT", "UPDATE v SET n = 2"},
			"rewrite":          {"ALTER TABLE leaf MODIFY n tinyint"},
			"cannot parse":     {"TRUNCATE leaf NOWAIT"},
		} {
			maria := d.c.flavor == mysql.MariaDBFlavor
			if cause == "PARTIAL_JSON" && maria || cause == "cannot parse" && !maria {
				continue
			}
			d.do("DROP TABLE IF EXISTS leaf, twig, root", "CREATE TABLE root (id int PRIMARY KEY)",
				"CREATE TABLE twig (id int PRIMARY KEY, FOREIGN KEY (id) REFERENCES root (id) ON DELETE CASCADE)",
				"CREATE TABLE leaf (id int PRIMARY KEY, n int, j json, b blob, FOREIGN KEY (id) REFERENCES twig (id) ON DELETE CASCADE)",
				"INSERT INTO root VALUES (1)", "INSERT INTO twig VALUES (1)", "INSERT INTO leaf VALUES (1, 1, json_object('a', repeat('x', 99), 'b', 1), 'b')")
			x := d.open(nil, "tables", "leaf", "unlogged_changes", "stop")
			x.Rows(1)
			d.other().do(sql...)
			d.stops(x, "leaf", cause)
		}
	})
}

// A possible cascade is counted, and stops only a source that asks for that.
func TestPossibleCascade(t *testing.T) {
	for option, want := range map[string]int64{"": 1, mysqlspec.StopFlow: 0, mysqlspec.Ignore: 0} {
		cfg, counted := &config{database: "shop", unlogged: option}, int64(0)
		r := &reader{Reader: new(changes.Reader), cfg: cfg, server: &server{cfg: cfg}, warned: map[string]time.Duration{}}
		r.Env = spi.Env{Log: slog.New(slog.DiscardHandler), Count: func(_ string, n int64) { counted += n }}
		r.Clock, r.Relations = clock.Wall(), []*changes.Relation{{Table: &changes.Table{Name: "lines"}}}
		r.At.Tables = map[string]uint32{"lines": 0}
		err := r.cascade([]tableName{{"shop", "lines"}}, tableName{"shop", "orders"})
		if counted != want || errors.Is(err, spi.ErrStop) != (option == mysqlspec.StopFlow) {
			t.Errorf("unlogged_changes %q: counted %d, with %v", option, counted, err)
		}
	}
}

// A checkpoint knows the old types, so a harmless change during downtime is no reason to stop. After any other, the
// option unlogged_changes decides.
func TestUnloggedChanges(t *testing.T) {
	testenv.QuickPart(t, "databases")
	onServers(t, func(d *database) {
		d.do("CREATE TABLE a (id int PRIMARY KEY, v varchar(3)) PARTITION BY LIST (id) (PARTITION odd VALUES IN (1, 3), PARTITION even VALUES IN (2))", "INSERT INTO a VALUES (1, ''), (2, '')")
		x := d.open(nil, "tables", "a")
		x.Rows(2)
		at := x.Snapshot()
		x.Close()
		d.do("ALTER TABLE a MODIFY v varchar(9)", "ALTER TABLE a DROP PARTITION even", "INSERT INTO a VALUES (3, 'c')")
		d.stops(d.open(at, "tables", "a"), "table a", "partition", "unlogged_changes")
		x = d.open(at, "tables", "a", "unlogged_changes", "ignore")
		d.want(x.Rows(1), "insert id=3 v=c")
		x.Close()
		x = d.open(at, "tables", "a", "unlogged_changes", "snapshot")
		d.want(x.Rows(3), "truncate", "insert id=1 v=", "insert id=3 v=c")
	})
}

// The rows of an XA transaction come when it commits, even if it was prepared before the snapshot or the checkpoint.
func TestXA(t *testing.T) {
	testenv.QuickPart(t, "databases")
	onServers(t, func(d *database) {
		d.do("CREATE TABLE a (id int PRIMARY KEY)", "INSERT INTO a VALUES (0)")
		prepare := func(id int) *database {
			o, xid := d.other(), fmt.Sprintf("'x%d'", id)
			o.do("XA START "+xid, fmt.Sprintf("INSERT INTO a VALUES (%d)", id), "XA END "+xid, "XA PREPARE "+xid)
			return o
		}
		first := prepare(1)
		d.do("FLUSH BINARY LOGS")
		x := d.open(nil, "tables", "a")
		d.want(x.Rows(1), "insert id=0")
		second, third := prepare(2), prepare(3)
		first.do("XA COMMIT 'x1'")
		d.want(x.Rows(1), "insert id=1")
		at := x.Snapshot()
		x.Close()
		second.do("XA ROLLBACK 'x2'")
		third.do("XA COMMIT 'x3'", "INSERT INTO a VALUES (4)")
		d.want(d.open(at, "tables", "a").Rows(2), "insert id=3", "insert id=4")
	})
}

// A snapshot reads each row once, across chunks and a restart, whatever the type of the key.
func TestKeyOrder(t *testing.T) {
	testenv.QuickPart(t, "databases")
	onServers(t, func(d *database) {
		const rows = 20_500
		d.do("CREATE TABLE ten (n int)", "INSERT INTO ten VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9)",
			"CREATE TABLE many AS SELECT row_number() OVER () AS n FROM ten a, ten b, ten c, ten d, ten e LIMIT "+fmt.Sprint(rows))
		for kind, value := range map[string]string{
			"enum('z','a')": "1 + (n > 20100)", "set('z','a')": "1 + (n > 20100)", "binary(16)": "unhex(md5(n))", "float": "n / 7", "bit(20)": "n", "time": "sec_to_time(n * 60.0 - 9000)",
		} {
			d.do("DROP TABLE IF EXISTS a", "CREATE TABLE a (k "+kind+", n int, pad text, PRIMARY KEY (k, n))", "INSERT INTO a SELECT "+value+", n, '' FROM many")
			x := d.open(nil, "tables", "a")
			n := len(x.Rows(1))
			at := x.Snapshot()
			x.Close()
			x = d.open(at, "tables", "a")
			for n < rows {
				n += len(x.Rows(1))
			}
			d.do("TRUNCATE a")
			d.want(x.Rows(1), "truncate")
			x.Close()
			if n != rows {
				d.t.Errorf("%s: got %d rows, want %d", kind, n, rows)
			}
		}
	})
}

// A position from before schemas were stored is continued, and one from another server is refused.
func TestOldPosition(t *testing.T) {
	testenv.QuickPart(t, "databases")
	onServers(t, func(d *database) {
		d.do("CREATE TABLE a (id int PRIMARY KEY)")
		at, err := d.c.executed(t.Context())
		if err != nil {
			d.t.Fatal(err)
		}
		position := func(at string) []dataflow.SplitState {
			return []dataflow.SplitState{{Split: "tables", Position: json.RawMessage(`{"at":"` + at + `","tables":{"a":0}}`)}}
		}
		d.do("INSERT INTO a VALUES (1)", "ALTER TABLE a ADD h int INVISIBLE", "INSERT INTO a (id, h) VALUES (2, 3)")
		x := d.open(position(at), "tables", "a", "unlogged_changes", "ignore")
		d.want(x.Rows(2), "insert id=1", "insert h=3 id=2")
		x.Close()
		cause := "the rows of a would differ"
		if d.c.flavor != mysql.MySQLFlavor { // MariaDB cannot even parse a position of MySQL
			cause = "of table a does not belong to this kind of server"
		}
		d.stops(d.open(position("3e11fa47-71ca-11e1-9e33-c80aa9429562:1-5"), "tables", "a"), cause, "--fresh")
	})
}

// The lock for a snapshot does not wait for readers, and gives up behind a writer instead of holding up others.
func TestSnapshotLock(t *testing.T) {
	testenv.QuickPart(t, "databases")
	onServers(t, func(d *database) {
		d.do("CREATE TABLE a (id int PRIMARY KEY)")
		cfg, err := connection("default", d.settings)
		if err != nil {
			d.t.Fatal(err)
		}
		s, o := &server{cfg: cfg}, d.other()
		o.do("BEGIN", "SELECT * FROM a")
		if _, err := s.lockedSnapshot(t.Context(), d.c, []string{"a"}); err != nil {
			d.t.Errorf("beside a reader: %v", err)
		}
		o.do("INSERT INTO a VALUES (1)")
		if _, err := s.lockedSnapshot(t.Context(), d.c, []string{"a"}); err == nil || s.Lasting(err) {
			d.t.Errorf("behind a writer: got %v, want an error that is retried", err)
		}
		o.do("COMMIT")
		d.do("DROP USER IF EXISTS reloader", "CREATE USER reloader", "GRANT SELECT, RELOAD ON *.* TO reloader")
		defer d.do("DROP USER reloader")
		if d.c.flavor == mysql.MySQLFlavor { // only MySQL needs the lock
			cfg.user = "reloader"
			if _, err := s.lockedSnapshot(t.Context(), d.c, []string{"a"}); err != nil {
				d.t.Errorf("without LOCK TABLES: %v", err)
			}
		}
	})
}

// Polling keeps no locks on the rows that it is going to read.
func TestPollLocks(t *testing.T) {
	testenv.QuickPart(t, "databases")
	onServers(t, func(d *database) {
		d.do("CREATE TABLE a (id int PRIMARY KEY, n int)", "INSERT INTO a VALUES (1, 1), (2, 2)")
		r := &reader{Reader: &changes.Reader{Options: changes.Options{Growing: "n"}, Relations: []*changes.Relation{{SQL: "a"}}}}
		poller := d.other()
		poller.do("SET autocommit = 0") // so that any locks outlast the statement
		poller.do("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")
		if clause, err := (logServer{new(server), r}).Settle(t.Context(), poller.c); clause != "" || err != nil {
			d.t.Fatalf("got %q, %v", clause, err)
		}
		d.do("SET innodb_lock_wait_timeout = 1", "UPDATE a SET n = 5", "INSERT INTO a VALUES (3, 3)")
	})
}

// An upsert changes only the row that has its key. A collision on another unique key is the row's fault.
func TestOtherUniqueKey(t *testing.T) {
	testenv.QuickPart(t, "databases")
	onServers(t, func(d *database) {
		d.do("SET sql_mode = 'STRICT_ALL_TABLES'", "CREATE TABLE a (id int PRIMARY KEY, shop varchar(9), sku int, n int, UNIQUE (shop, sku))", "INSERT INTO a VALUES (1, 'x', 1, 0), (2, 'x', 2, 0)")
		for row, refused := range map[string]bool{"1, 'X', 1, 7": false, "3, 'y', 1, 8": false, "2, 'z', 9, 9": true, "2, NULL, 2, 9": true, "1, 'x', 2, 9": true} {
			err := d.c.do(t.Context(), "INSERT INTO a VALUES ("+row+")"+onDuplicate([]string{"shop", "sku"}, []string{"id", "n"}))
			if unfit(err) != refused || !refused && err != nil {
				d.t.Errorf("%s: got %v", row, err)
			}
		}
		d.want([]string{d.all("SELECT * FROM a ORDER BY id")}, "[[1 x 1 7] [2 x 2 0] [3 y 1 8]]")
	})
}

// An upsert into a table in which it can find no row is refused.
func TestUpsertNeedsKey(t *testing.T) {
	testenv.QuickPart(t, "databases")
	onServers(t, func(d *database) {
		s := &server{cfg: &config{database: d.settings["connections.mysql.default.database"]}}
		for columns, refused := range map[string]bool{"sku int, KEY (sku)": true, "id serial, sku int": true, "id serial, sku int UNIQUE": false} {
			d.do("DROP TABLE IF EXISTS a", "CREATE TABLE a ("+columns+")")
			if err := s.checkKey(t.Context(), d.c, "a", []string{"sku"}); errors.Is(err, spi.ErrStop) != refused || !refused && err != nil {
				d.t.Errorf("%s: got %v", columns, err)
			}
		}
	})
}

// A value is the same in a snapshot and in the log.
func TestValues(t *testing.T) {
	testenv.QuickPart(t, "databases")
	onServers(t, func(d *database) {
		texts := []string{"''", "' a '", "'ß€😀'", "_latin1 X'81ff'"}
		times := []string{"'0000-00-00'", "'0000-01-01'", "'1000-01-01 00:00:00.05'", "'1970-01-01 00:00:01'", "'9999-12-31 23:59:59.4'"}
		numbers := []string{"0", "-0.004", "1.005", "-1e30", "1e30"}
		columns := map[string][]string{
			"json":    {`'["<&>", "\\\\u003c", {"<k>": 1e30}]'`, "json_array(char(1, 8, 9, 10, 12, 13, 31, 47, 127, 0xe280a8 USING utf8mb4))", "json_array(1.50, 18446744073709551615, -0.0, cast('01:02:03' AS time))", "'null'"},
			"time(3)": {"'00:00:00'", "'-00:00:00.001'", "'838:59:59'"}, "time(6)": {"'00:00:00'", "'-01:00:00'"}, "year": {"0", "2155"}, "bit(64)": {"0", "18446744073709551615"},
			"char(255)": texts, "char(3) CHARSET latin1": texts, "tinytext CHARSET ascii": texts, "varchar(9) CHARSET utf8mb3": texts, "binary(255)": texts, "blob": texts,
			"enum('','ß') CHARSET latin1": {"0", "1", "2"}, "set('ä','b') CHARSET latin1": {"0", "3"}, "enum('a','b') CHARSET binary": {"2"},
			"date": times, "datetime(1)": times, "timestamp(6)": times,
			"decimal(65,30)": numbers, "decimal(50,2) zerofill": numbers, "decimal(3,3)": numbers, "float(7,2)": numbers, "double(20,2)": numbers, "mediumint unsigned": numbers,
		}
		for kind, values := range columns {
			d.do("DROP TABLE IF EXISTS a", "CREATE TABLE a (id int PRIMARY KEY, n int, v "+kind+" NOT NULL)")
			for i, value := range values {
				d.do(fmt.Sprintf("INSERT IGNORE INTO a VALUES (%d, 0, %s)", i, value))
			}
			x := d.open(nil, "tables", "a")
			copied := x.Rows(len(strings.Fields(d.all("SELECT id FROM a"))))
			d.do("DELETE FROM a ORDER BY id")
			for i, row := range x.Rows(len(copied)) {
				if got, want := strings.TrimPrefix(row, "delete"), strings.TrimPrefix(copied[i], "insert"); got != want {
					d.t.Errorf("%s: the log has %q, the snapshot %q", kind, got, want)
				}
			}
			x.Close()
		}
	})
}
