package prune

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/duckscan"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// A SELECT that only counts the rows of a table, by and for partition columns at most, is answered from the log. It
// reads a view with one row for each partition, and sums rowsColumn.
const rowsColumn = `"weir: rows"`

// A Counting is a SELECT from one table whose only function is count(*).
type Counting struct {
	table   string      // its alias
	calls   []countCall // in the order of the text
	columns []string    // that it names
	between string      // the text from the first call to the table's name, with sums in place of the calls
}

type countCall struct {
	from, to int
	name     string // of its column if it has no alias
}

// CountingOf returns what a SELECT in DuckDB's tree counts, or nil if it does anything else.
func CountingOf(node map[string]any, text string) *Counting {
	table, _ := node["from_table"].(map[string]any)
	if table["type"] != "BASE_TABLE" || table["sample"] != nil || node["sample"] != nil ||
		len(AnyList(table["column_name_alias"])) > 0 {
		return nil
	}
	c, aliases := &Counting{table: fmt.Sprint(table["alias"])}, []string{}
	for _, item := range AnyList(node["select_list"]) {
		x, _ := item.(map[string]any)
		alias, _ := x["alias"].(string)
		aliases = append(aliases, alias)
		if x["class"] == "CAST" && alias != "" {
			x, _ = x["child"].(map[string]any)
		}
		if call, ok := countCallOf(x, alias); ok {
			c.calls = append(c.calls, call)
		} else if !c.noteColumns(x) {
			return nil
		}
	}
	if len(c.calls) == 0 || !c.noteColumns([]any{node["where_clause"], node["group_expressions"], node["having"], node["qualify"]}) {
		return nil
	}
	for _, modifier := range AnyList(node["modifiers"]) {
		inner := &Counting{table: c.table}
		if !inner.noteColumns(modifier) {
			return nil
		}
		c.columns = append(c.columns, slices.DeleteFunc(inner.columns, func(name string) bool { return slices.Contains(aliases, name) })...)
	}
	at, end := c.calls[0].from, 0
	if from, _ := table["query_location"].(float64); from < float64(len(text)) {
		end = int(from)
	}
	for _, call := range c.calls {
		if call.from < at || call.to > end { // FROM comes first
			return nil
		}
		c.between += text[at:call.from] + "CAST(coalesce(sum(" + rowsColumn + "), 0) AS BIGINT)"
		if call.name != "" {
			c.between += " AS " + sqltext.Ident(call.name)
		}
		at = call.to
		// it is in parentheses
		if next := sqltext.Lex(text[at:end])[0]; call.name != "" && !next.Is(",") && !next.Is("from") {
			return nil
		}
	}
	c.between += text[at:end]
	return c
}

// countCallOf recognizes count(*) and count(1).
func countCallOf(x map[string]any, alias string) (call countCall, ok bool) {
	if x["class"] != "FUNCTION" || x["distinct"] == true || x["export_state"] == true || x["filter"] != nil {
		return call, false
	}
	switch arguments := AnyList(x["arguments"]); {
	case x["function_name"] == "count_star" && len(arguments) == 0:
		call.name = "count_star()"
	case x["function_name"] == "count" && len(arguments) == 1:
		argument, _ := arguments[0].(map[string]any)
		value, _ := argument["expression"].(map[string]any)
		if sqltext.JSON(value["literal"]) != `{"kind":"INTEGER","text":"1"}` {
			return call, false
		}
		call.name = "count(1)"
	default:
		return call, false
	}
	if alias != "" {
		call.name = ""
	}
	from, _ := x["query_location"].(float64)
	length, _ := x["query_location_length"].(float64)
	call.from, call.to = int(from), int(from+length)
	return call, length > 0
}

// noteColumns collects the columns in a part of the tree, and reports whether it only compares them.
func (c *Counting) noteColumns(x any) bool {
	switch x := x.(type) {
	case []any:
		return !slices.ContainsFunc(x, func(child any) bool { return !c.noteColumns(child) })
	case map[string]any:
		switch x["class"] {
		case "COLUMN_REF":
			names := AnyList(x["column_names"])
			if len(names) > 2 || len(names) == 2 && names[0] != c.table { // a field of a struct
				return false
			}
			c.columns = append(c.columns, fmt.Sprint(names[len(names)-1]))
		case nil, "CONSTANT", "PARAMETER", "CAST", "TYPE", "COMPARISON", "CONJUNCTION", "BETWEEN", "OPERATOR":
		default:
			return false
		}
		for _, child := range x {
			if !c.noteColumns(child) {
				return false
			}
		}
	}
	return true
}

// View returns the query with the rows of each partition, or "" if the log does not have the exact answer.
func (c *Counting) View(snap *deltalake.Snapshot, files []*deltalake.AddFile) string {
	spec := snap.FileSpec()
	var used []int
	for _, name := range c.columns {
		i := column.FieldIndex(spec.PartitionFields(), name)
		if i < 0 {
			return ""
		}
		if !slices.Contains(used, i) {
			used = append(used, i)
		}
	}
	names, items, counts := "", "", map[string]int64{strings.Repeat(", NULL", len(used)): 0}
	for _, i := range used {
		f := spec.PartitionFields()[i]
		names += ", " + sqltext.Ident(f.Name)
		items += fmt.Sprintf(", CAST(%s AS %s) AS %[1]s", sqltext.Ident(f.Name), ducksql.TypeName(f.Type))
	}
	for _, a := range files {
		n, ok := a.NumRecords()
		if !ok {
			return ""
		}
		values, key := spec.PartitionValues(a), ""
		for _, i := range used {
			switch text, err := duckscan.PartitionText(spec.PartitionFields()[i], values[i]); {
			case err != nil:
				return ""
			case text == nil:
				key += ", NULL"
			default:
				key += ", " + sqltext.Literal(*text)
			}
		}
		counts[key] += n - cmp.Or(a.DeletionVector, &deltalake.DeletionVector{}).Cardinality
	}
	var rows []string
	for key, n := range counts {
		rows = append(rows, fmt.Sprintf("(%d%s)", n, key))
	}
	slices.Sort(rows)
	return fmt.Sprintf("SELECT %s%s FROM (VALUES %s) v(%[1]s%[4]s) WHERE %[1]s > 0", rowsColumn, items, strings.Join(rows, ", "), names)
}

// Rewrite returns the text that replaces the query from an offset up to the table's name, so that it reads the view.
func (c *Counting) Rewrite() (text string, from int) { return c.between, c.calls[0].from }
