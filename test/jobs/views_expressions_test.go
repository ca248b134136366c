package jobs

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// A generator writes random queries that mean the same in Spark's dialect and in DuckDB's.
type generator struct {
	r       *rand.Rand
	budget  int // of further tables, which bounds the size of results
	aliases int
	ctes    []table
}

// A scope is what an expression can read. The names of its fields are SQL.
type scope struct {
	fields     []field
	outer      []field
	subqueries bool
}

func (g *generator) chance(percent int) bool { return g.r.IntN(100) < percent }
func (g *generator) kind() kind {
	return pick(g.r, integer, integer, integer, integer, text, text, decimal, double, date, boolean)
}

func ofKind(fields []field, k kind) []field {
	return slices.DeleteFunc(slices.Clone(fields), func(f field) bool { return f.kind != k })
}

// kindIn returns the kind of a random field.
func (g *generator) kindIn(fields []field) kind {
	if len(fields) > 0 {
		if k := pick(g.r, fields...).kind; k != list {
			return k
		}
	}
	return integer
}

func (g *generator) literal(k kind) string {
	if g.chance(4) {
		return "CAST(NULL AS " + typeNames[k] + ")"
	}
	return pick(g.r, map[kind][]string{
		integer: {"0", "1", "2", "3"},
		text:    {"'a'", "'b'", "''"},
		decimal: {"1.5", "2.00", "0.25"},
		double:  {"CAST(1.5 AS DOUBLE)", "CAST(2 AS DOUBLE)"},
		date:    {"DATE '2026-01-31'", "DATE '2026-01-01'"},
		boolean: {"TRUE", "FALSE"},
	}[k]...)
}

func (g *generator) leaf(s scope, k kind) string {
	fields := ofKind(s.fields, k)
	if outer := ofKind(s.outer, k); len(outer) > 0 && g.chance(12) {
		fields = outer
	}
	if len(fields) == 0 || g.chance(10) {
		return g.literal(k)
	}
	return pick(g.r, fields...).name
}

func (g *generator) value(s scope, k kind, depth int) string {
	if depth <= 0 || g.chance(55) {
		return g.leaf(s, k)
	}
	next := func(k kind) string { return g.value(s, k, depth-1) }
	switch n := g.r.IntN(10); {
	case k == boolean:
		return "(" + g.condition(s, depth) + ")"
	case n == 0:
		return fmt.Sprintf("CASE WHEN %s THEN %s%s END", g.condition(s, depth-1), next(k), pick(g.r, "", " ELSE "+g.leaf(s, k)))
	case n == 1:
		return fmt.Sprintf("%s(%s, %s)", pick(g.r, "coalesce", "nullif"), next(k), g.leaf(s, k))
	case n < 5 && s.subqueries && g.budget > 0:
		return g.scalarSubquery(s, k)
	}
	switch k {
	case integer:
		if g.chance(20) {
			return pick(g.r, "length("+g.leaf(s, text)+")", "month("+g.leaf(s, date)+")", "abs("+g.leaf(s, k)+")")
		}
		return "(" + next(k) + pick(g.r, " + "+g.leaf(s, k), " - "+g.leaf(s, k), " * 2", " % 2") + ")"
	case text:
		return pick(g.r, "upper("+g.leaf(s, k)+")", "("+g.leaf(s, k)+" || "+g.leaf(s, k)+")", "CAST("+g.leaf(s, integer)+" AS STRING)")
	case decimal, double:
		return "(" + next(k) + pick(g.r, " + ", " - ") + g.leaf(s, pick(g.r, k, integer)) + ")"
	default:
		return g.leaf(s, k)
	}
}

func (g *generator) operator() string { return pick(g.r, "=", "=", "<>", "<", "<=", ">", ">=") }

// comparable returns a kind that can be compared with another.
func (g *generator) comparable(k kind) kind {
	if (k == integer || k == decimal || k == double) && g.chance(15) {
		return pick(g.r, integer, decimal, double)
	}
	return k
}

