package ddl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// DropTable is DROP TABLE.
func (x *Executor) DropTable(ctx context.Context, f *stmt.Fragment, n *syntax.Drop, out result.Output) error {
	path := f.Table(n.Name)
	temporary, err := x.db.TemporaryName(ctx, n.Name)
	if err != nil {
		return err
	}
	if temporary != "" {
		defer x.db.Invalidate()
		if err := x.db.Exec(ctx, duck.Query{Text: "DROP TABLE temp.main." + sqltext.Ident(temporary)}); err != nil {
			return err
		}
		return out.Done("the temporary table "+temporary+" is dropped", 0)
	}
	c, err := x.lake.CatalogToChange(ctx, path)
	if err != nil {
		return err
	}
	database, name, err := entryName(ctx, c, path)
	if err != nil {
		return err
	}
	stay := "; its files are in the folder _trash of the lake"
	e, err := c.Table(ctx, database, name)
	if err == nil && e.View != nil {
		return fmt.Errorf("%s is a view: DROP VIEW takes it away", strings.Join(path, "."))
	}
	if err == nil && !e.OwnsFiles() {
		stay = "; its files stay at " + e.Location
	}
	if err == nil && e.Metastore != "" {
		stay += "; weir catalog follow brings the name back unless the table is dropped in " + e.Metastore + ", too"
	}
	err = c.Drop(ctx, database, name, true)
	if errors.Is(err, catalog.ErrNotFound) {
		if n.IfExists {
			return out.Done(fmt.Sprintf("there is no %s", strings.Join(path, ".")), 0)
		}
		return x.lake.Unknown(strings.Join(path, "."))
	}
	if err != nil {
		return err
	}
	if err := x.session.Forget(ctx, path); err != nil {
		return err
	}
	return out.Done(fmt.Sprintf("%s is dropped%s", strings.Join(path, "."), stay), 0)
}

// DropMaterialized is DROP MATERIALIZED VIEW.
func (x *Executor) DropMaterialized(ctx context.Context, f *stmt.Fragment, n *syntax.Drop, out result.Output) error {
	t, err := x.lake.Open(ctx, f.Table(n.Name))
	if err == nil {
		_, err = lake.MaterializedInfo(n.Name.String(), t.Latest())
	}
	if err != nil && !errors.Is(err, deltalake.ErrNotFound) {
		return err
	}
	return x.DropTable(ctx, f, n, out)
}

// DropView is DROP VIEW. A view of the session hides one of the lake.
func (x *Executor) DropView(ctx context.Context, f *stmt.Fragment, n *syntax.Drop, out result.Output) error {
	path := f.Table(n.Name)
	called := strings.Join(path, ".")
	if len(n.Name) == 1 {
		name := path[len(path)-1]
		hidden, err := x.db.HasTemporary(ctx, name)
		if err != nil {
			return err
		}
		if hidden {
			defer x.db.Invalidate()
			if err := x.db.Exec(ctx, duck.Query{Text: "DROP VIEW temp." + sqltext.Ident(name)}); err != nil {
				return err
			}
			return out.Done(name+" is dropped", 0)
		}
	}
	_, err := x.lake.View(ctx, path)
	if n.IfExists && errors.As(err, new(*lake.NoTableError)) {
		return out.Done("there is no "+called, 0)
	}
	if err != nil {
		return err
	}
	c, err := x.lake.CatalogToChange(ctx, path)
	if err != nil {
		return err
	}
	database, name, err := entryName(ctx, c, path)
	if err != nil {
		return err
	}
	if err := c.Drop(ctx, database, name, false); err != nil {
		return err
	}
	if err := x.session.Forget(ctx, path); err != nil {
		return err
	}
	return out.Done(called+" is dropped", 0)
}

// entryName returns the name under which the catalog has a table or a view. Statements ignore letter case, and the
// catalog does not. If the catalog has no such entry, it returns the name as it was written.
func entryName(ctx context.Context, c *catalog.Catalog, path []string) (database, name string, _ error) {
	database, name = stmt.InCatalog(path)
	if _, err := c.Table(ctx, database, name); !errors.Is(err, catalog.ErrNotFound) {
		return database, name, err
	}
	all, err := c.Tables(ctx, database)
	if like := slices.DeleteFunc(all, func(n string) bool { return !strings.EqualFold(n, name) }); len(like) == 1 {
		name = like[0]
	}
	return database, name, err
}
