package datasets

import (
	"cmp"
	"context"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/tablename"
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
)

// This file resolves the names of tables. One table has many spellings: gold.orders, Gold/Orders, a path below the
// lake, or a URL with options. Code that compares tables must therefore use SameTable or TablePlace, and never compare
// the texts.

// A Lake is the folder or URL of a lake.
type Lake string

// Normalize returns a folder as an absolute path, and a URL without options, so that equal locations compare equal.
func Normalize(location string) string {
	location, _, _ = strings.Cut(location, "?") // options
	location = strings.TrimPrefix(location, "file://")
	if strings.Contains(location, "://") {
		return strings.TrimSuffix(location, "/")
	}
	if abs, err := filepath.Abs(location); err == nil {
		location = abs
	}
	return filepath.ToSlash(location)
}

// Folders returns the path elements of a table relative to the lake, or nil if the table is outside the lake. The table
// may be given as a path, a URL or an SQL name.
func (l Lake) Folders(path string) []string {
	location, err := driver.Locate(path, string(l))
	if err != nil {
		return nil // the connector reports the invalid path
	}
	rest, below := strings.CutPrefix(Normalize(location), Normalize(string(l))+"/")
	if !below {
		return nil
	}
	return SplitTable(rest)
}

// SplitTable splits "gold/orders" or "gold.orders" into its elements. It drops the default database, which may also be
// called "main".
func SplitTable(rest string) []string {
	parts := strings.FieldsFunc(rest, func(r rune) bool { return r == '/' })
	if len(parts) == 1 {
		parts = strings.Split(rest, ".")
	}
	if len(parts) == 2 && (strings.EqualFold(parts[0], catalog.Default) || strings.EqualFold(parts[0], "main")) {
		parts = parts[1:]
	}
	return parts
}

// SameTable reports whether two names, paths or URLs mean the same table.
func (r *Resolver) SameTable(a, b string) bool { return r.TablePlace(a) == r.TablePlace(b) }

// TablePlace returns a canonical key for a table, which is the same for all of its names and paths.
func (r *Resolver) TablePlace(table string) string {
	location, _ := driver.Locate(view.WithoutQuery(table), string(r.Root)) // the connector reports an invalid path
	folders := r.Root.Folders(table)
	if len(folders) > 0 {
		location = strings.ToLower(filepath.Join(folders...))
	}
	return location
}

// TableOf returns the path of the table that a Delta sink or a view writes, or "" for another operator.
func TableOf(op *dataflow.Operator) string {
	if op.Kind != dataflow.KindSink || op.Connector == nil || op.Connector.Kind != delta.Kind && op.Connector.Kind != view.Kind {
		return ""
	}
	return view.WithoutQuery(op.Connector.Options[view.TableOption]) // the Delta sink's option has the same name
}

// WritersOf returns the Delta sinks and the views of a graph that write a table.
func (r *Resolver) WritersOf(g *dataflow.Graph, table string) (all []*dataflow.Operator) {
	for i := range g.Operators {
		path := TableOf(&g.Operators[i])
		if path != "" && r.SameTable(path, table) {
			all = append(all, &g.Operators[i])
		}
	}
	return all
}

// ValueFor returns what a map has for a table under any spelling of its name, or "".
func (r *Resolver) ValueFor(byTable map[string]string, table string) string {
	for name, value := range byTable {
		if r.SameTable(name, table) {
			return value
		}
	}
	return ""
}

// PlacesOf computes jobmanager.Submission.Places: for the former and the current name of each renamed view, the name
// under which its table is stored right now. That is the former name during a preview, which precedes the move.
func (r *Resolver) PlacesOf(ctx context.Context, renamed map[string]string) (map[string]string, error) {
	places := map[string]string{}
	for former, current := range renamed {
		store, err := r.StoreOfTable(ctx, former)
		if err != nil {
			return nil, err
		}
		if store != nil {
			places[current] = former
		}
	}
	for former, current := range renamed {
		places[former] = cmp.Or(places[current], current)
	}
	return places, nil
}

// StoreOfTable returns the store of a table of the lake, or nil if the table does not exist or was moved to another
// name.
func (r *Resolver) StoreOfTable(ctx context.Context, table string) (deltalake.Store, error) {
	database, name, ok := tablename.Split(table)
	lake, err := r.Lake()
	if !ok || err != nil {
		return nil, err
	}
	cat, err := catalog.Open(ctx, lake, clock.Wall())
	if err != nil {
		return nil, err
	}
	folder, found, moving, err := cat.FindFolder(ctx, catalog.Folder{Database: database, Name: name})
	if !found || err != nil {
		return nil, err
	}
	if moving {
		if holder, err := cat.Holder(ctx, folder); holder != folder || err != nil {
			return nil, err
		}
	}
	return cat.Store(folder), nil
}

// WithoutAccess returns a location without the credentials and options by which it is reached.
func WithoutAccess(location string) string {
	location, _, _ = strings.Cut(location, "?")
	return urlLogin.ReplaceAllString(location, "://")
}

// urlLogin matches a user and password. A name without a password stays, because in Azure's URLs it is the container.
var urlLogin = regexp.MustCompile(`://[^@/:]*:[^@]*@`)

// Catalog opens the catalog of the lake.
func (r *Resolver) Catalog(ctx context.Context) (*catalog.Catalog, error) {
	lake, err := r.Lake()
	if err != nil {
		return nil, err
	}
	return catalog.Open(ctx, lake, clock.Wall())
}
