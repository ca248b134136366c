package sql

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	duckdb "github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/syntax"
)

// A guard knows who runs a session's statements, and what he may do.
type guard struct {
	person func(context.Context) (catalog.Person, error) // nil: nobody knows
	writer func(context.Context) (catalog.Person, error) // as Options.Writer; nil: nobody is asked
	rights *catalog.Rights                               // those that hold for what runs; nil: nobody has looked
	verb   string                                        // of what runs in a transaction; "": it is in none

	readOnly bool
}

// stages reports whether the statement runs in a transaction that can stage its commits.
func (g *guard) stages() bool { return slices.Contains(stagedVerbs, g.verb) }

// alone refuses a change that takes effect at once, if the statement runs in a transaction or may only read.
func (g *guard) alone() error {
	switch {
	case g.readOnly:
		return ErrReadOnly
	case g.verb != "":
		return &TransactionError{g.verb}
	}
	return nil
}

// who returns who runs the statements.
func (g *guard) who(ctx context.Context) (catalog.Person, error) {
	if g.person == nil {
		return catalog.Person{}, nil
	}
	return g.person(ctx)
}

// may returns why something may not be done with the table at a path, or nil. In a database that is open
// to all, it matters only who writes.
func (l *lake) may(ctx context.Context, path []string, need ...catalog.Right) error {
	database, _ := inCatalog(l.below(path))
	return l.mayIn(ctx, database, need...)
}

// naming returns the catalog, to make, rename or drop what is at some paths.
func (l *lake) naming(ctx context.Context, paths ...[]string) (*catalog.Catalog, error) {
	if err := l.guard.alone(); err != nil {
		return nil, err
	}
	for _, path := range paths {
		if err := l.may(ctx, path, catalog.Create); err != nil {
			return nil, err
		}
	}
	return l.catalog(ctx)
}

// look reads the rights that hold for the statement.
func (l *lake) look(ctx context.Context) error {
	if l.guard.rights != nil {
		return nil
	}
	c, err := l.catalog(ctx)
	if err == nil {
		l.guard.rights, err = c.Rights(ctx)
	}
	return err
}

func (l *lake) mayIn(ctx context.Context, database string, need ...catalog.Right) error {
	if catalog.Writes(need...) && (l.guard.readOnly || !l.guard.stages()) {
		if err := l.guard.alone(); err != nil {
			return err
		}
	}
	if err := l.look(ctx); err != nil {
		return err
	}
	if !l.guard.rights.Binds(database) {
		return l.guard.mayInOpen(ctx, database, need)
	}
	who, err := l.guard.who(ctx)
	if err != nil {
		return fmt.Errorf("database %s is open to some alone: %w", catalog.Top(database), err)
	}
	return l.guard.rights.May(who, database, need...)
}

// mayInOpen is mayIn for a database without grants, in which a viewer may only read.
func (g *guard) mayInOpen(ctx context.Context, database string, need []catalog.Right) error {
	if g.writer == nil || !catalog.Writes(need...) {
		return nil
	}
	who, err := g.writer(ctx)
	if err != nil {
		return err
	}
	return g.rights.May(who, database, need...)
}

// identify tells the guard how to learn who runs the statements.
func (g *guard) identify(o Options) {
	g.person, g.writer = o.Person, o.Writer
	if o.Confined {
		g.writer = o.Person
	}
}

// below returns the path in the lake of a table that is named by its folder, if it lies there.
func (l *lake) below(path []string) []string {
	if len(path) != 2 || !strings.EqualFold(path[0], "delta") || !strings.Contains(path[1], "/") {
		return path
	}
	at := strings.TrimPrefix(path[1], "file:")
	if l.local {
		if abs, err := filepath.Abs(at); err == nil {
			at = filepath.ToSlash(abs)
		}
	}
	if rest, ok := strings.CutPrefix(at, filepath.ToSlash(l.root)+"/"); ok {
		return strings.Split(rest, "/")
	}
	return path
}

// paths returns the folders and files right below a lake on disk that a statement may name by their
// paths: those of databases that are open to who runs it, and none of Weir's own.
func (l *lake) paths(ctx context.Context) (folders, files []string, err error) {
	if !l.local {
		return nil, nil, nil
	}
	all, err := os.ReadDir(l.root)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, nil, err
	}
	for _, f := range all {
		name := f.Name()
		if name[0] == '_' || name[0] == '.' {
			continue
		}
		at := filepath.Join(l.root, name)
		err := l.mayRead(ctx, name)
		switch {
		case errors.As(err, new(*catalog.DeniedError)):
		case err != nil:
			return nil, nil, err
		case f.IsDir():
			folders = append(folders, at)
		default:
			files = append(files, at)
		}
	}
	return folders, files, nil
}

// mayRead returns why the files may not be read that lie at a name right below a lake on disk, or nil.
func (l *lake) mayRead(ctx context.Context, name string) error {
	at := filepath.Join(l.root, name)
	f, err := os.Lstat(at)
	if err == nil && !f.IsDir() || exists(filepath.Join(at, "_delta_log")) {
		name = catalog.Default
	}
	return l.mayIn(ctx, name, catalog.Select)
}

