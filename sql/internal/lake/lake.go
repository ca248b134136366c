package lake

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// A Lake is a folder of tables, or the same in an object store.
type Lake struct {
	Root     string // a path, or a URI without its options
	query    string // the options, with their question mark
	Local    bool
	Confined bool                        // it has all tables that there are
	Tables   map[string]*deltalake.Table // those that were opened, by canonical location
	now      map[string]*deltalake.Table // those that what runs has read: it sees one version of each
	letters  map[string]Place            // where what runs found the folders of names
	Names    *catalog.Catalog            // of tables that lie elsewhere; nil until one is asked for
	guard    guard
	sinks    func(context.Context) []catalog.Sink // as Access.Sinks

	seen  map[*deltalake.Table]*deltalake.Snapshot // the one version of each table that the statement sees
	reads reads
	plain []string // the locations of the tables in Hive's formats that the statement has opened
	Tx    *Staging

	Touched Touched // by the statement that runs

	GuardsFiles bool      // grants also apply to the files that statements name by their paths
	outliers    []outlier // nil until they are needed
	home        *Lake     // as GuardHome has set it, or nil

	Warn   func(text string) // may be nil
	warned []string
}

// Open returns the lake in a folder or at a URI, and reads nothing yet. A confined lake refuses tables outside it.
func Open(root string, confined bool) (*Lake, error) {
	l := &Lake{Root: root, Confined: confined, Tables: map[string]*deltalake.Table{}}
	l.Tx = &Staging{lake: l}
	l.Begin()
	if scheme, rest, ok := strings.Cut(root, "://"); ok && scheme != "file" {
		l.Root, l.query, _ = strings.Cut(root, "?")
		if l.query != "" {
			l.query = "?" + l.query
		}
		l.Root = strings.TrimSuffix(l.Root, "/")
		return l, nil
	} else if ok {
		root = rest
	}
	abs, err := filepath.Abs(root)
	if err != nil {
		return nil, fmt.Errorf("sql: %w", err)
	}
	l.Root, l.Local = abs, true
	return l, nil
}

// shown returns the lake's place for people; options may hold secrets.
func (l *Lake) shown() string { return l.Root }

// Begin forgets what a statement has seen: the next sees what is new.
func (l *Lake) Begin() {
	l.letters, l.reads, l.plain, l.Touched = map[string]Place{}, reads{}, nil, Touched{}
	l.now, l.seen = map[string]*deltalake.Table{}, map[*deltalake.Table]*deltalake.Snapshot{}
}

// A Place is a table's, below the lake.
type Place struct {
	Path   []string // its folders, in their own letters
	Exists bool     // the last one is
}

// Place finds the folders of a table in whatever letters it is named.
func (l *Lake) Place(ctx context.Context, path []string) (at Place, err error) {
	key := strings.Join(path, "\x00")
	if at, ok := l.letters[key]; ok {
		return at, nil
	}
	c, err := l.Catalog(ctx)
	for i, name := range path {
		if err == nil {
			name, at.Exists, err = c.Spelled(ctx, strings.Join(at.Path, "/"), name, i == len(path)-1)
		}
		at.Path = append(at.Path, name)
	}
	if err == nil {
		l.letters[key] = at
	}
	return at, err
}

// Revisit pins the newest version of a table that an earlier statement opened under this exact name. That proves where
// the name leads, so Place needs no request. Otherwise it does nothing, and Open reports any error.
func (l *Lake) Revisit(ctx context.Context, path []string) {
	name := strings.Join(path, "\x00")
	if _, placed := l.letters[name]; placed || l.Local {
		return
	}
	at := l.Root + "/" + strings.Join(path, "/") + l.query
	if key := catalog.Canonical(at); l.Tables[key] != nil {
		if _, err := l.openCommitted(ctx, at, key); err == nil {
			l.letters[name] = Place{Path: slices.Clone(path), Exists: true}
		}
	}
}

// IsLocation reports whether a name is delta.`PLACE`.
func IsLocation(path []string) bool {
	return len(path) == 2 && strings.EqualFold(path[0], "delta") && strings.Contains(path[1], "/")
}

// Location returns where a table is. delta.`PLACE` is one that the lake does not have.
func (l *Lake) Location(ctx context.Context, path []string) (string, error) {
	if IsLocation(path) {
		if l.Confined {
			return "", fmt.Errorf("this server reads no table by a path such as %s, which could be outside of the lake %s: "+
				"use the table's name", path[1], l.shown())
		}
		return path[1], nil
	}
	for _, part := range path {
		if part == "" || part == "." || part == ".." || strings.ContainsAny(part, "/\\\x00") {
			return "", fmt.Errorf("%q is no name of a table: delta.`FOLDER` names one by its folder", part)
		}
	}
	at, err := l.Place(ctx, path)
	if err != nil {
		return "", err
	}
	if l.Local {
		return filepath.Join(append([]string{l.Root}, at.Path...)...), nil
	}
	return l.Root + "/" + strings.Join(at.Path, "/") + l.query, nil
}

