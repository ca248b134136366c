// Package pgwire serves package sql to the clients of PostgreSQL: psql, JDBC, ODBC,
// Python, BI programs. It speaks their protocol, version 3, and answers what they ask of
// the catalog.
//
// Each connection has a session of its own. A statement passes through rewrite.go, which
// translates the names that are specific to PostgreSQL, expressions.go, which does so for
// casts and operators, and params.go, which types its parameters.
// Describe and Execute share that path, so they agree. lookup.go answers lookups by key before it.
//
// Concurrency: each connection has one goroutine. Connections share the queue of engine.go, and see each other through
// activity.go. Durability: that of package sql.
package pgwire

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	duckdb "github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/audit"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/conns"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/index"
)

// The defaults of a Server.
const (
	DefaultConnections = 1000
	DefaultQueries     = 8
)

// A Server answers connections.
type Server struct {
	SQL         sql.Options // of each session, which keeps to the lake
	Connections int         // at a time; DefaultConnections
	Operators   string      // one of Operators, for connections that set none; "": see differences.go
	Log         *slog.Logger
	// Who returns who says a token, which clients then have as their password; nil: nobody is asked.
	Who func(ctx context.Context, token string) (catalog.Person, error)
	// Resolve is that of sql.Options, for the holder of a token.
	Resolve func(ctx context.Context, token, name string) (id string, known bool, err error)
	// Sinks lists where jobs write tables, for the client with a token, or ""; nil: no cluster is known.
	Sinks func(ctx context.Context, token string) []catalog.Sink
	TLS   *tls.Config // nil: connections are not encrypted
	// Zone returns the time zone for the client with a token, or "", in place of that of SQL. After an error, only a
	// client that names its own can connect. It may be nil.
	Zone func(ctx context.Context, token string) (string, error)
	// Queries is how many statements read or write tables at a time, while others queue; Connections if that is
	// set, and otherwise DefaultQueries.
	Queries int
	// Indexes answers lookups by key, and is that of SQL.Lake; nil: DuckDB answers them. The caller closes it.
	Indexes *index.Set
	// Audit records reads, grants and drops, unless it is nil. The caller closes it.
	Audit *audit.Log

	scheduler scheduler
	written   atomic.Int64 // the latest fastPath.written of any connection

	mu   sync.Mutex
	open map[uint32]*conn // by process id, for those who cancel
	last uint32
}

// Limits returns the number of connections, and the slots of the statements that read or write tables. A server of
// another protocol shares those by sending a value for each statement. Call it before Serve.
func (s *Server) Limits() (connections int, slots chan struct{}, err error) {
	s.Connections, s.Queries = cmp.Or(s.Connections, DefaultConnections), cmp.Or(s.Queries, s.Connections, DefaultQueries)
	if least := min(s.Connections, s.Queries); least < 0 {
		return 0, nil, fmt.Errorf("--connections and --queries must be positive, not %d", least)
	}
	if s.scheduler.heavy == nil {
		s.scheduler.heavy, s.scheduler.light = make(lane, s.Queries), make(lane, s.Queries)
	}
	return s.Connections, s.scheduler.heavy, nil
}

// Serve answers connections until ctx ends.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	s.open = map[uint32]*conn{}
	s.SQL.Confined, s.SQL.Lazy = true, true
	if _, _, err := s.Limits(); err != nil {
		return err
	}
	return conns.Serve(ctx, l, func(ctx context.Context, c net.Conn) {
		err := sql.Unbroken(func() error { return s.serve(ctx, c) })
		s.tell(err)
		if err != nil && ctx.Err() == nil {
			s.Log.Info("sql: a connection ended", "from", c.RemoteAddr(), "reason", err)
		}
	})
}

// tell logs where a fault of Weir's own is.
func (s *Server) tell(err error) {
	if broken, ok := errors.AsType[*sql.BrokenError](err); ok {
		s.Log.Error("sql: a statement broke off", "panic", broken.Panic, "stack", string(broken.Stack))
	}
}

