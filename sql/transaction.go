package sql

import (
	"context"
	"maps"

	"github.com/weirstream/weir/sql/syntax"
)

// A TransactionError refuses a statement that writes to the lake within a transaction.
type TransactionError struct{ verb string }

func (e *TransactionError) Error() string {
	return e.verb + " commits by itself and cannot be taken back, so it does not run in a transaction: use autocommit"
}

// alone refuses what runs in a transaction.
func (g *guard) alone() error {
	if g.verb == "" {
		return nil
	}
	return &TransactionError{g.verb}
}

// Transaction tells the session that its client is in a transaction, or no longer. DuckDB
// hears nothing of it.
func (s *Session) Transaction(begun bool) { s.transaction = begun }

// transact begins or ends a transaction of DuckDB's, which has temporary tables and the views
// by which it reads the lake.
func (s *Session) transact(ctx context.Context, f *fragment, n *syntax.Transaction, out Output) error {
	if err := s.exec(ctx, query{text: f.src}); err != nil {
		return err
	}
	switch n.Action {
	case "BEGIN":
		s.transaction, s.before = true, maps.Clone(s.views)
		return out.Done("a transaction has begun: tables of the lake are only read until it ends", 0)
	case "ROLLBACK":
		s.views = s.before
	}
	s.transaction = false
	return out.Done("the transaction has ended", 0)
}
