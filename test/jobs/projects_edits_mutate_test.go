package jobs

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// This file mutates the syntax tree of a query. A mutation picks any node, and puts another of the same sort in its
// place. It need not give a correct query: the editor draws again if DuckDB refuses it.

// A valueSort is the type of an expression, as far as mutations must respect it. It is also its hole in a production.
type valueSort string

const (
	numberSort    valueSort = "num"
	textSort      valueSort = "txt"
	conditionSort valueSort = "cond"
)

// productions is the grammar of expressions. Each means the same in Spark's dialect and in DuckDB's, and cannot fail.
var productions = map[valueSort][]string{
	numberSort: {"num + num", "num - num", "num * 2", "num % 3", "abs(num)", "coalesce(num, num)", "nullif(num, 3)",
		"greatest(num, num)", "CASE WHEN cond THEN num ELSE num END", "length(txt)",
		"CAST(num AS INT)", "CAST(num AS BIGINT)", "CAST(num AS DOUBLE)", "CAST(num AS DECIMAL(12, 2))"},
	textSort: {"upper(txt)", "txt || txt", "coalesce(txt, txt)", "CASE WHEN cond THEN txt END"},
	conditionSort: {"num < num", "num >= 3", "num % 3 <> 1", "num IN (1, 2, 4)", "num BETWEEN 2 AND 9", "txt <> txt",
		"num IS NOT NULL", "cond AND cond", "cond AND cond", "cond OR cond", "NOT cond"},
}

// aggregations are the leaves of an expression over groups.
var aggregations = map[valueSort][]string{
	numberSort: {"sum(num)", "sum(num)", "min(num)", "max(num)", "count(*)", "count(num)", "count(DISTINCT num)",
		"sum(num) FILTER (WHERE cond)"},
	textSort: {"min(txt)", "max(txt)"},
}

func sortOfColumn(name string) valueSort {
	if isText(name) {
		return textSort
	}
	return numberSort
}

func sortOf(x syntax.Expr) valueSort {
	switch x := x.(type) {
	case *syntax.Column:
		return sortOfColumn(x.Name[1].Name)
	case *syntax.Literal:
		if x.Kind == syntax.String {
			return textSort
		}
	case *syntax.Binary:
		if !slices.Contains([]string{"+", "-", "*", "%", "||"}, x.Op) {
			return conditionSort
		}
		return sortOf(x.Left)
	case *syntax.Call:
		if name := x.Name.String(); name != "length" && name != "count" {
			return sortOf(x.Args[0])
		}
	case *syntax.Case:
		return sortOf(x.Whens[0].Then)
	case *syntax.Unary, *syntax.Is, *syntax.In, *syntax.Between:
		return conditionSort
	}
	return numberSort
}

// A mutator changes one query.
type mutator struct {
	*editor
	d *dataset
}

// fill returns a production in which old, unless it is nil, takes the first hole of its sort, and leaves the others.
func (m mutator) fill(production string, old syntax.Expr, overGroups bool) syntax.Expr {
	return syntax.Replace(exprOf("%s", production), func(n syntax.Node) syntax.Node {
		hole, ok := n.(*syntax.Column)
		if !ok {
			return nil
		}
		sort, x := valueSort(hole.Name.String()), old
		if old == nil || sortOf(old) != sort {
			return m.leaf(sort, overGroups)
		}
		old = nil
		return x
	})
}

// leaf returns a small expression.
func (m mutator) leaf(sort valueSort, overGroups bool) syntax.Expr {
	if sort == conditionSort {
		return m.fill(pick(m.r, productions[sort]...), nil, overGroups)
	} else if overGroups {
		return m.fill(pick(m.r, aggregations[sort]...), nil, false)
	}
	all := []string{pick(m.r, "1", "2", "5")}
	if sort == textSort {
		all[0] = pick(m.r, "'a'", "'r1'")
	}
	for i, input := range []string{m.d.input, m.d.partner} {
		for _, name := range m.columnsOf(input) {
			if sortOfColumn(name) == sort && !slices.Contains([]string{"w", "era", "window_start"}, name) {
				all = append(all, "is"[i:i+1]+"."+name, "is"[i:i+1]+"."+name)
			}
		}
	}
	return exprOf("%s", pick(m.r, all...))
}

