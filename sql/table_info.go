package sql

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// TableInfo describes a table or a stored view.
type TableInfo struct {
	Database, Name         string
	Format                 string // in lower case, such as delta or parquet; empty for a view
	Location               string // a URI without options
	External               bool   // DROP TABLE leaves its files
	Version                int64  // of a Delta table
	Comment                string
	Columns                []deltalake.Field
	PartitionBy, ClusterBy []string
}

// TableInfo returns what a name means in the lake, or nil. Like a statement, it invalidates the session's Resolver.
func (s *Session) TableInfo(ctx context.Context, name syntax.Name) (*TableInfo, error) {
	if err := s.lookAgain(ctx); err != nil {
		return nil, err
	}
	path, info := s.fragment("", syntax.Span{}).Table(name), &TableInfo{}
	info.Database, info.Name = stmt.InCatalog(path)
	t, err := s.lake.Open(ctx, path)
	if view, ok := errors.AsType[*lake.ViewError](err); ok {
		info.Columns, err = view.Fields()
		return info, err
	}
	if other, ok := errors.AsType[*lake.NotDeltaError](err); ok {
		h := other.Table
		info.Format, info.Location, info.External = strings.ToLower(h.Provider()), h.Location, !h.Managed
		info.Comment, info.PartitionBy = h.Property("comment"), h.Keys
		info.Columns, err = h.Columns()
		return info, err
	}
	if errors.Is(err, deltalake.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	snap := t.Latest()
	info.Format, info.Comment, info.Columns = "delta", snap.Metadata().Description, snap.Schema().Fields
	info.PartitionBy, info.ClusterBy = snap.Metadata().PartitionColumns, snap.ClusteringColumns()
	info.Version = snap.Version()
	if info.Location, err = s.lake.TableURI(ctx, path); err != nil {
		return nil, err
	}
	own, err := s.lake.Location(ctx, path)
	own, _, _ = strings.Cut(own, "?")
	info.External = catalog.Canonical(own) != catalog.Canonical(info.Location)
	return info, err
}

// externalMark is an empty file in the folder of a table.
const externalMark = "_weir_external"

// MarkExternal records that the lake's folder for a name was asked for by its path. Statements ignore that.
func (s *Session) MarkExternal(ctx context.Context, name syntax.Name) error {
	store, _, err := s.folderOf(ctx, name, catalog.Create)
	if err != nil {
		return err
	}
	return store.Put(ctx, externalMark, nil)
}

// IsMarkedExternal reports whether the lake's folder for a name has a table that is marked, or was given as LOCATION.
func (s *Session) IsMarkedExternal(ctx context.Context, name syntax.Name) (bool, error) {
	store, path, err := s.folderOf(ctx, name, catalog.See)
	if err != nil {
		return false, err
	}
	e, err := s.lake.Entry(ctx, strings.Join(path, "."))
	if err != nil || !e.OwnsFiles() || e.IsExternalFolder() {
		return err == nil && e.IsExternalFolder(), err
	}
	if _, err = store.Get(ctx, externalMark); errors.Is(err, deltalake.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// folderOf opens the lake's folder for a name, and returns its path as it is spelled there.
func (s *Session) folderOf(
	ctx context.Context, name syntax.Name, need catalog.Right,
) (deltalake.Store, []string, error) {
	if err := s.lookAgain(ctx); err != nil {
		return nil, nil, err
	}
	path := s.fragment("", syntax.Span{}).Table(name)
	at, err := s.lake.Location(ctx, path)
	if err := cmp.Or(err, s.lake.May(ctx, path, need)); err != nil {
		return nil, nil, err
	}
	place, err := s.lake.Place(ctx, path)
	if err != nil {
		return nil, nil, err
	}
	store, err := s.lake.StoreAt(ctx, at)
	return store, place.Path, err
}

// Opened returns the locations of the tables that the last statement has opened. Their options may hold secrets.
func (s *Session) Opened() []string { return s.lake.Opened() }

// IsTemporary reports whether a name means a declared table, or a temporary view of Spark's or Flink's dialect.
func (s *Session) IsTemporary(name syntax.Name) bool {
	return s.translator.temporary(name) != nil || s.declared.has(name.String())
}

// TemporaryViews returns the names of those views in lower case, sorted.
func (s *Session) TemporaryViews() []string {
	if s.translator == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(s.translator.views))
}
