package driver

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"sync/atomic"

	"github.com/jackc/pglogrepl"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/internal/outside"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// Source is the spi.SourceDriver of kind "postgres". The zero value is ready to use.
type Source struct {
	Clock clock.Clock // nil: the wall clock
}

// Check refuses unknown options, wrong types and connections that are not set up.
func (Source) Check(c dataflow.Connector, settings map[string]string) error {
	_, err := read(c, settings, "", "")
	return err
}

// Bound implements spi.Bounder.
func (Source) Bound(dataflow.Connector) (map[string]string, error) {
	return map[string]string{"once": "true"}, nil
}

// A reader reads for one subtask.
type reader struct {
	*changes.Reader
	cfg     *config
	server  *server
	durable atomic.Uint64 // place in the log of the newest complete checkpoint
	watch   *watcher
	tx      pglogrepl.BeginMessage
	open    bool // tx is being read, or comes again because the connection broke

	heldBack outside.State // says so if the server waits for a standby

	recorded bool // the server names this pipeline as the owner of the slot
}

// Open looks whether what is to be read is there, and begins to read it.
func (s Source) Open(ctx context.Context, env spi.Env, restored []dataflow.SplitState, gen spi.SourceRunner) (spi.Reader, error) {
	r, err := s.open(ctx, env, restored, gen)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", who, err)
	}
	return r, nil
}

func (s Source) open(ctx context.Context, env spi.Env, restored []dataflow.SplitState, gen spi.SourceRunner) (*reader, error) {
	cfg, err := read(env.Connector, env.Settings, env.Pipeline, env.Operator)
	if err != nil {
		return nil, err
	}
	clk := cmp.Or(s.Clock, clock.Wall())
	r := &reader{cfg: cfg, server: &server{cfg: cfg, clock: clk, log: env.Log}}
	if r.Reader, err = changes.NewReader(who, r.server, cfg.Options, env, restored, gen, clk); err != nil || !r.Owned() {
		return r, err
	}
	r.server.mirrors = r.Keeps
	changes.LogIgnored(env.Log, cfg.Connection, ignoredParameters(cfg.Connection, cfg.settings, cfg.server))
	c, err := r.server.connect(ctx, false)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	if cfg.Logged() {
		err = r.prepare(ctx, c)
	} else {
		err = r.look(ctx, c)
		r.server.lock = r.Relations
	}
	if err != nil {
		return nil, err
	}
	r.Durable = r.completed
	return r, r.Begin(r.slot, r.Copy, r.follow)
}

// prepare finds the tables whose log is read, publishes them, and refuses a position from which the log cannot be read.
func (r *reader) prepare(ctx context.Context, c *session) (err error) {
	if err := r.leaveDatabase(ctx, c); err != nil {
		return err
	}
	if err := r.claim().check(ctx, c); err != nil {
		return err
	}
	if err := r.look(ctx, c); err != nil {
		return r.withdraw(ctx, c, err)
	}
	if r.watch, err = newWatcher(ctx, r, c); err != nil {
		return err
	}
	r.Server = snapshotter{r.server, r.watch}
	resumed, err := r.resumableSlot(ctx, c)
	if err != nil {
		return err
	}
	r.At.At = cmp.Or(r.At.At, resumed)
	if err := r.publish(ctx, c); err != nil && code(err) != lockTimeout { // slot tries again
		return err
	}
	if r.At.At != "" {
		r.durable.Store(uint64(parseLSN(r.At.At)))
		if _, err := r.checkSlot(ctx, c); err != nil {
			return err
		}
	}
	r.recorded, err = r.claim().record(ctx, c)
	return err
}

// checkDistinct refuses two names for one table, because its changes would reach only one of them.
func (r *reader) checkDistinct() error {
	names := map[string]string{}
	for _, rel := range r.There() {
		if first, ok := names[rel.SQL]; ok && first != rel.Name {
			return changes.Stop("%s and %s are the same table: list it once", first, rel.Name)
		}
		names[rel.SQL] = rel.Name
	}
	return nil
}

// Probe implements spi.Prober.
func (s Source) Probe(ctx context.Context, env spi.Env) error {
	r, err := idleReader(env)
	if err != nil {
		return err
	}
	c, err := r.server.connect(ctx, false)
	if err == nil {
		defer c.Close()
		err = r.look(ctx, c)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", who, err)
	}
	return nil
}

// look finds the tables, and refuses what cannot be read.
func (r *reader) look(ctx context.Context, c *session) error {
	if r.cfg.Logged() {
		level, err := one(ctx, c, `SHOW wal_level`)
		if err != nil {
			return err
		}
		if level != "logical" {
			return changes.Stop("the server's log does not tell of rows: set wal_level = logical in postgresql.conf and restart it, or read by a column that grows")
		}
	}
	return r.Look(ctx, c)
}

// completed notes how far the server may forget the log.
func (r *reader) completed(at json.RawMessage) {
	var p changes.Place
	if json.Unmarshal(at, &p) == nil && p.At != "" {
		r.durable.Store(uint64(parseLSN(p.At)))
	}
}

// LogEnd returns a function that reports whether a position is past all that the database has committed by now.
func (Source) LogEnd(ctx context.Context, env spi.Env) (func([]dataflow.SplitState) bool, error) {
	r, err := idleReader(env)
	if err != nil {
		return nil, err
	}
	end, err := r.server.ask(ctx, `SELECT pg_current_wal_insert_lsn()`)
	return changes.Passed(r.server, end), err
}
