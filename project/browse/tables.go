package browse

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"syscall"
	"unicode/utf8"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/tablename"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/sql/index"
)

// A Lake is what one person may see of a lake. It reaches no table outside the lake.
type Lake struct {
	root   string
	names  *catalog.Catalog
	rights *catalog.Rights
	who    catalog.Person

	mu        sync.Mutex
	spellings map[string]map[string]string // of a database's tables by their lower case, once Find has missed one; guarded by mu
}

// OpenLake reads the present grants of the lake at a path or a URI.
func OpenLake(ctx context.Context, root string, who catalog.Person) (*Lake, error) {
	names, err := catalog.Open(ctx, root, clock.Wall())
	if err != nil {
		return nil, api.Wrap(api.Internal, err)
	}
	rights, err := names.Rights(ctx)
	return &Lake{root: root, names: names, rights: rights, who: who, spellings: map[string]map[string]string{}}, api.Wrap(api.Internal, err)
}

// Databases returns the names of the databases in which the person has any right, in order.
func (l *Lake) Databases(ctx context.Context) ([]string, error) {
	all, err := l.names.Databases(ctx)
	return slices.DeleteFunc(all, func(name string) bool { return l.rights.May(l.who, name, catalog.Browse) != nil }), err
}

// Tables returns the names of a database's tables and views, in order.
func (l *Lake) Tables(ctx context.Context, database string) ([]string, error) {
	database, err := l.database(ctx, database)
	if err != nil {
		return nil, err
	}
	all, err := l.names.Tables(ctx, database)
	return slices.DeleteFunc(all, func(name string) bool {
		return l.rights.Decide(l.who, catalog.OnTable(database, name), catalog.See) != nil
	}), err
}

// isHidden reports whether a folder of the lake cannot be a database. It is not found, whatever the rights are.
func isHidden(folder string) bool { return strings.HasPrefix(folder, "_") }

// database checks for any right in a database, and returns its name as the lake spells it.
func (l *Lake) database(ctx context.Context, name string) (string, error) {
	if err := l.rights.May(l.who, name, catalog.Browse); err != nil && !isHidden(name) {
		return "", err
	}
	spelled, there, err := l.names.Spelled(ctx, "", name, false)
	if err == nil && (!there || isHidden(name)) {
		err = api.Errorf(api.NotFound, "there is no database %q", name)
	}
	return spelled, err
}

// open returns the entry of a table and its store, which is nil for a view.
func (l *Lake) open(ctx context.Context, database, name string) (*catalog.Entry, deltalake.Store, error) {
	if err := l.rights.Read(ctx, l.who, catalog.OnTable(database, name)); err != nil && !isHidden(database) {
		return nil, nil, err
	}
	database, err := l.database(ctx, database)
	if err != nil {
		return nil, nil, err
	}
	missing := api.Errorf(api.NotFound, "there is no table %q in database %s", name, database)
	if len(name) > tablename.MaxBytes || !utf8.ValidString(name) {
		return nil, nil, missing
	}
	e, err := l.names.Table(ctx, database, name)
	if errors.Is(err, catalog.ErrNotFound) || errors.Is(err, syscall.ENOTDIR) { // a plain file has that name
		return nil, nil, missing
	}
	if err != nil || e.View != nil {
		return e, nil, err
	}
	owner := l.names.DatabaseAt(e.Location)
	if owner == "" {
		return nil, nil, api.Errorf(api.Refused, "table %s.%s lies outside of the lake: read it with weir sql on your own machine", database, name)
	}
	if err := l.rights.May(l.who, owner, catalog.Select); err != nil && owner != catalog.Top(database) {
		return nil, nil, err
	}
	store, err := l.store(ctx, e.Location)
	return e, store, err
}

// Delta returns the store of a table that the person may read. It refuses a view.
func (l *Lake) Delta(ctx context.Context, database, name string) (deltalake.Store, error) {
	e, store, err := l.open(ctx, database, name)
	if err == nil && store == nil {
		err = api.Errorf(api.Refused, "%s.%s is a view, which has no versions and no stored rows: query it with SQL", e.Database, name)
	}
	return store, err
}

