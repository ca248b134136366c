package upsert

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/internal/outbox"
	"github.com/weirstream/weir/deltalake/column"
)

// With match_columns, each row may have other columns. A later row of a key therefore does not replace an earlier one,
// and each row that can meet an existing one gets a statement of its own.

// findMatchKey finds the columns by which the option statement identifies a row.
func (t *target) findMatchKey(ctx context.Context, s changes.Session) error {
	statement := t.set.Text("statement")
	if statement == "insert" {
		return nil
	}
	for _, name := range t.set.List("match_key") {
		columns := t.matcher.find(name)
		if len(columns) != 1 {
			return changes.Stop("match_key names %s, which matches %d columns of table %s: name exactly one", name, len(columns), t.Table)
		}
		t.matchKey = append(t.matchKey, columns[0])
	}
	if t.matchKey == nil {
		for _, i := range t.rel.Key {
			t.matchKey = append(t.matchKey, t.rel.Columns[i].Name)
		}
	}
	switch {
	case t.matchKey == nil:
		return changes.Stop("table %s has no primary key: name the columns that identify a row in match_key", t.Table)
	case statement != "update" && t.dialect.CheckKey != nil:
		return t.dialect.CheckKey(ctx, s, t.Table, t.matchKey)
	}
	return nil
}

// checkMatchKey refuses a row that lacks a column of the key.
func (t *target) checkMatchKey(row map[string]json.RawMessage) error {
	for _, name := range t.matchKey {
		if row[name] == nil {
			return fmt.Errorf("the row has no field for the key column %s: add one, or set match_key", name)
		}
	}
	return nil
}

// statement returns the one that writes a row. values has a literal for each column of the table.
func (w *writing) statement(row map[string]json.RawMessage, values []string) string {
	var key, others, conditions, assignments []string
	for i, col := range w.columns {
		name, value := w.dialect.Quote(col.Name), values[i]
		switch {
		case slices.Contains(w.matchKey, col.Name):
			// A quoted value is converted to the column's type, so one of another type rejects only its row.
			if value != "NULL" && value == string(row[col.Name]) && (col.Type.Kind == column.KindString || value != "true" && value != "false") {
				value = w.dialect.Literal(outbox.Member(row, col.Name), col.Type)
			}
			key, conditions = append(key, name), append(conditions, name+" = "+value)
		case row[col.Name] != nil:
			others, assignments = append(others, name), append(assignments, name+" = "+value)
		}
	}
	switch w.set.Text("statement") {
	case "update":
		if assignments == nil {
			assignments = conditions
		}
		return "UPDATE " + w.rel.SQL + " SET " + strings.Join(assignments, ", ") + " WHERE " + strings.Join(conditions, " AND ")
	case "insert_ignore":
		others = nil
	}
	return w.head + "(" + strings.Join(values, ", ") + ")" + w.dialect.Conflict(key, others)
}
