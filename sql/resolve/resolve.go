package resolve

import (
	"errors"

	"github.com/weirstream/weir/internal/syntax"
)

// Query resolves a query. A mistake in it is a *syntax.Error without line and column.
func Query(q *syntax.Query, o Options) (*Select, error) { return nil, errors.ErrUnsupported }

// Value resolves an expression over Options.Rows. It may have subqueries, but no aggregate or window function.
func Value(x syntax.Expr, o Options) (*Expr, error) { return nil, errors.ErrUnsupported }

// Condition is Value for the conjuncts of a condition.
func Condition(x syntax.Expr, o Options) ([]*Conjunct, error) { return nil, errors.ErrUnsupported }