// Find is Delta for a table whose name may be in other letters.
func (l *Lake) Find(ctx context.Context, database, name string) (deltalake.Store, error) {
	store, err := l.Delta(ctx, database, name)
	if !errors.Is(err, api.NotFound) {
		return store, err
	}
	spelled, lerr := l.spelling(ctx, database, name)
	if lerr != nil {
		return nil, lerr
	}
	if spelled == "" {
		return nil, err
	}
	return l.Delta(ctx, database, spelled)
}

// spelling returns the name of a table as the lake has it, or "".
func (l *Lake) spelling(ctx context.Context, database, name string) (string, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.spellings[database] == nil {
		names, err := l.Tables(ctx, database)
		if err != nil && !errors.Is(err, api.NotFound) {
			return "", err
		}
		l.spellings[database] = map[string]string{}
		for _, n := range names {
			l.spellings[database][strings.ToLower(n)] = n
		}
	}
	return l.spellings[database][strings.ToLower(name)], nil
}

// May returns why the person does not have a right in a database, or nil.
func (l *Lake) May(database string, need catalog.Right) error {
	return l.rights.May(l.who, database, need)
}

// MayTable is May for one table.
func (l *Lake) MayTable(database, name string, need ...catalog.Right) error {
	return l.rights.Decide(l.who, catalog.OnTable(database, name), need...)
}

// NewTable returns the store in which the person may create a table. The names are from tablename.Split.
func (l *Lake) NewTable(ctx context.Context, database, name string) (deltalake.Store, error) {
	if err := l.May(database, catalog.Create); err != nil {
		return nil, err
	}
	database, there, err := l.names.Spelled(ctx, "", database, false)
	if err != nil {
		return nil, err
	}
	if database == catalog.Default {
		if _, taken, err := l.names.Spelled(ctx, "", name, false); err != nil || taken {
			return nil, cmp.Or(err, fmt.Errorf("%s is a database: give the table another name", name))
		}
	} else if !there {
		if _, taken, err := l.names.Spelled(ctx, "", database, true); err != nil || taken {
			return nil, cmp.Or(err, fmt.Errorf("%s is a table, not a database: use another database", database))
		}
	}
	return l.store(ctx, l.names.Location(database, name))
}

func (l *Lake) store(ctx context.Context, location string) (deltalake.Store, error) {
	at, local := strings.CutPrefix(location, "file:") // the rest is a path, in which % and ? are characters
	if !local {
		at = catalog.Reach(l.root, at)
	}
	return urlstore.Open(ctx, at)
}

// snapshot reads a version of a table, or the newest for nil.
func snapshot(ctx context.Context, store deltalake.Store, version *int64) (*deltalake.Snapshot, error) {
	if version != nil {
		s, err := deltalake.ReadVersion(ctx, store, *version, deltalake.TableOptions{})
		return s, orNotFound(err)
	}
	t, err := deltalake.Open(ctx, store, deltalake.TableOptions{})
	if err != nil {
		return nil, orNotFound(err)
	}
	return t.Latest(), nil
}

func orNotFound(err error) error {
	if errors.Is(err, deltalake.ErrNotFound) || errors.As(err, new(*deltalake.VersionError)) {
		return api.Wrap(api.NotFound, err)
	}
	return err
}

func columnsOf(s *deltalake.Schema) []api.Column {
	all := []api.Column{}
	for _, f := range s.Fields {
		all = append(all, api.Column{Name: f.Name, Type: f.Type.String(), NotNull: !f.Nullable})
	}
	return all
}

// Table describes a view or a version of a table. It reads no data file.
func (l *Lake) Table(ctx context.Context, database, name string, version *int64) (api.Table, error) {
	e, store, err := l.open(ctx, database, name)
	if err != nil {
		return api.Table{}, err
	}
	if e.View != nil {
		var schema deltalake.Schema
		if e.View.Schema != nil {
			err = json.Unmarshal(e.View.Schema, &schema)
		}
		return api.Table{Database: e.Database, Name: name, View: e.View.Text(), Columns: columnsOf(&schema)}, err
	}
	s, err := snapshot(ctx, store, version)
	if err != nil {
		return api.Table{}, err
	}
	i := s.Info()
	t := api.Table{
		Database: e.Database, Name: name, Columns: columnsOf(s.Schema()), PartitionBy: i.PartitionColumns,
		ClusterBy: i.ClusterBy, Version: i.Version, Time: s.Timestamp().UTC(), Files: i.Files, Bytes: i.Bytes, Rows: i.Rows,
		Properties: maps.Clone(i.Properties),
	}
	maps.DeleteFunc(t.Properties, func(name, _ string) bool { return coverage.IsProperty(name) })
	if version == nil { // an older version would inherit from other versions of its inputs
		t.Coverage = l.coverageOf(ctx, store, s)
	}
	return t, nil
}

