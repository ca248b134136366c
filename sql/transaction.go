package sql

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// Errors of transactions.
var (
	ErrReadOnly    = lake.ErrReadOnly
	ErrNoSavepoint = errors.New("there is no such savepoint")
	// ErrSerialization means that COMMIT has changed no table.
	ErrSerialization = errors.New("the transaction conflicts with another writer and was rolled back: run it again")
)

// Modes are the characteristics of a transaction.
type Modes struct {
	Isolation string // in lower case; anything but "repeatable read" and "serializable" is read committed
	ReadOnly  bool
}

// Repeatable reports whether a transaction keeps the version of each table that it has read.
func (m Modes) Repeatable() bool { return lake.Repeatable(m.Isolation) }

// A Transaction is a session's open transaction, if it has one. While it is open, the lake hands out tables whose
// commits are staged, so statements need not know about it.
type Transaction struct {
	Modes // ReadOnly also holds outside of a transaction

	s          *Session
	staging    *lake.Staging
	savepoints []savepoint
	temporary  temporaryUndo
}

// A savepoint is how far a transaction had come.
type savepoint struct {
	name      string
	staged    lake.Mark
	temporary int
}

// Transaction returns the session's transaction, which may not have begun.
func (s *Session) Transaction() *Transaction { return s.tx }

// Open reports whether the transaction has begun and not ended.
func (tx *Transaction) Open() bool { return tx != nil && tx.staging.Open() }

// Begin opens the transaction, unless it is open.
func (tx *Transaction) Begin() { tx.staging.Begin(func() string { return tx.Isolation }) }

// Changed reports whether the transaction has staged anything.
func (tx *Transaction) Changed() bool { return tx.staging.Changed() }

// Hold is for a caller that reads a table from a copy, and has checked the grants. It returns the version to read. That
// counts as a read by a query: later statements see the same version, and COMMIT checks it, as Modes require.
func (tx *Transaction) Hold(ctx context.Context, table syntax.Name) (deltalake.Fingerprint, error) {
	return tx.staging.Hold(ctx, (&stmt.Fragment{Within: tx.s.within}).Table(table))
}

