package catalog

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake"
)

// trashTime begins the name of a dropped table's folder.
const trashTime = "20060102T150405.000"

// trashFolder names a new folder for a table that is dropped now. Chance keeps tables of one name
// apart that go within a millisecond.
func (c *Catalog) trashFolder(database, name string) string {
	return trash + c.clock.Now().UTC().Format(trashTime) + "-" + rand.Text()[:8] + "-" + database + "." + name
}

// Drop forgets a table. Files of the lake's own go to its folder _trash, if files is set;
// those elsewhere stay always.
func (c *Catalog) Drop(ctx context.Context, database, name string, files bool) error {
	e, err := c.Table(ctx, database, name)
	if err != nil {
		return err
	}
	database = e.Database
	if e.OwnsFiles() {
		if !files {
			return fmt.Errorf("table %s.%s is a folder of the lake: its name goes only with its files", database, name)
		}
		if err := c.unused(ctx, database, name); err != nil {
			return err
		}
	}
	// The grants go first, so that an interrupted drop leaves none to the next table of this name.
	if err := c.moveGrants(ctx, e, nil); err != nil {
		return err
	}
	Observe(ctx, Event{Action: "drop", On: OnTable(database, name)})
	if e.OwnsFiles() {
		if err := c.move(ctx, where(database, name), c.trashFolder(database, name)); err != nil {
			return err
		}
	}
	if err := c.store.Delete(ctx, entryPath(database, name)); err != nil {
		return err
	}
	if err := c.dropIndexes(ctx, where(database, name)); err != nil || e.Hive == nil {
		return err
	}
	return c.deletePartitionLog(ctx, e)
}

// DropTables drops all tables and views of a database.
func (c *Catalog) DropTables(ctx context.Context, database string) error {
	database, err := c.database(ctx, database)
	if err != nil {
		return err
	}
	tables, err := c.Tables(ctx, database)
	if err == nil {
		err = c.unused(ctx, database, tables...) // before any of them is dropped
	}
	if err == nil && c.folder == "" && len(tables) > 0 && database != Default {
		// Without an entry, a database in an object store would vanish with its last table.
		if err = c.put(ctx, Entry{Database: database, Created: c.clock.Now().UTC()}); errors.Is(err, deltalake.ErrExists) {
			err = nil
		}
	}
	for _, t := range tables {
		if err == nil {
			err = c.Drop(ctx, database, t, true)
		}
	}
	if err != nil {
		return err
	}
	return c.dropFunctions(ctx, database)
}

// DropDatabase forgets a database without tables, and the rights in it.
func (c *Catalog) DropDatabase(ctx context.Context, name string) error {
	e, err := c.Database(ctx, name)
	if err != nil {
		return err
	}
	name = e.Database
	tables, err := c.Tables(ctx, name)
	if err != nil {
		return err
	}
	if len(tables) > 0 || name == Default {
		return fmt.Errorf("database %s is %w: drop its %d tables first", name, ErrNotEmpty, len(tables))
	}
	if err := c.withoutFunctions(ctx, name); err != nil {
		return err
	}
	if c.folder != "" {
		if err := os.Remove(filepath.Join(c.folder, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("database %s is %w of other files: %w", name, ErrNotEmpty, err)
		}
		defer os.Remove(filepath.Join(c.folder, entries, name)) // an empty folder is no database
	}
	if err := c.store.Delete(ctx, entryPath(name, dbFile)); err != nil {
		return err
	}
	Observe(ctx, Event{Action: "drop", On: Object{Kind: KindDatabase, Database: strings.ToLower(name)}})
	if _, err := c.Database(ctx, name); !errors.Is(err, ErrNotFound) { // one in other letters, which has the same rights
		return err
	}
	if !hasOwnRights(name) {
		return nil
	}
	return c.rewriteRights(ctx, Person{}, func(r *Rights) error {
		delete(r.Databases, Top(name))
		r.forget(OnDatabase(name))
		return nil
	})
}

// Dropped returns the folders of the dropped tables that still have their files, by DATABASE.TABLE.
func (c *Catalog) Dropped(ctx context.Context) (map[string][]string, error) {
	names, err := c.folders(ctx, trash)
	all := map[string][]string{}
	for _, name := range names {
		parts := strings.SplitN(name, "-", 3)
		table := parts[len(parts)-1]
		all[table] = append(all[table], trash+name)
	}
	return all, err
}

// EmptyTrash deletes the files of tables that were dropped longer ago than keep.
func (c *Catalog) EmptyTrash(ctx context.Context, keep time.Duration) error {
	names, err := c.folders(ctx, trash)
	if err != nil {
		return err
	}
	before := c.clock.Now().Add(-keep)
	for _, name := range names {
		dropped, err := time.Parse(trashTime, name[:min(len(name), len(trashTime))])
		if err != nil || !dropped.Before(before) { // what somebody else put there stays
			continue
		}
		if err := c.DeleteFolder(ctx, trash+name); err != nil {
			return err
		}
	}
	return nil
}

// DeleteFolder deletes a folder of the lake for good. It must hold no table that has a name.
func (c *Catalog) DeleteFolder(ctx context.Context, folder string) error {
	if c.folder != "" {
		return os.RemoveAll(filepath.Join(c.folder, folder))
	}
	var paths []string
	for info, err := range c.store.List(ctx, folder+"/", "") {
		if err != nil {
			return err
		}
		paths = append(paths, info.Path)
	}
	return each(ctx, paths, c.store.Delete)
}