// coverageOf returns how far the newest version of a table equals its query, or nil if no job's query computes it.
func (l *Lake) coverageOf(ctx context.Context, ownStore deltalake.Store, own *deltalake.Snapshot) *api.Coverage {
	resolver := coverage.Resolver{Read: func(table string) (*coverage.Record, error) {
		if table == "" {
			return view.CoverageOf(ctx, ownStore, own.Protocol(), own.Metadata())
		}
		database, name, inLake := tablename.Split(table)
		if !inLake {
			return nil, nil
		}
		store, err := l.Find(ctx, database, name)
		var head *deltalake.Head
		if err == nil {
			head, err = deltalake.ReadHead(ctx, store, deltalake.TableOptions{})
		}
		if errors.Is(orNotFound(err), api.NotFound) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		return view.CoverageOf(ctx, store, head.Protocol, head.Metadata)
	}}
	return resolver.Of("")
}

// maxHistoryDepth is how far behind the newest commit a page of the history may begin.
const maxHistoryDepth = 10_000

// History returns up to limit commits below a version, or the newest if before is 0.
func (l *Lake) History(ctx context.Context, database, name string, before int64, limit int) (api.TableHistory, error) {
	page := api.TableHistory{Commits: []api.TableCommit{}}
	store, err := l.Delta(ctx, database, name)
	if err != nil {
		return page, err
	}
	newest, err := deltalake.ReadHistory(ctx, store, 1)
	if err != nil || len(newest) == 0 {
		return page, orNotFound(err)
	}
	before = cmp.Or(before, newest[0].Version+1)
	skip := max(0, newest[0].Version+1-before)
	if skip > maxHistoryDepth {
		return page, api.Errorf(api.Refused, "version %d is more than %d commits behind the newest: weir table history lists all", before, maxHistoryDepth)
	}
	all, err := deltalake.ReadHistory(ctx, store, int(skip)+limit)
	for _, h := range all {
		if h.Version < before && len(page.Commits) < limit {
			page.Commits = append(page.Commits, api.TableCommit{Version: h.Version, Time: h.AsOf.UTC(), Operation: h.Info.Operation,
				Writer: catalog.Writer(&h), Parameters: h.Info.OperationParameters, Metrics: h.Info.OperationMetrics})
		}
	}
	if len(all) == int(skip)+limit { // else the log has no more
		page.Next = all[len(all)-1].Version
	}
	return page, orNotFound(err)
}

// Rows returns up to limit rows of a version of a table, after skipping some.
func (l *Lake) Rows(ctx context.Context, database, name string, version *int64, skip, limit int) (api.TableRows, error) {
	s, err := l.readable(ctx, database, name, version)
	if err != nil {
		return api.TableRows{}, err
	}
	page := NewRowPage(limit)
	page.Columns = columnsOf(s.Schema())
	if err := fill(ctx, page, s, skip); err != nil && !errors.Is(err, ErrPageFull) {
		return api.TableRows{}, fmt.Errorf("table %s.%s: %w", database, name, err)
	}
	return api.TableRows{Rows: page.Rows, Version: s.Version()}, nil
}

// readable returns a version of a table whose rows the person may read.
func (l *Lake) readable(ctx context.Context, database, name string, version *int64) (*deltalake.Snapshot, error) {
	store, err := l.Delta(ctx, database, name)
	if err != nil {
		return nil, err
	}
	s, err := snapshot(ctx, store, version)
	if err == nil && index.HasForeignFiles(s.Files()) {
		return nil, api.Errorf(api.Refused,
			"table %s.%s has files outside its own folder, as a clone does: query it with SQL", database, name)
	}
	return s, err
}

func fill(ctx context.Context, page *RowPage, s *deltalake.Snapshot, skip int) error {
	for b, err := range s.Scan(ctx, deltalake.ScanOptions{Parallelism: 1, BatchRows: 1024}) {
		if err != nil {
			return err
		}
		for row := skip; row < b.Len; row++ {
			if err := page.addFrom(b, row); err != nil {
				return err
			}
		}
		skip = max(0, skip-b.Len)
	}
	return nil
}
