package faults

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/internal/testenv"
)

func TestPostgresHistories(t *testing.T) {
	testenv.QuickPart(t, "databases")
	runHistories(t, newPostgresServer(t))
}

func TestPostgresControl(t *testing.T) {
	testenv.QuickPart(t, "databases")
	runControl(t, newPostgresServer(t))
}

// A postgresServer was started by deploy/real/postgres.sh.
type postgresServer struct{ url url.URL }

func newPostgresServer(t *testing.T) *postgresServer {
	u, err := url.Parse(testenv.Server(t, "postgres", "WEIR_POSTGRES"))
	if err != nil {
		t.Fatal(err)
	}
	return &postgresServer{url: *u}
}

func (s *postgresServer) address(user, database string) string {
	u := s.url
	u.User, u.Path = url.User(user), "/"+database
	return u.String()
}

func (s *postgresServer) crash(t *testing.T) {
	script := func(command string) error {
		out, err := exec.Command(filepath.Join(testenv.Root(t), "deploy/real/postgres.sh"), command, s.url.Port()).CombinedOutput()
		if err != nil {
			return fmt.Errorf("postgres.sh %s: %w: %s", command, err, out)
		}
		return nil
	}
	if script("status") != nil {
		testenv.Missing(t, "the history kills the server, so deploy/real/postgres.sh must have started it")
	}
	if err := script("kill9"); err != nil {
		t.Fatal(err)
	}
	testenv.Within(t, testenv.Patience, "the database server", func() error { return script("start") }) // the old server's processes end a moment later
}

// admin runs statements in the server's first database.
func (s *postgresServer) admin(statements ...string) error {
	ctx := context.Background()
	c, err := pgconn.Connect(ctx, s.url.String())
	if err != nil {
		return err
	}
	defer c.Close(ctx)
	for _, sql := range statements {
		if _, err := c.Exec(ctx, sql).ReadAll(); err != nil {
			return fmt.Errorf("%s: %w", sql, err)
		}
	}
	return nil
}

func (s *postgresServer) create(t *testing.T, name string, r *rand.Rand) database {
	d := &postgresDatabase{t: t, server: s, name: name, r: r}
	drop := func() error {
		return s.admin(d.terminate(), "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE database = '"+name+"'",
			"DROP DATABASE IF EXISTS "+name+" WITH (FORCE)", "DROP ROLE IF EXISTS "+name)
	}
	testenv.Within(t, testenv.Patience, "the database server", drop)
	t.Cleanup(func() {
		d.close()
		testenv.Within(t, testenv.Patience, "the database server", drop)
	})
	if err := errors.Join(s.admin("CREATE DATABASE "+name, "CREATE ROLE "+name+" LOGIN SUPERUSER"), d.reconnect()); err != nil {
		t.Fatal(err)
	}
	return d
}

// A postgresDatabase has a role of the same name, which only weir uses.
type postgresDatabase struct {
	t           *testing.T
	server      *postgresServer
	name        string
	r           *rand.Rand
	application *pgconn.PgConn
	judge       *pgconn.PgConn // keeps fixed settings

	names       []string
	publication string // "" if Weir creates it
	allTables   bool   // the publication is FOR ALL TABLES
	serial      int    // makes names and values unique
	replaced    bool   // a name has passed to another table
	broken      bool   // an unsupported step may make later statements fail
}

func (d *postgresDatabase) source() string {
	more := ""
	if d.publication != "" {
		more = ", publication: " + d.publication
	}
	return fmt.Sprintf("{postgres: {tables: [%s, %s]%s}}", strings.Join(d.names, ", "), progressTable, more)
}

func (d *postgresDatabase) settings() []string {
	return []string{"connections.postgres.default.url=" + d.server.address(d.name, d.name)}
}

func (d *postgresDatabase) tables() []string { return d.names }

func (d *postgresDatabase) close() {
	for _, c := range []*pgconn.PgConn{d.application, d.judge} {
		if c != nil {
			c.Close(context.Background())
		}
	}
}

func (d *postgresDatabase) reconnect() (err error) {
	d.close()
	address := d.server.address(d.server.url.User.Username(), d.name)
	if d.application, err = pgconn.Connect(d.t.Context(), address); err == nil {
		d.judge, err = pgconn.Connect(d.t.Context(), address+"?datestyle=ISO&timezone=UTC")
	}
	return err
}

func (d *postgresDatabase) terminate() string {
	return "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '" + d.name + "'"
}

func (d *postgresDatabase) disconnect() error { return d.exec(d.terminate()) }

func (d *postgresDatabase) exec(sql string) error {
	_, err := d.application.Exec(d.t.Context(), sql).ReadAll()
	e, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return err
	}
	// Expected are bad values, violated constraints and aborted transactions. In particular, a deadlock or a missing
	// replica identity would be Weir's fault.
	if d.broken || slices.Contains([]string{"22", "23", "25"}, e.Code[:2]) {
		return nil
	}
	return err
}

// query returns the rows of a statement.
func (d *postgresDatabase) query(format string, args ...any) [][]string {
	d.t.Helper()
	sql := fmt.Sprintf(format, args...)
	result := d.judge.ExecParams(d.t.Context(), sql, nil, nil, nil, nil).Read()
	if result.Err != nil {
		d.t.Fatalf("%s: %v", sql, result.Err)
	}
	rows := make([][]string, len(result.Rows))
	for i, values := range result.Rows {
		for _, v := range values {
			if v == nil {
				v = []byte(null)
			}
			rows[i] = append(rows[i], string(v))
		}
	}
	return rows
}

// A postgresColumn is a column as the catalog has it now.
type postgresColumn struct {
	name, typ string
	key       bool
}

// columns returns the columns of a table, except generated ones.
func (d *postgresDatabase) columns(table string) (out []postgresColumn) {
	for _, row := range d.query(`SELECT attname, format_type(atttypid, atttypmod), attname IN ('id', 'part', 'id2') FROM pg_attribute
		WHERE attrelid = to_regclass('%s') AND attnum > 0 AND NOT attisdropped AND attgenerated = '' ORDER BY attnum`, table) {
		out = append(out, postgresColumn{name: row[0], typ: row[1], key: row[2] == "t"})
	}
	return out
}

func (d *postgresDatabase) read(table string) (*contents, error) {
	columns := d.columns(table)
	if columns == nil {
		return nil, nil
	}
	out := new(contents)
	var list []string
	for _, c := range columns {
		expression := c.name
		switch {
		case c.typ == "boolean":
			expression += "::text"
		case c.typ == "bytea":
			expression = "encode(" + c.name + ", 'hex')"
		case strings.HasPrefix(c.typ, "timestamp"):
			expression = "to_char(" + c.name + ", 'YYYY-MM-DD HH24:MI:SS.US')"
		}
		out.columns, list = append(out.columns, c.name), append(list, expression)
	}
	out.rows = d.query("SELECT %s FROM %s", strings.Join(list, ", "), table)
	for i, c := range columns {
		bits := map[string]int{"real": 32, "double precision": 64}[c.typ]
		for _, row := range out.rows {
			if bits == 0 || row[i] == null {
				continue
			}
			x, err := strconv.ParseFloat(row[i], bits)
			if err != nil {
				return nil, err
			}
			row[i] = canonicalFloat(x, bits)
		}
	}
	return out, nil
}