// enter gives a connection its number and the key that cancels what it runs.
func (s *Server) enter(c *conn) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.open) >= s.Connections {
		return fault("53300", fmt.Errorf("there are %d connections already: close one, or start the server with more --connections", len(s.open)))
	}
	s.last++
	c.id, c.key = s.last, make([]byte, 4)
	rand.Read(c.key) // it never fails
	s.open[c.id] = c
	return nil
}

func (s *Server) leave(c *conn) {
	s.mu.Lock()
	delete(s.open, c.id)
	s.mu.Unlock()
}

func (s *Server) find(id uint32) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.open[id]
}

func (s *Server) connections() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.SortedFunc(maps.Values(s.open), func(a, b *conn) int { return cmp.Compare(a.id, b.id) })
}

// cancel ends the statement that a connection runs.
func (s *Server) cancel(id uint32, key []byte) {
	c := s.find(id)
	if c != nil && subtle.ConstantTimeCompare(c.key, key) == 1 {
		c.stop()
	}
}

// A coded error has a code of PostgreSQL's.
type coded struct {
	code string
	error
}

func fault(code string, err error) error { return coded{code, err} }

func faultf(code, format string, args ...any) error { return coded{code, fmt.Errorf(format, args...)} }

// duckCodes are PostgreSQL's codes for the kinds of DuckDB's errors.
var duckCodes = map[duckdb.ErrorType]string{
	duckdb.ErrorTypeParser: "42601", duckdb.ErrorTypeBinder: "42703", duckdb.ErrorTypeCatalog: "42883", duckdb.ErrorTypeConversion: "22P02",
	duckdb.ErrorTypeOutOfRange: "22003", duckdb.ErrorTypeOutOfMemory: "53200", duckdb.ErrorTypePermission: "42501",
}

const divisionByZero = "22012"

// inputCodes are those for the errors that DuckDB calls invalid input, by a part of their messages.
var inputCodes = map[string]string{
	"Division by zero": divisionByZero, tooManyPlaces: "22003", undefinedPowerError: "2201F", "this server does not tell": "0A000",
}

func codeOf(err error) string {
	if c, ok := errors.AsType[coded](err); ok {
		return c.code
	}
	if e, ok := errors.AsType[*index.Error](err); ok {
		return e.SQLState
	}
	if errors.Is(err, context.Canceled) {
		return "57014"
	}
	if errors.As(err, new(*sql.NoTableError)) {
		return "42P01"
	}
	if errors.As(err, new(*sql.TransactionError)) {
		return "25001"
	}
	if errors.Is(err, sql.ErrReadOnly) {
		return "25006"
	}
	if errors.Is(err, sql.ErrNoSavepoint) {
		return "3B001"
	}
	if errors.As(err, new(*syntax.Error)) {
		return "42601"
	}
	if errors.Is(err, deltalake.ErrNotNullable) {
		return "23502"
	}
	if errors.As(err, new(*deltalake.ConstraintError)) {
		return "23514"
	}
	if errors.Is(err, sql.ErrSerialization) || errors.As(err, new(*deltalake.ConflictError)) {
		return "40001"
	}
	if errors.Is(err, sql.ErrRightsChanged) {
		return "40001" // the transaction can be tried again
	}
	if errors.As(err, new(*catalog.InUseError)) {
		return "55006"
	}
	if errors.As(err, new(*catalog.DeniedError)) {
		return "42501"
	}
	if e, ok := errors.AsType[*duckdb.Error](err); ok {
		for text, code := range inputCodes {
			if e.Type == duckdb.ErrorTypeInvalidInput && strings.Contains(e.Msg, "Error: "+text) {
				return code
			}
		}
		return cmp.Or(duckCodes[e.Type], "XX000")
	}
	return "XX000"
}
