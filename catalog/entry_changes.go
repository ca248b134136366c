package catalog

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/weirstream/weir/deltalake"
)

// Create makes an entry for a table or a database that has none. A folder of the lake's own
// may be there already: who writes Delta tables makes them before their names.
func (c *Catalog) Create(ctx context.Context, e Entry) error {
	if err := valid(e.Database); err != nil {
		return err
	}
	what := "database " + e.Database
	there, err := c.Database(ctx, e.Database)
	if e.Name != "" {
		if err := valid(e.Name); err != nil {
			return err
		}
		what = "table " + e.Database + "." + e.Name
		if err != nil {
			return err
		}
		e.Database = there.Database
		if err := c.claim(ctx, e.Database, e.Name); err != nil {
			return err
		}
	} else if err == nil && there.Database != e.Database {
		return fmt.Errorf("%s %w, as %s: names ignore the case of letters", what, ErrExists, there.Database)
	} else if err == nil {
		return fmt.Errorf("%s %w", what, ErrExists)
	} else if !errors.Is(err, ErrNotFound) {
		return err
	}
	if c.folder != "" && e.Managed {
		if old, err := c.entry(ctx, e.Database, e.Name); err != nil || old != nil {
			return cmp.Or(err, fmt.Errorf("%s %w", what, ErrExists))
		}
		// The entry of a table that moved away, if that was broken off, would count again with the folder.
		if err := c.store.Delete(ctx, entryPath(e.Database, e.Name)); err != nil {
			return err
		}
		if err := os.MkdirAll(filepath.Join(c.folder, filepath.FromSlash(where(e.Database, e.Name))), 0o777); err != nil {
			return err
		}
	}
	e.Created = c.clock.Now().UTC()
	err = c.put(ctx, e)
	if errors.Is(err, deltalake.ErrExists) {
		return fmt.Errorf("%s %w", what, ErrExists)
	}
	if err == nil && c.folder != "" && e.Name == "" {
		err = os.MkdirAll(filepath.Join(c.folder, e.Database), 0o777)
	}
	return err
}

// Alter replaces what is said of a table; its name may change. The folder of a table of the
// lake's own moves with it.
func (c *Catalog) Alter(ctx context.Context, database, name string, e Entry) error {
	old, err := c.Table(ctx, database, name)
	if err != nil {
		return err
	}
	database = old.Database
	if e.Database, err = c.database(ctx, e.Database); err != nil {
		return err
	}
	if e.Created = old.Created; e.Created.IsZero() {
		e.Created = c.clock.Now().UTC()
	}
	e.From = ""
	if old.Hive != nil {
		e.PartitionLog = old.partitionLogID()
	}
	if e.Database == database && e.Name == name {
		if err := c.replace(ctx, e); err != nil {
			return err
		}
		return c.moveGrants(ctx, old, &e)
	}
	if err := valid(e.Database, e.Name); err != nil {
		return err
	}
	_, began, err := c.movingTo(ctx, where(database, name))
	if err != nil {
		return err
	}
	if _, err := c.Table(ctx, e.Database, e.Name); err == nil && began != where(e.Database, e.Name) {
		return fmt.Errorf("table %s.%s %w", e.Database, e.Name, ErrExists)
	}
	if err := c.claim(ctx, e.Database, e.Name); err != nil {
		return err
	}
	if err := c.rename(ctx, old, e); err != nil {
		return err
	}
	return errors.Join(c.moveGrants(ctx, old, &e), c.dropIndexes(ctx, where(database, name)))
}

func (c *Catalog) replace(ctx context.Context, e Entry) error {
	text, err := json.Marshal(e)
	if err != nil {
		return err
	}
	return c.store.Put(ctx, entryPath(e.Database, e.Name), text)
}

// rename gives a table another name. One step does it all at once: the new entry counts when the folder
// has moved or, of what has none, when the old entry is gone. An object store has no such step for
// folders: there the entry follows, and who says it again ends what was broken off.
func (c *Catalog) rename(ctx context.Context, old *Entry, e Entry) error {
	from, moves := entryPath(old.Database, old.Name), old.delta || old.Managed
	move := func() error { return c.move(ctx, where(old.Database, old.Name), where(e.Database, e.Name)) }
	if moves {
		if err := c.unused(ctx, old.Database, old.Name); err != nil {
			return err
		}
	} else {
		if old.From != "" { // that was done, and must not be taken for this
			settled := *old
			settled.From = ""
			if err := c.replace(ctx, settled); err != nil {
				return err
			}
		}
		e.From = from
	}
	if moves && c.folder != "" { // an empty folder may be left of a table that was never there
		err := os.Remove(filepath.Join(c.folder, filepath.FromSlash(where(e.Database, e.Name))))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("the folder of %s.%s %w, with other files: %w", e.Database, e.Name, ErrExists, err)
		}
	}
	if err := c.copyIndexes(ctx, Folder{old.Database, old.Name}, Folder{e.Database, e.Name}); err != nil {
		return err
	}
	if moves && c.folder == "" {
		if err := move(); err != nil {
			return err
		}
	}
	if err := c.put(ctx, e); err != nil {
		return err
	}
	if moves && c.folder != "" {
		if err := move(); err != nil {
			return err
		}
	}
	if err := c.store.Delete(ctx, from); err != nil || e.From == "" {
		return err
	}
	e.From = ""
	return c.replace(ctx, e)
}
