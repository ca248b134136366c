package connect

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"net/url"
	"sync/atomic"

	"github.com/google/uuid"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/audit"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/connect/frames"
)

// A session is one SparkSession.
type session struct {
	server    *Server
	key       sessionKey
	serverID  string          // tells it from an earlier session with the same key
	ctx       context.Context // ends with it, and has the observer of the audit log
	cancel    context.CancelFunc
	lastToken atomic.Value
	presence  presence
	noZone    error // why it has no default time zone; constant

	// These have locks of their own.
	config     config
	operations operations
	queries    queries
	plans      atomic.Int64 // the highest value of plansHeader so far

	turn      chan struct{} // whoever has sent a value may use the fields below
	sql       *sql.Session
	names     int // how many newName has made
	locals    map[[sha256.Size]byte]*frames.Source
	sources   sources
	views     views
	lifetimes lifetimes
	functions functions
	history   history
	warned    map[string]bool
	observer  Observer // nil until the first statement

	streamSources streamSources
}

// newSession does no I/O. DuckDB starts with the first plan.
func newSession(ctx context.Context, c *call, id string, zone *defaultZone) (_ *session, err error) {
	server, o := c.server, c.server.SQL
	s := &session{server: server, key: c.key(id), serverID: uuid.NewString(), turn: make(chan struct{}, 1)}
	o.TimeZone, s.noZone = zone.name, zone.err
	s.presence.connections, s.locals = map[*connection]func() bool{}, map[[sha256.Size]byte]*frames.Source{}
	s.operations.byID, s.views = map[string]*operation{}, newViews()
	s.streamSources, s.warned = streamSources{}, map[string]bool{}
	s.lifetimes.objects, s.lifetimes.holders = map[string]func(){}, map[any][]string{}
	if !server.private() {
		user, from := cmp.Or(c.user.Name, "anyone"), connectionOf(c.Context()).address
		o.Who, ctx = user+"@"+from, server.Audit.Watch(ctx, audit.Actor{Who: user, ID: c.user.ID, From: from})
	}
	if server.Who != nil {
		o.Person = func(ctx context.Context) (catalog.Person, error) { return server.Who(ctx, s.token()) }
	}
	if server.Resolve != nil {
		o.Resolve = func(ctx context.Context, name string) (string, bool, error) {
			return server.Resolve(ctx, s.token(), name)
		}
	}
	if server.Sinks != nil {
		o.Sinks = func(ctx context.Context) []catalog.Sink { return server.Sinks(ctx, s.token()) }
	}
	if s.sql, err = sql.New(ctx, o); err != nil {
		return nil, err
	}
	if err := s.config.initialize(ctx, s.sql, o); err != nil {
		return nil, errors.Join(err, s.sql.Close())
	}
	if server.private() {
		ctx = objstore.WithDefaults(ctx, func(u *url.URL) url.Values { return s.config.storeOptions(u, true) })
	}
	s.ctx, s.cancel = context.WithCancel(ctx)
	return s, nil
}

// token returns the user's newest token for the cluster. It is empty unless the server requires a login.
func (s *session) token() string { return s.lastToken.Load().(string) }

// mayRunCode fails unless the user may run Python on this server.
func (s *session) mayRunCode(ctx context.Context) error {
	switch {
	case s.server.private():
		return nil
	case s.server.MaySubmit == nil:
		return errors.New("this server runs no Python: start it with --login, or run the script with weir run")
	}
	return s.server.MaySubmit(ctx, s.token())
}

// do calls work when the session's engine and a slot of the server are free. work must not wait for the client.
func (s *session) do(ctx context.Context, work func(*request) error) error {
	running, cancel := context.WithCancelCause(s.ctx)
	defer cancel(nil)
	defer context.AfterFunc(ctx, func() { cancel(context.Cause(ctx)) })()
	for _, queue := range []chan struct{}{s.turn, s.server.Slots} {
		select {
		case queue <- struct{}{}:
			defer func() { <-queue }()
		case <-running.Done():
			return context.Cause(running)
		}
	}
	if err := cmp.Or(ctx.Err(), running.Err()); err != nil {
		return err
	}
	r := &request{session: s, ctx: running}
	r.frames = frames.New(r)
	return sql.Unbroken(func() error {
		r.history.record(s.plans.Load(), r.environment())
		if err := r.collectGarbage(); err != nil {
			return err
		}
		return work(r)
	})
}

// abandon stops the work of a client that is gone. Its settings and temporary views stay, in case it returns.
func (s *session) abandon() {
	s.operations.abandon()
	s.stopQueries()
	err := s.do(s.ctx, func(*request) error { return s.sql.Release() })
	if err != nil && s.ctx.Err() == nil {
		s.server.Log.Warn("spark connect: an idle session was not released", "reason", err)
	}
}

func (s *session) close() {
	s.stopQueries()
	s.cancel()
	s.turn <- struct{}{} // for good
	if err := s.sql.Close(); err != nil {
		s.server.Log.Warn("spark connect: a session did not end cleanly", "reason", err)
	}
}
