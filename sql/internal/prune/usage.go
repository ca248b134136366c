package prune

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
)

// A Usage tells which columns of one table in FROM a SELECT reads. Nil stands for a query that is not understood.
type Usage struct {
	query map[string]any // in DuckDB's tree
	alias string
}

// NoteUsage gives each table in the FROM of a query its Usage, unless its columns get other names.
func NoteUsage(query, from map[string]any) {
	switch {
	case len(AnyList(from["column_name_alias"])) > 0:
	case from["type"] == "BASE_TABLE":
		from["weir_usage"] = &Usage{query, cmp.Or(text(from["alias"]), text(from["table_name"]))}
	case from["type"] == "JOIN" && from["alias"] == "":
		NoteUsage(query, object(from["left"]))
		NoteUsage(query, object(from["right"]))
	}
}

// walk visits the values of a tree, and the parts of those for which visit returns true.
func walk(tree any, visit func(any) bool) {
	if !visit(tree) {
		return
	}
	for _, part := range AnyList(tree) {
		walk(part, visit)
	}
	for _, part := range object(tree) {
		walk(part, visit)
	}
}

func (u *Usage) isAlias(name any) bool { return strings.EqualFold(text(name), u.alias) }

// Needed returns those of some columns that the query may read, and at least one.
func (u *Usage) Needed(columns []string) []string {
	if u == nil {
		return columns
	}
	words, all := map[string]bool{}, false
	walk(u.query, func(x any) bool {
		words[strings.ToLower(text(x))] = true
		node := object(x)
		name := AnyList(node["column_names"])
		wholeRow := len(name) > 0 && u.isAlias(name[len(name)-1]) || u.isAlias(node["schema"]) // t, or t.to_json()
		all = all || wholeRow || node["class"] == "STAR" || node["class"] == "POSITIONAL_REFERENCE" ||
			node["ref_type"] == "NATURAL"
		return !all
	})
	needed := slices.DeleteFunc(slices.Clone(columns), func(c string) bool { return !all && !words[strings.ToLower(c)] })
	if len(needed) == 0 {
		return columns[:1]
	}
	return needed
}

// Names reports whether the query certainly refers to a column, outside its subqueries and lambdas.
func (u *Usage) Names(column string) (found bool) {
	if u == nil {
		return false
	}
	is := func(name any) bool { return strings.EqualFold(text(name), column) }
	shadowed := slices.ContainsFunc(AnyList(u.query["select_list"]), func(x any) bool { return is(object(x)["alias"]) })
	for clause, tree := range u.query {
		// In a join, a bare name may be another table's. In ORDER BY and the like, it may be an item's.
		bare := clause == "select_list" || clause == "where_clause" ||
			!shadowed && object(u.query["from_table"])["type"] == "BASE_TABLE"
		walk(tree, func(x any) bool {
			node := object(x)
			name := AnyList(node["column_names"])
			found = found || len(name) == 1 && bare && is(name[0]) || len(name) == 2 && u.isAlias(name[0]) && is(name[1])
			return node["cte_map"] == nil && node["class"] != "LAMBDA"
		})
	}
	return found
}

// SelectsAll reports whether the query has a plain star for the table.
func (u *Usage) SelectsAll() bool {
	return u != nil && slices.ContainsFunc(AnyList(u.query["select_list"]), func(item any) bool {
		star := object(item)
		changes := len(AnyList(star["exclude_list"])) + len(AnyList(star["qualified_exclude_list"])) +
			len(AnyList(star["replace_list"]))
		alone := star["relation_name"] == "" && object(u.query["from_table"])["type"] == "BASE_TABLE"
		return star["class"] == "STAR" && star["expr"] == nil && changes == 0 && (alone || u.isAlias(star["relation_name"]))
	})
}

// Limit returns n for a preview such as SELECT a, b FROM t LIMIT n, which any n rows answer, and else math.MaxInt.
func (u *Usage) Limit() int {
	if u == nil || len(AnyList(u.query["modifiers"])) != 1 {
		return math.MaxInt
	}
	q, from, limit := u.query, object(u.query["from_table"]), object(AnyList(u.query["modifiers"])[0])
	plain := from["type"] == "BASE_TABLE" && limit["limit_type"] == "ROW_COUNT" &&
		q["aggregate_handling"] == "STANDARD_HANDLING" && len(AnyList(q["group_sets"])) == 0
	for _, clause := range []any{q["where_clause"], q["having"], q["qualify"], q["sample"], from["sample"], limit["offset"]} {
		plain = plain && clause == nil
	}
	walk(q["select_list"], func(x any) bool {
		plain = plain && slices.Contains([]any{nil, "STAR", "COLUMN_REF", "CAST", "TYPE", "CONSTANT"}, object(x)["class"])
		return plain
	})
	n, err := strconv.Atoi(text(object(object(limit["limit"])["literal"])["text"]))
	if !plain || err != nil || n < 0 {
		return math.MaxInt
	}
	return n
}