// parts returns the expressions in a tree, apart from the constants that keep a production from failing.
func parts(tree syntax.Node) (all []syntax.Expr) {
	var fixed []syntax.Expr
	syntax.Walk(tree, func(n syntax.Node) bool {
		if b, ok := n.(*syntax.Binary); ok && (b.Op == "%" || b.Op == "*") {
			fixed = append(fixed, b.Right)
		}
		_, isStar := n.(*syntax.Star)
		if x, ok := n.(syntax.Expr); ok && !isStar && !slices.Contains(fixed, x) {
			all = append(all, x)
		}
		return true
	})
	return all
}

// vary returns an expression in which one node is wrapped in a production, or replaced by a leaf or a part of itself.
func (m mutator) vary(root syntax.Expr) syntax.Expr {
	old := pick(m.r, parts(root)...)
	sort, overGroups := sortOf(old), hasNode(old, isAggregate)
	next := m.leaf(sort, overGroups)
	switch part := pick(m.r, parts(old)...); m.r.IntN(3) {
	case 0:
		next = m.fill(pick(m.r, productions[sort]...), old, overGroups)
	case 1:
		if part != old && sortOf(part) == sort {
			next = part
		}
	}
	return syntax.Replace(root, func(n syntax.Node) syntax.Node {
		if n == old {
			return next
		}
		return nil
	})
}

// mutate changes one child of the SELECT. The list is chosen most often, because it has the most nodes.
func (m mutator) mutate() bool {
	tree := m.d.tree
	switch n := m.r.IntN(20); {
	case n < 11:
		m.d.star = false
		return m.mutateItems()
	case n < 14:
		m.mutateClause(&tree.Where, false)
	case n < 15:
		m.mutateClause(&tree.Having, true)
		return m.d.isGrouped()
	case n < 16:
		return m.mutateShape()
	default:
		return m.mutateFrom()
	}
	return true
}

func (m mutator) mutateClause(clause *syntax.Expr, overGroups bool) {
	switch {
	case *clause == nil:
		*clause = m.leaf(conditionSort, overGroups)
	case m.r.IntN(4) == 0:
		*clause = nil
	default:
		*clause = m.vary(*clause)
	}
}

func (m mutator) mutateItems() bool {
	tree, i := m.d.tree, m.r.IntN(len(m.d.tree.Items))
	item, name := tree.Items[i], tree.Items[i].Alias.Name
	switch m.r.IntN(10) {
	case 0, 1, 2:
		sort := pick(m.r, numberSort, numberSort, numberSort, textSort)
		x := m.leaf(sort, m.d.isGrouped() && m.r.IntN(4) > 0)
		if m.r.IntN(2) == 0 {
			x = m.vary(x)
		}
		m.addItem(m.d, x, m.newName(string(sort[:1])))
		return true
	case 3:
		tree.Items = slices.Delete(tree.Items, i, i+1)
	case 4:
		tree.Items[i] = selectItem(item.X, m.newName(string(sortOfColumn(name)[:1])))
		m.renameColumn(m.d.id, name, tree.Items[i].Alias.Name)
	case 5: // two columns swap their places or their names
		k := m.r.IntN(len(tree.Items))
		other := tree.Items[k]
		tree.Items[i], tree.Items[k] = other, item
		if isText(name) == isText(other.Alias.Name) && m.r.IntN(2) == 0 {
			tree.Items[i], tree.Items[k] = selectItem(other.X, name), selectItem(item.X, other.Alias.Name)
		}
		return !isPinned(name) && !isPinned(other.Alias.Name)
	default:
		tree.Items[i] = selectItem(m.vary(item.X), name)
	}
	return !isPinned(name)
}

