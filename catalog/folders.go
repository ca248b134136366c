package catalog

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
)

// A Folder is the lake's own place for the Delta table with a name, in the letters that its path has.
type Folder struct{ Database, Name string }

func (f Folder) path() string { return where(f.Database, f.Name) }

// FindFolder returns the folder of a Delta table in whatever letters it is named, or false. moving says that a move of
// the table has not finished, so that Holder may be another folder.
func (c *Catalog) FindFolder(ctx context.Context, f Folder) (_ Folder, found, moving bool, err error) {
	if f.Database, err = c.database(ctx, f.Database); err != nil {
		return f, false, false, err
	}
	if f.Name, found, err = c.Spelled(ctx, where(f.Database, ""), f.Name, true); !found || err != nil {
		return f, false, false, err
	}
	to, _, err := c.destination(ctx, f.path())
	return f, true, to != "", err
}

// Holder returns the folder in which the table of f can be read. That is f until a move closes its log.
func (c *Catalog) Holder(ctx context.Context, f Folder) (Folder, error) {
	_, to, err := c.movingTo(ctx, f.path())
	if to == "" || strings.HasPrefix(to, trash) {
		return f, err
	}
	if database, name, ok := strings.Cut(to, "/"); ok {
		return Folder{database, name}, err
	}
	return Folder{Default, to}, err
}

// Store returns the objects of a folder.
func (c *Catalog) Store(f Folder) deltalake.Store { return deltalake.Sub(c.store, f.path()) }

// MoveFolder moves a Delta table with its entry to a folder that has no table. It first finishes an interrupted move of
// that table, wherever that leads. The new folder may have leftovers, such as the notes of the table's former readers.
func (c *Catalog) MoveFolder(ctx context.Context, from, to Folder) error {
	if err := valid(to.Database, to.Name); err != nil {
		return err
	}
	if err := c.claim(ctx, to.Database, to.Name); err != nil {
		return err
	}
	if err := c.copyIndexes(ctx, from, to); err != nil {
		return err
	}
	at := from.path()
	began, closed, err := c.destination(ctx, at)
	if closed {
		at, err = began, c.moveObjects(ctx, at, began, nil)
	} else if began != "" {
		at, err = began, c.moveByCopy(ctx, at, began)
	}
	if errors.Is(err, errDiverged) && began != to.path() { // that move was given up, and its name is in use
		at, err = from.path(), c.store.Delete(ctx, from.path()+moveNote)
	}
	if err == nil && at != to.path() {
		err = c.moveReadable(ctx, at, to.path())
	}
	if err == nil {
		err = c.moveGrants(ctx, &Entry{Database: from.Database, Name: from.Name}, &Entry{Database: to.Database, Name: to.Name})
	}
	if err == nil {
		vacated := slices.DeleteFunc([]string{from.path(), at}, func(path string) bool { return path == to.path() })
		err = c.dropIndexes(ctx, vacated...)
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