// Open opens a table and reads what is new in it.
func (l *Lake) Open(ctx context.Context, path []string) (*deltalake.Table, error) {
	l.Revisit(ctx, path)
	at, err := l.Location(ctx, path)
	if err == nil {
		err = l.maySee(ctx, path)
	}
	if err != nil {
		return nil, err
	}
	if t := l.now[at]; t != nil {
		return t, nil
	}
	t, err := l.reopen(ctx, at, path)
	if err == nil {
		l.now[at] = t
		l.warnIfRetired(t, path)
	}
	return t, err
}

// warnIfRetired warns once in a session of a view that is no longer updated.
func (l *Lake) warnIfRetired(t *deltalake.Table, path []string) {
	info, _ := view.Describe(t.Latest().Protocol(), t.Latest().Metadata())
	l.warnOnce(info.Warning(strings.Join(path, ".")))
}

func (l *Lake) warnOnce(text string) {
	if text != "" && l.Warn != nil && !slices.Contains(l.warned, text) {
		l.warned = append(l.warned, text)
		l.Warn(text)
	}
}

// reopen reads what is new in a table, all of it where it was not open.
func (l *Lake) reopen(ctx context.Context, at string, path []string) (*deltalake.Table, error) {
	t, err := l.OpenAt(ctx, at)
	if errors.Is(err, deltalake.ErrNotFound) {
		return l.elsewhere(ctx, path, err)
	}
	return t, err
}

// OpenAt returns the table that is at a location now. All names of a location give the same Table, so that a
// statement notices when it writes what it has read.
func (l *Lake) OpenAt(ctx context.Context, at string) (*deltalake.Table, error) {
	l.WarnOfURL(at)
	if err := l.mayInHome(ctx, at, catalog.Select); err != nil { // a link or a LOCATION can lead there
		return nil, err
	}
	key := catalog.Canonical(at)
	if staged := l.Tx.staged(key); staged != nil {
		t := staged.Table()
		if t == nil || staged.dropped != nil {
			return nil, deltalake.ErrNotFound
		}
		l.seen[t] = t.Latest()
		return t, nil
	}
	t, err := l.openCommitted(ctx, at, key)
	if err == nil && l.Tx.Open() && (l.guard.stages() || l.Tx.repeatable()) {
		t = l.Tx.stage(key, l.seen[t])
		l.seen[t] = t.Latest()
	}
	return t, err
}

// StoreAt returns the store in which a statement creates a table. In a transaction its commits are staged.
func (l *Lake) StoreAt(ctx context.Context, at string) (deltalake.Store, error) {
	store, err := urlstore.Open(ctx, at)
	if err != nil || !l.Tx.Open() {
		return store, err
	}
	if _, err := l.OpenAt(ctx, at); err != nil && !errors.Is(err, deltalake.ErrNotFound) {
		return nil, err
	}
	key := catalog.Canonical(at)
	if staged := l.Tx.staged(key); staged != nil {
		return staged.Store(), nil
	}
	return l.Tx.stageNew(key, store), nil
}

// openCommitted is OpenAt without what a transaction has staged.
func (l *Lake) openCommitted(ctx context.Context, at, key string) (*deltalake.Table, error) {
	if t := l.Tables[key]; t != nil {
		if l.seen[t] != nil {
			return t, nil
		}
		snap, err := t.Refresh(ctx)
		if err == nil {
			l.seen[t] = snap
			return t, nil
		}
		if delete(l.Tables, key); !errors.As(err, new(*deltalake.ReplacedError)) {
			return nil, err
		}
	}
	store, err := urlstore.Open(ctx, at)
	if err != nil {
		return nil, err
	}
	t, err := deltalake.Open(ctx, store, deltalake.TableOptions{Engine: "weir-sql"})
	if err != nil {
		return nil, err
	}
	l.Tables[key], l.seen[t] = t, t.Latest()
	return t, nil
}

// Catalog returns the catalog of the lake.
func (l *Lake) Catalog(ctx context.Context) (c *catalog.Catalog, err error) {
	if l.Names == nil {
		if l.Names, err = catalog.Open(ctx, l.URI(), clock.Wall()); err == nil {
			l.Names.Protect(l.sinks)
		}
	}
	return l.Names, err
}

