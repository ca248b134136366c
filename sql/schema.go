package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/syntax"
)

// createDatabase is CREATE DATABASE [IF NOT EXISTS] name. Who makes it on a server owns it.
func (s *Session) createDatabase(ctx context.Context, n *syntax.CreateDatabase, out Output) error {
	name := n.Database.Name
	c, err := s.lake.naming(ctx, []string{name, ""})
	if err != nil {
		return err
	}
	err = c.Create(ctx, catalog.Entry{Database: name})
	if errors.Is(err, catalog.ErrExists) && n.IfNotExists {
		return out.Done("there is a database "+name+" already", 0)
	}
	if errors.Is(err, catalog.ErrExists) {
		return fmt.Errorf("%w: IF NOT EXISTS does not mind", err)
	}
	if err != nil {
		return err
	}
	if s.opts.Confined { // its server knows who it is; elsewhere there may be no cluster to ask
		who, err := s.lake.guard.who(ctx)
		if err == nil {
			err = c.Own(ctx, who, name)
		}
		if err != nil {
			return err
		}
	}
	return out.Done("there is a database "+name, 0)
}

// use is USE name: tables that are named without a database are those of one, for this session.
func (s *Session) use(ctx context.Context, name string, out Output) error {
	within := ""
	if !strings.EqualFold(name, catalog.Default) && !strings.EqualFold(name, "main") {
		c, err := s.lake.catalog(ctx)
		if err == nil {
			_, err = c.Database(ctx, name)
		}
		if err != nil {
			return s.lake.near(ctx, name, err)
		}
		within = name
	}
	s.within = within
	return out.Done("names without a database are those of "+name, 0)
}

// UseFirst is USE for the first of some names, as clients of PostgreSQL say them in a search_path. "$user" and
// the schemas of PostgreSQL's own are none; without another, tables are those of the lake itself.
func (s *Session) UseFirst(ctx context.Context, path string) error {
	within := catalog.Default
	for name := range strings.SplitSeq(path, ",") {
		name = strings.Trim(name, ` '"`)
		if known := strings.ToLower(name); known == "" || known == "$user" || known == "default" || known == "public" || known == "main" || strings.HasPrefix(known, "pg_") {
			continue
		}
		if within != catalog.Default {
			return fmt.Errorf("search_path names %s and %s, and tables without a database are those of one: leave one out", within, name)
		}
		within = name
	}
	return s.use(ctx, within, &shape{})
}

// Within returns the database of tables that are named without one.
func (s *Session) Within() string { return cmp.Or(s.within, "main") }

// dropDatabase is DROP DATABASE [IF EXISTS] name [CASCADE].
func (s *Session) dropDatabase(ctx context.Context, n *syntax.Drop, out Output) error {
	name := n.Name.String()
	c, err := s.lake.naming(ctx, []string{name, ""})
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
		return s.lake.near(ctx, name, err)
	}
	return out.Done("database "+name+" is dropped", 0)
}

// alterDatabase is ALTER DATABASE name OWNER TO somebody.
func (s *Session) alterDatabase(ctx context.Context, n *syntax.AlterDatabase, out Output) error {
	name, owner := n.Database.Name, n.Owner.Name
	if err := s.changeRights(ctx, name, []string{owner}, func(g *catalog.Grants) { g.Owner = owner }); err != nil {
		return err
	}
	return out.Done(fmt.Sprintf("database %s belongs to %s", catalog.Top(name), owner), 0)
}

// showDatabases lists those that who asks may see.
func (s *Session) showDatabases(ctx context.Context, out Output) error {
	all, err := s.lake.databases(ctx)
	if err != nil {
		return err
	}
	return give(out, []Column{{"database", "VARCHAR"}}, func(row func(...any)) {
		for _, name := range all {
			row(name)
		}
	})
}

// databases returns the names of those that who asks may see.
func (l *lake) databases(ctx context.Context) (seen []string, err error) {
	c, err := l.catalog(ctx)
	if err != nil {
		return nil, err
	}
	all, err := c.Databases(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range all {
		err := l.mayIn(ctx, name, catalog.See)
		if errors.As(err, new(*catalog.DeniedError)) {
			continue
		}
		if err != nil {
			return nil, err
		}
		seen = append(seen, name)
	}
	return seen, nil
}

// near adds to the error for a database that is not there which one may be meant.
func (l *lake) near(ctx context.Context, name string, err error) error {
	if !errors.Is(err, catalog.ErrNotFound) {
		return err
	}
	all, lerr := l.databases(ctx)
	if lerr != nil {
		return err
	}
	if like := dataflow.Nearest(name, all); like != "" {
		return fmt.Errorf("%w: did you mean %s?", err, like)
	}
	return fmt.Errorf("%w: SHOW DATABASES lists them", err)
}

// listIn is list for the tables of one database, or those of all where it is "".
func (l *lake) listIn(ctx context.Context, database string) (names []string, err error) {
	if database == "" {
		return l.list(ctx)
	}
	top := strings.EqualFold(database, catalog.Default) || strings.EqualFold(database, "main")
	at, err := l.place(ctx, []string{database, ""})
	if err == nil {
		names, err = l.listOf(ctx, func(n string) bool {
			return top && !strings.Contains(n, ".") || !top && strings.HasPrefix(n, at.path[0]+".")
		})
	}
	if err != nil {
		return nil, err
	}
	if len(names) > 0 || top {
		return names, nil
	}
	err = l.mayIn(ctx, database, catalog.See)
	if err == nil {
		var c *catalog.Catalog
		if c, err = l.catalog(ctx); err == nil {
			_, err = c.Database(ctx, database)
		}
	}
	return nil, l.near(ctx, database, err)
}
