package lake

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/localpath"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// A guard knows who runs a session's statements, and what he may do.
type guard struct {
	person func(context.Context) (catalog.Person, error) // nil: nobody knows
	known  func(context.Context) (catalog.Person, error) // as Access.Known; nil: nobody is asked
	rights *catalog.Rights                               // those that hold for what runs; nil: nobody has looked
	verb   string                                        // of what runs in a transaction; "": it is in none

	readOnly  bool
	anonymous bool // known could not name the user, so reads do not wait for it again
}

// stages reports whether the statement runs in a transaction that can stage its commits.
func (g *guard) stages() bool { return slices.Contains(stagedVerbs, g.verb) }

// MayChangeNow refuses a change that takes effect at once, if the statement runs in a transaction or may only read.
func (l *Lake) MayChangeNow() error {
	switch {
	case l.guard.readOnly:
		return ErrReadOnly
	case l.guard.verb != "":
		return &TransactionError{l.guard.verb}
	}
	l.Touched.Writes = true
	return nil
}

// Who returns who runs the statements.
func (l *Lake) Who(ctx context.Context) (catalog.Person, error) {
	if l.guard.person == nil {
		return catalog.Person{}, nil
	}
	return l.guard.person(ctx)
}

// object returns the table at a path as grants name it.
func (l *Lake) object(path []string) catalog.Object {
	return catalog.OnTable(stmt.InCatalog(l.below(path)))
}

// Securable returns what a statement names after ON.
func (l *Lake) Securable(f *stmt.Fragment, kind string, name syntax.Name) catalog.Object {
	switch text := strings.Join(name.Parts(), "."); kind {
	case "DATABASE":
		return catalog.OnDatabase(text)
	case "TOPIC":
		return catalog.OnTopic(text)
	case "SECRET":
		return catalog.OnSecret(text)
	}
	return l.object(f.Table(name))
}

// May returns why something may not be done with the whole table at a path, or nil.
func (l *Lake) May(ctx context.Context, path []string, need ...catalog.Right) error {
	if IsLocation(path) && l.GuardsFiles {
		if err := l.MayUseFiles(ctx, path[1], need...); err != nil {
			return err
		}
	}
	on := l.object(path)
	if err := l.MayUse(ctx, on, need...); err != nil || !slices.Contains(need, catalog.Create) {
		return err
	}
	database, _ := stmt.InCatalog(l.below(path))
	if nested, err := l.Names.InClosedTable(ctx, l.guard.rights, database); !nested {
		return err
	}
	return l.MayIn(ctx, catalog.Default, catalog.Create)
}

// maySee is May for a name that need not be a table of the lake. Some users need a grant even in an open database, but
// none for what is not there, because DuckDB has such names too, as those of PostgreSQL's catalog.
func (l *Lake) maySee(ctx context.Context, path []string) error {
	err := l.May(ctx, path, catalog.See)
	if IsLocation(path) || !errors.As(err, new(*catalog.DeniedError)) || l.guard.rights.Closed(l.object(path)) {
		return err
	}
	database, name := stmt.InCatalog(path)
	if _, missing := l.Names.Table(ctx, database, name); errors.Is(missing, catalog.ErrNotFound) {
		return deltalake.ErrNotFound
	}
	return err
}

// ResetGrants precedes the creation of a table at a path that has none, after May. See catalog.Catalog.ResetGrants.
func (l *Lake) ResetGrants(ctx context.Context, path []string) error {
	if !l.guard.rights.Names(l.object(path)) {
		return nil
	}
	return l.Names.ResetGrants(ctx, l.object(path))
}

// MayUse is May for any object. It reports a read to the observer of the context.
func (l *Lake) MayUse(ctx context.Context, on catalog.Object, need ...catalog.Right) error {
	l.Touched.note(on, need)
	err := l.decide(ctx, on, need...)
	if slices.Contains(need, catalog.Select) {
		catalog.Observe(ctx, catalog.Event{Action: "read", On: on, Denied: err != nil})
	}
	return err
}

// Allows is May for a caller that only wants to know.
func (l *Lake) Allows(ctx context.Context, path []string, need catalog.Right) bool {
	return l.decide(ctx, l.object(path), need) == nil
}

// MayTestRows is May for a change whose outcome tells something of the rows, such as a new constraint. Modify on the
// database has always been enough for those, and still is unless the table has grants of its own.
func (l *Lake) MayTestRows(ctx context.Context, path []string) error {
	if l.MayIn(ctx, l.object(path).Database, catalog.Modify) == nil && !l.guard.rights.Names(l.object(path)) {
		return l.May(ctx, path, catalog.Modify)
	}
	return l.May(ctx, path, catalog.Modify, catalog.Select)
}

