package jobs

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// randomQuery returns the query of a seed.
func randomQuery(seed uint64) string {
	g := &generator{r: rand.New(rand.NewPCG(seed, 2))}
	g.budget = 2 + g.r.IntN(4)
	with := ""
	if g.chance(15) {
		shape := g.shape()
		with, g.ctes = "WITH shared AS ("+g.query(shape, 1)+") ", []table{{name: "shared", fields: named("", shape)}}
	}
	return with + g.query(g.shape(), 2)
}

// shape returns the kinds of a query's columns. The first is an integer, so that any table can be joined.
func (g *generator) shape() []kind {
	shape := []kind{integer}
	for range g.r.IntN(3) {
		shape = append(shape, g.kind())
	}
	return shape
}

func named(prefix string, shape []kind) (fields []field) {
	for i, k := range shape {
		fields = append(fields, field{fmt.Sprint(prefix, "c", i), k})
	}
	return fields
}

func names(fields []field) (all []string) {
	for _, f := range fields {
		if f.kind != list {
			all = append(all, f.name)
		}
	}
	return all
}

func clause(prefix string, parts []string, separator string) string {
	if len(parts) == 0 {
		return ""
	}
	return prefix + strings.Join(parts, separator)
}

func (g *generator) alias() string {
	g.aliases++
	return fmt.Sprint("t", g.aliases)
}

func (g *generator) direction() string {
	return pick(g.r, "", " DESC") + pick(g.r, " NULLS FIRST", " NULLS LAST")
}

// order returns an order by all fields, so that only equal rows are tied.
func (g *generator) order(fields []field) string {
	all := names(fields)
	g.r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	for i := range all {
		all[i] += g.direction()
	}
	return clause("ORDER BY ", all, ", ")
}

func items(shape []kind, value func(k kind) string) string {
	var all []string
	for i, k := range shape {
		all = append(all, fmt.Sprintf("%s AS c%d", value(k), i))
	}
	return strings.Join(all, ", ")
}

func (g *generator) query(shape []kind, depth int) string {
	switch n := g.r.IntN(20); {
	case n < 3 && depth > 0 && g.budget > 1:
		op := pick(g.r, "UNION", "INTERSECT", "EXCEPT") + pick(g.r, "", " ALL")
		return "(" + g.query(shape, depth-1) + ") " + op + " (" + g.query(shape, depth-1) + ")"
	case n < 5:
		return g.plain(shape, depth) + " " + g.order(named("", shape)) + fmt.Sprint(" LIMIT ", g.r.IntN(5)) + pick(g.r, "", "", " OFFSET 1")
	case n < 9:
		return g.windowed(shape, depth)
	case n < 15:
		return g.grouped(shape, depth)
	default:
		return g.plain(shape, depth)
	}
}

func (g *generator) filtered(depth int) (string, []field) {
	from, fields := g.from(depth)
	var where []string
	for range pick(g.r, 0, 0, 1, 1, 1, 2) {
		where = append(where, g.condition(scope{fields: fields, subqueries: true}, 2))
	}
	return " FROM " + from + clause(" WHERE ", where, " AND "), fields
}

func (g *generator) plain(shape []kind, depth int) string {
	from, fields := g.filtered(depth)
	s := scope{fields: fields, subqueries: true}
	return "SELECT " + pick(g.r, "", "", "", "DISTINCT ") + items(shape, func(k kind) string { return g.value(s, k, 2) }) + from
}

