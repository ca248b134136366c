package frames

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/syntax"
)

// A block is one SELECT. Its list stays open: export adds to it.
type block struct {
	*syntax.Select
	parent   *block // that has it in FROM
	merged   bool   // the parent has its tables instead, as a side of a join
	computes bool   // it is the home of an attribute with a value
	windows  bool   // such a value depends on the other rows, so that no condition may be added
	distinct bool   // it groups by the columns that it had when it was closed
	exported map[*attribute]bool
}

// A dataset is a DataFrame while it is translated. Each relation changes that of its input in place.
//
// Invariants:
//   - block has only FROM and WHERE; whoever adds another clause calls wrap;
//   - the homes of all its columns are block or below it;
//   - slices of columns are replaced and never modified, because instances share them.
type dataset struct {
	*Translator
	block     *block
	columns   []named
	hidden    []named   // the keys that a join has merged, which only a qualifier or a plan id finds
	earlier   [][]named // the columns before each projection, which a filter or a sort still finds
	order     []*syntax.Order
	sortedBy  *syntax.Window // that has left the rows in that order; nil after a sort
	grouped   *grouping      // if the last relation, apart from filters and sorts, was an aggregation
	instance  *instance      // of the last relation
	streaming bool
}

func (t *Translator) newDataset(from ...syntax.Table) *dataset {
	return &dataset{Translator: t, block: t.newBlock(from...)}
}

func (t *Translator) newBlock(from ...syntax.Table) *block {
	rows := &syntax.Select{Hints: t.hints(), Items: noColumns(), From: from}
	return &block{Select: rows, exported: map[*attribute]bool{}}
}

// noColumns stands for an empty SELECT list.
func noColumns() []*syntax.SelectItem {
	return []*syntax.SelectItem{{X: integer(1), Alias: ident("_")}}
}

func (t *Translator) newAlias() syntax.Alias {
	t.tables++
	return syntax.Alias{Name: syntax.Ident{Name: fmt.Sprint("_t", t.tables)}}
}

// wrap makes the block a subquery of a new one, and returns that subquery.
func (d *dataset) wrap() *syntax.Query {
	q := &syntax.Query{Body: d.block.Select}
	d.block.parent = d.newBlock(&syntax.DerivedTable{Query: q, Alias: d.newAlias()})
	d.block = d.block.parent
	return q
}

// wrapSorted is wrap for a subquery that has the order of the rows.
func (d *dataset) wrapSorted() *syntax.Query {
	order := d.orderBy()
	q := d.wrap()
	q.OrderBy = order
	return q
}

// prepare wraps the block if it computes a column that some expressions read, so that nothing is computed twice.
func (d *dataset) prepare(xs ...syntax.Expr) {
	if slices.ContainsFunc(d.reads(&syntax.Row{Items: xs}), d.isComputedHere) {
		d.wrap()
	}
}

func (d *dataset) isComputedHere(c named) bool { return c.home == d.block && c.value != nil }

// place returns an expression as the block must write it.
func (d *dataset) place(x syntax.Expr) syntax.Expr { return placeIn(d.Translator, d.block, x) }

// placeIn leaves references to an outer query, which places them with the subquery.
func placeIn[N syntax.Node](t *Translator, b *block, root N) N {
	return syntax.Replace(root, func(n syntax.Node) syntax.Node {
		c, fields, ok := t.referenced(n)
		if !ok || !b.contains(c.home) {
			return nil
		}
		return &syntax.Column{Name: append(t.fetch(c, b), fields...)}
	})
}

func (b *block) contains(other *block) bool {
	for other != nil && other != b {
		other = other.parent
	}
	return other == b
}

// fetch passes a column up from its home to a block, and returns its name there.
func (t *Translator) fetch(c named, to *block) syntax.Name {
	name := syntax.Name{c.inner()}
	if c.stored {
		name = syntax.NewName(c.table, c.name)
		if c.table == "" {
			name = name[1:]
		}
	}
	for b := c.home; b != to; b = b.parent {
		switch {
		case b.merged:
			continue
		case b.exported[c.attribute]:
		case b == c.home && c.value != nil:
			b.export(placeIn(t, b, c.value), c)
		default:
			b.export(&syntax.Column{Name: name}, c)
		}
		name = syntax.Name{c.inner()}
	}
	return name
}

// export adds a placed expression to the SELECT list. Only a generator has several columns.
func (b *block) export(x syntax.Expr, as ...named) {
	if len(b.exported) == 0 {
		b.Items = nil
	}
	var names []syntax.Ident
	for _, c := range as {
		names, b.exported[c.attribute] = append(names, c.inner()), true
	}
	it := &syntax.SelectItem{X: x}
	switch name, isName := x.(*syntax.Column); {
	case len(as) > 1:
		it.X = &syntax.Aliased{X: x, Names: names}
	case b.distinct:
		it.X, it.Alias = call("first", x), names[0]
	case !isName || !slices.Equal(name.Name, names):
		it.Alias = names[0]
	}
	b.Items = append(b.Items, it)
}

// orderBy returns the order of the rows as a clause of the block, which it may wrap first.
func (d *dataset) orderBy() (order []*syntax.Order) {
	for _, o := range d.order {
		d.prepare(o.X)
	}
	for _, o := range d.order {
		order = append(order, placeIn(d.Translator, d.block, o))
	}
	return order
}

// query returns the rows so far, with the names of the columns. The dataset stays usable.
func (d *dataset) query() *syntax.Query { return d.queryOf(d.columns) }

func (d *dataset) queryOf(columns []named) *syntax.Query {
	seen := map[*attribute]bool{}
	for _, c := range columns {
		if seen[c.attribute] {
			d.prepare(c.ref())
		}
		seen[c.attribute] = true
	}
	var order []*syntax.Order
	if d.isSorted() {
		order = d.orderBy()
	}
	top := *d.block.Select
	if len(columns) > 0 {
		top.Items = nil
	}
	for _, c := range columns {
		var x syntax.Expr = c.ref()
		if d.isComputedHere(c) {
			x = c.value
		}
		top.Items = append(top.Items, &syntax.SelectItem{X: d.place(x), Alias: ident(c.name)})
	}
	return &syntax.Query{Body: &top, OrderBy: order}
}

// show replaces the columns, as a projection does.
func (d *dataset) show(columns []named) {
	d.columns, d.earlier, d.grouped = columns, append(d.earlier, d.columns), nil
}

// showOnly is show for a relation through which no other column is found.
func (d *dataset) showOnly(columns []named) {
	d.columns, d.hidden, d.earlier, d.grouped = columns, nil, nil, nil
}

// where keeps the rows for which a condition holds.
func (d *dataset) where(condition syntax.Expr) {
	d.checkCondition(condition)
	if d.block.windows {
		d.wrap()
	}
	d.prepare(condition)
	d.block.Where = infix(d.block.Where, "AND", d.place(condition))
}