// Censor replaces the error of such a change for a user who may not read the table, because it may quote a row.
func (l *Lake) Censor(ctx context.Context, path []string, err error) error {
	if err == nil || ctx.Err() != nil || l.Allows(ctx, path, catalog.Select) ||
		errors.As(err, new(*deltalake.ConflictError)) {
		return err
	}
	if violated, ok := errors.AsType[*deltalake.ConstraintError](err); ok {
		return &deltalake.ConstraintError{Name: violated.Name, Rule: violated.Rule, Row: "values that you may not read"}
	}
	return ErrCensored
}

// ErrCensored stands for an error that may quote a hidden value.
var ErrCensored = errors.New("it failed for a reason that may quote data which you cannot read: ask an admin to run it")

// GrantedColumns returns the columns of a table that may be read, or nil if the whole table may. It fails if none may.
func (l *Lake) GrantedColumns(ctx context.Context, path []string, of *deltalake.Schema) (names []string, err error) {
	if !l.Allows(ctx, path, catalog.Select) {
		for _, f := range of.Fields {
			if on := catalog.OnColumn(l.object(path), f); l.decide(ctx, on, catalog.Select) == nil {
				catalog.Observe(ctx, catalog.Event{Action: "read", On: on})
				names = append(names, f.Name)
			}
		}
	}
	if names == nil {
		return nil, l.May(ctx, path, catalog.Select)
	}
	return names, nil
}

// CatalogToChange returns the catalog, to make, rename or drop what is at some paths.
func (l *Lake) CatalogToChange(ctx context.Context, paths ...[]string) (*catalog.Catalog, error) {
	if err := l.MayChangeNow(); err != nil {
		return nil, err
	}
	for _, path := range paths {
		if err := l.May(ctx, path, catalog.Create); err != nil {
			return nil, err
		}
	}
	return l.Catalog(ctx)
}

// LoadRights reads the rights that hold for the statement.
func (l *Lake) LoadRights(ctx context.Context) error {
	if l.guard.rights != nil {
		return nil
	}
	c, err := l.Catalog(ctx)
	if err == nil {
		l.guard.rights, err = c.Rights(ctx)
	}
	return err
}

// MayIn is May for a database.
func (l *Lake) MayIn(ctx context.Context, database string, need ...catalog.Right) error {
	return l.decide(ctx, catalog.OnDatabase(database), need...)
}

// decide asks who the user is only if that matters.
func (l *Lake) decide(ctx context.Context, on catalog.Object, need ...catalog.Right) error {
	if catalog.Writes(need...) && (l.guard.readOnly || !l.guard.stages()) {
		if err := l.MayChangeNow(); err != nil {
			return err
		}
	}
	if err := l.LoadRights(ctx); err != nil {
		return err
	}
	if on.Database != "" {
		if err := l.mayInHome(ctx, l.Root, need...); err != nil {
			return err
		}
	}
	if !l.guard.rights.Closed(on) {
		return l.mayInOpen(ctx, on, need)
	}
	who, err := l.Who(ctx)
	if err != nil && on.Database == "" {
		return fmt.Errorf("%s needs a grant: %w", on, err)
	}
	if err != nil {
		return fmt.Errorf("database %s is open to some alone: %w", catalog.Top(on.Database), err)
	}
	return l.guard.rights.Decide(who, on, need...)
}

// mayInOpen is decide for an object without grants, which viewers and analysts may not use. A session outside a server
// has the lake's files and must work without a cluster, so it also reads for a user whom nobody can name.
func (l *Lake) mayInOpen(ctx context.Context, on catalog.Object, need []catalog.Right) error {
	g := &l.guard
	localRead, outside := !l.Confined && !catalog.Writes(need...), IsLocation([]string{on.Database, on.Name})
	if g.known == nil || localRead && (g.anonymous || outside) {
		return nil
	}
	who, err := g.known(ctx)
	if localRead && (err != nil || who.Name == "") {
		g.anonymous = ctx.Err() == nil
		return ctx.Err()
	}
	if err != nil {
		return err
	}
	return g.rights.Decide(who, on, need...)
}

// below returns the path in the lake of a table that is named by its folder, if it lies there.
func (l *Lake) below(path []string) []string {
	if !IsLocation(path) {
		return path
	}
	if l.GuardsFiles && l.foldersOf(path[1]) != nil {
		return l.foldersOf(path[1])
	}
	at := strings.TrimPrefix(path[1], "file:")
	if l.Local {
		if abs, err := filepath.Abs(at); err == nil {
			at = filepath.ToSlash(abs)
		}
	}
	if rest, ok := strings.CutPrefix(at, filepath.ToSlash(l.Root)+"/"); ok {
		return strings.Split(rest, "/")
	}
	return path
}

