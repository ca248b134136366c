package changes

import (
	"fmt"
	"slices"
	"strings"
)

// This file has what a source does for the query that reads its table (spec.Capture).

// Follows reports whether a new snapshot replaces the rows of the source's consumer without a trace.
func (r *Reader) Follows() bool { return r.Keeps || r.capture.Truncates && !r.FromNow }

// Replacing reports whether no checkpoint will have a part of the next snapshot of a table that a query reads.
func (r *Reader) Replacing(table string) bool {
	_, known := r.At.Tables[table]
	begun := slices.ContainsFunc(r.At.Parts, func(p Part) bool { return p.Table == table })
	return r.replacing || r.Follows() && known && !begun
}

// Reads reports whether a query reads a column.
func (r *Reader) Reads(column string) bool {
	return slices.ContainsFunc(r.capture.Columns, func(name string) bool { return strings.EqualFold(name, column) })
}

// A missingColumn fails the attempt. It does not stop the job for good, because a migration may still be under way.
type missingColumn struct{ table, column string }

func (e missingColumn) Error() string {
	return fmt.Sprintf("the query reads the column %s, but table %s has no such column, or its changes are not logged: "+
		"restore the column, or change the query and the table's declaration", e.column, e.table)
}

// CheckColumns returns an error if a query would get nulls in place of a column that a table lacks.
func (r *Reader) CheckColumns(t *Table) error {
	for _, name := range r.capture.Columns {
		named := func(c Column) bool { return strings.EqualFold(name, c.Name) }
		if r.capture.ByKey && !slices.ContainsFunc(t.Columns, named) {
			return missingColumn{t.Name, name}
		}
	}
	return nil
}
