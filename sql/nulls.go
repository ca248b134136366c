package sql

import (
	"context"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// MayHaveNulls reports false if a table of the lake has a column, and its log shows that no value of that is null.
func (s *Session) MayHaveNulls(ctx context.Context, table []string, column string) bool {
	if s.start(ctx) != nil {
		return true
	}
	name := syntax.NewName(table...)
	if hidden, err := s.db.TemporaryName(ctx, name); hidden != "" || err != nil {
		return true
	}
	path := stmt.New("", s.within).Table(name)
	if s.lookAgain(ctx) != nil || !s.lake.Allows(ctx, path, catalog.Select) || s.lake.Tx.Flush(ctx) != nil {
		return true
	}
	t, err := s.lake.Open(ctx, path)
	if err != nil {
		return true
	}
	files, err := t.Latest().FilesFor(&expr.Expr{Op: "isnull", Args: []*expr.Expr{{Op: "col", Name: []string{column}}}})
	return err != nil || len(files) > 0
}
