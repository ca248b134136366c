package changes

import (
	"bytes"
	"context"
	"slices"
)

// Reselect fills in the values that the log left out of a row, by reading the row of its key as it is now. The result
// converges: if a value has changed since, the log has that change too. It reports whether the row still exists.
func Reselect(ctx context.Context, s Session, rel *Relation, values []Value) (found bool, err error) {
	var columns []Column // all of them, because the table may have lost some since
	sql := "SELECT * FROM " + rel.SQL + " WHERE (" + rel.keys(nil) + ") = (" + rel.keys(rel.keyOf(values)) + ")"
	err = s.Query(ctx, sql, func(all []Column) { columns = all }, func(row [][]byte) error {
		found = true
		for i := range values {
			k := slices.IndexFunc(columns, func(c Column) bool { return c.Name == rel.Columns[i].Name })
			if values[i].Absent && k >= 0 {
				values[i] = Value{Text: bytes.Clone(row[k])}
			}
		}
		return nil
	})
	return found, err
}
