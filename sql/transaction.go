package sql

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
)

// A TransactionError refuses a statement that a transaction cannot stage.
type TransactionError struct{ verb string }

func (e *TransactionError) Error() string {
	return "this " + e.verb + " statement cannot be rolled back, so it does not run in a transaction: run it after COMMIT, or use autocommit"
}

// Errors of transactions.
var (
	ErrReadOnly    = errors.New("the transaction or connection is read-only: BEGIN READ WRITE or SET default_transaction_read_only = off allows writes")
	ErrNoSavepoint = errors.New("there is no such savepoint")
	// ErrSerialization means that COMMIT has changed no table.
	ErrSerialization = errors.New("the transaction conflicts with another writer and was rolled back: run it again")
)

// Modes are the characteristics of a transaction.
type Modes struct {
	Isolation string // in lower case; anything but "repeatable read" and "serializable" is read committed
	ReadOnly  bool
}

// A Transaction is a session's open transaction, if it has one. While it is open, the lake hands out tables whose
// commits are staged, so statements need not know about it.
type Transaction struct {
	Modes // ReadOnly also holds outside of a transaction

	s          *Session
	open       bool
	tables     []*stagedTable // in the order of their first use
	savepoints []savepoint
	temporary  temporaryUndo
}

// A stagedTable is a table that a transaction writes, or whose version it holds on to.
type stagedTable struct {
	*deltalake.Stage
	at      string   // its canonical location
	dropped []string // its path, if it is to be dropped at COMMIT
	folder  string   // the outermost local folder that exists only for its files
}

func (t *stagedTable) changed() bool { return t.Len() > 0 || t.dropped != nil }

// A savepoint is how far a transaction had come.
type savepoint struct {
	name      string
	commits   map[*stagedTable]int
	dropped   map[*stagedTable][]string
	temporary int
}

// Transaction returns the session's transaction, which may not have begun.
func (s *Session) Transaction() *Transaction { return s.lake.tx }

// Open reports whether the transaction has begun and not ended.
func (tx *Transaction) Open() bool { return tx != nil && tx.open }

// Begin opens the transaction, unless it is open.
func (tx *Transaction) Begin() { tx.open = true }

func (tx *Transaction) repeatable() bool {
	return tx.Isolation == "repeatable read" || tx.Isolation == "serializable"
}

func (tx *Transaction) changed() bool { return slices.ContainsFunc(tx.tables, (*stagedTable).changed) }

