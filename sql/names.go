package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/syntax"
)

// enter makes an entry of the catalog, and its database if there is none.
func (s *Session) enter(ctx context.Context, path []string, e catalog.Entry) error {
	c, err := s.lake.naming(ctx, path)
	if err != nil {
		return err
	}
	e.Database, e.Name = inCatalog(path)
	if _, err := c.Database(ctx, e.Database); errors.Is(err, catalog.ErrNotFound) {
		if err := c.Create(ctx, catalog.Entry{Database: e.Database}); err != nil && !errors.Is(err, catalog.ErrExists) {
			return err
		}
	}
	return c.Create(ctx, e)
}

// dropTable is DROP TABLE.
func (s *Session) dropTable(ctx context.Context, f *fragment, n *syntax.Drop, out Output) error {
	path := f.table(n.Name)
	temporary, err := s.temporaryName(ctx, n.Name)
	if err != nil {
		return err
	}
	if temporary != "" {
		if err := s.exec(ctx, query{text: "DROP TABLE temp.main." + ident(temporary)}); err != nil {
			return err
		}
		return out.Done("the temporary table "+temporary+" is dropped", 0)
	}
	c, err := s.lake.naming(ctx, path)
	if err != nil {
		return err
	}
	database, name := inCatalog(path)
	stay := "; its files are in the folder _trash of the lake"
	e, err := c.Table(ctx, database, name)
	if err == nil && e.View != nil {
		return fmt.Errorf("%s is a view: DROP VIEW takes it away", strings.Join(path, "."))
	}
	if err == nil && e.Location != c.Location(e.Database, e.Name) {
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
		return s.lake.unknown(strings.Join(path, "."))
	}
	if err != nil {
		return err
	}
	if err := s.forget(ctx, path); err != nil {
		return err
	}
	return out.Done(fmt.Sprintf("%s is dropped%s", strings.Join(path, "."), stay), 0)
}

// forget takes away what the session keeps of a name that is no more.
func (s *Session) forget(ctx context.Context, path []string) error {
	if at, err := s.lake.location(ctx, path); err == nil {
		delete(s.lake.tables, catalog.Canonical(at))
		delete(s.lake.now, at)
	}
	t, err := s.apart(ctx, ref{path: path})
	if err != nil {
		return err
	}
	view := t.view()
	maps.DeleteFunc(s.views, func(name string, _ shownAt) bool { return strings.EqualFold(name, view) })
	return s.exec(ctx, query{text: "DROP VIEW IF EXISTS memory." + view})
}

// apart tells a table from those of the session whose names differ in the case of letters alone: DuckDB does not.
func (s *Session) apart(ctx context.Context, t ref) (ref, error) {
	if len(t.path) == 1 && strings.ContainsAny(t.path[0], "/.") || len(t.path) == 2 && strings.Contains(t.path[1], "/") {
		return t, nil // a file or a folder
	}
	at, err := s.lake.place(ctx, t.path)
	if err != nil {
		return t, fmt.Errorf("table %s: %w", t, err)
	}
	key, last := strings.ToLower(strings.Join(t.path, "\x00")), len(at.path)-1
	t.twin = slices.IndexFunc(s.places[key], func(o spot) bool {
		return slices.Equal(o.path[:last], at.path[:last]) && (!o.there || !at.there || o.path[last] == at.path[last])
	})
	if t.twin < 0 {
		t.twin = len(s.places[key])
		s.places[key] = append(s.places[key], at)
	} else if at.there {
		s.places[key][t.twin] = at
	}
	return t, nil
}

// temporaryName returns a name if a temporary table or view of the session has it. In a query, that hides
// the lake's table of the same name.
func (s *Session) temporaryName(ctx context.Context, name syntax.Name) (string, error) {
	if len(name) > 1 {
		return "", nil
	}
	if hidden, err := s.hides(ctx, name[0].Name); !hidden || err != nil {
		return "", err
	}
	return name[0].Name, nil
}

// notTemporary refuses to change the lake's table under a name that means a temporary one.
func (s *Session) notTemporary(ctx context.Context, f *fragment, table syntax.Name) error {
	if s.translator.temporary(table) != nil {
		return fmt.Errorf("%s is a temporary view, and %s needs a table of the lake: name that with its database", table, f.verb)
	}
	name, err := s.temporaryName(ctx, table)
	if name == "" {
		return err
	}
	return fmt.Errorf("%[1]s is a temporary table or view of this session, and %[2]s changes only tables of the lake: use CREATE OR REPLACE TEMP TABLE, or write %[3]s.%[1]s for the lake's table",
		name, f.verb, cmp.Or(f.within, catalog.Default))
}
