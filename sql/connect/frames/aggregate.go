package frames

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// A grouping is an aggregation to which a filter or a sort may add aggregates, as HAVING and ORDER BY do.
type grouping struct {
	block *block
	input *scope
	by    []syntax.Expr
}

func oneGroup() []syntax.Expr { return []syntax.Expr{&syntax.Row{}} }

func (d *dataset) aggregate(m *wire.Aggregate) {
	s := d.scope()
	keys := s.items(m.GroupingExpressions...)
	for i := range keys {
		keys[i].x = s.drawFirst(keys[i].x)
	}
	by := groupKeys(keys)
	switch {
	case m.GroupType == wire.GroupPivot:
		require(m.Pivot != nil, "the column of a pivot")
		d.pivot(keys, s.items(m.AggregateExpressions...), s.expr(m.Pivot.Col), m.Pivot.Values)
		return
	case m.GroupType == wire.GroupGroupingSets:
		sets := &syntax.GroupingSets{Keys: by}
		for _, set := range m.GroupingSets {
			sets.Sets = append(sets.Sets, &syntax.Row{Items: groupKeys(s.items(set.GroupingSet...))})
		}
		require(sets.Sets != nil, "a grouping set")
		by = []syntax.Expr{sets}
	case by == nil:
		by = oneGroup()
	case m.GroupType == wire.GroupRollup:
		by = []syntax.Expr{call("rollup", by...)}
	case m.GroupType == wire.GroupCube:
		by = []syntax.Expr{call("cube", by...)}
	}
	var outputs []output
	for _, key := range keys {
		outputs = append(outputs, s.output(key, by))
	}
	d.group(by, append(outputs, s.outputs(m.AggregateExpressions, by)...))
}

// groupBy shows keys and aggregates that are translated already.
func (d *dataset) groupBy(keys []item, aggregates ...item) {
	by := groupKeys(keys)
	if by == nil {
		by = oneGroup()
	}
	var outputs []output
	for _, it := range slices.Concat(keys, aggregates) {
		outputs = append(outputs, d.scope().output(it, by))
	}
	d.group(by, outputs)
}

// groupKeys returns the items of GROUP BY, in which a number would be a position.
func groupKeys(keys []item) (by []syntax.Expr) {
	for _, key := range keys {
		if l, ok := key.x.(*syntax.Literal); ok && l.Kind == syntax.Number {
			key.x = call("coalesce", l)
		}
		by = append(by, key.x)
	}
	return by
}

// group shows outputs for each group.
func (d *dataset) group(by []syntax.Expr, outputs []output) {
	if d.block.computes {
		d.wrap()
	}
	for i, o := range outputs {
		outputs[i].x = d.inOrder(o.x)
	}
	g := &grouping{d.block, d.scope(), by}
	for _, x := range by {
		d.block.GroupBy = append(d.block.GroupBy, d.place(x))
	}
	d.close(outputs)
	d.showOnly(columnsIn(outputs))
	d.order, d.grouped = nil, g
}

var orderedAggregates = []string{"first", "first_value", "last", "last_value", "collect_list", "array_agg"}

func (t *Translator) dependsOnOrder(c *syntax.Call) bool {
	ordered := column.ContainsFold(orderedAggregates, c.Name.String()) || t.isPythonAggregate(c)
	return ordered && c.OrderBy == nil && !c.Distinct
}

// inOrder gives the order of the rows to the aggregate functions that depend on it.
//
//	sort("t").groupBy("k").agg(last("v")) => last(v ORDER BY t)
func (d *dataset) inOrder(x syntax.Expr) syntax.Expr {
	return syntax.Replace(x, func(n syntax.Node) syntax.Node {
		switch n := n.(type) {
		case *syntax.Query:
			return n
		case *syntax.Call:
			if n.Over == nil && d.dependsOnOrder(n) {
				sorted := *n
				sorted.OrderBy = d.order
				return &sorted
			}
		}
		return nil
	})
}

// afterGroups translates the expression of a filter or a sort, which may repeat a key or have aggregate functions.
func (d *dataset) afterGroups(m *wire.Expression) syntax.Expr {
	s, g := d.wideScope(), d.grouped
	if g == nil {
		return s.expr(m)
	}
	s.fallbacks = [][]named{g.input.columns}
	rules := d.resolver().Scope
	isInput := func(c named) bool { return slices.ContainsFunc(g.input.columns, c.sameAs) }
	isLost := func(c named) bool { return isInput(c) && !slices.ContainsFunc(d.columns, c.sameAs) }
	return syntax.Replace(s.expr(m), func(n syntax.Node) syntax.Node {
		if _, ok := n.(*syntax.Query); ok {
			return n
		}
		x, ok := n.(syntax.Expr)
		if !ok {
			return nil
		}
		reads := d.reads(x)
		c, isCall := x.(*syntax.Call)
		aggregates := isCall && c.Over == nil &&
			(rules.IsAggregate(c.Name) || column.ContainsFold([]string{"grouping", "grouping_id"}, c.Name.String()))
		if aggregates || slices.ContainsFunc(reads, isLost) && len(slices.DeleteFunc(reads, isInput)) == 0 {
			return g.add(x).ref()
		}
		return nil
	})
}

// add computes another value for each group. A column of the result stands for the input's column of its name.
func (g *grouping) add(x syntax.Expr) named {
	s := g.input
	x = syntax.Replace(x, func(n syntax.Node) syntax.Node {
		c, fields, ok := s.referenced(n)
		if !ok {
			return nil
		}
		if i := slices.IndexFunc(s.columns, c.sameAs); i >= 0 {
			return s.columns[i].ref(fields.Parts()...)
		}
		return s.lookup(sqltext.Backticks(c.name), nil).ref(fields.Parts()...)
	})
	c := s.output(as(x, "aggregate"), g.by).columns[0]
	c.home, c.value = g.block, x
	return c
}

func (d *dataset) deduplicate(m *wire.Deduplicate) {
	for _, name := range m.ColumnNames {
		if !slices.ContainsFunc(d.columns, hasName(name)) {
			d.scope().unknown([]string{name})
		}
	}
	keys := slices.DeleteFunc(slices.Clone(d.columns), func(c named) bool {
		return !m.AllColumnsAsKeys && !column.ContainsFold(m.ColumnNames, c.name)
	})
	must(d.probe(syntax.Select{Items: noColumns(), GroupBy: refs(keys)}))
	switch {
	case d.streaming:
		d.deduplicateStream(keys, m.WithinWatermark)
	case m.WithinWatermark:
		mistake("", "dropDuplicatesWithinWatermark needs a stream: use dropDuplicates")
	case len(keys) == 0:
		d.wrapSorted().Limit = integer(1)
	case len(keys) < len(d.columns):
		d.where(infix(d.rowNumber(keys).ref(), "=", integer(1)))
	default:
		d.distinct()
	}
	d.order, d.grouped = nil, nil
}

// rowNumber numbers the rows from 1 in their order, for each value of some keys.
func (d *dataset) rowNumber(keys []named) named {
	return d.compute(as(over(call("row_number"), refs(keys), d.order), "row"))
}

// distinct groups by all columns. Unlike SELECT DISTINCT, that lets a later sort read a dropped column.
func (d *dataset) distinct() {
	if d.block.computes {
		d.wrap()
	}
	b := d.block
	for _, c := range d.columns {
		if !b.exported[c.attribute] {
			b.GroupBy = append(b.GroupBy, d.place(c.ref()))
			b.export(d.place(c.ref()), c)
		}
	}
	b.distinct = true
	d.wrap()
}
