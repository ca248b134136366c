package upsert

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/deltalake/column"
)

// A matcher finds the columns of a table for the fields of rows, which may differ from row to row.
type matcher struct {
	table       string
	exact       map[string]bool
	similar     map[string][]string // by looseName
	ignoreExtra bool
}

func looseName(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }

func newMatcher(o Options, columns []changes.Column) *matcher {
	m := &matcher{table: o.Table, exact: map[string]bool{}, similar: map[string][]string{}, ignoreExtra: o.set.Text("extra_fields") == "ignore"}
	for _, c := range columns {
		m.exact[c.Name], m.similar[looseName(c.Name)] = true, append(m.similar[looseName(c.Name)], c.Name)
	}
	return m
}

// find returns the columns that a name may stand for.
func (m *matcher) find(name string) []string {
	if m.exact[name] {
		return []string{name}
	}
	return m.similar[looseName(name)]
}

// byColumn returns the values of a JSON object by the names of their columns. A nil matcher keeps the names.
func (m *matcher) byColumn(text []byte) (map[string]json.RawMessage, error) {
	var row map[string]json.RawMessage
	if err := json.Unmarshal(text, &row); err != nil || m == nil {
		return row, err
	}
	values := make(map[string]json.RawMessage, len(row))
	for _, field := range slices.Sorted(maps.Keys(row)) {
		columns := m.find(field)
		switch {
		case len(columns) == 0 && m.ignoreExtra:
		case len(columns) == 0:
			return nil, fmt.Errorf("table %s has no column for the field %s: add one, or set extra_fields: ignore", m.table, field)
		case len(columns) > 1:
			return nil, fmt.Errorf("the field %s matches the columns %s: rename it to one of them", field, strings.Join(columns, " and "))
		case values[columns[0]] != nil:
			return nil, fmt.Errorf("%s and another field both match the column %s: drop one of them", field, columns[0])
		default:
			values[columns[0]] = row[field]
		}
	}
	if len(values) == 0 {
		return nil, fmt.Errorf("no field of the row matches a column of table %s", m.table)
	}
	return values, nil
}

// convertText returns the literal for an untyped text that a database would reject although its meaning is clear, or "".
func convertText(text string, t *column.Type) string {
	switch {
	case text == "" && t.Kind != column.KindString:
		return "NULL"
	case t.Kind != column.KindBoolean && t.Kind != column.KindInteger: // MySQL's BOOLEAN is an integer
	case strings.EqualFold(text, "true"):
		return "'1'"
	case strings.EqualFold(text, "false"):
		return "'0'"
	}
	return ""
}