func (g *generator) grouped(shape []kind, depth int) string {
	from, fields := g.filtered(depth)
	var keys []field
	for range g.r.IntN(3) {
		key := pick(g.r, fields...)
		if key.kind == integer && g.chance(15) {
			key.name = "(" + key.name + " % 2)"
		}
		if key.kind != list && !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	by, all := clause(" GROUP BY ", names(keys), ", "), strings.Join(names(keys), ", ")
	sets := keys != nil && g.chance(25)
	if sets {
		by = " GROUP BY " + pick(g.r, "ROLLUP ("+all+")", "CUBE ("+all+")", "GROUPING SETS (("+all+"), ("+keys[0].name+"), ())")
	}
	columns := slices.DeleteFunc(slices.Clone(keys), func(f field) bool { return f.name[0] == '(' })
	value := func(k kind) string {
		switch {
		case sets && k == integer && g.chance(15):
			return "grouping(" + pick(g.r, keys...).name + ")"
		case len(ofKind(keys, k)) > 0 && g.chance(50):
			return pick(g.r, ofKind(keys, k)...).name
		default:
			return g.aggregate(fields, k, "")
		}
	}
	var having []string
	if sets { // over no rows, DuckDB has a grand total and Spark has none
		having = append(having, "count(*) > 0")
	}
	if g.chance(30) {
		having = append(having, "("+g.condition(scope{fields: append(columns, field{"count(*)", integer})}, 1)+")")
	} else if g.chance(15) && g.budget > 0 {
		compared := g.aggregate(fields, integer, "") + " " + g.operator() + " "
		having = append(having, compared+g.scalarSubquery(scope{fields: columns}, integer))
	}
	return "SELECT " + items(shape, value) + from + by + clause(" HAVING ", having, " AND ")
}

// windowed returns a query with one window function, and often a filter on it.
func (g *generator) windowed(shape []kind, depth int) string {
	from, fields := g.table(depth)
	var partition []string
	for range g.r.IntN(3) {
		partition = append(partition, pick(g.r, names(fields)...))
	}
	over := " OVER (" + clause("PARTITION BY ", partition, ", ") + " "
	total, tied := g.order(fields), "ORDER BY "+pick(g.r, ofKind(fields, integer)...).name+g.direction()
	frame := func() string {
		return " BETWEEN " + pick(g.r, "UNBOUNDED PRECEDING", "2 PRECEDING", "1 PRECEDING", "CURRENT ROW") + " AND " + pick(g.r, "CURRENT ROW", "CURRENT ROW", "1 FOLLOWING", "UNBOUNDED FOLLOWING") + ")"
	}
	k, where := integer, ""
	var call string
	switch n := g.r.IntN(10); {
	case n < 5:
		call = pick(g.r, "row_number()"+over+total+")", "row_number()"+over+total+")", "rank()"+over+tied+")", "dense_rank()"+over+tied+")")
		where = pick(g.r, "", " WHERE w = 1", " WHERE w <= 2", " WHERE w < 4 AND w > 1", " WHERE w = 2")
	case n < 7:
		k = g.kindIn(fields)
		value := g.leaf(scope{fields: fields}, k)
		call = pick(g.r, "lag("+value+")"+over+total+")", "lead("+value+", 2, "+value+")"+over+total+")",
			"first_value("+value+")"+over+total+" ROWS"+frame(), "last_value("+value+")"+over+total+" ROWS"+frame())
	default:
		k = g.kindIn(fields)
		call = g.aggregate(fields, k, over+pick(g.r, ")", tied+")", total+" ROWS"+frame(), tied+" RANGE"+frame()))
	}
	alias, visible := g.alias(), []field{{"w", k}, {"w", k}}
	inner := []string{call + " AS w"}
	for i, f := range fields {
		if f.kind != list {
			inner, visible = append(inner, fmt.Sprint(f.name, " AS v", i)), append(visible, field{fmt.Sprint(alias, ".v", i), f.kind})
		}
	}
	list := items(shape, func(k kind) string { return g.leaf(scope{fields: visible}, k) })
	return fmt.Sprintf("SELECT %s FROM (SELECT %s FROM %s) AS %s%s", list, strings.Join(inner, ", "), from, alias, where)
}

// table returns one item of FROM.
func (g *generator) table(depth int) (string, []field) {
	alias := g.alias()
	if depth > 0 && g.budget > 0 && g.chance(35) {
		shape := g.shape()
		return "(" + g.query(shape, depth-1) + ") AS " + alias, named(alias+".", shape)
	}
	g.budget--
	if g.chance(3) {
		return "(VALUES (1, 'a'), (2, NULL), (1, 'a')) AS " + alias + "(c0, c1)", named(alias+".", []kind{integer, text})
	}
	t := pick(g.r, slices.Concat(tables, g.ctes, g.ctes, g.ctes)...)
	fields := slices.Clone(t.fields)
	for i := range fields {
		fields[i].name = alias + "." + fields[i].name
	}
	return t.name + " AS " + alias, fields
}

func (g *generator) from(depth int) (string, []field) {
	from, fields := g.table(depth)
	for joins := 0; joins < 2 && g.budget > 0 && g.chance(25+20*depth); joins++ {
		alias := g.alias()
		switch arrays := ofKind(fields, list); {
		case len(arrays) > 0 && g.chance(15):
			from += fmt.Sprintf(" CROSS JOIN UNNEST(%s) AS %s(c0)", arrays[0].name, alias)
			fields = append(fields, field{alias + ".c0", integer})
			continue
		case g.chance(8):
			from += pick(g.r, " CROSS JOIN LATERAL %s AS %s", " LEFT JOIN LATERAL %s AS %s ON TRUE")
			inner, s := g.correlated(scope{fields: fields})
			shape := g.shape()
			q := "(SELECT " + items(shape, func(k kind) string { return g.value(s, k, 1) }) + " " + inner
			q += pick(g.r, ")", " "+g.order(named("", shape))+" LIMIT 2)")
			at := strings.LastIndex(from, "%s AS %s")
			from, fields = from[:at]+fmt.Sprintf(from[at:], q, alias), append(fields, named(alias+".", shape)...)
			continue
		}
		right, more := g.table(depth)
		kind, both := pick(g.r, "INNER", "INNER", "INNER", "LEFT", "LEFT", "RIGHT", "FULL", "CROSS", "SEMI", "ANTI"), slices.Concat(fields, more)
		from += " " + kind + " JOIN " + right
		if kind != "CROSS" {
			on := g.link(fields, more)
			for range pick(g.r, 0, 0, 0, 1, 1, 2) {
				on = "(" + on + pick(g.r, " AND ", " AND ", " OR ") + pick(g.r, g.link(more, fields), g.condition(scope{fields: both}, 1)) + ")"
			}
			from += " ON " + on
		}
		if kind != "SEMI" && kind != "ANTI" {
			fields = both
		}
	}
	return from, fields
}
