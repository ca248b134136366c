package lake

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/internal/localpath"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// Staging holds the tables of an open transaction. While it is open, the lake hands out tables whose commits are
// staged, so statements need not know about it.
type Staging struct {
	lake      *Lake
	isolation func() string  // nil: no transaction is open
	tables    []*stagedTable // in the order of their first use
	indexes   []indexChange
	recreated []catalog.Object // dropped and created again
}

// Begin opens a transaction. isolation returns its level in lower case, which may still change.
func (tx *Staging) Begin(isolation func() string) { tx.isolation = isolation }

// Open reports whether a transaction has begun and not ended.
func (tx *Staging) Open() bool { return tx.isolation != nil }

// End discards what was not published, and ends the transaction.
func (tx *Staging) End(ctx context.Context) (err error) {
	for _, t := range slices.Backward(tx.tables) {
		err = errors.Join(err, t.discard(ctx))
	}
	tx.isolation, tx.tables, tx.indexes, tx.recreated = nil, nil, nil, nil
	tx.lake.Begin()
	return err
}

// A stagedTable is a table that a transaction writes, or whose version it holds on to.
type stagedTable struct {
	*deltalake.Stage
	at      string   // its canonical location
	dropped []string // its path, if it is to be dropped at COMMIT
	folder  string   // the outermost local folder that exists only for its files
	buffer  rowBuffer
}

func (t *stagedTable) changed() bool { return t.commits() > 0 || t.dropped != nil }

// discard deletes what was written for the table and is not committed.
func (t *stagedTable) discard(ctx context.Context) error {
	err := t.Discard(ctx)
	if t.folder == "" {
		return err
	}
	var dirs []string
	_ = filepath.WalkDir(t.folder, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			dirs = append(dirs, path)
		}
		return nil
	})
	for _, dir := range slices.Backward(dirs) {
		_ = os.Remove(dir) // only those that are empty
	}
	return err
}

func (tx *Staging) repeatable() bool { return Repeatable(tx.isolation()) }

// Repeatable reports whether a transaction at an isolation level keeps the version of each table that it has read.
func Repeatable(isolation string) bool {
	return isolation == "repeatable read" || isolation == "serializable"
}

// Hold uses a table between statements as a query would, and returns the version that the transaction sees. It checks
// no grants.
func (tx *Staging) Hold(ctx context.Context, path []string) (deltalake.Fingerprint, error) {
	l := tx.lake
	l.Begin()
	l.Revisit(ctx, path)
	at, err := l.Location(ctx, path)
	if err != nil {
		return deltalake.Fingerprint{}, err
	}
	t, err := l.reopen(ctx, at, path)
	if err != nil {
		return deltalake.Fingerprint{}, err
	}
	return l.seen[t].Fingerprint(), nil
}

// Changed reports whether the transaction has written or dropped a table, or changed an index.
func (tx *Staging) Changed() bool {
	return len(tx.indexes) > 0 || slices.ContainsFunc(tx.tables, (*stagedTable).changed)
}

// Commits returns the number of staged commits.
func (tx *Staging) Commits() (n int) {
	for _, t := range tx.tables {
		n += t.commits()
	}
	return n
}

// staged returns what the transaction has of the table at a canonical location, or nil. A new table may have no
// folder yet that tells the letter case of its name.
func (tx *Staging) staged(at string) *stagedTable {
	if !tx.Open() {
		return nil
	}
	for _, t := range tx.tables {
		if t.at == at || t.IsNew() && strings.EqualFold(t.at, at) {
			return t
		}
	}
	return nil
}

// stage returns the table through which a statement uses a version.
func (tx *Staging) stage(at string, snap *deltalake.Snapshot) *deltalake.Table {
	t := &stagedTable{Stage: snap.Stage(), at: at}
	if tx.isolation() == "serializable" {
		t.ReadAll()
	}
	tx.tables = append(tx.tables, t)
	return t.Table()
}

// stageNew returns the store in which a statement creates a table.
func (tx *Staging) stageNew(at string, store deltalake.Store) deltalake.Store {
	t := &stagedTable{Stage: deltalake.StageNew(store), at: at}
	if local, ok := store.(*deltalake.FolderStore); ok {
		for dir := local.Root(); dir != tx.lake.Root && localpath.Below(dir, tx.lake.Root) &&
			!localpath.Exists(dir); dir = filepath.Dir(dir) {
			t.folder = dir
		}
	}
	tx.tables = append(tx.tables, t)
	return t.Store()
}

// ReleaseUnchanged lets the next statement see the newest versions of the tables that were only read.
func (tx *Staging) ReleaseUnchanged(ctx context.Context) (err error) {
	tx.tables = slices.DeleteFunc(tx.tables, func(t *stagedTable) bool {
		if t.changed() || tx.repeatable() && !t.IsNew() {
			return false
		}
		err = errors.Join(err, t.discard(ctx))
		return true
	})
	return err
}

// name returns what a table is called in the lake, or else its location without options.
func (tx *Staging) name(t *stagedTable) string {
	at, _, _ := strings.Cut(t.at, "?")
	root, _, _ := strings.Cut(catalog.Canonical(tx.lake.Root), "?")
	if path, ok := strings.CutPrefix(at, root+"/"); ok {
		return strings.ReplaceAll(path, "/", ".")
	}
	return at
}