// Paths returns the folders and files right below a lake on disk that a statement may name by their
// paths: those of databases that are open to who runs it, and none of Weir's own.
func (l *Lake) Paths(ctx context.Context) (folders, files []string, err error) {
	if !l.Local {
		return nil, nil, nil
	}
	all, err := os.ReadDir(l.Root)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, nil, err
	}
	for _, f := range all {
		name := f.Name()
		if name[0] == '_' || name[0] == '.' {
			continue
		}
		at := filepath.Join(l.Root, name)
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
func (l *Lake) mayRead(ctx context.Context, name string) error {
	at := filepath.Join(l.Root, name)
	f, err := os.Lstat(at)
	if err == nil && !f.IsDir() {
		return l.MayIn(ctx, catalog.Default, catalog.Select)
	}
	isTable := err != nil || localpath.Exists(filepath.Join(at, "_delta_log")) // what is missing may become one
	if !isTable {
		e, err := l.Entry(ctx, name)
		if err != nil {
			return err
		}
		isTable = e.Managed && e.Database == catalog.Default // of Parquet, CSV or JSON
	}
	if err := l.MayIn(ctx, name, catalog.Select); err != nil || !isTable {
		return err
	}
	return l.MayIn(ctx, catalog.Default, catalog.Select)
}

// MayReadPaths returns why one of those that Paths has returned may no longer be read, or nil.
func (l *Lake) MayReadPaths(ctx context.Context, paths []string) error {
	for _, path := range paths {
		if err := l.mayRead(ctx, filepath.Base(path)); err != nil {
			return err
		}
	}
	return nil
}

// WhyUnreadable says why a server does not open a file of its lake; nil: it lies elsewhere.
func (l *Lake) WhyUnreadable(ctx context.Context, path string) error {
	rest, inside := strings.CutPrefix(localpath.Absolute(path), l.Root+string(filepath.Separator))
	if !l.Local || !inside {
		return nil
	}
	top, _, _ := strings.Cut(rest, string(filepath.Separator))
	if top[0] == '_' || top[0] == '.' {
		return result.Refused("%s is of the lake's own files, which no statement reads", path)
	}
	if strings.ContainsAny(top, localpath.Wildcards) {
		return result.Refused("%s is in more than one database: name one of them", path)
	}
	if err := l.mayRead(ctx, top); err != nil {
		return err
	}
	return result.Refused("%s was not there when the connection began: connect again to read files in %s", path, top)
}

// A TransactionError refuses a statement that a transaction cannot stage.
type TransactionError struct{ verb string }

func (e *TransactionError) Error() string {
	return "this " + e.verb + " statement cannot be rolled back, so it does not run in a transaction: run it after COMMIT, or use autocommit"
}

// stagedVerbs begin the statements whose commits can be staged. Any other is refused when it asks for the right to
// write, and so is every change to the catalog.
var stagedVerbs = []string{"INSERT", "UPDATE", "DELETE", "MERGE", "TRUNCATE", "CREATE", "REPLACE", "ALTER", "COMMENT", "COPY", "DROP", "WITH", "FROM"}

// ErrReadOnly refuses a write in a transaction or connection that is read-only.
var ErrReadOnly = errors.New("the transaction or connection is read-only: BEGIN READ WRITE or SET default_transaction_read_only = off allows writes")

// Restrict applies the rules of the transaction to a statement that begins with a verb, until end is called.
func (l *Lake) Restrict(verb string, readOnly bool) (end func()) {
	l.guard.readOnly = readOnly
	if l.Tx.Open() {
		l.guard.verb = strings.ToUpper(verb)
	}
	return func() { l.guard.verb, l.guard.readOnly = "", false }
}

// Access says who uses a lake. Each function may be nil.
type Access struct {
	Person func(context.Context) (catalog.Person, error) // who runs the statements
	Known  func(context.Context) (catalog.Person, error) // the same, or the zero Person if no cluster tells
	Sinks  func(context.Context) []catalog.Sink          // where jobs write tables
}

// Identify must precede the first use of the lake. A confined lake asks Person in place of Known.
func (l *Lake) Identify(a Access) {
	l.guard.person, l.guard.known, l.sinks = a.Person, a.Known, a.Sinks
	if l.Confined {
		l.guard.known = a.Person
	}
}

// Rights returns those that LoadRights or a check has read, or nil.
func (l *Lake) Rights() *catalog.Rights { return l.guard.rights }

// ForgetRights makes the next check read the rights again.
func (l *Lake) ForgetRights() {
	l.guard.rights = nil
	if l.home != nil {
		l.home.ForgetRights()
	}
}
