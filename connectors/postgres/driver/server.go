package driver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/internal/clock"
)

// A server is the changes.Server of a source.
type server struct {
	cfg    *config
	clock  clock.Clock
	log    *slog.Logger
	xid    uint32   // of the transaction that is being read
	silent []string // transactions that write nothing and are waited for no more

	lock    []*changes.Relation // the tables that the next snapshot reads
	mirrors bool                // the rows are for a mirror
	formats map[string]string   // settings that all sessions keep as they were when the job began
}

// A session is a connection.
type session struct {
	*pgconn.PgConn
	yields     bool     // it holds table locks, and Query fails with errYield if another session waits for them
	statements []string // that are prepared
}

// Closed implements changes.Session, as do the others.
func (s *session) Closed() bool { return s.IsClosed() }

// Close ends the connection.
func (s *session) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = s.PgConn.Close(ctx) // it is gone in any case
}

// Query hands on the rows of a statement.
func (s *session) Query(ctx context.Context, sql string, fields func([]changes.Column), row func(values [][]byte) error) error {
	return s.QueryWith(ctx, sql, nil, fields, row)
}

// QueryWith implements changes.BoundSession.
func (s *session) QueryWith(ctx context.Context, sql string, parameters [][]byte, fields func([]changes.Column), row func(values [][]byte) error) error {
	if s.yields {
		if err := yield(ctx, s); err != nil {
			return err
		}
	}
	res := s.ExecParams(ctx, sql, parameters, nil, nil, nil)
	if fields != nil {
		var columns []changes.Column
		for _, f := range res.FieldDescriptions() {
			c := changes.Column{Name: f.Name}
			c.Type, c.Parse = typeOf(f.DataTypeOID, f.TypeModifier)
			columns = append(columns, c)
		}
		fields(columns)
	}
	for res.NextRow() {
		if err := row(res.Values()); err != nil {
			s.Close() // the rest is of no use
			return err
		}
	}
	_, err := res.Close()
	return explained(err)
}

// explained adds what PostgreSQL says beside its sentence: which row or number it means.
func explained(err error) error {
	e, ok := errors.AsType[*pgconn.PgError](err)
	switch {
	case ok && e.Code == "42P10":
		return fmt.Errorf("%w: the columns of key need a primary key or a unique index of their own", err)
	case ok && e.Detail != "":
		return fmt.Errorf("%w: %s", err, strings.TrimSuffix(e.Detail, "."))
	}
	return err
}

// query returns the rows of a statement as text; a nil value is null.
func query(ctx context.Context, c *session, sql string, args ...string) ([][][]byte, error) {
	var values [][]byte
	for _, a := range args {
		values = append(values, []byte(a))
	}
	r := c.ExecParams(ctx, sql, values, nil, nil, nil).Read()
	return r.Rows, r.Err
}

// one returns the first value of a statement's first row, "" without any.
func one(ctx context.Context, c *session, sql string, args ...string) (string, error) {
	rows, err := query(ctx, c, sql, args...)
	if err != nil || len(rows) == 0 {
		return "", err
	}
	return string(rows[0][0]), nil
}

// simple is one for a replication connection, which takes only the simple query protocol.
func (s *session) simple(ctx context.Context, sql string) (string, error) {
	results, err := s.Exec(ctx, sql).ReadAll()
	if err != nil || len(results) == 0 || len(results[0].Rows) == 0 {
		return "", err
	}
	return string(results[0].Rows[0][0]), nil
}

