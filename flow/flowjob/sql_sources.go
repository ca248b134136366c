package flowjob

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// tableNames returns the names after FROM and JOIN in a query, in lower case. Planning reports a syntax error.
func tableNames(text string, grammar syntax.Dialect) (names []string) {
	parsed, err := syntax.ParseQuery(text, grammar)
	if err != nil {
		return nil
	}
	syntax.Walk(parsed, func(n syntax.Node) bool {
		if t, ok := n.(*syntax.TableName); ok {
			names = append(names, strings.ToLower(t.Name.String()))
		}
		return true
	})
	return names
}

// readsSources reports whether the query of a step takes each source as a table, in place of their union.
func (q *query) readsSources(s *step) bool {
	return s.first && !s.flow.oneSource && !slices.Contains(tableNames(q.text.Value, s.flow.grammar()), inputTable)
}

// planTables adds a scan for each source, with only its own columns. It returns the rows of the first.
func (c *compiler) planTables(q *query) *shape {
	for _, s := range c.sources {
		if len(s.columns) == 0 {
			s.settings.Fault("", "a query needs columns with types: declare those of %s, such as fields: {sku: string}", s.name)
			return nil
		}
		scan := c.scan(s, nil, false)
		scan.Changes = s.input.Deletes && q.keyOf(s) != nil
		s.rows = c.add(s.settings.at, s.name, s.name, scan)
		if s.rows == nil {
			return nil
		}
	}
	return &shape{node: c.sources[0].rows}
}

// keyOf returns the columns that the setting key names as SOURCE.COLUMN.
func (q *query) keyOf(from *source) (key []string) {
	for _, name := range q.List("key") {
		if i := strings.LastIndexByte(name, '.'); i >= 0 && strings.EqualFold(name[:i], from.name) {
			key = append(key, name[i+1:])
		}
	}
	return key
}

// sourceTables returns the rows of the sources by their names in lower case, or nil after a fault.
func (q *query) sourceTables(s *step) map[string]*plan.Node {
	tables, used := map[string]*plan.Node{}, 0
	for _, from := range s.sources {
		name, rows, key := strings.ToLower(from.name), from.rows, q.keyOf(from)
		switch {
		case tables[name] != nil:
			s.at(q.text, "two sources are named %s, because a query ignores letter case: rename one", name)
			return nil
		case key != nil:
			rows = q.add(s, from.name+" key", plan.Normalize{Key: key}, rows)
		case from.input.ChangeFields != nil:
			s.at(q.text, "%s yields updates and deletes, which a query can follow only by their key: write sql: {key: [%[1]s.COLUMN], query: ...}", from.name)
			return nil
		}
		if rows == nil {
			return nil
		}
		tables[name], used = rows, used+len(key)
	}
	if used < len(q.List("key")) {
		q.Fault("key", "the query reads the sources by name, so each column of key needs its source, as in %s.id", s.sources[0].name)
		return nil
	}
	return tables
}
