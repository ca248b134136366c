package catalog

import (
	"net/url"
	"path"
	"strings"
)

// DatabaseAt returns the database whose rights count for the table at a folder or URL, or "" if that is outside
// the lake.
func (c *Catalog) DatabaseAt(place string) string {
	if u, err := url.Parse(place); err == nil && u.Scheme != "" && u.Path != "" { // as a store would read it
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