// staged returns what the transaction has of the table at a canonical location, or nil. A new table may have no
// folder yet that tells the letter case of its name.
func (tx *Transaction) staged(at string) *stagedTable {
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
func (tx *Transaction) stage(at string, snap *deltalake.Snapshot) *deltalake.Table {
	t := &stagedTable{Stage: snap.Stage(), at: at}
	if tx.Isolation == "serializable" {
		t.ReadAll()
	}
	tx.tables = append(tx.tables, t)
	return t.Table()
}

// stageNew returns the store in which a statement creates a table.
func (tx *Transaction) stageNew(at string, store deltalake.Store) deltalake.Store {
	t := &stagedTable{Stage: deltalake.StageNew(store), at: at}
	if local, ok := store.(*deltalake.FolderStore); ok {
		for dir := local.Root(); dir != tx.s.lake.root && below(dir, tx.s.lake.root) && !exists(dir); dir = filepath.Dir(dir) {
			t.folder = dir
		}
	}
	tx.tables = append(tx.tables, t)
	return t.Store()
}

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

// releaseUnchanged lets the next statement see the newest versions of the tables that were only read.
func (tx *Transaction) releaseUnchanged(ctx context.Context) (err error) {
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
func (tx *Transaction) name(t *stagedTable) string {
	at, _, _ := strings.Cut(t.at, "?")
	root, _, _ := strings.Cut(catalog.Canonical(tx.s.lake.root), "?")
	if path, ok := strings.CutPrefix(at, root+"/"); ok {
		return strings.ReplaceAll(path, "/", ".")
	}
	return at
}

// listed returns the names of the lake's tables as the transaction sees them.
func (tx *Transaction) listed(names []string) []string {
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

// Commit ends the transaction, and publishes one version of each table that it changed. All tables are checked for
// conflicts first. If one fails nevertheless after another was committed, the error names both.
func (tx *Transaction) Commit(ctx context.Context) (summary string, err error) {
	var done []string
	if tx.changed() {
		err = tx.s.noted(ctx, "COMMIT", &shape{}, func(ctx context.Context, _ Output) (err error) {
			done, err = tx.publish(ctx)
			return err
		})
	}
	switch {
	case err == nil:
		return strings.Join(append([]string{"the transaction has ended"}, done...), "; "), tx.end(ctx)
	case done != nil: // not wrapped, because it must not be retried like a conflict
		err = fmt.Errorf("the transaction was committed only in part (%s): %v", strings.Join(done, "; "), err)
	case errors.As(err, new(*deltalake.ConflictError)), errors.As(err, new(*deltalake.ReplacedError)), errors.Is(err, deltalake.ErrExists):
		err = fmt.Errorf("%w: %w", ErrSerialization, err)
	}
	return "", errors.Join(err, tx.Rollback(ctx))
}

func (tx *Transaction) publish(ctx context.Context) (done []string, err error) {
	for _, t := range tx.tables {
		if err := t.Check(ctx); err != nil {
			return nil, fmt.Errorf("table %s: %w", tx.name(t), err)
		}
	}
	ctx = context.WithoutCancel(ctx) // a cancellation must not come between two tables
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
	for _, t := range tx.tables {
		if t.dropped == nil || t.IsNew() {
			continue
		}
		c, err := tx.s.lake.catalog(ctx)
		if err == nil {
			database, name := inCatalog(t.dropped)
			err = c.Drop(ctx, database, name, true)
		}
		if err != nil {
			return done, err
		}
		done = append(done, tx.name(t)+" is dropped")
	}
	return done, nil
}

// Rollback ends the transaction and discards what it has staged.
func (tx *Transaction) Rollback(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx)
	return errors.Join(tx.temporary.undo(ctx, tx.s, 0), tx.end(ctx))
}

func (tx *Transaction) end(ctx context.Context) error {
	err := tx.temporary.forget(context.WithoutCancel(ctx), tx.s)
	for _, t := range slices.Backward(tx.tables) {
		err = errors.Join(err, t.discard(ctx))
	}
	*tx = Transaction{s: tx.s}
	tx.s.lake.begin()
	return err
}

// abandon rolls back the transaction of a session that ends, and reports writes that are lost.
func (tx *Transaction) abandon() (err error) {
	if tx.changed() {
		err = errors.New("the transaction did not reach COMMIT, so its changes were discarded")
	}
	return errors.Join(err, tx.end(context.Background()))
}

// Savepoint marks a point that RollbackTo can return to.
func (tx *Transaction) Savepoint(name string) {
	p := savepoint{name, map[*stagedTable]int{}, map[*stagedTable][]string{}, len(tx.temporary)}
	for _, t := range tx.tables {
		p.commits[t], p.dropped[t] = t.Len(), t.dropped
	}
	tx.savepoints = append(tx.savepoints, p)
}

func (tx *Transaction) savepoint(name string) (int, error) {
	for i, p := range slices.Backward(tx.savepoints) {
		if strings.EqualFold(p.name, name) {
			return i, nil
		}
	}
	return 0, fmt.Errorf("%w: %s", ErrNoSavepoint, name)
}

// Release forgets a savepoint and all later ones.
func (tx *Transaction) Release(name string) error {
	i, err := tx.savepoint(name)
	if err == nil {
		tx.savepoints = tx.savepoints[:i]
	}
	return err
}

// RollbackTo undoes what was done after a savepoint, which stays.
func (tx *Transaction) RollbackTo(ctx context.Context, name string) error {
	i, err := tx.savepoint(name)
	if err != nil {
		return err
	}
	p := tx.savepoints[i]
	tx.savepoints = tx.savepoints[:i+1]
	for _, t := range tx.tables {
		t.dropped = p.dropped[t]
		if err := t.Truncate(ctx, p.commits[t]); err != nil {
			return err
		}
	}
	return errors.Join(tx.temporary.undo(ctx, tx.s, p.temporary), tx.releaseUnchanged(ctx))
}

// stagedVerbs begin the statements whose commits can be staged. Any other is refused when it asks for the right to
// write, and so is every change to the catalog.
var stagedVerbs = []string{"INSERT", "UPDATE", "DELETE", "MERGE", "TRUNCATE", "CREATE", "REPLACE", "ALTER", "COMMENT", "COPY", "DROP", "WITH", "FROM"}

// around runs a statement that begins with a verb under the rules of the transaction.
func (tx *Transaction) around(ctx context.Context, verb string, out Output, run func(Output) error) error {
	g := &tx.s.lake.guard
	g.readOnly = tx.ReadOnly
	defer func() { g.verb, g.readOnly = "", false }()
	if !tx.open {
		return run(out)
	}
	g.verb = strings.ToUpper(verb)
	err := run(&stagedOutput{out, tx, tx.commits()})
	if cleanup := tx.releaseUnchanged(ctx); err == nil {
		return cleanup
	}
	return err
}

func (tx *Transaction) commits() (n int) {
	for _, t := range tx.tables {
		n += t.Len()
	}
	return n
}

// A stagedOutput says that what a statement has written is not committed yet.
type stagedOutput struct {
	Output
	tx     *Transaction
	before int
}

func (o *stagedOutput) Done(text string, rows int64) error {
	if o.tx.commits() > o.before {
		text = "staged until COMMIT: " + text
	}
	return o.Output.Done(text, rows)
}

// intercept prepares for a statement that creates or drops something, and reports whether it has run it. A table that
// is dropped and created again is replaced, in one version.
func (tx *Transaction) intercept(ctx context.Context, f *fragment, statement syntax.Statement, out Output) (done bool, err error) {
	if !tx.Open() {
		return false, nil
	}
	switch n := statement.(type) {
	case *syntax.Local:
		if n.Verb == "CREATE" && (n.Kind == "TABLE" || n.Kind == "VIEW") {
			return false, tx.temporary.save(ctx, tx.s, n.Kind, n.Name.Name)
		}
	case *syntax.CreateTable:
		at, err := tx.s.lake.location(ctx, f.table(n.Table))
		if t := tx.staged(catalog.Canonical(at)); t != nil && t.dropped != nil {
			t.dropped, n.Replace, n.IfNotExists = nil, true, false
		}
		return false, err
	case *syntax.Drop:
		if n.Kind != "TABLE" && n.Kind != "VIEW" || tx.s.declared.has(n.Name.String()) {
			break
		}
		switch name, err := tx.s.temporaryName(ctx, n.Name); {
		case err != nil:
			return false, err
		case name != "":
			return false, tx.temporary.save(ctx, tx.s, n.Kind, name)
		case n.Kind == "TABLE":
			return true, tx.drop(ctx, f.table(n.Name), n.IfExists, out)
		}
	}
	return false, nil
}

// drop hides a table until COMMIT drops it.
func (tx *Transaction) drop(ctx context.Context, path []string, ifExists bool, out Output) error {
	l, name := tx.s.lake, strings.Join(path, ".")
	at, err := l.location(ctx, path)
	if err == nil {
		err = l.may(ctx, path, catalog.Create)
	}
	if err == nil {
		_, err = tx.s.existing(ctx, path)
	}
	if ifExists && errors.As(err, new(*NoTableError)) {
		return out.Done("there is no "+name, 0)
	}
	if err != nil {
		return err
	}
	t := tx.staged(catalog.Canonical(at))
	if t == nil || strings.Contains(name, "/") { // it has a location of its own
		return l.guard.alone()
	}
	spelled, err := l.place(ctx, path)
	if err != nil {
		return err
	}
	t.dropped = spelled.path
	t.ReadAll()
	return out.Done("staged until COMMIT: "+name+" is dropped", 0)
}

// temporaryUndo restores the temporary tables and views that a transaction has created, replaced or dropped. A
// transaction of DuckDB's cannot serve: it has no savepoints, and fails when a statement probes an expression.
type temporaryUndo []temporaryState

type temporaryState struct {
	restore string // statements
	backup  string // the quoted name of a table's copy
	kept    map[string][]ref
}

// save notes the present state of a temporary TABLE or VIEW, which may not exist.
func (u *temporaryUndo) save(ctx context.Context, s *Session, kind, name string) error {
	var table bool
	var view string
	err := s.conn.QueryRowContext(ctx, `SELECT EXISTS (FROM duckdb_tables() WHERE temporary AND lower(table_name) = lower($1)),
		coalesce((SELECT sql FROM duckdb_views() WHERE temporary AND lower(view_name) = lower($1)), '')`, name).Scan(&table, &view)
	if err != nil {
		return err
	}
	full := "temp.main." + ident(name)
	state := temporaryState{restore: "DROP " + kind + " IF EXISTS " + full, kept: maps.Clone(s.kept)}
	switch {
	case view != "":
		state.restore = "DROP VIEW IF EXISTS " + full + "; " + view
	case table:
		state.backup = ident(fmt.Sprint("weir: backup ", len(*u)))
		state.restore = "DROP TABLE IF EXISTS " + full + "; ALTER TABLE " + state.backup + " RENAME TO " + ident(name)
		if err := s.Declare(ctx, "CREATE OR REPLACE TEMP TABLE "+state.backup+" AS FROM "+full); err != nil {
			return err
		}
	}
	*u = append(*u, state)
	return nil
}

// undo returns to the time when there were n saved states.
func (u *temporaryUndo) undo(ctx context.Context, s *Session, n int) (err error) {
	for _, state := range slices.Backward((*u)[n:]) {
		s.kept, err = state.kept, errors.Join(err, s.Declare(ctx, state.restore))
	}
	*u = (*u)[:n]
	return err
}

func (u *temporaryUndo) forget(ctx context.Context, s *Session) (err error) {
	for _, state := range *u {
		if state.backup != "" {
			err = errors.Join(err, s.Declare(ctx, "DROP TABLE "+state.backup))
		}
	}
	return err
}
