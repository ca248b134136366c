package sql

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/cloud"
	"github.com/weirstream/weir/internal/clock"
)

// A lake is a folder of tables, or the same in an object store.
type lake struct {
	root    string // a path, or a URI without its options
	query   string // the options, with their question mark
	local   bool
	alone   bool                        // it has all tables that there are
	tables  map[string]*deltalake.Table // those that were opened, by canonical location
	now     map[string]*deltalake.Table // those that what runs has read: it sees one version of each
	letters map[string]spot             // where what runs found the folders of names
	names   *catalog.Catalog            // of tables that lie elsewhere; nil until one is asked for
	guard   guard
	sinks   func(context.Context) []catalog.Sink // of Options

	seen  map[*deltalake.Table]*deltalake.Snapshot // the one version of each table that the statement sees
	reads reads
	tx    *Transaction // nil without a session
}

func openLake(root string, alone bool) (*lake, error) {
	l := &lake{root: root, alone: alone, tables: map[string]*deltalake.Table{}}
	l.begin()
	if scheme, rest, ok := strings.Cut(root, "://"); ok && scheme != "file" {
		l.root, l.query, _ = strings.Cut(root, "?")
		if l.query != "" {
			l.query = "?" + l.query
		}
		l.root = strings.TrimSuffix(l.root, "/")
		return l, nil
	} else if ok {
		root = rest
	}
	abs, err := filepath.Abs(root)
	if err != nil {
		return nil, fmt.Errorf("sql: %w", err)
	}
	l.root, l.local = abs, true
	return l, nil
}

// shown returns the lake's place for people; options may hold secrets.
func (l *lake) shown() string { return l.root }

// begin forgets what a statement has seen: the next sees what is new.
func (l *lake) begin() {
	l.letters, l.reads = map[string]spot{}, reads{}
	l.now, l.seen = map[string]*deltalake.Table{}, map[*deltalake.Table]*deltalake.Snapshot{}
}

// A spot is a table's, below the lake.
type spot struct {
	path  []string // its folders, in their own letters
	there bool     // the last one is
}

// place finds the folders of a table in whatever letters it is named.
func (l *lake) place(ctx context.Context, path []string) (at spot, err error) {
	key := strings.Join(path, "\x00")
	if at, ok := l.letters[key]; ok {
		return at, nil
	}
	c, err := l.catalog(ctx)
	for i, name := range path {
		if err == nil {
			name, at.there, err = c.Spelled(ctx, strings.Join(at.path, "/"), name, i == len(path)-1)
		}
		at.path = append(at.path, name)
	}
	if err == nil {
		l.letters[key] = at
	}
	return at, err
}

// location returns where a table is. delta.`PLACE` is one that the lake does not have.
func (l *lake) location(ctx context.Context, path []string) (string, error) {
	if len(path) == 2 && strings.EqualFold(path[0], "delta") && strings.Contains(path[1], "/") {
		if l.alone {
			return "", fmt.Errorf("%s is outside of the lake %s, to which this server keeps", path[1], l.shown())
		}
		return path[1], nil
	}
	for _, part := range path {
		if part == "" || part == "." || part == ".." || strings.ContainsAny(part, "/\\\x00") {
			return "", fmt.Errorf("%q is no name of a table: delta.`FOLDER` names one by its folder", part)
		}
	}
	at, err := l.place(ctx, path)
	if err != nil {
		return "", err
	}
	if l.local {
		return filepath.Join(append([]string{l.root}, at.path...)...), nil
	}
	return l.root + "/" + strings.Join(at.path, "/") + l.query, nil
}

// open opens a table and reads what is new in it.
func (l *lake) open(ctx context.Context, path []string) (*deltalake.Table, error) {
	at, err := l.location(ctx, path)
	if err == nil {
		err = l.may(ctx, path, catalog.See)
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
	}
	return t, err
}

// reopen reads what is new in a table, all of it where it was not open.
func (l *lake) reopen(ctx context.Context, at string, path []string) (*deltalake.Table, error) {
	t, err := l.openAt(ctx, at)
	if errors.Is(err, deltalake.ErrNotFound) {
		return l.elsewhere(ctx, path, err)
	}
	return t, err
}