// mutateShape adds or removes DISTINCT, a top-n or the grouping.
func (m mutator) mutateShape() bool {
	tree, grouped := m.d.tree, m.d.isGrouped()
	switch m.r.IntN(4) {
	case 0:
		tree.Distinct = !tree.Distinct
		return !grouped
	case 1, 2:
		n := m.r.IntN(4)
		tree.Qualify = exprOf("row_number() OVER (PARTITION BY i.shop, i.w ORDER BY i.id %s) <= %d",
			pick(m.r, "ASC", "DESC"), n)
		if n == 0 {
			tree.Qualify = nil
		}
		return !grouped
	}
	m.d.star, m.d.tree = false, new(syntax.Select{Where: tree.Where})
	for _, item := range tree.Items {
		x, name := item.X, item.Alias.Name
		switch {
		case name == "id":
			continue
		case name == "w":
			x = exprOf("%s", map[bool]string{true: "i.w", false: "sum(i.w)"}[grouped])
		case grouped && hasNode(x, isAggregate):
			x = m.leaf(sortOf(x), false)
		case !grouped && !isPinned(name):
			x = m.fill(pick(m.r, aggregations[sortOf(x)]...), x, false)
		}
		m.d.tree.Items = append(m.d.tree.Items, selectItem(x, name))
	}
	return m.d.kind == viewDataset && len(m.readers(m.d)) == 0 // they would get null keys for the old rows
}

func (m mutator) mutateFrom() bool {
	d := m.d
	switch m.r.IntN(6) {
	case 0:
		d.stream = !d.stream
	case 1:
		in := pick(m.r, m.datasets[:slices.Index(m.datasets, d)]...)
		d.input, d.stream = pick(m.r, in.id, in.id, ordersTopic), false
		return (d.kind == viewDataset || d.kind == sinkDataset) && (in.kind == viewDataset || in.kind == flowDataset)
	case 2:
		d.join, d.partner = "", ""
	default:
		was := d.partner
		d.join, d.partner = pick(m.r, "JOIN", "LEFT JOIN"), pick(m.r, "mirror", shopsTopic, shopsLookup, shopsLookup)
		if name := pick(m.r, m.columnsOf(d.partner)...); was == "" && !isPinned(name) {
			m.addItem(d, m.reference(d, "s."+name), m.newName(string(sortOfColumn(name)[:1])))
		}
	}
	return true
}

// reference returns a column of an input as an item of a query.
func (e *editor) reference(d *dataset, column string) syntax.Expr {
	x := exprOf("%s", column)
	if d.isGrouped() {
		return mutator{e, d}.fill(pick(e.r, aggregations[sortOf(x)]...), x, false)
	}
	return x
}

// addItem adds a column to a dataset, and often to the layers that follow.
func (e *editor) addItem(d *dataset, x syntax.Expr, name string) {
	d.tree.Items = slices.Insert(d.tree.Items, 1+e.r.IntN(len(d.tree.Items)), selectItem(x, name))
	for _, reader := range e.readers(d) {
		if e.r.IntN(4) > 0 && !reader.star {
			e.addItem(reader, e.reference(reader, "i."+name), name)
		}
	}
}

// renameColumn adapts the queries that use a column of an input.
func (e *editor) renameColumn(input, old, now string) {
	for _, d := range e.datasets {
		d.tree = syntax.Rewrite(d.tree, func(n syntax.Node) syntax.Node {
			if c, ok := n.(*syntax.Column); ok && d.inputOf(c) == input && strings.EqualFold(c.Name[1].Name, old) {
				c.Name = syntax.Name{c.Name[0], {Name: now}}
			}
			return n
		})
		if d.star && d.input == input {
			e.renameColumn(d.id, old, now)
		}
	}
}
