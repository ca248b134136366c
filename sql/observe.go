package sql

import (
	"context"
	"errors"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// observeRemoval reports to the audit log what the catalog does not see: a drop that was denied, and one of a part of a
// table. outcome is the statement's error.
func (s *Session) observeRemoval(ctx context.Context, f *stmt.Fragment, statement syntax.Statement, outcome error) {
	denied := errors.As(outcome, new(*catalog.DeniedError))
	if outcome != nil && !denied {
		return
	}
	observe := func(action, kind string, name syntax.Name, column string) {
		if temporary, _ := s.db.TemporaryName(ctx, name); temporary != "" && !denied { // in doubt, it is recorded
			return
		}
		on := s.lake.Securable(f, kind, name)
		on.Column = column
		catalog.Observe(ctx, catalog.Event{Action: action, On: on, Denied: denied})
	}
	switch n := statement.(type) {
	case *syntax.Drop:
		if denied && n.Kind != "FUNCTION" {
			observe("drop", n.Kind, n.Name, "")
		}
	case *syntax.Truncate:
		observe("truncate", "TABLE", n.Table, "")
	case *syntax.AlterTable:
		switch change := n.Change.(type) {
		case *syntax.DropColumns:
			for _, column := range change.Columns {
				observe("drop column of", "TABLE", n.Table, column.String())
			}
		case *syntax.ChangePartitions:
			if change.Drop {
				observe("drop partitions of", "TABLE", n.Table, "")
			}
		}
	}
}