// openAt returns the table that is at a location now. All names of a location give the same Table, so that a
// statement notices when it writes what it has read.
func (l *lake) openAt(ctx context.Context, at string) (*deltalake.Table, error) {
	key := catalog.Canonical(at)
	if staged := l.tx.staged(key); staged != nil {
		t := staged.Table()
		if t == nil || staged.dropped != nil {
			return nil, deltalake.ErrNotFound
		}
		l.seen[t] = t.Latest()
		return t, nil
	}
	t, err := l.openCommitted(ctx, at, key)
	if err == nil && l.tx.Open() && (l.guard.stages() || l.tx.repeatable()) {
		t = l.tx.stage(key, l.seen[t])
		l.seen[t] = t.Latest()
	}
	return t, err
}

// storeAt returns the store in which a statement creates a table. In a transaction its commits are staged.
func (l *lake) storeAt(ctx context.Context, at string) (deltalake.Store, error) {
	store, err := cloud.Open(ctx, at)
	if err != nil || !l.tx.Open() {
		return store, err
	}
	if _, err := l.openAt(ctx, at); err != nil && !errors.Is(err, deltalake.ErrNotFound) {
		return nil, err
	}
	key := catalog.Canonical(at)
	if staged := l.tx.staged(key); staged != nil {
		return staged.Store(), nil
	}
	return l.tx.stageNew(key, store), nil
}

// openCommitted is openAt without what a transaction has staged.
func (l *lake) openCommitted(ctx context.Context, at, key string) (*deltalake.Table, error) {
	if t := l.tables[key]; t != nil {
		if l.seen[t] != nil {
			return t, nil
		}
		snap, err := t.Refresh(ctx)
		if err == nil {
			l.seen[t] = snap
			return t, nil
		}
		if delete(l.tables, key); !errors.As(err, new(*deltalake.ReplacedError)) {
			return nil, err
		}
	}
	store, err := cloud.Open(ctx, at)
	if err != nil {
		return nil, err
	}
	t, err := deltalake.Open(ctx, store, deltalake.TableOptions{Engine: "weir-sql"})
	if err != nil {
		return nil, err
	}
	l.tables[key], l.seen[t] = t, t.Latest()
	return t, nil
}

// catalog returns the catalog of the lake.
func (l *lake) catalog(ctx context.Context) (c *catalog.Catalog, err error) {
	if l.names == nil {
		if l.names, err = catalog.Open(ctx, l.root+l.query, clock.Wall()); err == nil {
			l.names.Protect(l.sinks)
		}
	}
	return l.names, err
}

// inCatalog returns the database and name of a table.
func inCatalog(path []string) (database, name string) {
	if len(path) == 1 {
		return catalog.Default, path[0]
	}
	return strings.Join(path[:len(path)-1], "."), path[len(path)-1]
}

// elsewhere opens a table that has no folder in the lake, if the catalog knows where it is.
func (l *lake) elsewhere(ctx context.Context, path []string, not error) (*deltalake.Table, error) {
	c, err := l.catalog(ctx)
	if err != nil {
		return nil, err
	}
	database, name := inCatalog(path)
	all, err := c.Tables(ctx, database)
	if err != nil {
		return nil, err
	}
	for _, other := range all { // names ignore letter case, and folders do not
		if strings.EqualFold(other, name) && other != name {
			return l.open(ctx, append(path[:len(path)-1:len(path)-1], other))
		}
	}
	e, err := c.Table(ctx, database, name)
	if err == nil && e.View != nil {
		return nil, &viewError{strings.Join(path, "."), e.View}
	}
	if err == nil {
		err = requireDelta(ctx, c, e)
	}
	if errors.Is(err, catalog.ErrNotFound) || err == nil && e.Location == c.Location(e.Database, e.Name) {
		return nil, not
	}
	if err != nil {
		return nil, err
	}
	at, inside := l.reached(e.Location)
	if l.alone && !inside {
		return nil, fmt.Errorf("it lies at %s, outside of the lake, to which this server keeps", e.Location)
	}
	return l.openAt(ctx, at)
}

// reached returns the URI by which a place that the catalog names is opened, and whether it is inside
// of the lake: Trino gives a table's folder another name than the table.
func (l *lake) reached(place string) (uri string, inside bool) {
	if l.local {
		folder := filepath.Clean(strings.TrimPrefix(strings.TrimPrefix(place, "file:"), "//"))
		return place, strings.HasPrefix(folder, l.root+string(filepath.Separator))
	}
	plain := func(s string) string { return strings.Replace(s, "s3a://", "s3://", 1) }
	return catalog.Reach(l.root+l.query, place), !strings.Contains(place, "?") && strings.HasPrefix(plain(place), plain(l.root)+"/")
}

