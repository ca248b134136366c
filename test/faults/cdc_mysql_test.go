package faults

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirstream/weir/internal/testenv"
)

func TestMySQLHistories(t *testing.T) {
	testenv.Part(t, "databases")
	runHistories(t, newMySQLServer(t, "mysql"))
}

func TestMySQLControl(t *testing.T) {
	testenv.Part(t, "databases")
	runControl(t, newMySQLServer(t, "mysql"))
}

func TestMariaDBHistories(t *testing.T) {
	testenv.Part(t, "databases")
	runHistories(t, newMySQLServer(t, "mariadb"))
}

func TestMariaDBControl(t *testing.T) {
	testenv.Part(t, "databases")
	runControl(t, newMySQLServer(t, "mariadb"))
}

// A mysqlServer was started by deploy/real/mysql.sh or mariadb.sh. All histories share its binary log, so each flow
// also reads what the others do to tables of the same names.
type mysqlServer struct {
	kind, host, port string

	mu      sync.Mutex
	answers map[string]int // how many statements the server accepted, and rejected with each error
}

// newMySQLServer returns the server of a kind among those in WEIR_MYSQL.
func newMySQLServer(t *testing.T, kind string) *mysqlServer {
	for address := range strings.SplitSeq(testenv.Server(t, kind, "WEIR_MYSQL"), ",") {
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			t.Fatal(err)
		}
		s := &mysqlServer{kind: kind, host: host, port: port, answers: map[string]int{}}
		c, err := s.connect("")
		if err != nil {
			t.Fatal(err)
		}
		version := c.GetServerVersion()
		c.Close()
		if strings.Contains(version, "MariaDB") == (kind == "mariadb") {
			t.Cleanup(func() { t.Logf("statements on %s: %s", version, summary(s.answers)) })
			return s
		}
	}
	testenv.Missing(t, "WEIR_MYSQL names no server that deploy/real/%s.sh started", kind)
	return nil
}

func (s *mysqlServer) connect(database string, statements ...string) (*client.Conn, error) {
	c, err := client.Connect(net.JoinHostPort(s.host, s.port), "root", "", database)
	if err != nil {
		return nil, err
	}
	for _, sql := range append([]string{"SET NAMES utf8mb4"}, statements...) {
		if _, err := c.Execute(sql); err != nil {
			c.Close()
			return nil, fmt.Errorf("%s: %w", sql, err)
		}
	}
	return c, nil
}

func (s *mysqlServer) admin(statements ...string) error {
	c, err := s.connect("", statements...)
	if err != nil {
		return err
	}
	return c.Close()
}

func (s *mysqlServer) crash(t *testing.T) {
	script := func(command string) error {
		out, err := exec.Command(filepath.Join(testenv.Root(t), "deploy/real", s.kind+".sh"), command, s.port).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%s.sh %s: %w: %s", s.kind, command, err, out)
		}
		return nil
	}
	if script("status") != nil {
		testenv.Missing(t, "the history kills the server, so deploy/real/%s.sh must have started it", s.kind)
	}
	if err := script("kill9"); err != nil {
		t.Fatal(err)
	}
	testenv.Within(t, testenv.Patience, "the database server", func() error { return script("start") })
	testenv.Within(t, testenv.Patience, "the database server", func() error { return s.admin() })
}

func (s *mysqlServer) create(t *testing.T, name string, r *rand.Rand) database {
	d := &mysqlDatabase{t: t, server: s, name: name, r: r, mariaDB: s.kind == "mariadb"}
	user := name + "@'127.0.0.1'"
	drop := func() error { return s.admin("DROP DATABASE IF EXISTS "+name, "DROP USER IF EXISTS "+user) }
	testenv.Within(t, testenv.Patience, "the database server", drop)
	t.Cleanup(func() {
		d.close()
		testenv.Within(t, testenv.Patience, "the database server", drop)
	})
	err := s.admin("CREATE DATABASE "+name+" CHARACTER SET "+pick(r, "utf8mb4", "utf8mb4", "latin1"), "CREATE USER "+user,
		"GRANT SELECT ON "+name+".* TO "+user, "GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO "+user)
	if err = errors.Join(err, d.reconnect()); err != nil {
		t.Fatal(err)
	}
	return d
}

// A mysqlDatabase has a user of the same name, which only weir uses. It has the least privileges that a mirror needs.
type mysqlDatabase struct {
	t           *testing.T
	server      *mysqlServer
	name        string
	mariaDB     bool
	r           *rand.Rand
	application *client.Conn
	judge       *client.Conn // keeps fixed settings

	names   []string
	created []string // the statements of the first tables
	serial  int      // makes names and keys unique
}

func (d *mysqlDatabase) source() string {
	return fmt.Sprintf("{mysql: {tables: [%s, %s]}}", strings.Join(d.names, ", "), progressTable)
}

func (d *mysqlDatabase) settings() []string {
	const prefix = "connections.mysql.default."
	return []string{prefix + "host=" + d.server.host, prefix + "port=" + d.server.port, prefix + "user=" + d.name, prefix + "database=" + d.name}
}

func (d *mysqlDatabase) tables() []string { return d.names }

