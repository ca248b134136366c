package catalog

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
)

// A Folder is the lake's own place for the Delta table with a name, in the letters that its path has.
type Folder struct{ Database, Name string }

func (f Folder) path() string { return where(f.Database, f.Name) }

// FindFolder returns the folder of a Delta table in whatever letters it is named, or false. moving says that a move of
// the table was interrupted, so that it cannot be opened.
func (c *Catalog) FindFolder(ctx context.Context, f Folder) (_ Folder, found, moving bool, err error) {
	if f.Database, err = c.database(ctx, f.Database); err != nil {
		return f, false, false, err
	}
	if f.Name, found, err = c.Spelled(ctx, where(f.Database, ""), f.Name, true); !found || err != nil {
		return f, false, false, err
	}
	_, to, err := c.movingTo(ctx, f.path())
	return f, true, to != "", err
}

// Store returns the objects of a folder.
func (c *Catalog) Store(f Folder) deltalake.Store { return deltalake.Sub(c.store, f.path()) }

// MoveFolder moves a Delta table with its entry to a folder that has no table. It first finishes an interrupted move of
// that table, wherever that leads. The new folder may have leftovers, such as the notes of the table's former readers.
func (c *Catalog) MoveFolder(ctx context.Context, from, to Folder) error {
	if err := valid(to.Database, to.Name); err != nil {
		return err
	}
	at := from.path()
	_, began, err := c.movingTo(ctx, at)
	if began != "" {
		at, err = began, c.moveObjects(ctx, at, began, nil)
	}
	if err == nil && at != to.path() {
		err = c.moveReadable(ctx, at, to.path())
	}
	if err != nil || from == to {
		return err
	}
	e, err := c.read(ctx, entryPath(from.Database, from.Name))
	if errors.Is(err, ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	e.Database, e.Name, e.Location = to.Database, to.Name, ""
	if err := c.replace(ctx, *e); err != nil {
		return err
	}
	return c.store.Delete(ctx, entryPath(from.Database, from.Name))
}

// moveReadable is move for a table that nobody writes. Where it must copy, the table can be read until all its data
// files are copied.
func (c *Catalog) moveReadable(ctx context.Context, from, to string) error {
	if c.folder != "" {
		if err := c.move(ctx, from, to); !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	data := map[string]bool{}
	for info, err := range c.store.List(ctx, from+"/", "") {
		if err != nil {
			return err
		}
		if !strings.HasPrefix(info.Path, from+"/_") {
			data[info.Path] = true
		}
	}
	err := each(ctx, slices.Collect(maps.Keys(data)), func(ctx context.Context, path string) error {
		return c.copy(ctx, to+strings.TrimPrefix(path, from), path)
	})
	if err != nil {
		return err
	}
	return c.moveObjects(ctx, from, to, data)
}