// code returns what PostgreSQL calls an error.
func code(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

// connect opens a connection, for the log if that is asked for.
func (s *server) connect(ctx context.Context, log bool) (*session, error) {
	to := s.cfg.current()
	if log {
		to.RuntimeParams["replication"] = "database"
	}
	c, err := pgconn.ConnectConfig(ctx, to)
	if err != nil {
		return nil, fmt.Errorf("connection %q: %w", s.cfg.Connection, err)
	}
	own := &session{PgConn: c}
	if _, err := c.Exec(ctx, s.settings(log)).ReadAll(); err != nil {
		own.Close()
		return nil, fmt.Errorf("connection %q: %w", s.cfg.Connection, err)
	}
	return own, nil
}

// settings returns the statements that override what the role or the database has set. They are no startup parameters,
// because connection poolers reject those.
func (s *server) settings(log bool) string {
	sql := "SET standard_conforming_strings = on; SET extra_float_digits = 3"
	for name, value := range s.formats {
		sql += "; SET " + s.Quote(name) + " = '" + strings.ReplaceAll(value, "'", "''") + "'"
	}
	if s.cfg.Logged() && !log {
		// Weir gives way before the server would look for a deadlock, and perhaps abort the application's transaction.
		sql += "; SET lock_timeout = '500ms'; SET row_security = off; SET jit = off; SET plan_cache_mode = force_generic_plan"
	}
	return sql
}

// Connect implements changes.Server, as do the others.
func (s *server) Connect(ctx context.Context) (changes.Session, error) {
	c, err := s.connect(ctx, false)
	if err != nil {
		return nil, err // not c: a nil *session is no nil Session
	}
	return c, nil
}

// Freeze begins a transaction that sees one moment.
func (s *server) Freeze(ctx context.Context, c changes.Session, logged bool) (seen, end string, err error) {
	own := c.(*session)
	if err = begin(ctx, own, s.lock); err == nil && logged {
		if seen, err = one(ctx, own, `SELECT pg_current_snapshot()::text`); err == nil {
			end, err = one(ctx, own, `SELECT pg_current_wal_insert_lsn()`)
		}
	}
	return seen, end, err
}

// Has tells whether a snapshot has the transaction that is being read.
func (s *server) Has(seen string) (bool, error) {
	of, err := parseSnapshot(seen)
	return of.has(s.xid), err
}

// Reached compares places in the log.
func (s *server) Reached(at, until string) bool { return parseLSN(at) >= parseLSN(until) }

// Settle waits until all transactions have ended that are open now: they may add rows with numbers that they took, or with the time
// at which they began. One that has written nothing for long, such as a backup, is not waited for, and from then on never again.
func (s *server) Settle(ctx context.Context, c changes.Session) (string, error) {
	own := c.(*session)
	var begun []string
	told := false
	for waited := time.Duration(0); ; {
		now, err := openTransactions(ctx, own)
		if err != nil {
			return "", err
		}
		if waited == 0 {
			begun = slices.Collect(maps.Keys(now))
		}
		s.silent = slices.DeleteFunc(s.silent, func(t string) bool { return !now[t] })
		begun = slices.DeleteFunc(begun, func(t string) bool {
			_, open := now[t]
			return !open || slices.Contains(s.silent, t)
		})
		if len(begun) == 0 {
			return "", s.outlast(ctx, own) // those that are prepared have no session
		}
		if waited >= longestSilent && !told {
			told = true
			s.log.Warn("postgres source: rows wait for transactions that are open for long, but no more for those that write nothing", "connection", s.cfg.Connection, "transactions", len(begun))
			for _, t := range begun {
				if now[t] {
					s.silent = append(s.silent, t)
				}
			}
			continue
		}
		pause := min(5*time.Millisecond+waited/10, time.Second)
		if err := clock.Sleep(ctx, s.clock, pause); err != nil {
			return "", err
		}
		waited += pause
	}
}

const longestSilent = time.Minute

// openTransactions returns those of others in the database, and whether they have written nothing.
func openTransactions(ctx context.Context, c *session) (map[string]bool, error) {
	rows, err := query(ctx, c, `SELECT pid || ' ' || virtualxid, backend_xid IS NULL FROM pg_locks JOIN pg_stat_activity a USING (pid)
		WHERE locktype = 'virtualxid' AND virtualxid = virtualtransaction AND datname = current_database() AND pid <> pg_backend_pid()`)
	all := map[string]bool{}
	for _, row := range rows {
		all[string(row[0])] = string(row[1]) == "t"
	}
	return all, err
}

// outlast waits until all transactions have ended that are writing now.
func (s *server) outlast(ctx context.Context, c *session) error {
	begun, err := one(ctx, c, `SELECT pg_snapshot_xmax(pg_current_snapshot())::text`)
	for tries := 0; err == nil; tries++ {
		var over string
		if over, err = one(ctx, c, `SELECT pg_snapshot_xmin(pg_current_snapshot()) >= $1::text::xid8`, begun); err != nil || over == "t" {
			break
		}
		if tries == 100 {
			s.log.Warn("postgres source: rows wait for a transaction that is open for long, and may add some before them", "connection", s.cfg.Connection)
		}
		err = clock.Sleep(ctx, s.clock, min(time.Duration(tries+1)*5*time.Millisecond, time.Second))
	}
	return err
}

const lockTimeout = "55P03"

// Lasting tells whether the server has refused for good, and not because it is ending, starting or busy.
func (s *server) Lasting(err error) bool {
	class := code(err)
	return class != "" && !slices.ContainsFunc([]string{"08", "53", "57P", "55006", lockTimeout, "40"}, func(p string) bool { return strings.HasPrefix(class, p) })
}

// Quote returns a name for statements.
func (s *server) Quote(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }
