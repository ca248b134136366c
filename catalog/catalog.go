// Package catalog gives the tables of a lake names that other programs find them by.
//
// A database is a folder of the lake, and a table the folder of its Delta table: what a
// job, a query or another program wrote is there at once. What folders do not tell, such
// as a table that lies elsewhere, a comment or a view, stands in an entry below
// _catalog/DATABASE/TABLE.json of the lake, so that every process that sees the lake sees
// the same names. The database default is the lake itself.
//
// Concurrency: a Catalog may be used by many goroutines, and any number of processes may
// use one lake: an entry appears, changes and goes whole. Durability: that of the lake's
// store.
//
// # Grants on files
//
// In a DAG's SQL, the files of a table need select or modify on the whole table, and other files in the lake need it on
// their database. A pattern fails if it matches a closed file. CREATE TABLE … LOCATION needs both privileges on the
// folder. A task that may read a folder but not change it writes only to paths that are literals or parameters.
package catalog

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/catalog/functionfile"
	"github.com/weirstream/weir/catalog/tablename"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/migrate"
)

// Default is the database of tables that lie in the lake itself.
const Default = tablename.DefaultDatabase

// Errors that callers tell apart; others wrap them.
var (
	ErrNotFound = errors.New("not found")
	ErrExists   = errors.New("exists already")
	ErrNotEmpty = errors.New("not empty")
)

const (
	entries = "_catalog/"
	trash   = "_trash/"
	dbFile  = ".database"
)

// A Catalog is that of one lake.
type Catalog struct {
	store  deltalake.Store
	folder string // of a lake on disk; "" for others
	uri    string // of the lake, without its options
	clock  clock.Clock
	sinks  func(context.Context) []Sink // see Protect; nil: no cluster is known

	partitions partitionCache
	rights     atomic.Pointer[rightsFile]
}

// An Entry is what is said of a table or a database.
type Entry struct {
	Database string    `json:"database"`
	Name     string    `json:"name,omitempty"` // "" for a database
	Location string    `json:"location,omitempty"`
	Created  time.Time `json:"created"`
	Managed  bool      `json:"managed,omitempty"` // files in the lake's own folder for it go with it
	From     string    `json:"from,omitempty"`    // the entry that it takes the place of, once that is gone
	View     *View     `json:"view,omitempty"`    // what a view is; nil for others
	// Metastore is the address of the one that the name comes from, and with which it goes.
	Metastore string `json:"metastore,omitempty"`
	// Hive is the table or database as a client of the Hive Metastore said it, in Thrift's
	// JSON; nil: none did.
	Hive json.RawMessage `json:"hive,omitempty"`
	// PartitionLog names the log of the table's partitions; "": the name follows from the fields above.
	PartitionLog string `json:"partition_log,omitempty"`

	delta   bool // there is a Delta table in the lake
	located bool // it was created with a location
}

// OwnsFiles reports whether dropping a table moves its files to the trash.
func (e *Entry) OwnsFiles() bool { return e.delta || e.Managed }

// IsExternalFolder reports whether a Delta table was declared external, but is in the lake's own folder for its name.
func (e *Entry) IsExternalFolder() bool { return e.delta && e.located }

// A View is a query with a name.
type View struct {
	SQL    string          `json:"sql,omitempty"`    // as weir sql reads it; "": it is Spark's
	Spark  string          `json:"spark,omitempty"`  // as Spark reads it
	Within string          `json:"within,omitempty"` // database of the names in it that say none; default
	Schema json.RawMessage `json:"schema,omitempty"` // its columns, as Delta's log has a table's
	// Dialect is spark for a view that was created in that dialect. Its query is then Spark, and SQL only raises an
	// error in older versions of Weir, which would give the query DuckDB's meaning.
	Dialect string `json:"dialect,omitempty"`
	// Settings are the time zone and the ANSI mode that the query keeps, under Spark's keys.
	Settings map[string]string `json:"settings,omitempty"`
}

// SparkDialect returns the Dialect of a view or a function in Spark's dialect.
func SparkDialect(settings map[string]string) string { return functionfile.SparkDialect(settings) }

