package ddl

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// Grant is GRANT and REVOKE.
func (x *Executor) Grant(ctx context.Context, f *stmt.Fragment, n *syntax.Grant, out result.Output) error {
	c, who, err := x.grantor(ctx)
	if err != nil {
		return err
	}
	on := x.lake.Securable(f, n.Kind, n.Object)
	change := catalog.Change{Revoke: n.Revoke, On: on}
	for _, right := range n.Rights {
		if right == "ALL" {
			change.Rights = append(change.Rights, on.Kind.Rights()...)
		} else {
			change.Rights = append(change.Rights, catalog.Right(strings.ToLower(right)))
		}
	}
	if change.Grantees, err = x.grantees(ctx, f, n); err != nil {
		return err
	}
	changes := []catalog.Change{change}
	switch on.Kind {
	case catalog.KindDatabase:
		err = c.CheckGrantable(ctx, n.Object[0].Name)
	case catalog.KindTable:
		changes, err = x.tableChanges(ctx, f.Table(n.Object), n.Columns, change)
	case catalog.KindTopic, catalog.KindSecret: // they need not exist yet
	}
	if err != nil {
		return err
	}
	before, err := c.Rights(ctx)
	if err != nil {
		return err
	}
	if err := c.Grant(ctx, who, changes...); err != nil {
		return err
	}
	after, err := c.Rights(ctx)
	if err != nil {
		return err
	}
	return out.Done(describeChange(change, before, after), 0)
}

// describeChange says what a GRANT or a REVOKE has done.
func describeChange(c catalog.Change, before, after *catalog.Rights) string {
	what := "database " + c.On.Database
	if c.On.Database == "" {
		what = fmt.Sprintf("%s %s", c.On.Kind, c.On.Name)
	}
	switch {
	case !after.Closed(c.On):
		return "nothing was granted in " + what + ": it is open to all"
	case !before.Closed(c.On):
		return what + " is now closed, so users need a grant for it: SHOW GRANTS lists them"
	case !c.Revoke:
		return "granted"
	case after.Version() == before.Version():
		return "nothing was revoked, because there is no such grant: name the object and the grantee " +
			"as SHOW GRANTS ON " + c.On.String() + " does, with GROUP before a group"
	}
	return "revoked, but wider grants and those to groups still apply: SHOW GRANTS lists them"
}

// tableChanges checks that a table exists, and returns a change for it or for each of some columns.
func (x *Executor) tableChanges(
	ctx context.Context, path []string, columns []syntax.Ident, whole catalog.Change,
) (changes []catalog.Change, err error) {
	if columns == nil {
		_, _, err := x.lake.ColumnsOf(ctx, path)
		if whole.Revoke && errors.As(err, new(*lake.NoTableError)) && x.lake.Rights().Names(whole.On) {
			err = nil // its folder was deleted by hand
		}
		return []catalog.Change{whole}, err
	}
	t, err := x.lake.Existing(ctx, path)
	if errors.As(err, new(*lake.ViewError)) || errors.As(err, new(*lake.NotDeltaError)) {
		return nil, errors.New("only Delta tables have grants on columns: create a view with these columns, and grant that")
	}
	if err != nil {
		return nil, err
	}
	schema := t.Latest().Schema()
	for _, column := range columns {
		i := schema.Index(column.Name)
		if i < 0 {
			return nil, fmt.Errorf("%s has no column %s: DESCRIBE lists them", strings.Join(path, "."), column.Name)
		}
		change := whole
		change.On = catalog.OnColumn(whole.On, schema.Fields[i])
		changes = append(changes, change)
	}
	return changes, nil
}

func (x *Executor) grantees(ctx context.Context, f *stmt.Fragment, n *syntax.Grant) (all []string, err error) {
	for _, person := range n.People {
		if !person.Quoted && strings.EqualFold(person.Name, catalog.Public) {
			person.Name = catalog.Public
		}
		grantee, err := x.user(ctx, person.Name, !n.Revoke) // the token may be revoked by now
		if err != nil {
			return nil, err
		}
		all = append(all, grantee)
	}
	for _, group := range n.Groups {
		all = append(all, catalog.Group(group.Name))
	}
	for _, name := range n.Views {
		_, err := x.lake.Existing(ctx, f.Table(name))
		view, ok := errors.AsType[*lake.ViewError](err)
		if err == nil {
			return nil, fmt.Errorf("%s is a table, and TO VIEW needs a view", name)
		} else if !ok {
			return nil, err
		}
		all = append(all, view.Reader.Grantee())
	}
	return all, nil
}

// user returns the grantee for the present holder of a name.
func (x *Executor) user(ctx context.Context, name string, mustExist bool) (string, error) {
	if name == catalog.Public {
		return name, nil
	}
	id, known, err := x.knows(ctx, name)
	if err == nil && mustExist && !known {
		err = fmt.Errorf("nobody has a token named %[1]s, so it would get no rights: weir token list has the names, "+
			"weir token create --name %[1]s makes one; a user of single sign-on must log in first, "+
			"and a group is written GROUP %[1]s", name)
	}
	return catalog.Person{Name: name, ID: id}.Grantee(), err
}

// grantor returns the catalog and the user for a statement that changes rights.
func (x *Executor) grantor(ctx context.Context) (c *catalog.Catalog, who catalog.Person, err error) {
	if err := x.lake.MayChangeNow(); err != nil {
		return nil, who, err
	}
	if who, err = x.lake.Who(ctx); err != nil {
		return nil, who, err
	}
	if who.Admin && who.Name == "" {
		return nil, who, errors.New("the cluster asks nobody who he is, so rights would bind nobody: start it with --secret-file")
	}
	c, err = x.lake.Catalog(ctx)
	return c, who, err
}
