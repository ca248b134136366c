package lake

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/hive"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/internal/localpath"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// Entry returns what the catalog says of a name as list gives it.
func (l *Lake) Entry(ctx context.Context, name string) (*catalog.Entry, error) {
	c, err := l.Catalog(ctx)
	if err != nil {
		return nil, err
	}
	database, table := stmt.InCatalog(strings.Split(name, "."))
	e, err := c.Table(ctx, database, table)
	if errors.Is(err, catalog.ErrNotFound) { // deeper than a database, or of Spark's and without a name
		return &catalog.Entry{Database: database, Name: table}, nil
	}
	return e, err
}

// Register makes an entry of the catalog, and its database if there is none.
func (l *Lake) Register(ctx context.Context, path []string, e catalog.Entry) error {
	c, err := l.CatalogToChange(ctx, path)
	if err != nil {
		return err
	}
	e.Database, e.Name = stmt.InCatalog(path)
	if _, err := c.Database(ctx, e.Database); errors.Is(err, catalog.ErrNotFound) {
		if err := c.Create(ctx, catalog.Entry{Database: e.Database}); err != nil && !errors.Is(err, catalog.ErrExists) {
			return err
		}
	}
	return c.Create(ctx, e)
}

// ExternalLocation returns where a table lies that the lake only has a name for; "": in the lake.
func (l *Lake) ExternalLocation(ctx context.Context, path []string) (string, error) {
	e, err := l.Entry(ctx, strings.Join(path, "."))
	if err != nil {
		return "", err
	}
	c, err := l.Catalog(ctx)
	if err != nil || e.Location == c.Location(e.Database, e.Name) {
		return "", err
	}
	return e.Location, nil
}

// ShownLocation returns where a table is, without the options of a URL, which may hold secrets.
func (l *Lake) ShownLocation(ctx context.Context, path []string) (string, error) {
	at, err := l.Location(ctx, path)
	if err != nil {
		return "", err
	}
	other, err := l.ExternalLocation(ctx, path)
	at, _, _ = strings.Cut(cmp.Or(other, at), "?")
	return at, err
}

// TableURI is ShownLocation as Spark writes it.
func (l *Lake) TableURI(ctx context.Context, path []string) (string, error) {
	at, err := l.ShownLocation(ctx, path)
	if !strings.Contains(at, ":/") {
		at = "file:" + localpath.Absolute(at)
	}
	return at, err
}

// ColumnsOf returns the columns of a table or view, and that view.
func (l *Lake) ColumnsOf(ctx context.Context, path []string) ([]deltalake.Field, *catalog.View, error) {
	_, err := l.Open(ctx, path)
	if other, ok := errors.AsType[*NotDeltaError](err); ok {
		fields, err := other.Table.Columns()
		return fields, nil, err
	}
	if v, ok := errors.AsType[*ViewError](err); ok {
		fields, err := v.Fields()
		return fields, v.View, err
	}
	t, err := l.Existing(ctx, path)
	if err != nil {
		return nil, nil, err
	}
	return t.Latest().Schema().Fields, nil, nil
}

// A NoTableError names a table that there is not, and the cure.
type NoTableError struct{ text string }

func (e *NoTableError) Error() string { return e.text }

// Unknown is the error for a name that no table has.
func (l *Lake) Unknown(name string) error { return &NoTableError{l.lacks(name)} }

func (l *Lake) lacks(name string) string {
	ctx := context.Background()
	all, err := l.List(ctx)
	if err != nil && l.LoadRights(ctx) == nil { // nobody knows who asks
		all, err = l.ListOf(ctx, func(n string) bool {
			database, _ := stmt.InCatalog(strings.Split(n, "."))
			return !l.guard.rights.Binds(database)
		})
	}
	if len(all) == 0 && err == nil && l.LoadRights(ctx) == nil && len(l.guard.rights.Databases) > 0 {
		return fmt.Sprintf("there is no table %s in %s, nor any other that is open to you", name, l.shown())
	}
	if err != nil || len(all) == 0 {
		return fmt.Sprintf("there is no table %s, and no other table was found in %s: "+
			"start the job that writes it, or choose another lake with --env or --lake", name, l.shown())
	}
	if slices.Contains(all, name) {
		if at, _ := l.ExternalLocation(ctx, []string{name}); at != "" {
			at, _, _ = strings.Cut(at, "?") // the options may hold secrets
			return fmt.Sprintf("%s is registered at %s, where there is no Delta table: write it first", name, at)
		}
		return fmt.Sprintf("%s is a table in a folder of that very name, with dots: delta.`%s` names it",
			name, l.Root+"/"+name)
	}
	if near := dataflow.Nearest(name, all); near != "" {
		return fmt.Sprintf("there is no table %s in %s: did you mean %s?", name, l.shown(), near)
	}
	return fmt.Sprintf("there is no table %s in %s: SHOW TABLES lists them", name, l.shown())
}

// SuggestDatabase adds to the error for a database that is not there which one may be meant.
func (l *Lake) SuggestDatabase(ctx context.Context, name string, err error) error {
	if !errors.Is(err, catalog.ErrNotFound) {
		return err
	}
	all, lerr := l.Databases(ctx)
	if lerr != nil {
		return err
	}
	if like := dataflow.Nearest(name, all); like != "" {
		return fmt.Errorf("%w: did you mean %s?", err, like)
	}
	return fmt.Errorf("%w: SHOW DATABASES lists them", err)
}

// A NotDeltaError is what opening a table in one of Hive's formats gives. Callers that can use one unwrap it.
type NotDeltaError struct{ Table *hive.Table }

func (e *NotDeltaError) Error() string {
	return fmt.Sprintf("%[1]s is not a Delta table, which this statement needs: CREATE TABLE … AS SELECT * FROM %[1]s copies it into one", e.Table)
}

// requireDelta returns a NotDeltaError for the entry of any other table.
func requireDelta(ctx context.Context, c *catalog.Catalog, e *catalog.Entry) error {
	t, err := hive.OpenTable(ctx, c, e)
	if t != nil {
		return &NotDeltaError{t}
	}
	return err
}
