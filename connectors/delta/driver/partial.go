package driver

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/stream/spi"
)

// This file lets a replacing sink keep the older rows of its table, for a partial rebuild.

// The options of such a sink. It replaces the rows in which a column has at least a time.
const (
	sinceColumnOption = "replace_column"
	sinceOption       = "replace_since"
)

// ReplaceSince returns the declaration of a sink that, while it is Replacing, replaces only the rows from a time on.
func ReplaceSince(c dataflow.Connector, column string, since time.Time) *dataflow.Connector {
	c.Options = maps.Clone(c.Options)
	c.Options[sinceColumnOption], c.Options[sinceOption] = column, since.UTC().Format(time.RFC3339Nano)
	return &c
}

// ReplacesSince returns what ReplaceSince was given. The column is empty for any other declaration.
func ReplacesSince(c *dataflow.Connector) (column string, since time.Time) {
	since, _ = time.Parse(time.RFC3339Nano, c.Options[sinceOption]) // the sink has checked it
	return c.Options[sinceColumnOption], since
}

// conditionOn parses a condition in which %[1]s stands for a column.
func conditionOn(column, condition string) (*deltalake.Expr, error) {
	return deltalake.ParseExpr(fmt.Sprintf(condition, "`"+strings.ReplaceAll(column, "`", "``")+"`"))
}

// CheckReplacingSince returns why a column does not tell which rows of a sink's table are recent, or why the table does
// not have the rows of exactly the sink's checkpoints. It also returns the epoch of the sink's last commit.
func CheckReplacingSince(
	ctx context.Context, open tablestore.Opener, env spi.Env, column string,
) (dataflow.Epoch, error) {
	cfg, store, err := locateTable(ctx, open, env)
	if err != nil {
		return 0, err
	}
	if len(cfg.key) > 0 || cfg.interval > 0 {
		return 0, errors.New("its sink has a key or a commit_interval")
	}
	table, err := deltalake.Open(ctx, store, deltalake.TableOptions{})
	if err != nil {
		return 0, explain(cfg, err)
	}
	isNull, err := conditionOn(column, "%[1]s IS NULL")
	if err != nil {
		return 0, err
	}
	for _, err := range table.Latest().Scan(ctx, deltalake.ScanOptions{Columns: []string{column}, Filter: isNull}) {
		if err == nil {
			err = fmt.Errorf("the column %s is null in some rows, which may or may not be recent", column)
		}
		return 0, err
	}
	epoch, _ := table.Latest().TxnVersion(appID(env))
	return dataflow.Epoch(epoch), nil
}

// replacedFiles returns the files that the replacement removes, and new ones with their rows that stay.
func (r *replacer) replacedFiles(
	ctx context.Context, old *deltalake.Snapshot,
) (removed, kept []*deltalake.AddFile, _ error) {
	column, since := ReplacesSince(&r.main.env.Connector)
	if column == "" {
		return old.Files(), nil, nil
	}
	at := "TIMESTAMP '" + since.Format(time.RFC3339Nano) + "'"
	recent, err := conditionOn(column, "%[1]s >= "+at)
	if err != nil {
		return nil, nil, err
	}
	older, err := conditionOn(column, "%[1]s IS NULL OR %[1]s < "+at)
	if err != nil {
		return nil, nil, err
	}
	if removed, err = old.FilesFor(recent); err != nil {
		return nil, nil, err
	}
	w := deltalake.NewPartitionWriter(ctx, r.main.table.Store(), old.FileSpec(), deltalake.WriteOptions{})
	if err := old.ReadFiles(ctx, removed, deltalake.ScanOptions{Filter: older}, w.Write); err != nil {
		return nil, nil, errors.Join(err, w.Abort())
	}
	kept, err = w.Close()
	return removed, kept, err
}
