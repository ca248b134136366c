package ddl

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/result"
)

// Grant is GRANT rights ON DATABASE name TO people, and REVOKE … FROM.
func (x *Executor) Grant(ctx context.Context, n *syntax.Grant, out result.Output) error {
	give, database := !n.Revoke, n.Database.Name
	var rights []catalog.Right
	for _, right := range n.Rights {
		if right == "ALL" {
			rights = append(rights, catalog.AllRights...)
		} else {
			rights = append(rights, catalog.Right(strings.ToLower(right)))
		}
	}
	people := syntax.Names(n.People)
	for i, person := range n.People {
		if !person.Quoted && strings.EqualFold(person.Name, catalog.Public) {
			people[i] = catalog.Public
		}
	}
	named := people
	if !give {
		named = nil // his token may be revoked by now
	}
	if err := x.changeRights(ctx, database, named, func(g *catalog.Grants) {
		if give {
			g.Grant(people, rights)
		} else {
			g.Revoke(people, rights)
		}
	}); err != nil {
		return err
	}
	if !x.lake.Rights().Binds(database) {
		return out.Done(fmt.Sprintf("nothing was granted in database %s: it is open to all", catalog.Top(database)), 0)
	}
	return out.Done(fmt.Sprintf("database %s is open to those alone who have a right there: SHOW GRANTS lists them", catalog.Top(database)), 0)
}

// known refuses a name that nobody has.
func (x *Executor) known(ctx context.Context, name string) error {
	if x.knows == nil || name == catalog.Public {
		return nil
	}
	if _, ok, err := x.knows(ctx, name); ok || err != nil {
		return err
	}
	return fmt.Errorf("nobody has a token named %[1]s, so it would get no rights: weir token list has the names, weir token create --name %[1]s makes one", name)
}

// changeRights changes what is said of a database, if who runs the statement may. It names people who get
// rights by that.
func (x *Executor) changeRights(
	ctx context.Context, database string, people []string, change func(*catalog.Grants),
) error {
	if err := x.lake.MayChangeNow(); err != nil {
		return err
	}
	who, err := x.lake.Who(ctx)
	if err != nil {
		return err
	}
	if who.Admin && who.Name == "" {
		return errors.New("the cluster asks nobody who he is, so rights would bind nobody: start it with --secret-file")
	}
	for _, name := range people {
		if err := x.known(ctx, name); err != nil {
			return err
		}
	}
	c, err := x.lake.Catalog(ctx)
	if err != nil {
		return err
	}
	if err := c.ChangeRights(ctx, who, database, change); err != nil {
		return err
	}
	x.lake.ForgetRights()
	return x.lake.LoadRights(ctx)
}