// Commit ends the transaction, and publishes one version of each table that it changed. All tables are checked for
// conflicts first. If one fails nevertheless after another was committed, the error names both.
func (tx *Transaction) Commit(ctx context.Context) (summary string, err error) {
	var done []string
	if tx.staging.Changed() {
		err = tx.s.noted(ctx, "COMMIT", &result.Shape{}, func(ctx context.Context, _ Output) (err error) {
			done, err = tx.staging.Publish(ctx)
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

// Rollback ends the transaction and discards what it has staged.
func (tx *Transaction) Rollback(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx)
	return errors.Join(tx.temporary.undo(ctx, tx.s, 0), tx.end(ctx))
}

func (tx *Transaction) end(ctx context.Context) error {
	err := tx.temporary.forget(context.WithoutCancel(ctx), tx.s)
	*tx = Transaction{s: tx.s, staging: tx.staging}
	return errors.Join(err, tx.staging.End(ctx))
}

// abandon rolls back the transaction of a session that ends, and reports writes that are lost.
func (tx *Transaction) abandon() (err error) {
	if tx.staging.Changed() {
		err = errors.New("the transaction did not reach COMMIT, so its changes were discarded")
	}
	return errors.Join(err, tx.end(context.Background()))
}

// Savepoint marks a point that RollbackTo can return to.
func (tx *Transaction) Savepoint(name string) {
	tx.savepoints = append(tx.savepoints, savepoint{name, tx.staging.Mark(), len(tx.temporary)})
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
	if err := tx.staging.RollbackTo(ctx, p.staged); err != nil {
		return err
	}
	return errors.Join(tx.temporary.undo(ctx, tx.s, p.temporary), tx.staging.ReleaseUnchanged(ctx))
}

// around runs a statement under the rules of the transaction. An INSERT of constants only buffers its rows, and any
// other statement first writes those.
func (tx *Transaction) around(ctx context.Context, f *stmt.Fragment, out Output, run func(Output) error) error {
	defer tx.s.lake.Restrict(f.Toks[0].Text, tx.ReadOnly)()
	if !tx.Open() {
		return run(out)
	}
	if tx.s.translator == nil && tx.s.opts.Once == "" {
		if summary, rows := tx.s.writer.BufferInsert(ctx, f); rows > 0 {
			return out.Done(stagedPrefix+summary, rows)
		}
	}
	err := tx.staging.Flush(ctx)
	if err == nil {
		err = run(&stagedOutput{out, tx, tx.staging.Commits()})
	}
	if cleanup := tx.staging.ReleaseUnchanged(ctx); err == nil {
		return cleanup
	}
	return err
}

const stagedPrefix = "staged until COMMIT: "

// A stagedOutput says that what a statement has written is not committed yet.
type stagedOutput struct {
	Output
	tx     *Transaction
	before int
}

func (o *stagedOutput) Fields(fields []deltalake.Field) { result.Describe(o.Output, fields) }

func (o *stagedOutput) Done(text string, rows int64) error {
	if o.tx.staging.Commits() > o.before {
		text = stagedPrefix + text
	}
	return o.Output.Done(text, rows)
}

// intercept prepares for a statement that creates or drops something, and reports whether it has run it. A table that
// is dropped and created again is replaced, in one version.
func (tx *Transaction) intercept(
	ctx context.Context, f *stmt.Fragment, statement syntax.Statement, out Output,
) (done bool, err error) {
	if !tx.Open() {
		return false, nil
	}
	switch n := statement.(type) {
	case *syntax.Local:
		if n.Verb == "CREATE" && (n.Kind == "TABLE" || n.Kind == "VIEW") {
			return false, tx.temporary.save(ctx, tx.s, n.Kind, n.Name.Name)
		}
	case *syntax.CreateTable:
		at, err := tx.s.lake.Location(ctx, f.Table(n.Table))
		if tx.staging.Undrop(at) {
			n.Replace, n.IfNotExists = true, false
		}
		return false, err
	case *syntax.Drop:
		if n.Kind != "TABLE" && n.Kind != "VIEW" || tx.s.declared.has(n.Name.String()) {
			break
		}
		switch name, err := tx.s.db.TemporaryName(ctx, n.Name); {
		case err != nil:
			return false, err
		case name != "":
			return false, tx.temporary.save(ctx, tx.s, n.Kind, name)
		case n.Kind == "TABLE":
			return true, tx.staging.Drop(ctx, f.Table(n.Name), n.IfExists, out)
		}
	}
	return false, nil
}

// temporaryUndo restores the temporary tables and views that a transaction has created, replaced or dropped. A
// transaction of DuckDB's cannot serve: it has no savepoints, and fails when a statement probes an expression.
type temporaryUndo []temporaryState

type temporaryState struct {
	restore string // statements
	backup  string // the quoted name of a table's copy
	kept    map[string][]stmt.Ref
}

// save notes the present state of a temporary TABLE or VIEW, which may not exist.
func (u *temporaryUndo) save(ctx context.Context, s *Session, kind, name string) error {
	var table bool
	var view string
	err := s.db.Conn.QueryRowContext(ctx,
		`SELECT EXISTS (FROM duckdb_tables() WHERE temporary AND lower(table_name) = lower($1)),
		coalesce((SELECT sql FROM duckdb_views() WHERE temporary AND lower(view_name) = lower($1)), '')`, name).Scan(&table, &view)
	if err != nil {
		return err
	}
	full := "temp.main." + sqltext.Ident(name)
	state := temporaryState{restore: "DROP " + kind + " IF EXISTS " + full, kept: maps.Clone(s.kept)}
	switch {
	case view != "":
		state.restore = "DROP VIEW IF EXISTS " + full + "; " + view
	case table:
		state.backup = sqltext.Ident(fmt.Sprint("weir: backup ", len(*u)))
		state.restore = "DROP TABLE IF EXISTS " + full + "; ALTER TABLE " + state.backup + " RENAME TO " + sqltext.Ident(name)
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
