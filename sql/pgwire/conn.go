package pgwire

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/audit"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/conns"
	"github.com/weirstream/weir/sql"
)

// maxMessage bounds what a client sends at once.
const maxMessage = 64 << 20

// A conn is a client's connection.
type conn struct {
	*pgproto3.Backend
	sql      *sql.Session
	server   *Server
	peer     net.Conn // below TLS
	engine   engine
	activity activity
	types    *pgtype.Map
	id       uint32
	key      []byte
	token    string            // that the client logged in with
	startup  map[string]string // the parameters that the client began with
	settings *settings
	person   func(context.Context) (catalog.Person, error) // nil: nobody was asked
	catalog  systemCatalog
	batch    batch
	fast     fastPath
	failed   bool  // the transaction takes nothing but its end
	lost     error // why no more messages can be read
	skip     bool  // messages up to the next Sync, after an error
	overdue  bool  // the answers to earlier messages may be buffered, and must not wait for a slow statement
	pending  int   // bytes of rows that were not flushed

	statements map[string]*statement
	portals    map[string]*portal

	// Send encodes a message at once, so those of every lookup are reused.
	description pgproto3.RowDescription
	dataRow     pgproto3.DataRow

	mu      sync.Mutex
	running context.CancelCauseFunc // of the newest statement; the connection's goroutine reads it without mu
}

// stop cancels what runs.
func (c *conn) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running != nil {
		c.running(nil)
	}
}

// during runs a statement that others may cancel.
func (c *conn) during(ctx context.Context, run func(context.Context) error) error {
	if c.overdue {
		c.overdue = false
		if err := c.Flush(); err != nil {
			return err
		}
	}
	ctx, end := c.whileLoggedIn(ctx)
	defer end()
	ctx, cancel := context.WithCancelCause(ctx)
	c.mu.Lock()
	c.running = cancel
	c.mu.Unlock()
	defer func() {
		cancel(nil)
		if c.engine.statement != nil {
			c.fast.noteScan()
		}
		c.engine.statement = nil
		c.fast.epoch++
		clear(c.fast.held)
		c.settings.reported = false
	}()
	_, err := c.who(ctx) // the token may have been revoked
	if err == nil {
		err = run(ctx)
	}
	switch {
	case err == nil || ctx.Err() == nil:
		return err
	case conns.Withdrawn(ctx) != nil:
		return conns.Withdrawn(ctx)
	case errors.Is(context.Cause(ctx), errClientLeft):
		c.lost = errClientLeft
		return c.lost
	}
	return fault("57014", errors.New("canceling statement due to user request"))
}

// whileLoggedIn returns a context that ends soon after the connection's token or session does.
func (c *conn) whileLoggedIn(ctx context.Context) (_ context.Context, end func()) {
	if c.person == nil {
		return ctx, func() {}
	}
	return conns.WhileAllowed(ctx, func() error {
		_, err := c.who(ctx)
		return err
	})
}

// who returns the connection's user as of now.
func (c *conn) who(ctx context.Context) (catalog.Person, error) {
	if c.person == nil {
		return catalog.Person{}, nil
	}
	who, err := c.person(ctx)
	if err != nil {
		return who, fault("28000", err)
	}
	return who, nil
}

