package upsert

import (
	"context"
	"log/slog"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

// A Database is a kind of them. Its zero value is ready to use.
type Database interface {
	// Kind is the name of the connector, and of its kind of connections.
	Kind() string
	// Dialect returns what a connection of the settings needs. It asks no server.
	Dialect(connection string, settings map[string]string, log *slog.Logger) (Dialect, error)
}

// A Sink is the spi.SinkDriver of a kind of database. The zero value is ready to use.
type Sink[D Database] struct {
	Stores objstore.Openers // can hold the outbox, besides local folders

	database D
}

// Check refuses unknown options, wrong types and connections that are not set up.
func (s Sink[D]) Check(c dataflow.Connector, settings map[string]string) error {
	_, _, err := s.read(spi.Env{Connector: c, Settings: settings})
	return err
}

func (s Sink[D]) read(env spi.Env) (o Options, d Dialect, err error) {
	o, err = readOptions(s.database.Kind()+" sink", env.Connector)
	if err == nil {
		o.Connection, env.Settings, err = o.set.In(env).Database(s.database.Kind())
	}
	if err == nil {
		d, err = s.database.Dialect(o.Connection, env.Settings, env.Log)
	}
	o.stores = s.Stores
	return o, d, err
}

// OpenWriter looks whether the table takes the rows.
func (s Sink[D]) OpenWriter(ctx context.Context, env spi.Env, _ map[int][]byte) (spi.Writer, error) {
	o, d, err := s.read(env)
	if err != nil {
		return nil, err
	}
	return newWriter(ctx, o, d, env)
}

// OpenCommitter connects to the database.
func (s Sink[D]) OpenCommitter(ctx context.Context, env spi.Env) (spi.Committer, error) {
	o, d, err := s.read(env)
	if err != nil {
		return nil, err
	}
	c, err := newCommitter(ctx, o, d, env)
	if err != nil {
		return nil, err // not c: a nil *Committer is no nil Committer
	}
	return c, nil
}

// Reach implements spec.Reacher. It also refuses a table that does not take the rows.
func (s Sink[D]) Reach(ctx context.Context, env spi.Env) error {
	o, d, err := s.read(env)
	if err != nil {
		return err
	}
	if len(o.Columns) == 0 { // only the row type of a Go job has them
		o.Key = nil
	}
	_, session, err := open(ctx, o, d, env)
	if err == nil {
		session.Close()
	}
	return err
}