// Text returns the query of the view as its author wrote it.
func (v *View) Text() string {
	if v.Dialect != "" {
		return v.Spark
	}
	return cmp.Or(v.SQL, v.Spark)
}

// Open opens the catalog of the lake at a path or a URI.
func Open(ctx context.Context, lake string, now clock.Clock) (*Catalog, error) {
	store, err := urlstore.Open(ctx, lake)
	if err != nil {
		return nil, fmt.Errorf("catalog: %w", err)
	}
	c := &Catalog{store: store, clock: now}
	if f, ok := store.(*deltalake.FolderStore); ok {
		if c.folder, err = filepath.Abs(f.Root()); err != nil {
			return nil, fmt.Errorf("catalog: %w", err)
		}
		c.uri = "file:" + filepath.ToSlash(c.folder)
	} else {
		c.uri, _, _ = strings.Cut(lake, "?")
		c.uri = strings.TrimSuffix(c.uri, "/")
	}
	return c, nil
}

// valid refuses what cannot be a folder's name.
func valid(names ...string) error {
	for _, n := range names {
		if n == "" || strings.ContainsAny(n, "/\\\x00") || n[0] == '.' || n[0] == '_' {
			return fmt.Errorf("%q cannot be the name of a table or database", n)
		}
	}
	return nil
}

func entryPath(database, name string) string { return entries + database + "/" + name + ".json" }

// where returns the folder of a table below the lake.
func where(database, name string) string {
	if database == Default {
		return name
	}
	return path.Join(database, name)
}

// Location returns the URI at which a table of the lake's own lies, or a database.
func (c *Catalog) Location(database, name string) string {
	return strings.TrimSuffix(c.uri+"/"+where(database, name), "/")
}

// Reach returns the URI by which a place that the catalog of a lake names is opened. Places are kept without the
// lake's options, its server and keys among them, which hold for all of its bucket.
func Reach(lake, place string) string {
	root, options, _ := strings.Cut(lake, "?")
	parts := func(s string) []string { return strings.SplitN(strings.Replace(s, "s3a://", "s3://", 1), "/", 4) }
	theirs, ours := parts(place), parts(root)
	if options == "" || !strings.Contains(root, "://") || strings.Contains(place, "?") || len(theirs) < 4 || !slices.Equal(theirs[:3], ours[:3]) {
		return place
	}
	return place + "?" + options
}

func (c *Catalog) read(ctx context.Context, file string) (*Entry, error) {
	text, err := c.store.Get(ctx, file)
	if errors.Is(err, deltalake.ErrNotFound) {
		return nil, ErrNotFound
	}
	if err != nil {
		return nil, err
	}
	e := &Entry{}
	if err := json.Unmarshal(text, e); err != nil {
		return nil, fmt.Errorf("catalog: %s is damaged: %w", file, err)
	}
	e.Location = migrate.Location(e.Location)
	return e, nil
}

func (c *Catalog) isDelta(ctx context.Context, folder string) (bool, error) {
	return tablestore.HasObjects(ctx, c.store, folder+"/_delta_log/")
}

// isFolder reports whether a folder that was listed holds a table or, if table is false, something else.
func (c *Catalog) isFolder(ctx context.Context, folder string, table bool) (bool, error) {
	delta, err := c.isDelta(ctx, folder)
	if err != nil || delta || table || c.folder != "" {
		return err == nil && delta == table, err
	}
	used, err := tablestore.HasObjects(ctx, c.store, folder+"/")
	if used || err != nil {
		return used, err
	}
	return tablestore.HasObjects(ctx, c.store, entries+folder+"/")
}

