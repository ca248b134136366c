package sql

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// forget takes away what the session keeps of a name that is no more.
func (s *Session) forget(ctx context.Context, path []string) error {
	s.lake.Forget(ctx, path)
	t, err := s.apart(ctx, stmt.Ref{Path: path})
	if err != nil {
		return err
	}
	view := t.View()
	maps.DeleteFunc(s.views, func(name string, _ shownAt) bool { return strings.EqualFold(name, view) })
	return s.db.Exec(ctx, duck.Query{Text: "DROP VIEW IF EXISTS memory." + view})
}

// apart tells a table from those of the session whose names differ in the case of letters alone: DuckDB does not.
func (s *Session) apart(ctx context.Context, t stmt.Ref) (stmt.Ref, error) {
	if len(t.Path) == 1 && strings.ContainsAny(t.Path[0], "/.") || len(t.Path) == 2 && strings.Contains(t.Path[1], "/") {
		return t, nil // a file or a folder
	}
	s.lake.Revisit(ctx, t.Path)
	at, err := s.lake.Place(ctx, t.Path)
	if err != nil {
		return t, fmt.Errorf("table %s: %w", t, err)
	}
	key, last := strings.ToLower(strings.Join(t.Path, "\x00")), len(at.Path)-1
	t.Twin = slices.IndexFunc(s.places[key], func(o lake.Place) bool {
		return slices.Equal(o.Path[:last], at.Path[:last]) && (!o.Exists || !at.Exists || o.Path[last] == at.Path[last])
	})
	if t.Twin < 0 {
		t.Twin = len(s.places[key])
		s.places[key] = append(s.places[key], at)
	} else if at.Exists {
		s.places[key][t.Twin] = at
	}
	return t, nil
}

// notTemporary refuses to change the lake's table under a name that means a temporary one.
func (s *Session) notTemporary(ctx context.Context, f *stmt.Fragment, table syntax.Name) error {
	if s.translator.temporary(table) != nil {
		return sqltext.Mistakef("",
			"%s is a temporary view, and %s needs a table of the lake: name that with its database",
			table, f.Verb)
	}
	name, err := s.db.TemporaryName(ctx, table)
	if name == "" {
		return err
	}
	return fmt.Errorf("%[1]s is a temporary table or view of this session, and %[2]s changes only tables of the lake: use CREATE OR REPLACE TEMP TABLE, or write %[3]s.%[1]s for the lake's table",
		name, f.Verb, cmp.Or(f.Within, catalog.Default))
}

// use is USE name: tables that are named without a database are those of one, for this session.
func (s *Session) use(ctx context.Context, name string, out Output) error {
	within := ""
	if !strings.EqualFold(name, catalog.Default) && !strings.EqualFold(name, "main") {
		c, err := s.lake.Catalog(ctx)
		if err == nil {
			_, err = c.Database(ctx, name)
		}
		if err != nil {
			return s.lake.SuggestDatabase(ctx, name, err)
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
	return s.use(ctx, within, &result.Shape{})
}

// Within returns the database of tables that are named without one.
func (s *Session) Within() string { return cmp.Or(s.within, "main") }

// InCatalog returns the database and the table that a name in a query means. It reports false if something of the
// session's may hide that table. It neither reads the lake nor starts DuckDB.
func (s *Session) InCatalog(ctx context.Context, name syntax.Name) (database, table string, ok bool) {
	path := (&stmt.Fragment{Within: s.within}).Table(name)
	database, table = stmt.InCatalog(path)
	hidden := s.remote != nil || s.translator.temporary(name) != nil || external.IsFileSource(path) ||
		informs(stmt.Ref{Path: path}) || s.declared.has(table) || s.declared.has(database+"."+table)
	if !hidden && s.Started() {
		temporary, err := s.db.HasTemporary(ctx, table)
		hidden = temporary || err != nil
	}
	return database, table, !hidden
}
