package index

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/urlstore"
)

// errUnusable says that the local copy is of no use until the table changes.
var errUnusable = errors.New("the table cannot be indexed")

// A source finds the table that has a name now.
type source struct {
	lake  string
	names *catalog.Catalog
	name  catalog.Folder

	spelled  catalog.Folder
	location string // "": the table is in the folder of its name
	table    *deltalake.Table
}

// newest also reports whether it has seen a commit that writes rows, as maintenance does not.
func (s *source) newest(ctx context.Context) (_ *deltalake.Snapshot, newRows bool, err error) {
	if s.table == nil || s.location != "" { // the entry of such a table can change without its folder
		if err := s.resolve(ctx); err != nil {
			return nil, false, err
		}
	}
	newRows, err = s.readLog(ctx)
	if err != nil {
		s.table = nil // it may have been replaced or moved
		if err := s.resolve(ctx); err != nil {
			return nil, false, err
		}
	}
	return s.table.Latest(), newRows, nil
}

// readLog takes two requests if there is at most one new commit.
func (s *source) readLog(ctx context.Context) (newRows bool, _ error) {
	log := s.table.NewFollower(s.table.Latest().Version() + 1)
	for {
		commits, err := log.Read(ctx, deltalake.EndOfLog)
		if err != nil {
			return false, err
		}
		for version := commits.First; version < commits.End; version++ {
			added, _ := commits.Added(version, deltalake.AppendsOnly) // which refuses nothing
			newRows = newRows || added != nil
		}
		if commits.Newest {
			return newRows, nil
		}
	}
}

// resolve opens the table, unless it is open at the right location.
func (s *source) resolve(ctx context.Context) error {
	at, found, _, err := s.names.FindFolder(ctx, s.name)
	location := ""
	if err == nil && !found {
		location, err = s.elsewhere(ctx, at)
	}
	if err != nil || s.table != nil && location == s.location {
		return err
	}
	s.spelled, s.location, s.table = at, location, nil
	store := s.names.Store(at)
	if location != "" {
		if store, err = urlstore.Open(ctx, catalog.Reach(s.lake, strings.TrimPrefix(location, "file:"))); err != nil {
			return err
		}
	}
	s.table, err = deltalake.Open(ctx, store, deltalake.TableOptions{ForgetRemoved: true, Memory: 64 << 20})
	return err
}

// elsewhere returns the location of a table that has no folder of its name. The grants of its database must cover that.
func (s *source) elsewhere(ctx context.Context, at catalog.Folder) (string, error) {
	e, err := s.names.Table(ctx, at.Database, at.Name)
	switch {
	case errors.Is(err, catalog.ErrNotFound), err == nil && e.View != nil:
		return "", fmt.Errorf("%w: there is no Delta table of that name", errUnusable)
	case err != nil:
		return "", err
	case s.names.DatabaseAt(e.Location) != catalog.Top(at.Database):
		return "", fmt.Errorf("%w: it lies outside the folder of its database", errUnusable)
	}
	return e.Location, nil
}

// HasForeignFiles reports whether a data file may lie outside the folder of its table, where other grants hold.
func HasForeignFiles(files []*deltalake.AddFile) bool {
	return slices.ContainsFunc(files, func(f *deltalake.AddFile) bool {
		first, _, _ := strings.Cut(f.Path, "/")
		path, err := url.PathUnescape(f.Path)
		return err != nil || strings.HasSuffix(first, ":") || !filepath.IsLocal(path)
	})
}
