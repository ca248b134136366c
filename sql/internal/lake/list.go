package lake

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/deltalake/urlstore"
)

// List returns the names of all tables that who asks may see, in order.
func (l *Lake) List(ctx context.Context) ([]string, error) {
	return l.ListOf(ctx, func(string) bool { return true })
}

// ListOf is List for some names. Nobody is asked who he is for the sake of others.
func (l *Lake) ListOf(ctx context.Context, wanted func(name string) bool) (seen []string, err error) {
	list := l.listFolders
	if !l.Local {
		list = l.listObjects
	}
	names, err := list(ctx)
	if err != nil {
		return nil, err
	}
	c, err := l.Catalog(ctx)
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
	names = l.Tx.listed(names)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if cut := len(name) - len(trinosEnd.FindString(name)); cut < len(name) && slices.Contains(names, name[:cut]) {
			continue // the folder of that table
		}
		if !wanted(name) {
			continue
		}
		err := l.May(ctx, strings.Split(name, "."), catalog.See)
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

func (l *Lake) listFolders(context.Context) (names []string, err error) {
	err = filepath.WalkDir(l.Root, func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil || !d.IsDir() {
			return err
		}
		if path != l.Root && strings.ContainsAny(d.Name()[:1], "._") {
			return fs.SkipDir
		}
		if log, err := filepath.Glob(filepath.Join(path, "_delta_log", "*.json")); err != nil || len(log) == 0 {
			return err
		}
		name, err := filepath.Rel(l.Root, path)
		if err != nil {
			return err
		}
		names = append(names, strings.ReplaceAll(name, string(filepath.Separator), "."))
		return fs.SkipDir
	})
	return names, err
}

// listObjects is List for an object store. It searches the folders of each level concurrently.
func (l *Lake) listObjects(ctx context.Context) (names []string, err error) {
	store, err := urlstore.Open(ctx, l.URI())
	if err != nil {
		return nil, err
	}
	for level := []string{""}; len(level) > 0; {
		isTable, below := make([]bool, len(level)), make([][]string, len(level))
		g, ctx := errgroup.WithContext(ctx)
		g.SetLimit(16)
		for i, dir := range level {
			g.Go(func() (err error) {
				if dir != "" {
					isTable[i], err = tablestore.HasObjects(ctx, store, dir+"_delta_log/")
				}
				if !isTable[i] && err == nil {
					below[i], err = tablestore.Folders(ctx, store, dir)
				}
				return err
			})
		}
		if err := g.Wait(); err != nil {
			return nil, err
		}
		var next []string
		for i, dir := range level {
			if isTable[i] {
				names = append(names, strings.ReplaceAll(strings.TrimSuffix(dir, "/"), "/", "."))
			}
			for _, name := range below[i] {
				if name != "" && name[0] != '_' && name[0] != '.' {
					next = append(next, dir+name+"/")
				}
			}
		}
		level = next
	}
	return names, nil
}

// ListIn is List for the tables of one database, or those of all where it is "".
func (l *Lake) ListIn(ctx context.Context, database string) (names []string, err error) {
	if database == "" {
		return l.List(ctx)
	}
	top := strings.EqualFold(database, catalog.Default) || strings.EqualFold(database, "main")
	at, err := l.Place(ctx, []string{database, ""})
	if err == nil {
		names, err = l.ListOf(ctx, func(n string) bool {
			return top && !strings.Contains(n, ".") || !top && strings.HasPrefix(n, at.Path[0]+".")
		})
	}
	if err != nil {
		return nil, err
	}
	if len(names) > 0 || top {
		return names, nil
	}
	err = l.MayIn(ctx, database, catalog.Browse)
	if err == nil {
		var c *catalog.Catalog
		if c, err = l.Catalog(ctx); err == nil {
			_, err = c.Database(ctx, database)
		}
	}
	return nil, l.SuggestDatabase(ctx, database, err)
}

// Databases returns the names of those that who asks may see.
func (l *Lake) Databases(ctx context.Context) (seen []string, err error) {
	c, err := l.Catalog(ctx)
	if err != nil {
		return nil, err
	}
	all, err := c.Databases(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range all {
		err := l.MayIn(ctx, name, catalog.Browse)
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

// A Table is what the catalog says of one, or of a view.
type Table struct {
	Schema, Name string
	Bytes        int64 // of its data files
	Columns      []TableColumn
	View         string // its query; "": it is a table
	Comment      string

	MaySelect, MayModify bool // the rights of the session's user
}

// A TableColumn has a type of DuckDB's.
type TableColumn struct {
	Name, Type string
	Null       bool
	Comment    string

	Securable catalog.Object // the column as grants name it
	MaySelect bool           // the right of the session's user
}

// Head reads the columns of a table or view and little else.
func (l *Lake) Head(ctx context.Context, name string) (t Table, schema *deltalake.Schema, err error) {
	at, err := l.Location(ctx, strings.Split(name, "."))
	if err != nil {
		return t, nil, err
	}
	read := func(at string) error {
		store, err := urlstore.Open(ctx, at)
		if err != nil {
			return err
		}
		if staged := l.Tx.staged(catalog.Canonical(at)); staged != nil {
			store = staged.Store()
		}
		head, err := deltalake.ReadHead(ctx, store, deltalake.TableOptions{})
		if err == nil {
			t.Bytes, t.Comment, schema = head.Bytes, head.Metadata.Description, head.Schema
		}
		return err
	}
	if err = read(at); !errors.Is(err, deltalake.ErrNotFound) {
		return t, schema, err
	}
	e, err := l.Entry(ctx, name)
	if err == nil && e.View == nil {
		err = requireDelta(ctx, l.Names, e)
	}
	switch hive, isHive := errors.AsType[*NotDeltaError](err); {
	case isHive:
		fields, err := hive.Table.Columns()
		return t, deltalake.NewSchema(fields...), err
	case err != nil:
		return t, nil, err
	case e.View != nil:
		schema = &deltalake.Schema{}
		if t.View, err = ViewText(e.View); err != nil {
			t.View = e.View.Spark
		}
		return t, schema, json.Unmarshal(e.View.Schema, schema)
	case l.Confined:
		return t, nil, errors.New("it lies outside of the lake")
	}
	at, _ = l.Reach(e.Location)
	return t, schema, read(at)
}
