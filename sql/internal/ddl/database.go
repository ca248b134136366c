package ddl

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/result"
)

// CreateDatabase is CREATE DATABASE [IF NOT EXISTS] name. Who makes it on a server owns it.
func (x *Executor) CreateDatabase(ctx context.Context, n *syntax.CreateDatabase, out result.Output) error {
	name := n.Database.Name
	c, err := x.lake.CatalogToChange(ctx, []string{name, ""})
	if err != nil {
		return err
	}
	err = c.Create(ctx, catalog.Entry{Database: name})
	if errors.Is(err, catalog.ErrExists) && n.IfNotExists {
		return out.Done("database "+name+" already exists", 0)
	}
	if errors.Is(err, catalog.ErrExists) {
		return fmt.Errorf("%w: IF NOT EXISTS does not mind", err)
	}
	if err != nil {
		return err
	}
	if x.db.Confined { // its server knows who it is; elsewhere there may be no cluster to ask
		who, err := x.lake.Who(ctx)
		if err == nil {
			err = c.Own(ctx, who, name)
		}
		if err != nil {
			return err
		}
	}
	return out.Done("database "+name+" is created", 0)
}

// DropDatabase is DROP DATABASE [IF EXISTS] name [CASCADE].
func (x *Executor) DropDatabase(ctx context.Context, n *syntax.Drop, out result.Output) error {
	name := n.Name.String()
	c, err := x.lake.CatalogToChange(ctx, []string{name, ""})
	if err != nil {
		return err
	}
	if _, err = c.Database(ctx, name); err == nil && n.Cascade {
		err = c.DropTables(ctx, name)
	}
	if err == nil {
		err = c.DropDatabase(ctx, name)
	}
	switch {
	case errors.Is(err, catalog.ErrNotFound) && n.IfExists:
		return out.Done("there is no database "+name, 0)
	case errors.Is(err, catalog.ErrNotEmpty) && !n.Cascade:
		return fmt.Errorf("%w, or say CASCADE", err)
	case err != nil:
		return x.lake.SuggestDatabase(ctx, name, err)
	}
	return out.Done("database "+name+" is dropped", 0)
}

// AlterDatabase is ALTER DATABASE name OWNER TO somebody.
func (x *Executor) AlterDatabase(ctx context.Context, n *syntax.AlterDatabase, out result.Output) error {
	name, owner := n.Database.Name, n.Owner.Name
	c, who, err := x.grantor(ctx)
	if err != nil {
		return err
	}
	grantee, err := x.user(ctx, owner, true)
	if err != nil {
		return err
	}
	if err := c.ChangeRights(ctx, who, name, func(g *catalog.Grants) { g.Owner = grantee }); err != nil {
		return err
	}
	catalog.Observe(ctx, catalog.Event{Action: "owner", On: catalog.OnDatabase(name), Grantees: []string{grantee}})
	return out.Done(fmt.Sprintf("database %s belongs to %s", catalog.Top(name), owner), 0)
}
