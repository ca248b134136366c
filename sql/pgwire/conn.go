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
	"github.com/weirstream/weir/sql"
)

// maxMessage bounds what a client sends at once.
const maxMessage = 64 << 20

// A conn is a client's connection.
type conn struct {
	*pgproto3.Backend
	sql      *sql.Session
	tell     func(error) // logs a fault of Weir's own
	types    *pgtype.Map
	id       uint32
	key      []byte
	token    string            // that the client logged in with
	startup  map[string]string // the parameters that the client began with
	settings *settings
	person   func(context.Context) (catalog.Person, error) // nil: nobody was asked
	catalog  systemCatalog
	batch    batch
	failed   bool  // the transaction takes nothing but its end
	lost     error // why no more messages can be read
	skip     bool  // messages up to the next Sync, after an error

	statements  map[string]*statement
	portals     map[string]*portal
	differences differences

	mu      sync.Mutex
	running context.CancelFunc
}

// stop cancels what runs.
func (c *conn) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running != nil {
		c.running()
	}
}

// during runs a statement that others may cancel.
func (c *conn) during(ctx context.Context, run func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.mu.Lock()
	c.running = cancel
	c.mu.Unlock()
	err := error(nil)
	if c.person != nil { // the token may have been revoked
		_, err = c.person(ctx)
	}
	if err != nil {
		err = fault("28000", err)
	} else {
		err = run(ctx)
	}
	c.mu.Lock()
	c.running = nil
	c.mu.Unlock()
	if ctx.Err() != nil && err != nil {
		return fault("57014", errors.New("canceling statement due to user request"))
	}
	return err
}

// serve answers one connection to its end.
func (s *Server) serve(ctx context.Context, n net.Conn) error {
	c := &conn{tell: s.tell, types: pgtype.NewMap(), statements: map[string]*statement{}, portals: map[string]*portal{}}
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
	err = s.enter(c)
	if err == nil {
		defer s.leave(c)
		c.sql, err = sql.New(ctx, o)
	}
	var warnings []error
	if err == nil {
		c.settings = newSettings(c.sql, user, o.Dialect)
		c.settings.serverOperators, c.differences.reported = s.Operators, map[difference]bool{}
		c.catalog.sql, c.batch.c = c.sql, c
		if warnings, err = c.settings.start(ctx, c.startup); err != nil {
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
		if err := c.Flush(); err != nil {
			return err
		}
		m, err := c.Receive()
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if _, ok := m.(*pgproto3.Terminate); ok {
			return nil
		}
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
	c.Send(&pgproto3.ReadyForQuery{TxStatus: status})
}

func (c *conn) refuse(severity string, err error) {
	c.failed = c.sql != nil && c.sql.Transaction().Open()
	c.Send(&pgproto3.ErrorResponse{Severity: severity, SeverityUnlocalized: severity, Code: codeOf(err), Message: err.Error()})
}

// idle tells the client that its messages are answered. Outside of a transaction, that is the end of its portals.
func (c *conn) idle(ctx context.Context) {
	c.try(func() error { return c.batch.end(ctx) })
	if !c.sql.Transaction().Open() {
		if err := c.closePortals(ctx, func(p *portal) bool { return !p.hold }); err != nil {
			c.refuse("ERROR", err)
		}
	}
	c.ready()
}

// try runs a step, and reports whether it has succeeded. Otherwise the client gets the error.
func (c *conn) try(step func() error) bool {
	err := sql.Unbroken(step)
	if err != nil {
		c.tell(err)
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
	case c.skip:
		c.batch.skipped(m)
	case isQuery:
		c.try(func() error { return c.query(ctx, query.String) })
		c.idle(ctx)
	default:
		c.skip = !c.try(func() error { return c.extended(ctx, m) })
	}
}
