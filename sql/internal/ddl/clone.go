package ddl

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// This file has the statements that make a table of existing data files.

// Clone is CREATE TABLE .. CLONE.
func (x *Executor) Clone(ctx context.Context, f *stmt.Fragment, n *syntax.Clone, out result.Output) error {
	if err := x.lake.MayChangeNow(); err != nil {
		return err
	}
	to, err := x.newDestination(ctx, f, n.Target)
	if err != nil {
		return err
	}
	if to.stays {
		return to.done(ctx, to.table, out)
	}
	o := deltalake.CloneOptions{Deep: !n.Shallow, Replace: n.Target.Replace, Properties: map[string]string{},
		Table: lake.TableOptions}
	for _, p := range n.Target.Properties {
		o.Properties[p.Key] = p.Value
	}
	if to.table != nil {
		to.replaced = to.table.Latest()
	}
	t, err := to.cloneOf(ctx, f, n, o)
	if errors.As(err, new(*deltalake.UnsupportedError)) && n.Shallow && !x.lake.Local {
		err = fmt.Errorf("%w: use DEEP CLONE", err)
	}
	if err != nil {
		return err
	}
	return to.done(ctx, t, out)
}

func (to *destination) cloneOf(
	ctx context.Context, f *stmt.Fragment, n *syntax.Clone, o deltalake.CloneOptions,
) (*deltalake.Table, error) {
	x := to.x
	if isForeign(n.Source) && n.AsOf == nil {
		folder, store, err := x.parquetFolder(ctx, f, n.Source, catalog.Select)
		if err != nil {
			return nil, err
		}
		files, err := x.external.List(ctx, folder)
		if err != nil {
			return nil, err
		}
		return deltalake.CloneParquet(ctx, store, files.Partitions(), to.store, o)
	}
	if err := x.session.NotTemporary(ctx, f, n.Source); err != nil {
		return nil, err
	}
	name, source, err := x.session.Target(ctx, f, n.Source, catalog.Select)
	if err != nil {
		return nil, err
	}
	if source == to.table {
		return nil, fmt.Errorf("%s cannot be a clone of itself: RESTORE TABLE brings back an older version", name)
	}
	version, err := f.Version(n.AsOf)
	if err != nil {
		return nil, err
	}
	_, snap, err := x.lake.Snapshot(ctx, stmt.Ref{Path: f.Table(n.Source), Version: version})
	if err == nil {
		err = x.db.CheckOwned(snap.AllFiles())
	}
	if err != nil {
		return nil, fmt.Errorf("table %s: %w", name, err)
	}
	return snap.CloneWith(ctx, to.store, o)
}

// isForeign reports whether a name is format.`path` with another format than Delta.
func isForeign(name syntax.Name) bool {
	return len(name) == 2 && !strings.EqualFold(name[0].Name, "delta") && strings.Contains(name[1].Name, "/")
}

// parquetFolder opens parquet.`folder`, which needs the rights of delta.`folder`.
func (x *Executor) parquetFolder(
	ctx context.Context, f *stmt.Fragment, name syntax.Name, need catalog.Right,
) (string, deltalake.Store, error) {
	if !isForeign(name) || !strings.EqualFold(name[0].Name, "parquet") {
		return "", nil, f.ErrorAt(name[0].Span,
			"%s is neither a Delta table nor parquet.`FOLDER`, and other formats are not supported here", name)
	}
	path := []string{"delta", name[1].Name}
	at, err := x.lake.Location(ctx, path)
	if err == nil {
		err = x.lake.May(ctx, path, need)
	}
	if err != nil {
		return "", nil, err
	}
	store, err := urlstore.Open(ctx, at)
	return at, store, err
}

// Convert is CONVERT TO DELTA. A Delta table stays as it is.
func (x *Executor) Convert(ctx context.Context, f *stmt.Fragment, n *syntax.Convert, out result.Output) error {
	if err := x.lake.MayChangeNow(); err != nil {
		return err
	}
	if _, err := x.lake.Open(ctx, f.Table(n.Table)); err == nil {
		return out.Done(n.Table.String()+" is a Delta table already", 0)
	}
	partitions, err := f.DeclaredFields(n.PartitionBy)
	if err != nil {
		return err
	}
	at, store, err := x.parquetFolder(ctx, f, n.Table, catalog.Create)
	if err != nil {
		return err
	}
	if _, err := deltalake.Convert(ctx, store, partitions, lake.TableOptions); err != nil &&
		!errors.Is(err, deltalake.ErrExists) {
		return err
	}
	at, _, _ = strings.Cut(at, "?") // options may hold secrets
	return out.Done(at+" is a Delta table", 0)
}