// filter returns the names for which keep is true. It makes the calls concurrently.
func filter(names []string, keep func(name string) (bool, error)) ([]string, error) {
	kept := make([]string, len(names))
	var g errgroup.Group
	g.SetLimit(16)
	for i, name := range names {
		g.Go(func() error {
			ok, err := keep(name)
			if ok {
				kept[i] = name
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(kept, func(name string) bool { return name == "" }), nil
}

// named reports whether a folder's Delta table has its name without an entry. Spark makes
// a table first and names it then, which it does not if the name is there already; Trino
// gives the folder another name. So what they made waits for its entry.
func (c *Catalog) named(ctx context.Context, folder string) (bool, error) {
	delta, err := c.isDelta(ctx, folder)
	if err != nil || !delta {
		return false, err
	}
	first, err := c.store.Get(ctx, folder+"/_delta_log/00000000000000000000.json")
	if errors.Is(err, deltalake.ErrNotFound) {
		return true, nil // old enough that the log has been cleaned
	}
	return !bytes.Contains(first, []byte(`"engineInfo":"Apache-Spark`)) && !bytes.Contains(first, []byte(`"clusterId":"trino-`)), err
}

// Spelled returns the name of a folder below another of the lake as it is written there: the exact one if there
// is one, and else that which differs in the case of letters alone. A table's folder is meant, or a database's.
func (c *Catalog) Spelled(ctx context.Context, below, name string, table bool) (spelled string, there bool, err error) {
	if valid(name) != nil || below == "" && !table && name == Default {
		return name, name == Default, nil
	}
	if below != "" {
		below += "/"
	}
	if c.folder == "" { // Keys are case-sensitive, so the exact name needs no listing of the others.
		if there, err := c.isFolder(ctx, below+name, table); there || err != nil {
			return name, there, err
		}
	}
	all, err := c.folders(ctx, below)
	if err == nil && below == "" && !table {
		var said []string
		said, err = c.said(ctx)
		all = slices.Compact(slices.Sorted(slices.Values(append(all, said...))))
	}
	var like []string
	for _, n := range all {
		if err != nil || !strings.EqualFold(n, name) {
			continue
		}
		if there, err = c.isFolder(ctx, below+n, table); !there {
			continue
		}
		if n == name {
			return name, true, err
		}
		like = append(like, n)
	}
	switch {
	case err != nil || len(like) == 0:
		return name, false, err
	case len(like) > 1:
		return "", false, fmt.Errorf("%s may be %s, which differ in the case of letters alone: write the one that is meant", name, strings.Join(like, " or "))
	}
	return like[0], true, nil
}

// database returns the name of a database as its folder has it.
func (c *Catalog) database(ctx context.Context, name string) (string, error) {
	name, _, err := c.Spelled(ctx, "", name, false)
	return name, err
}

// Table returns a table, by its name as it was made; that of its database may have other letters.
func (c *Catalog) Table(ctx context.Context, database, name string) (*Entry, error) {
	if err := valid(database, name); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotFound, err)
	}
	database, err := c.database(ctx, database)
	if err != nil {
		return nil, err
	}
	e, err := c.entry(ctx, database, name)
	if err != nil {
		return nil, err
	}
	look := c.isDelta
	if e == nil {
		look = c.named
	}
	delta, lerr := look(ctx, where(database, name))
	if lerr != nil {
		return nil, lerr
	}
	if e == nil && !delta {
		return nil, fmt.Errorf("table %s.%s: %w", database, name, ErrNotFound)
	}
	if e == nil {
		e = &Entry{Name: name}
	}
	e.Database, e.located = database, !e.Managed && (e.Location != "" || e.Hive != nil)
	if e.delta = delta; e.View == nil {
		e.Location = cmp.Or(e.Location, c.Location(database, name))
	}
	return e, nil
}

// entry returns what is said of a table, nil if nothing is. Of a change that was broken off, the entry
// that it wrote does not count yet, or the one that it would have deleted no more.
func (c *Catalog) entry(ctx context.Context, database, name string) (*Entry, error) {
	e, err := c.read(ctx, entryPath(database, name))
	if errors.Is(err, ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if e.From != "" {
		old, err := c.read(ctx, e.From)
		if err == nil && old.Created.Equal(e.Created) {
			return nil, nil
		}
		if err != nil && !errors.Is(err, ErrNotFound) {
			return nil, err
		}
	}
	if c.folder == "" || e.View != nil || e.Location != "" {
		return e, nil
	}
	_, err = os.Stat(filepath.Join(c.folder, filepath.FromSlash(where(database, name))))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	return e, err
}

// put writes an entry where none counts.
func (c *Catalog) put(ctx context.Context, e Entry) error {
	text, err := json.Marshal(e)
	if err != nil {
		return err
	}
	at := entryPath(e.Database, cmp.Or(e.Name, dbFile))
	err = c.store.PutIfAbsent(ctx, at, text)
	if !errors.Is(err, deltalake.ErrExists) || e.Name == "" {
		return err
	}
	if old, lerr := c.entry(ctx, e.Database, e.Name); old != nil || lerr != nil {
		return errors.Join(err, lerr)
	}
	return c.store.Put(ctx, at, text)
}

// folders returns the names below a folder that begin with a letter or digit.
func (c *Catalog) folders(ctx context.Context, dir string) (names []string, err error) {
	if c.folder != "" {
		list, err := os.ReadDir(filepath.Join(c.folder, filepath.FromSlash(dir)))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, err
		}
		for _, d := range list {
			if d.IsDir() && valid(d.Name()) == nil {
				names = append(names, d.Name())
			}
		}
		return names, nil
	}
	names, err = tablestore.Folders(ctx, c.store, dir)
	return slices.DeleteFunc(names, func(name string) bool { return valid(name) != nil }), err
}

// Databases returns the names of all databases, in order.
func (c *Catalog) Databases(ctx context.Context) ([]string, error) {
	names, err := c.folders(ctx, "")
	if err != nil {
		return nil, err
	}
	names, err = filter(names, func(n string) (bool, error) {
		if other, err := c.isFolder(ctx, n, false); !other { // it may be a table of default
			return false, err
		}
		table, err := c.entry(ctx, Default, n)
		return table == nil || !table.Managed, err
	})
	if err != nil {
		return nil, err
	}
	said, err := c.said(ctx)
	out := slices.Concat([]string{Default}, names, said)
	slices.Sort(out)
	return slices.Compact(out), err
}

// said returns the databases that there are entries of.
func (c *Catalog) said(ctx context.Context) ([]string, error) {
	names, err := c.folders(ctx, entries)
	if c.folder == "" && err == nil {
		return filter(names, func(n string) (bool, error) { return tablestore.HasObjects(ctx, c.store, entries+n+"/") })
	}
	return slices.DeleteFunc(names, func(n string) bool { // where a database was dropped an empty folder may be left
		left, err := os.ReadDir(filepath.Join(c.folder, entries, n))
		return err != nil || len(left) == 0
	}), err
}

// Database returns a database, in whatever letters it is named.
func (c *Catalog) Database(ctx context.Context, name string) (*Entry, error) {
	name, err := c.database(ctx, name)
	if err != nil {
		return nil, err
	}
	e, err := c.read(ctx, entryPath(name, dbFile))
	if errors.Is(err, ErrNotFound) {
		all, lerr := c.Databases(ctx)
		if lerr != nil {
			return nil, lerr
		}
		if !slices.Contains(all, name) {
			return nil, fmt.Errorf("database %s: %w", name, ErrNotFound)
		}
		e, err = &Entry{Database: name}, nil
	}
	if err != nil {
		return nil, err
	}
	e.Database, e.Location = name, cmp.Or(e.Location, c.Location(name, ""))
	return e, nil
}

// Tables returns the names of a database's tables, in order; none where there is no such
// database.
func (c *Catalog) Tables(ctx context.Context, database string) (out []string, err error) {
	if valid(database) != nil {
		return nil, nil
	}
	if database, err = c.database(ctx, database); err != nil {
		return nil, err
	}
	dir := database + "/"
	if database == Default {
		dir = ""
	}
	names, err := c.folders(ctx, dir)
	if err != nil {
		return nil, err
	}
	if names, err = filter(names, func(n string) (bool, error) { return c.named(ctx, dir+n) }); err != nil {
		return nil, err
	}
	var said []string
	for info, err := range c.store.List(ctx, entries+database+"/", "") {
		if err != nil {
			return nil, err
		}
		if name := strings.TrimSuffix(path.Base(info.Path), ".json"); name != dbFile {
			said = append(said, name)
		}
	}
	said, err = filter(said, func(name string) (bool, error) {
		e, err := c.entry(ctx, database, name)
		return e != nil, err
	})
	if err != nil {
		return nil, err
	}
	out = slices.Concat(names, said)
	slices.Sort(out)
	return slices.Compact(out), nil
}
