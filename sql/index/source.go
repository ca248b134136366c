package index

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/cloud"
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

func (s *source) newest(ctx context.Context) (*deltalake.Snapshot, error) {
	if s.table == nil || s.location != "" { // the entry of such a table can change without its folder
		if err := s.resolve(ctx); err != nil {
			return nil, err
		}
	}
	snap, err := s.table.Refresh(ctx)
	if err == nil {
		return snap, nil
	}
	s.table = nil // it may have been replaced or moved
	if err := s.resolve(ctx); err != nil {
		return nil, err
	}
	return s.table.Latest(), nil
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
		if store, err = cloud.Open(ctx, catalog.Reach(s.lake, strings.TrimPrefix(location, "file:"))); err != nil {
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

// mayHave reports, with one request, whether the open table may have a version.
func (s *source) mayHave(ctx context.Context, version int64) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, err := s.table.Store().Stat(ctx, fmt.Sprintf("_delta_log/%020d.json", version))
	return !errors.Is(err, deltalake.ErrNotFound)
}

// HasForeignFiles reports whether a data file may lie outside the folder of its table, where other grants hold.
func HasForeignFiles(files []*deltalake.AddFile) bool {
	return slices.ContainsFunc(files, func(f *deltalake.AddFile) bool {
		first, _, _ := strings.Cut(f.Path, "/")
		path, err := url.PathUnescape(f.Path)
		return err != nil || strings.HasSuffix(first, ":") || !filepath.IsLocal(path)
	})
}