// serve answers one connection to its end.
func (s *Server) serve(ctx context.Context, n net.Conn) error {
	c := &conn{server: s, peer: n, types: pgtype.NewMap()}
	c.statements, c.portals = map[string]*statement{}, map[string]*portal{}
	c.fast.held = map[catalog.Object]deltalake.Fingerprint{}
	c.engine.c, c.engine.scheduler = c, &s.scheduler
	defer c.engine.close()
	user, n, err := s.greeted(c, n)
	if err != nil || user == "" {
		return err
	}
	o := s.SQL
	if s.Sinks != nil {
		o.Sinks = func(ctx context.Context) []catalog.Sink { return s.Sinks(ctx, c.token) }
	}
	if s.Who != nil {
		if user, err = s.login(ctx, c, &o); err != nil {
			c.refuse("FATAL", fault("28P01", err))
			return errors.Join(err, c.Flush())
		}
	}
	if err := n.SetDeadline(time.Time{}); err != nil {
		return err
	}
	c.person, o.Who = o.Person, user+"@"+n.RemoteAddr().String()
	c.activity.user.Name, c.activity.connected = user, clock.Wall().Now()
	ctx = s.Audit.Watch(ctx, audit.Actor{Who: user, ID: c.activity.user.ID, From: n.RemoteAddr().String()})
	var noZone error
	if s.Zone != nil {
		o.TimeZone, noZone = s.Zone(ctx, c.token)
	}
	err = s.enter(c)
	if err == nil {
		defer s.leave(c)
		c.sql, err = sql.New(ctx, o)
	}
	var warnings []error
	if err == nil {
		c.settings = newSettings(c.sql, user, o.Dialect)
		c.settings.serverOperators = s.Operators
		c.catalog.sql, c.batch.c, c.fast.c = c.sql, c, c
		warnings, err = c.settings.start(ctx, c.startup)
		if err == nil && noZone != nil && c.settings.initial["timezone"] == "" {
			err = faultf("55000", "%v, or connect with options='-c TimeZone=ZONE'", noZone)
		}
		if err != nil {
			err = errors.Join(err, c.sql.Close())
		}
	}
	if err != nil {
		c.refuse("FATAL", err)
		return errors.Join(err, c.Flush())
	}
	defer c.sql.Close()
	c.greet(warnings)
	for c.lost == nil {
		m, err := c.Receive()
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		}
		if err != nil {
			return errors.Join(err, c.Flush())
		}
		if _, ok := m.(*pgproto3.Terminate); ok {
			return c.Flush()
		}
		c.overdue = true
		c.take(ctx, m)
	}
	return c.lost
}

func (c *conn) greet(warnings []error) {
	c.Send(&pgproto3.AuthenticationOk{})
	c.settings.report(c.Send)
	for _, w := range warnings {
		c.warn(w.Error())
	}
	c.Send(&pgproto3.BackendKeyData{ProcessID: c.id, SecretKey: c.key})
	c.ready()
}

func (c *conn) ready() {
	c.settings.report(c.Send)
	status := byte('I')
	if c.sql.Transaction().Open() {
		status = 'T'
	}
	if c.failed {
		status = 'E'
	}
	c.activity.end(status, c.settings.values["application_name"])
	c.Send(&pgproto3.ReadyForQuery{TxStatus: status})
}

func (c *conn) refuse(severity string, err error) {
	c.failed = c.sql != nil && c.sql.Transaction().Open()
	code, text := codeOf(err), err.Error()
	if code == divisionByZero { // DuckDB quotes the rewritten expression, and advises a setting that is locked here
		text = "division by zero: write nullif(divisor, 0) to get null"
	}
	c.Send(&pgproto3.ErrorResponse{Severity: severity, SeverityUnlocalized: severity, Code: code, Message: text})
}

// idle tells the client that its messages are answered. Outside of a transaction, that is the end of its portals.
func (c *conn) idle(ctx context.Context) {
	c.try(func() error { return c.batch.end(ctx) })
	if !c.sql.Transaction().Open() {
		c.fast.settle()
		if err := c.closePortals(ctx, func(p *portal) bool { return !p.hold }); err != nil {
			c.refuse("ERROR", err)
		}
		if c.sql.Spent() && (!c.sql.Releasable() || c.engine.release() != nil) { // a pool must not keep the connection
			c.refuse("FATAL", sql.ErrRightsChanged)
			c.lost = errors.Join(sql.ErrRightsChanged, c.Flush())
			return
		}
	}
	c.ready()
}

// try runs a step, and reports whether it has succeeded. Otherwise the client gets the error.
func (c *conn) try(step func() error) bool {
	err := sql.Unbroken(step)
	if err != nil {
		c.server.tell(err)
		c.refuse("ERROR", err)
	}
	return err == nil
}

// take answers one message.
func (c *conn) take(ctx context.Context, m pgproto3.FrontendMessage) {
	if c.batch.waiting != nil {
		c.skip = !c.try(func() error { return c.batch.resume(ctx, m) })
	}
	_, isSync := m.(*pgproto3.Sync)
	query, isQuery := m.(*pgproto3.Query)
	switch {
	case isSync:
		c.skip = false
		c.idle(ctx)
	case c.skip: // after an error, everything up to Sync is ignored
	case isQuery:
		c.try(func() error { return c.query(ctx, query.String) })
		c.idle(ctx)
	default:
		c.skip = !c.try(func() error { return c.extended(ctx, m) })
	}
}
