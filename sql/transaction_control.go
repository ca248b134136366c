package sql

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/external"
)

// control runs a script's statement that begins or ends a transaction, or that concerns a savepoint.
func (tx *Transaction) control(ctx context.Context, c *syntax.Control, out Output) (err error) {
	switch {
	case c.Action == "BEGIN" && tx.Open():
		return errors.New("a transaction is open already: COMMIT or ROLLBACK ends it, and SAVEPOINT nests within it")
	case c.Action != "BEGIN" && !tx.Open():
		return fmt.Errorf("%s needs a transaction: BEGIN starts one", c.Action)
	}
	text := "done"
	switch c.Action {
	case "BEGIN":
		tx.Modes = Modes{Isolation: c.Isolation, ReadOnly: c.Access == "read only"}
		tx.Begin()
		text = "a transaction has begun"
	case "COMMIT":
		text, err = tx.Commit(ctx)
	case "ROLLBACK":
		text, err = "the transaction has ended", tx.Rollback(ctx)
	case "SAVEPOINT":
		tx.Savepoint(c.Savepoint)
	case "RELEASE":
		err = tx.Release(c.Savepoint)
	case "ROLLBACK TO":
		err = tx.RollbackTo(ctx, c.Savepoint)
	}
	if err != nil {
		return err
	}
	return out.Done(text, 0)
}

// Stageable reports whether a statement can run in a transaction, as far as its text tells. One that depends on what it
// names, such as DROP VIEW, may still fail with a *TransactionError.
func Stageable(text string, d syntax.Dialect) bool {
	if verb := syntax.Verb(text); verb == "INSERT" || verb == "SELECT" { // these can be long
		return true
	}
	statement, _ := syntax.Parse(text, d) // a mistake is reported when the statement runs
	switch n := statement.(type) {
	case *syntax.CopyInto, *syntax.Clone, *syntax.Convert, *syntax.Reorg, *syntax.GenerateManifest, *syntax.Optimize,
		*syntax.Vacuum, *syntax.Restore, *syntax.RefreshView, *syntax.AlterView, *syntax.CreateDatabase,
		*syntax.AlterDatabase, *syntax.Grant:
		return false
	case *syntax.CreateTable:
		return n.Location == nil && !external.IsWritable(n.Using.Name)
	case *syntax.CreateView:
		return n.Temporary
	case *syntax.CreateSQLFunction:
		return n.Temporary
	case *syntax.Drop:
		return n.Kind != "DATABASE" && n.Kind != "MATERIALIZED VIEW"
	case *syntax.AlterTable:
		switch n.Change.(type) {
		case *syntax.RenameTable, *syntax.ChangePartitions, *syntax.RepairPartitions:
			return false
		}
	}
	return true
}
