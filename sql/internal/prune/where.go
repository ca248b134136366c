package prune

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// A condition passes into a subquery or a view that only renames or casts the columns in it:
//
//	SELECT * FROM (SELECT day AS d, f(x) AS y FROM t WHERE x > 0) WHERE d = 5 AND y = 1  =>  t: x > 0 AND day = 5
//
// The query is not changed, so it does no harm that the table still gives some of the rows that fail.

// A Where is what the rows of one item in FROM must pass.
type Where struct {
	Tree  any    // the WHERE of its query, in DuckDB's syntax tree, or nil
	Alias string // what the query calls the item

	columns []any          // the names that the query gives to its first columns
	query   map[string]any // in DuckDB's tree
	outer   *Where         // what the rows of the query must pass, or nil
}

const whereKey = "weir_where"

// WhereOf returns what Spread has noted for a node of DuckDB's tree, or nil.
func WhereOf(node map[string]any) *Where {
	w, _ := node[whereKey].(*Where)
	return w
}

// Restrict notes that the rows of a statement in DuckDB's tree must pass w, which may be nil.
func (w *Where) Restrict(statement any) {
	if query := object(object(statement)["node"]); w != nil && query != nil {
		query[whereKey] = w
	}
}

// Spread notes for each item in the FROM of a query what its rows must pass. It is called for outer queries first.
// macros says that any function may hide a window.
func Spread(query map[string]any, macros bool) {
	w := Where{Tree: query["where_clause"], query: query}
	if outer := WhereOf(query); outer != nil && !macros && keepsRowsApart(query) {
		w.outer = outer
	}
	if w.Tree != nil || w.outer != nil {
		w.spread(object(query["from_table"]))
	}
}

// spread skips an item whose absent rows would show, as on the right of a LEFT JOIN.
func (w Where) spread(item map[string]any) {
	w.Alias, w.columns = cmp.Or(text(item["alias"]), text(item["table_name"])), AnyList(item["column_name_alias"])
	switch kind, how := item["type"], item["ref_type"]; {
	case item["sample"] != nil:
	case kind == "BASE_TABLE" && len(w.columns) == 0:
		item[whereKey] = &w
	case kind == "SUBQUERY":
		w.Restrict(item["subquery"])
	case kind == "JOIN" && (how == "REGULAR" || how == "CROSS" || how == "NATURAL"):
		if slices.Contains([]any{"INNER", "LEFT", "SEMI", "ANTI"}, item["join_type"]) {
			w.spread(object(item["left"]))
		}
		if slices.Contains([]any{"INNER", "RIGHT"}, item["join_type"]) {
			w.spread(object(item["right"]))
		}
	}
}

// keepsRowsApart reports whether each row of a query depends only on input rows with its values in the plain columns.
func keepsRowsApart(query map[string]any) bool {
	apart := query["qualify"] == nil && query["sample"] == nil && len(AnyList(query["group_sets"])) <= 1
	for _, modifier := range AnyList(query["modifiers"]) {
		m := object(modifier)
		isDistinct := m["type"] == "DISTINCT_MODIFIER" && len(AnyList(m["distinct_on_targets"])) == 0
		apart = apart && (isDistinct || m["type"] == "ORDER_MODIFIER")
	}
	walk([]any{query["select_list"], query["modifiers"]}, func(x any) bool {
		node := object(x)
		isStored := node["class"] == "FUNCTION" && node["schema"] != "" && node["schema"] != "main"
		apart = apart && node["class"] != "WINDOW" && !isStored
		return apart
	})
	return apart
}

// condition returns all that the rows must pass, in the names of the query.
func (w *Where) condition() syntax.Expr {
	own := expression(w.Tree)
	if w.outer == nil {
		return own
	}
	outer := syntax.Replace(w.outer.condition(), func(n syntax.Node) syntax.Node {
		if c, ok := n.(*syntax.Column); ok {
			return w.selected(w.outer.columnOf(c))
		}
		return nil
	})
	return &syntax.Binary{Op: "AND", Left: outer, Right: own}
}

// columnOf returns the item's column that a name means, if the item has one of that name, or "".
func (w *Where) columnOf(c *syntax.Column) string {
	if len(c.Name) > 2 || len(c.Name) == 2 && !strings.EqualFold(c.Name[0].Name, w.Alias) {
		return ""
	}
	return c.Name[len(c.Name)-1].Name
}

// selected returns the column, or the cast of one, that the outer query reads by a name. Anything else is an empty Raw.
func (w *Where) selected(name string) syntax.Expr {
	renamed, aliases := w.outer.columns, []string{}
	for i, x := range AnyList(w.query["select_list"]) {
		item := object(x)
		if name != "" && len(renamed) == 0 && isPlainStar(item) && object(w.query["from_table"])["type"] != "JOIN" {
			return &syntax.Column{Name: syntax.NewName(name)}
		}
		if name == "" || mayExpand(item) {
			break
		}
		called := text(item["alias"])
		if parts := AnyList(item["column_names"]); i < len(renamed) {
			called = text(renamed[i])
		} else if called == "" && len(parts) > 0 {
			called = text(parts[len(parts)-1])
		}
		if strings.EqualFold(called, name) { // Of two with one name, the first keeps it.
			return plainColumn(expression(item), aliases)
		}
		aliases = append(aliases, strings.ToLower(text(item["alias"])))
	}
	return &syntax.Raw{}
}

// plainColumn returns a column or its cast, unless that may be an earlier item of the list. Else it is an empty Raw.
func plainColumn(x syntax.Expr, aliases []string) syntax.Expr {
	c, ok := x.(*syntax.Column)
	if cast, isCast := x.(*syntax.Cast); isCast {
		c, ok = cast.X.(*syntax.Column)
	}
	if !ok || slices.Contains(aliases, strings.ToLower(c.Name[0].Name)) {
		return &syntax.Raw{}
	}
	return x
}

func isPlainStar(item map[string]any) bool {
	plain := item["class"] == "STAR" && item["expr"] == nil && item["relation_name"] == "" && item["alias"] == ""
	for _, part := range item { // EXCLUDE, REPLACE and RENAME
		plain = plain && len(AnyList(part)) == 0
	}
	return plain
}

// mayExpand reports whether an item of a SELECT list may stand for several columns.
func mayExpand(item map[string]any) bool {
	expands := item["function_name"] == "unnest" || item["function_name"] == "unlist"
	walk(item, func(x any) bool {
		expands = expands || object(x)["class"] == "STAR"
		return !expands
	})
	return expands
}
