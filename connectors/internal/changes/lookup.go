package changes

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/weirstream/weir/deltalake/column"
)

// A LookupFunc passes on the rows of a table whose key columns have some values. It is safe for concurrent use.
type LookupFunc = func(ctx context.Context, values [][]byte, rows func(*column.Batch) error) error

// ColumnIndex returns the position of the column with a name, or -1. Letter case counts only if it tells columns apart.
func (t *Table) ColumnIndex(name string) int {
	if i := slices.IndexFunc(t.Columns, func(c Column) bool { return c.Name == name }); i >= 0 {
		return i
	}
	return slices.IndexFunc(t.Columns, func(c Column) bool { return strings.EqualFold(c.Name, name) })
}

// Lookup returns the function that reads some columns of a table by its keys, which are among them. marker returns the
// placeholder of the n-th parameter of a statement, counted from 1.
func (q *Querier) Lookup(table string, columns, keys []string, marker func(n int) string) LookupFunc {
	var statement atomic.Pointer[string]
	return func(ctx context.Context, values [][]byte, rows func(*column.Batch) error) error {
		if statement.Load() == nil {
			rel, err := q.find(ctx, table)
			if err != nil {
				return err
			}
			var list, conditions []string
			for _, name := range columns {
				i := rel.ColumnIndex(name)
				if i < 0 {
					return fmt.Errorf("table %s has no column %s: remove it from the declaration", table, name)
				}
				value := strings.TrimSuffix(rel.Attributes[i].SQL, " AS "+q.Server.Quote(rel.Columns[i].Name))
				list = append(list, value+" AS "+q.Server.Quote(name))
			}
			for i, name := range keys {
				conditions = append(conditions, q.Server.Quote(rel.Columns[rel.ColumnIndex(name)].Name)+" = "+marker(i+1))
			}
			where := strings.Join(conditions, " AND ")
			statement.Store(new("SELECT " + strings.Join(list, ", ") + " FROM " + rel.SQL + " WHERE " + where))
		}
		return q.Query(ctx, *statement.Load(), values, rows)
	}
}

func (q *Querier) find(ctx context.Context, table string) (*Relation, error) {
	s, err := q.acquire(ctx)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	return q.Server.Find(ctx, s, table)
}