func (g *generator) condition(s scope, depth int) string {
	k, not := g.kindIn(s.fields), pick(g.r, "", "", "NOT ")
	switch n := g.r.IntN(14); {
	case n < 3 && depth > 0:
		return fmt.Sprintf("%s(%s %s %s)", not, g.condition(s, depth-1), pick(g.r, "AND", "OR", "OR"), g.condition(s, depth-1))
	case n < 8 && s.subqueries && g.budget > 0:
		return g.test(s, k)
	case n == 8:
		return g.value(s, k, depth-1) + " IS " + not + "NULL"
	case n == 9:
		return fmt.Sprintf("%s %sIN (%s, %s)", g.leaf(s, k), not, g.literal(k), g.literal(k))
	case n == 10:
		return fmt.Sprintf("(%s IS %sDISTINCT FROM %s)", g.leaf(s, k), not, g.leaf(s, k))
	default:
		return g.value(s, k, depth-1) + " " + g.operator() + " " + g.value(s, g.comparable(k), depth-1)
	}
}

// link returns a comparison of a field of one list with a field of another, mostly an equality.
func (g *generator) link(left, right []field) string {
	k, op := g.kindIn(left), "="
	if len(ofKind(right, k)) == 0 {
		k = integer
	}
	if g.chance(25) {
		op = pick(g.r, g.operator(), g.operator(), "IS NOT DISTINCT FROM")
	}
	return "(" + g.value(scope{fields: left}, k, g.r.IntN(2)) + " " + op + " " + g.leaf(scope{fields: right}, g.comparable(k)) + ")"
}

// aggregate returns a call of an aggregate function of a kind. Its argument reads a field of the scope.
func (g *generator) aggregate(fields []field, k kind, over string) string {
	s, filter, distinct := scope{fields: fields}, "", pick(g.r, "", "", "", "DISTINCT ")
	if g.chance(20) {
		filter = " FILTER (WHERE " + g.condition(s, 0) + ")"
	}
	call := func(function string, k kind) string {
		return function + "(" + distinct + g.value(s, k, 1) + ")" + filter + over
	}
	switch n := g.r.IntN(8); {
	case k == integer && n < 2:
		return "count(*)" + filter + over
	case k == integer && n == 2:
		return call("count", g.kindIn(fields))
	case k == integer && n == 3:
		return "CAST(floor(" + call("avg", k) + ") AS BIGINT)"
	case n < 6 && k == decimal: // DuckDB's sum has 38 digits, to which it rounds the other inputs of a set operation
		return "CAST(" + call("sum", k) + " AS DECIMAL(20,2))"
	case n < 6 && (k == integer || k == double):
		return call("sum", k)
	default:
		return call(pick(g.r, "min", "max"), k)
	}
}

// test returns EXISTS, IN or a quantified comparison.
func (g *generator) test(s scope, k kind) string {
	q := g.subquery(s, g.comparable(k), g.chance(15))
	value := g.leaf(scope{fields: s.fields}, k)
	return pick(g.r,
		"EXISTS "+q, "NOT EXISTS "+q, value+" IN "+q, value+" NOT IN "+q,
		fmt.Sprintf("(%s %s %s %s)", value, g.operator(), pick(g.r, "ANY", "ALL"), q))
}

func (g *generator) scalarSubquery(s scope, k kind) string {
	if g.chance(80) {
		return g.subquery(s, k, true)
	}
	from, inner := g.correlated(s)
	return fmt.Sprintf("(SELECT %s AS x %s ORDER BY x%s LIMIT 1)", g.value(inner, k, 1), from, g.direction())
}

// subquery returns a query with one column in parentheses. With single it has at most one row.
func (g *generator) subquery(s scope, k kind, single bool) string {
	from, inner := g.correlated(s)
	switch {
	case single && g.chance(15):
		from += " HAVING " + g.aggregate(inner.fields, integer, "") + " > " + g.leaf(scope{outer: inner.outer}, integer)
	case !single && g.chance(20):
		from += " GROUP BY " + pick(g.r, ofKind(inner.fields, integer)...).name
	case !single:
		return "(SELECT " + pick(g.r, "", "", "DISTINCT ") + g.value(inner, k, 1) + " " + from + ")"
	}
	return "(SELECT " + g.aggregate(inner.fields, k, "") + " " + from + ")"
}

// correlated returns FROM and WHERE of a subquery, with its scope.
func (g *generator) correlated(s scope) (string, scope) {
	from, fields := g.from(g.r.IntN(2))
	inner := scope{fields: fields, subqueries: g.chance(30)}
	var where []string
	if g.chance(70) {
		inner.outer = slices.Concat(s.fields, s.outer)
		for range pick(g.r, 0, 1, 1, 1, 2) {
			where = append(where, g.link(fields, inner.outer))
		}
	}
	if g.chance(40) {
		where = append(where, g.condition(inner, 1))
	}
	inner.subqueries = false
	return "FROM " + from + clause(" WHERE ", where, " AND "), inner
}
