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
	// Who names the sink, for people.
	Who() string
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
	_, _, err := s.read(c, settings, nil)
	return err
}

func (s Sink[D]) read(c dataflow.Connector, settings map[string]string, log *slog.Logger) (o Options, d Dialect, err error) {
	if o, err = readOptions(s.database.Who(), c); err == nil {
		d, err = s.database.Dialect(o.Connection, settings, log)
	}
	o.stores = s.Stores
	return o, d, err
}

// OpenWriter looks whether the table takes the rows.
func (s Sink[D]) OpenWriter(ctx context.Context, env spi.Env, _ map[int][]byte) (spi.Writer, error) {
	o, d, err := s.read(env.Connector, env.Settings, env.Log)
	if err != nil {
		return nil, err
	}
	return newWriter(ctx, o, d, env)
}

// OpenCommitter connects to the database.
func (s Sink[D]) OpenCommitter(ctx context.Context, env spi.Env) (spi.Committer, error) {
	o, d, err := s.read(env.Connector, env.Settings, env.Log)
	if err != nil {
		return nil, err
	}
	c, err := newCommitter(ctx, o, d, env)
	if err != nil {
		return nil, err // not c: a nil *Committer is no nil Committer
	}
	return c, nil
}