// listed returns the names of the lake's tables as the transaction sees them.
func (tx *Staging) listed(names []string) []string {
	if !tx.Open() {
		return names
	}
	for _, t := range tx.tables {
		switch name := tx.name(t); {
		case t.dropped != nil:
			names = slices.DeleteFunc(names, func(n string) bool { return n == name })
		case t.IsNew() && t.Len() > 0 && !strings.Contains(name, "/"):
			names = append(names, name)
		}
	}
	return names
}

// Drop hides a table until COMMIT drops it.
func (tx *Staging) Drop(ctx context.Context, path []string, ifExists bool, out result.Output) error {
	l, name := tx.lake, strings.Join(path, ".")
	at, err := l.Location(ctx, path)
	if err == nil {
		err = l.May(ctx, path, catalog.Create)
	}
	if err == nil {
		_, err = tx.lake.Existing(ctx, path)
	}
	if errors.As(err, new(*NotDeltaError)) {
		return l.MayChangeNow()
	}
	if ifExists && errors.As(err, new(*NoTableError)) {
		return out.Done("there is no "+name, 0)
	}
	if err != nil {
		return err
	}
	t := tx.staged(catalog.Canonical(at))
	if t == nil || strings.Contains(name, "/") { // it has a location of its own
		return l.MayChangeNow()
	}
	spelled, err := l.Place(ctx, path)
	if err != nil {
		return err
	}
	t.dropped = spelled.Path
	t.ReadAll()
	return out.Done("staged until COMMIT: "+name+" is dropped", 0)
}

// writeFiles writes the data files that the transaction will publish.
func (tx *Staging) writeFiles(ctx context.Context) error {
	if err := tx.Flush(ctx); err != nil {
		return err
	}
	for _, t := range tx.tables {
		if t.dropped != nil {
			continue
		}
		if err := t.MergeFiles(ctx); err != nil {
			return fmt.Errorf("table %s: %w", tx.name(t), err)
		}
	}
	return nil
}

// Publish checks all tables for conflicts, and then commits each. done says what it did, also after an error.
func (tx *Staging) Publish(ctx context.Context) (done []string, err error) {
	written := tx.writeFiles(ctx) // if a conflict has made it fail, that is the better error
	for _, t := range tx.tables {
		if err := t.Check(ctx); err != nil {
			return nil, fmt.Errorf("table %s: %w", tx.name(t), err)
		}
	}
	if written != nil {
		return nil, written
	}
	ctx = context.WithoutCancel(ctx) // a cancellation must not come between two tables
	for _, table := range tx.recreated {
		if err := tx.lake.Names.ResetGrants(ctx, table); err != nil {
			return nil, err
		}
	}
	for _, t := range tx.tables {
		if t.Len() == 0 || t.dropped != nil {
			continue
		}
		r, err := t.Commit(ctx)
		if err != nil {
			return done, fmt.Errorf("table %s: %w", tx.name(t), err)
		}
		t.folder = ""
		done = append(done, fmt.Sprintf("%s is at version %d", tx.name(t), r.Version))
	}
	if err := tx.publishIndexes(ctx); err != nil {
		return done, err
	}
	for _, t := range tx.tables {
		if t.dropped == nil || t.IsNew() {
			continue
		}
		c, err := tx.lake.Catalog(ctx)
		if err == nil {
			database, name := stmt.InCatalog(t.dropped)
			err = c.Drop(ctx, database, name, true)
		}
		if err != nil {
			return done, err
		}
		done = append(done, tx.name(t)+" is dropped")
	}
	return done, nil
}

// Undrop cancels the drop of the table at a location, but not of its indexes and grants. It reports whether there was one.
func (tx *Staging) Undrop(at string) bool {
	t := tx.staged(catalog.Canonical(at))
	if t == nil || t.dropped == nil {
		return false
	}
	database, name := stmt.InCatalog(t.dropped)
	tx.indexes = append(tx.indexes, indexChange{optional: true, apply: func(all []catalog.Index) []catalog.Index {
		return slices.DeleteFunc(all, func(x catalog.Index) bool { return x.Project == "" && x.On(database, name) })
	}})
	t.dropped, tx.recreated = nil, append(tx.recreated, catalog.OnTable(database, name))
	return true
}

// A Mark is what a transaction had staged at some time.
type Mark struct {
	commits map[*stagedTable]int
	dropped map[*stagedTable][]string

	indexes, recreated int
}

// Mark returns the present state.
func (tx *Staging) Mark() Mark {
	m := Mark{map[*stagedTable]int{}, map[*stagedTable][]string{}, len(tx.indexes), len(tx.recreated)}
	for _, t := range tx.tables {
		m.commits[t], m.dropped[t] = t.commits(), t.dropped
		t.buffer.open = false
	}
	return m
}

// RollbackTo discards what was staged after a mark.
func (tx *Staging) RollbackTo(ctx context.Context, m Mark) error {
	tx.indexes, tx.recreated = tx.indexes[:m.indexes], tx.recreated[:m.recreated]
	for _, t := range tx.tables {
		t.dropped = m.dropped[t]
		if err := t.rollBack(ctx, m.commits[t]); err != nil {
			return err
		}
	}
	return nil
}
