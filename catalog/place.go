package catalog

import (
	"context"
	"net/url"
	"path"
	"strings"
)

// DatabaseAt returns the database whose rights count for the table at a folder or URL, or "" if that is outside
// the lake.
func (c *Catalog) DatabaseAt(place string) string {
	escaped := place
	if strings.HasPrefix(place, "file:") { // it has no options and no fragment
		escaped = strings.NewReplacer("#", "%23", "?", "%3F").Replace(place)
	}
	if u, err := url.Parse(escaped); err == nil && u.Scheme != "" && u.Path != "" { // as a store would read it
		place = u.Scheme + "://" + u.Host + path.Clean(u.Path)
	}
	rest, inside := strings.CutPrefix(Canonical(place), Canonical(c.uri)+"/")
	if !inside {
		return ""
	}
	database, _, deeper := strings.Cut(rest, "/")
	if !deeper {
		return Default
	}
	return Top(database)
}

// InClosedTable reports whether the folder of a database is that of a table in the closed database default. A table
// that is created there would have that one's partitions as its files.
func (c *Catalog) InClosedTable(ctx context.Context, r *Rights, database string) (bool, error) {
	if !r.Binds(Default) || Top(database) == Default {
		return false, nil
	}
	top, _, _ := strings.Cut(database, ".")
	if _, there, err := c.Spelled(ctx, "", top, true); there || err != nil {
		return there, err
	}
	top, err := c.database(ctx, top)
	if err != nil {
		return false, err
	}
	e, err := c.entry(ctx, Default, top)
	return e != nil && e.Managed, err
}
