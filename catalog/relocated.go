package catalog

import (
	"context"
	"path"
	"strings"
)

// Relocated returns the entries of a database's tables whose files are not in the folder that their name gives. It
// opens no table.
func (c *Catalog) Relocated(ctx context.Context, database string) (all []*Entry, err error) {
	if database, err = c.database(ctx, database); err != nil {
		return nil, err
	}
	for info, err := range c.store.List(ctx, entries+database+"/", "") {
		if err != nil {
			return nil, err
		}
		name := strings.TrimSuffix(path.Base(info.Path), ".json")
		if name == dbFile || info.Path != entryPath(database, name) {
			continue
		}
		e, err := c.entry(ctx, database, name)
		if err != nil {
			return nil, err
		}
		if e != nil && e.Location != "" && e.Location != c.Location(database, name) {
			e.Name = name
			all = append(all, e)
		}
	}
	return all, nil
}