func (d *mysqlDatabase) close() {
	for _, c := range []*client.Conn{d.application, d.judge} {
		if c != nil {
			c.Close()
		}
	}
}

func (d *mysqlDatabase) reconnect() (err error) {
	d.close()
	d.application, err = d.server.connect(d.name, "SET sql_mode = '', lock_wait_timeout = 60")
	if err == nil {
		d.judge, err = d.server.connect(d.name, "SET sql_mode = '', time_zone = '+00:00'")
	}
	return err
}

func (d *mysqlDatabase) disconnect() error {
	connections, err := d.judge.Execute("SHOW PROCESSLIST")
	if err != nil {
		return err
	}
	defer connections.Close()
	for _, row := range connections.Values {
		if string(row[1].AsString()) != d.name {
			continue
		}
		_, err := d.judge.Execute(fmt.Sprint("KILL ", row[0].AsUint64()))
		if e, ok := errors.AsType[*mysql.MyError](err); err != nil && (!ok || e.Code != mysql.ER_NO_SUCH_THREAD) {
			return err
		}
	}
	return nil
}

// exec lets the server reject random statements, and counts them. A syntax error is the test's fault, and a statement
// that waits for a lock in vain is Weir's.
func (d *mysqlDatabase) exec(sql string) error {
	_, err := d.application.Execute(sql)
	answer := "accepted"
	if err != nil {
		e, ok := errors.AsType[*mysql.MyError](err)
		if !ok || slices.Contains([]uint16{mysql.ER_PARSE_ERROR, mysql.ER_LOCK_WAIT_TIMEOUT, mysql.ER_LOCK_DEADLOCK}, e.Code) {
			return err
		}
		answer = fmt.Sprintf("with error %d", e.Code)
	}
	d.server.mu.Lock()
	defer d.server.mu.Unlock()
	d.server.answers[answer]++
	return nil
}

// query returns the rows of a statement whose columns are strings.
func (d *mysqlDatabase) query(format string, args ...any) [][]string {
	d.t.Helper()
	sql := fmt.Sprintf(format, args...)
	result, err := d.judge.Execute(sql)
	if err != nil {
		d.t.Fatalf("%s: %v", sql, err)
	}
	defer result.Close()
	rows := make([][]string, len(result.Values))
	for i, values := range result.Values {
		for _, v := range values {
			cell := null
			if v.Type != mysql.FieldValueTypeNull {
				cell = string(v.AsString())
			}
			rows[i] = append(rows[i], cell)
		}
	}
	return rows
}

// A mysqlColumn is a column as the catalog has it now.
type mysqlColumn struct {
	name, kind, typ string
	key, generated  bool
}

func (d *mysqlDatabase) columns(table string) (out []mysqlColumn) {
	for _, row := range d.query(`SELECT column_name, data_type, column_type, column_key, extra FROM information_schema.columns
		WHERE table_schema = '%s' AND table_name = '%s' ORDER BY ordinal_position`, d.name, table) {
		generated := strings.Contains(row[4], "VIRTUAL") || strings.Contains(row[4], "STORED")
		out = append(out, mysqlColumn{name: row[0], kind: row[1], typ: row[2], key: row[3] == "PRI", generated: generated})
	}
	return out
}

func (d *mysqlDatabase) read(table string) (*contents, error) {
	columns := d.columns(table)
	if columns == nil {
		return nil, nil
	}
	out := new(contents)
	var list []string
	for _, c := range columns {
		out.columns, list = append(out.columns, c.name), append(list, c.selected())
	}
	out.rows = d.query("SELECT %s FROM %s", strings.Join(list, ", "), table)
	for _, row := range out.rows {
		for i, c := range columns {
			var err error
			if row[i] != null {
				row[i], err = c.canonical(row[i])
			}
			if err != nil {
				return nil, fmt.Errorf("column %s: %w", c.name, err)
			}
		}
	}
	return out, nil
}

// selected returns an expression that reads the column as a string.
func (c mysqlColumn) selected() string {
	const unlessZero = "IF(year(%[1]s) * month(%[1]s) * day(%[1]s) > 0, date_format(%[1]s, '%[2]s'), NULL)"
	switch c.kind {
	case "date":
		return fmt.Sprintf(unlessZero, c.name, "%Y-%m-%d")
	case "datetime", "timestamp":
		return fmt.Sprintf(unlessZero, c.name, "%Y-%m-%d %H:%i:%s.%f")
	case "float", "double":
		return "concat(" + c.name + " * 1e0)"
	case "tinyint", "smallint", "mediumint", "int", "bigint", "year":
		return "concat(" + c.name + " + 0)"
	case "decimal":
		return "concat(" + c.name + ")"
	}
	return c.name
}

func (c mysqlColumn) canonical(text string) (string, error) {
	switch c.kind {
	case "float":
		x, err := strconv.ParseFloat(text, 32)
		return canonicalFloat(x, 32), err
	case "double":
		x, err := strconv.ParseFloat(text, 64)
		return canonicalFloat(x, 64), err
	case "json":
		var b bytes.Buffer
		err := json.Compact(&b, []byte(text))
		return b.String(), err
	case "binary", "varbinary", "blob", "mediumblob", "bit", "point", "vector":
		return hex.EncodeToString([]byte(text)), nil
	}
	return text, nil
}