// snapshot returns the version of a table that a statement asks for.
func (l *lake) snapshot(ctx context.Context, r ref) (t *deltalake.Table, s *deltalake.Snapshot, err error) {
	if t, err = l.open(ctx, r.path); err != nil {
		return nil, nil, err
	}
	if r.version == "" {
		return t, l.seen[t], nil
	}
	n, err := strconv.ParseInt(r.version[1:], 10, 64)
	if err != nil {
		return nil, nil, err
	}
	if r.version[0] == 'v' {
		s, err = t.At(ctx, n)
	} else {
		s, err = t.AtTime(ctx, time.UnixMicro(n))
	}
	return t, s, err
}

// list returns the names of all tables that who asks may see, in order.
func (l *lake) list(ctx context.Context) ([]string, error) {
	return l.listOf(ctx, func(string) bool { return true })
}

// listOf is list for some names. Nobody is asked who he is for the sake of others.
func (l *lake) listOf(ctx context.Context, wanted func(name string) bool) (seen []string, err error) {
	list := l.listFolders
	if !l.local {
		list = l.listObjects
	}
	names, err := list(ctx)
	if err != nil {
		return nil, err
	}
	c, err := l.catalog(ctx)
	if err != nil {
		return nil, err
	}
	databases, err := c.Databases(ctx)
	if err != nil {
		return nil, err
	}
	for _, d := range databases {
		said, err := c.Tables(ctx, d)
		if err != nil {
			return nil, err
		}
		for _, name := range said {
			if d != catalog.Default {
				name = d + "." + name
			}
			names = append(names, name)
		}
	}
	names = l.tx.listed(names)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if cut := len(name) - len(trinosEnd.FindString(name)); cut < len(name) && slices.Contains(names, name[:cut]) {
			continue // the folder of that table
		}
		if !wanted(name) {
			continue
		}
		err := l.may(ctx, strings.Split(name, "."), catalog.See)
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

// trinosEnd is what Trino puts behind a table's name to get that of its folder.
var trinosEnd = regexp.MustCompile(`-[0-9a-f]{32}$`)

func (l *lake) listFolders(context.Context) (names []string, err error) {
	err = filepath.WalkDir(l.root, func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil || !d.IsDir() {
			return err
		}
		if path != l.root && strings.ContainsAny(d.Name()[:1], "._") {
			return fs.SkipDir
		}
		if log, err := filepath.Glob(filepath.Join(path, "_delta_log", "*.json")); err != nil || len(log) == 0 {
			return err
		}
		name, err := filepath.Rel(l.root, path)
		if err != nil {
			return err
		}
		names = append(names, strings.ReplaceAll(name, string(filepath.Separator), "."))
		return fs.SkipDir
	})
	return names, err
}

// listObjects is list for an object store: from a table it jumps behind all its objects.
func (l *lake) listObjects(ctx context.Context) (names []string, err error) {
	store, err := cloud.Open(ctx, l.root+l.query)
	if err != nil {
		return nil, err
	}
	first := func(prefix, after string) (string, error) {
		for info, err := range store.List(ctx, prefix, after) {
			return info.Path, err
		}
		return "", nil
	}
	for after := ""; ; {
		path, err := first("", after)
		if err != nil || path == "" {
			return names, err
		}
		after = path
		for i, c := range path {
			if c != '/' {
				continue
			}
			if folder := path[strings.LastIndexByte(path[:i], '/')+1 : i]; folder == "" || folder[0] == '_' || folder[0] == '.' {
				after = path[:i] + "0" // the lake's own files, and no table
				break
			}
			log, err := first(path[:i]+"/_delta_log/", "")
			if err != nil {
				return names, err
			}
			if log != "" {
				names = append(names, strings.ReplaceAll(path[:i], "/", "."))
				after = path[:i] + "0" // the character behind the slash
				break
			}
		}
	}
}

// entry returns what the catalog says of a name as list gives it.
func (l *lake) entry(ctx context.Context, name string) (*catalog.Entry, error) {
	c, err := l.catalog(ctx)
	if err != nil {
		return nil, err
	}
	database, table := inCatalog(strings.Split(name, "."))
	e, err := c.Table(ctx, database, table)
	if errors.Is(err, catalog.ErrNotFound) { // deeper than a database, or of Spark's and without a name
		return &catalog.Entry{Database: database, Name: table}, nil
	}
	return e, err
}