// shut says why a server does not open a file of its lake; nil: it lies elsewhere.
func (l *lake) shut(ctx context.Context, path string) error {
	rest, inside := strings.CutPrefix(absolute(path), l.root+string(filepath.Separator))
	if !l.local || !inside {
		return nil
	}
	top, _, _ := strings.Cut(rest, string(filepath.Separator))
	if top[0] == '_' || top[0] == '.' {
		return refused("%s is of the lake's own files, which no statement reads", path)
	}
	if strings.ContainsAny(top, wild) {
		return refused("%s is in more than one database: name one of them", path)
	}
	if err := l.mayRead(ctx, top); err != nil {
		return err
	}
	return refused("%s was not there when the connection began: connect again to read files in %s", path, top)
}

func refused(format string, args ...any) error {
	return &duckdb.Error{Type: duckdb.ErrorTypePermission, Msg: fmt.Sprintf(format, args...)}
}

// renewed begins a statement with the rights of now. What was shown before under others is forgotten.
func (s *Session) renewed(ctx context.Context) error {
	s.printer.begin()
	s.routines.begin()
	if err := s.external.begin(); err != nil {
		return err
	}
	before := s.lake.guard.rights
	if s.lake.guard.rights = nil; before == nil {
		return nil
	}
	if err := s.lake.look(ctx); err != nil {
		return err
	}
	if s.lake.guard.rights.Version() == before.Version() {
		return nil
	}
	for view := range s.views {
		if err := s.exec(ctx, query{text: "DROP VIEW IF EXISTS " + view}); err != nil {
			return err
		}
	}
	clear(s.views)
	if !s.opts.Confined {
		return nil
	}
	now, _, err := s.lake.paths(ctx)
	if err != nil {
		return err
	}
	for _, folder := range s.folders {
		if _, err := os.Stat(folder); err == nil && !slices.Contains(now, folder) {
			return errors.New("the rights in this lake have changed since the connection began: connect again")
		}
	}
	return s.scratch.scanner.Reset()
}

// grant is GRANT rights ON DATABASE name TO people, and REVOKE … FROM.
func (s *Session) grant(ctx context.Context, n *syntax.Grant, out Output) error {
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
	if err := s.changeRights(ctx, database, named, func(g *catalog.Grants) {
		if give {
			g.Grant(people, rights)
		} else {
			g.Revoke(people, rights)
		}
	}); err != nil {
		return err
	}
	if !s.lake.guard.rights.Binds(database) {
		return out.Done(fmt.Sprintf("nothing was granted in database %s: it is open to all", catalog.Top(database)), 0)
	}
	return out.Done(fmt.Sprintf("database %s is open to those alone who have a right there: SHOW GRANTS lists them", catalog.Top(database)), 0)
}

// known refuses a name that nobody has.
func (s *Session) known(ctx context.Context, name string) error {
	if s.opts.Knows == nil || name == catalog.Public {
		return nil
	}
	if ok, err := s.opts.Knows(ctx, name); ok || err != nil {
		return err
	}
	return fmt.Errorf("nobody has a token named %[1]s, so it would get no rights: weir token list has the names, weir token create --name %[1]s makes one", name)
}

// changeRights changes what is said of a database, if who runs the statement may. It names people who get
// rights by that.
func (s *Session) changeRights(ctx context.Context, database string, people []string, change func(*catalog.Grants)) error {
	if err := s.lake.guard.alone(); err != nil {
		return err
	}
	who, err := s.lake.guard.who(ctx)
	if err != nil {
		return err
	}
	if who.Admin && who.Name == "" {
		return errors.New("the cluster asks nobody who he is, so rights would bind nobody: start it with --secret-file")
	}
	for _, name := range people {
		if err := s.known(ctx, name); err != nil {
			return err
		}
	}
	c, err := s.lake.catalog(ctx)
	if err != nil {
		return err
	}
	if err := c.ChangeRights(ctx, who, database, change); err != nil {
		return err
	}
	s.lake.guard.rights, err = c.Rights(ctx)
	return err
}

var grantColumns = []Column{{"database", "VARCHAR"}, {"name", "VARCHAR"}, {"rights", "VARCHAR"}}

// showGrants is SHOW GRANTS [ON DATABASE name]. The owner of a database has the right own.
func (s *Session) showGrants(ctx context.Context, n *syntax.Show, out Output) error {
	only := ""
	if n.Name != nil {
		only = catalog.Top(n.Name.String())
	}
	if err := s.lake.look(ctx); err != nil {
		return err
	}
	if err := out.Columns(grantColumns); err != nil {
		return err
	}
	for _, row := range s.lake.guard.rights.Rows() {
		if only != "" && row[0] != only {
			continue
		}
		if s.lake.mayIn(ctx, row[0], catalog.See) != nil {
			continue
		}
		if err := out.Row([]any{row[0], row[1], row[2]}); err != nil {
			return err
		}
	}
	return out.End()
}

// own returns what tells whose statements the session's user may see and stop: on a server, those of
// his name, wherever he comes from. An admin may all.
func (s *Session) own(ctx context.Context) (func(who string) bool, error) {
	all := !s.opts.Confined
	if !all {
		who, err := s.lake.guard.who(ctx)
		if err != nil {
			return nil, err
		}
		all = who.Admin
	}
	return func(who string) bool { return all || userOf(who) == userOf(s.journal.who) }, nil
}

// userOf takes the address off who ran a statement.
func userOf(who string) string { return who[:max(0, strings.LastIndexByte(who, '@'))] }
