package sql

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/cloud"
	"github.com/weirstream/weir/internal/syntax"
)

// This file has the statements that make a table of existing data files.

// clone is CREATE TABLE .. CLONE.
func (s *Session) clone(ctx context.Context, f *fragment, n *syntax.Clone, out Output) error {
	if err := s.lake.guard.alone(); err != nil {
		return err
	}
	to, err := s.newDestination(ctx, f, n.Target)
	if err != nil {
		return err
	}
	if to.stays {
		return to.done(ctx, to.table, out)
	}
	o := deltalake.CloneOptions{Deep: !n.Shallow, Replace: n.Target.Replace, Properties: map[string]string{}, Table: sqlWriter}
	for _, p := range n.Target.Properties {
		o.Properties[p.Key] = p.Value
	}
	if to.table != nil {
		to.replaced = to.table.Latest()
	}
	t, err := to.cloneOf(ctx, f, n, o)
	if errors.As(err, new(*deltalake.UnsupportedError)) && n.Shallow && !s.lake.local {
		err = fmt.Errorf("%w: use DEEP CLONE", err)
	}
	if err != nil {
		return err
	}
	return to.done(ctx, t, out)
}

func (to *destination) cloneOf(ctx context.Context, f *fragment, n *syntax.Clone, o deltalake.CloneOptions) (*deltalake.Table, error) {
	s := to.s
	if isForeign(n.Source) && n.AsOf == nil {
		folder, store, err := s.parquetFolder(ctx, f, n.Source, catalog.Select)
		if err != nil {
			return nil, err
		}
		files, err := s.external.list(ctx, folder)
		if err != nil {
			return nil, err
		}
		return deltalake.CloneParquet(ctx, store, files.partitions(), to.store, o)
	}
	if err := s.notTemporary(ctx, f, n.Source); err != nil {
		return nil, err
	}
	name, source, err := s.target(ctx, f, n.Source, catalog.Select)
	if err != nil {
		return nil, err
	}
	if source == to.table {
		return nil, fmt.Errorf("%s cannot be a clone of itself: RESTORE TABLE brings back an older version", name)
	}
	version, err := f.version(n.AsOf)
	if err != nil {
		return nil, err
	}
	_, snap, err := s.lake.snapshot(ctx, ref{path: f.table(n.Source), version: version})
	if err == nil {
		err = s.owned(snap.AllFiles())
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
func (s *Session) parquetFolder(ctx context.Context, f *fragment, name syntax.Name, need catalog.Right) (string, deltalake.Store, error) {
	if !isForeign(name) || !strings.EqualFold(name[0].Name, "parquet") {
		return "", nil, f.errorAt(name[0].Span, "%s is neither a Delta table nor parquet.`FOLDER`, and other formats are not supported here", name)
	}
	path := []string{"delta", name[1].Name}
	at, err := s.lake.location(ctx, path)
	if err == nil {
		err = s.lake.may(ctx, path, need)
	}
	if err != nil {
		return "", nil, err
	}
	store, err := cloud.Open(ctx, at)
	return at, store, err
}

// convert is CONVERT TO DELTA. A Delta table stays as it is.
func (s *Session) convert(ctx context.Context, f *fragment, n *syntax.Convert, out Output) error {
	if err := s.lake.guard.alone(); err != nil {
		return err
	}
	if _, err := s.lake.open(ctx, f.table(n.Table)); err == nil {
		return out.Done(n.Table.String()+" is a Delta table already", 0)
	}
	partitions, err := f.declaredFields(n.PartitionBy)
	if err != nil {
		return err
	}
	at, store, err := s.parquetFolder(ctx, f, n.Table, catalog.Create)
	if err != nil {
		return err
	}
	if _, err := deltalake.Convert(ctx, store, partitions, sqlWriter); err != nil && !errors.Is(err, deltalake.ErrExists) {
		return err
	}
	at, _, _ = strings.Cut(at, "?") // options may hold secrets
	return out.Done(at+" is a Delta table", 0)
}
