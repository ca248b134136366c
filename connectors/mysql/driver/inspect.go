package driver

import (
	"context"
	"fmt"

	"github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/stream/spi"
)

// Columns implements spec.ChangeCapturer.
func (Source) Columns(ctx context.Context, env spi.Env) (map[string]*column.Schema, error) {
	cfg, err := read(env)
	if err != nil {
		return nil, err
	}
	return changes.ColumnsOf(ctx, &server{cfg: cfg}, cfg.Tables)
}

// CheckPosition implements spec.ChangeCapturer. The transaction ids of MariaDB do not identify a server, so there any
// other address counts as another server.
func (Source) CheckPosition(ctx context.Context, env, before spi.Env, state []dataflow.SplitState) error {
	cfg, err := read(env)
	if err != nil || !cfg.Logged() {
		return err
	}
	at, err := changes.PlaceOf(state)
	if err != nil || at.At == "" {
		return err
	}
	was, err := read(before)
	if err != nil { // its connection is no longer defined
		was = cfg
	}
	if was.database != cfg.database {
		return spec.HistoryGap{Cause: fmt.Sprintf("it reads the database %s in place of %s", cfg.database, was.database)}
	}
	c, err := (&server{cfg: cfg}).connect(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	continues := was.host == cfg.host && was.port == cfg.port
	if _, foreign := parseGTIDs(c.flavor, at.At); foreign == nil && c.flavor == mysql.MySQLFlavor &&
		at.At != noTransactions {
		const ask = "SELECT GTID_SUBSET('%s', @@gtid_executed) AND GTID_SUBSET(@@gtid_purged, '%[1]s')"
		answer, err := c.one(ctx, fmt.Sprintf(ask, mysql.Escape(at.At)))
		if err != nil {
			return err
		}
		continues = answer == "1"
	}
	if !continues {
		return spec.HistoryGap{Cause: "the server's log does not continue the one that it has read"}
	}
	r := &reader{cfg: cfg, server: &server{cfg: cfg, flavor: c.flavor}, Reader: &changes.Reader{Options: cfg.Options, Env: env, At: at}}
	return changes.GapOf(r.checkHistory(ctx, c))
}

// CheckSnapshot implements spec.ChangeCapturer.
func (Source) CheckSnapshot(_ context.Context, env spi.Env) error {
	cfg, err := read(env)
	if err != nil {
		return err
	}
	return cfg.CheckSnapshot()
}
