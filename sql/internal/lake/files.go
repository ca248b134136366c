package lake

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"path"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/sql/internal/localpath"
)

// MayUseFiles returns why the user may not use a file, or all files below a folder, by its path. Those of a table need
// the rights on the whole table, and others those on their database. It allows everything unless GuardsFiles is set.
func (l *Lake) MayUseFiles(ctx context.Context, location string, need ...catalog.Right) error {
	if !l.GuardsFiles {
		return nil
	}
	if err := l.mayInHome(ctx, location, need...); err != nil {
		return err
	}
	if err := l.LoadRights(ctx); err != nil || l.guard.rights.Version() == 0 {
		return err
	}
	if l.isWithin(location) {
		// The trash has tables of all databases, so whoever may use it may use them all.
		if l.mayIfClosed(ctx, catalog.OnDatabase("_trash"), need) == nil {
			return nil
		}
		return fmt.Errorf("%s holds the whole lake, in which some tables need a grant: name a folder within it, or "+
			"beside it", secret.WithoutLogin(location))
	}
	err := l.mayUseOutliers(ctx, location, need)
	if folders := l.foldersOf(location); err == nil && folders != nil {
		err = l.mayUseFolders(ctx, folders, need)
	}
	if errors.As(err, new(*catalog.DeniedError)) { // without the location, which may have the value of a partition
		return fmt.Errorf("the statement names files that need a grant: %w", err)
	}
	return err
}

// RestrictsFiles reports whether MayUseFiles may refuse any file.
func (l *Lake) RestrictsFiles(ctx context.Context) bool {
	return l.MayUseFiles(ctx, l.Root, catalog.Select) != nil || l.home != nil && l.home.RestrictsFiles(ctx)
}

// GuardHome applies the grants of another lake to its files, however this lake reaches them. Without that, a task would
// escape them by taking a closed database as its lake.
func (l *Lake) GuardHome(root string, person func(context.Context) (catalog.Person, error)) (err error) {
	if l.home, err = Open(root, false); err != nil {
		return err
	}
	l.home.GuardsFiles = true
	l.home.Identify(Access{Person: person})
	return nil
}

// mayInHome is MayUseFiles for the lake of GuardHome.
func (l *Lake) mayInHome(ctx context.Context, location string, need ...catalog.Right) error {
	if l.home == nil {
		return nil
	}
	// A task can have the keys of another store in place of the cluster's, and must then still reach that store.
	elsewhere := !l.home.isWithin(location) && l.home.foldersOf(location) == nil
	if elsewhere && !l.home.Local && l.home.LoadRights(ctx) != nil {
		return nil
	}
	return l.home.MayUseFiles(ctx, location, need...)
}

// mayUseFolders is MayUseFiles for a path below the lake.
func (l *Lake) mayUseFolders(ctx context.Context, folders []string, need []catalog.Right) error {
	top := folders[0]
	if denied := l.mayIfClosed(ctx, l.object(folders[:1]), need); denied != nil {
		if _, err := l.Names.Table(ctx, catalog.Default, top); err == nil { // or else the folder is a database
			return denied
		}
	}
	denied := l.mayIfClosed(ctx, catalog.OnDatabase(top), need)
	for n := 2; n <= len(folders) && denied != nil; n++ {
		if l.mayIfClosed(ctx, l.object(folders[:n]), need) == nil {
			return nil
		}
	}
	if denied != nil && len(folders) >= 2 {
		// The error for a table names the smallest grant that helps. A folder of other files takes no grant.
		if _, err := l.Names.Table(ctx, top, folders[1]); err == nil {
			return cmp.Or(l.mayIfClosed(ctx, l.object(folders[:2]), need), denied)
		}
	}
	return denied
}

// mayIfClosed is decide without the rules of transactions and viewers, which are about tables.
func (l *Lake) mayIfClosed(ctx context.Context, on catalog.Object, need []catalog.Right) error {
	if !l.guard.rights.Closed(on) {
		return nil
	}
	who, err := l.Who(ctx)
	if err != nil {
		return err
	}
	return l.guard.rights.Decide(who, on, need...)
}

// isWithin reports whether the lake lies at or below a location.
func (l *Lake) isWithin(location string) bool {
	return localpath.Below(realPlace(l.Root), realPlace(location))
}

// foldersOf returns the path below the lake that a location leads to, or nil.
func (l *Lake) foldersOf(location string) []string {
	if rest, ok := strings.CutPrefix(realPlace(location), realPlace(l.Root)+"/"); ok {
		return strings.Split(rest, "/")
	}
	return nil
}

// An outlier is a closed table that is registered with a LOCATION, or a closed database whose folder is a link.
type outlier struct {
	on    catalog.Object
	place string // a realPlace
}

// mayUseOutliers is MayUseFiles for the outliers at, above and below a location.
func (l *Lake) mayUseOutliers(ctx context.Context, location string, need []catalog.Right) error {
	if err := l.findOutliers(ctx); err != nil {
		return err
	}
	place := realPlace(location)
	for _, o := range l.outliers {
		if localpath.Below(place, o.place) || localpath.Below(o.place, place) {
			if err := l.mayIfClosed(ctx, o.on, need); err != nil {
				return err
			}
		}
	}
	return nil
}

// findOutliers reads the catalog once for a session, and only that of the databases which are closed to the user.
func (l *Lake) findOutliers(ctx context.Context) error {
	if l.outliers != nil {
		return nil
	}
	found := []outlier{}
	for database := range l.guard.rights.Databases {
		on := catalog.OnDatabase(database)
		if l.mayIfClosed(ctx, on, []catalog.Right{catalog.Select, catalog.Modify}) == nil {
			continue
		}
		if folder := l.Root + "/" + database; l.Local && l.foldersOf(folder) == nil {
			found = append(found, outlier{on, realPlace(folder)})
		}
		entries, err := l.Names.Relocated(ctx, database)
		if err != nil {
			return err
		}
		for _, e := range entries {
			// A name for the files of another table takes nothing from those who have grants on that one.
			if folders := l.foldersOf(e.Location); folders == nil || !l.guard.rights.Binds(folders[0]) {
				found = append(found, outlier{catalog.OnTable(database, e.Name), realPlace(e.Location)})
			}
		}
	}
	l.outliers = found
	return nil
}

// realPlace returns one spelling for all locations that lead to the same files. That of a bucket has no scheme, because
// s3 and s3a, or abfs and abfss, mean the same.
func realPlace(location string) string {
	u, err := url.Parse(location)
	switch {
	case err != nil && strings.Contains(location, "://"):
		u, _ = url.Parse(strings.ReplaceAll(location, "%", "%25")) // a listed key may have a bare percent sign
	case !strings.Contains(location, "://"):
		return catalog.Canonical(localpath.Absolute(strings.TrimPrefix(location, "file:")))
	}
	switch {
	case u == nil: // no store opens it either
		return ""
	case u.Scheme == "file":
		return catalog.Canonical(u.Path)
	}
	bucket := strings.ToLower(u.Host)
	if _, isLogin := u.User.Password(); u.User != nil && !isLogin { // Azure's container
		bucket = u.User.Username() + "@" + bucket
	}
	return "//" + bucket + strings.TrimSuffix(path.Clean("/"+u.Path), "/")
}