// elsewhere opens a table that has no folder in the lake, if the catalog knows where it is.
func (l *Lake) elsewhere(ctx context.Context, path []string, not error) (*deltalake.Table, error) {
	c, err := l.Catalog(ctx)
	if err != nil {
		return nil, err
	}
	database, name := stmt.InCatalog(path)
	e, err := c.Table(ctx, database, name)
	if errors.Is(err, catalog.ErrNotFound) {
		all, err := c.Tables(ctx, database)
		if err != nil {
			return nil, err
		}
		for _, other := range all { // names ignore letter case, and folders do not
			if strings.EqualFold(other, name) && other != name {
				return l.Open(ctx, append(path[:len(path)-1:len(path)-1], other))
			}
		}
	}
	if err == nil && e.View != nil {
		return nil, &ViewError{strings.Join(path, "."), e.View, e.AsReader()}
	}
	if err == nil {
		err = requireDelta(ctx, c, e)
	}
	if errors.As(err, new(*NotDeltaError)) {
		l.plain = append(l.plain, e.Location)
	}
	if errors.Is(err, catalog.ErrNotFound) || err == nil && e.Location == c.Location(e.Database, e.Name) {
		return nil, not
	}
	if err != nil {
		return nil, err
	}
	at, inside := l.Reach(e.Location)
	if l.Confined && !inside {
		return nil, fmt.Errorf("it lies at %s, outside of the lake, to which this server keeps", e.Location)
	}
	return l.OpenAt(ctx, at)
}

// Reach returns the URI by which a place that the catalog names is opened, and whether it is inside
// of the lake: Trino gives a table's folder another name than the table.
func (l *Lake) Reach(place string) (uri string, inside bool) {
	if l.Local {
		folder := filepath.Clean(strings.TrimPrefix(strings.TrimPrefix(place, "file:"), "//"))
		return place, strings.HasPrefix(folder, l.Root+string(filepath.Separator))
	}
	plain := func(s string) string { return strings.Replace(s, "s3a://", "s3://", 1) }
	return catalog.Reach(l.URI(), place), !strings.Contains(place, "?") &&
		strings.HasPrefix(plain(place), plain(l.Root)+"/")
}

// Snapshot returns the version of a table that a statement asks for.
func (l *Lake) Snapshot(ctx context.Context, r stmt.Ref) (t *deltalake.Table, s *deltalake.Snapshot, err error) {
	t, err = l.Open(ctx, r.Path)
	if earlier, ok := r.SplitVersion(); ok && errors.Is(err, deltalake.ErrNotFound) { // a folder of that name comes first
		if err := l.May(ctx, earlier.Path, catalog.Select); err != nil {
			return nil, nil, err
		}
		return l.Snapshot(ctx, earlier)
	}
	if err != nil {
		return nil, nil, err
	}
	if r.Version == "" {
		return t, l.seen[t], nil
	}
	n, err := strconv.ParseInt(r.Version[1:], 10, 64)
	if err != nil {
		return nil, nil, err
	}
	if r.Version[0] == 'v' {
		s, err = t.At(ctx, n)
	} else {
		s, err = t.AtTime(ctx, time.UnixMicro(n))
	}
	return t, s, err
}

// Existing opens a table that must be there.
func (l *Lake) Existing(ctx context.Context, path []string) (*deltalake.Table, error) {
	t, err := l.Open(ctx, path)
	if errors.Is(err, deltalake.ErrNotFound) {
		return nil, l.Unknown(strings.Join(path, "."))
	}
	if err != nil {
		return nil, fmt.Errorf("table %s: %w", strings.Join(path, "."), err)
	}
	return t, nil
}

// URI returns the location of the lake with its options, which may hold secrets.
func (l *Lake) URI() string { return l.Root + l.query }

// Pinned returns the one version of an opened table that the statement sees.
func (l *Lake) Pinned(t *deltalake.Table) *deltalake.Snapshot { return l.seen[t] }

// Forget drops what the lake has cached of a table.
func (l *Lake) Forget(ctx context.Context, path []string) {
	if at, err := l.Location(ctx, path); err == nil {
		delete(l.Tables, catalog.Canonical(at))
		delete(l.now, at)
	}
}

// Opened returns the locations of the tables that the statement has opened. Their options may hold secrets.
func (l *Lake) Opened() []string {
	locations := slices.Clone(l.plain)
	for at, t := range l.Tables {
		if l.seen[t] != nil {
			locations = append(locations, at)
		}
	}
	return locations
}

// ColumnNames returns, in order, those of all tables that the statement has opened.
func (l *Lake) ColumnNames() (names []string) {
	for _, t := range l.now {
		names = append(names, coldef.Names(t.Latest().Schema().Fields)...)
	}
	slices.Sort(names)
	return names
}
