package sql

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/sql/syntax"
)

// control runs a script's statement that begins or ends a transaction, or that concerns a savepoint.
func (tx *Transaction) control(ctx context.Context, c *syntax.Control, out Output) (err error) {
	switch {
	case c.Action == "BEGIN" && tx.open:
		return errors.New("a transaction is open already: COMMIT or ROLLBACK ends it, and SAVEPOINT nests within it")
	case c.Action != "BEGIN" && !tx.open:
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
