package frames

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/resolve"
)

// An output is an item with its columns, which have no home until add or group gives them one.
type output struct {
	x       syntax.Expr
	columns []named
	tree    *resolve.Select // nil if it only selects a column
}

// repeats reports whether the output changes the number of rows, as explode and window do.
func (o output) repeats() bool {
	return o.tree != nil && (o.tree.Generators != nil || o.tree.TimeWindow != nil)
}

func (o output) aggregates() bool { return o.tree != nil && o.tree.Group != nil }

func columnsIn(outputs []output) (all []named) {
	for _, o := range outputs {
		all = append(all, o.columns...)
	}
	return all
}

// output resolves an item. groupBy is nil in a projection.
func (s *scope) output(it item, groupBy []syntax.Expr) output {
	read, fields, isColumn := s.referenced(it.x)
	isColumn = isColumn && len(fields) == 0
	if i := slices.IndexFunc(s.columns, func(c named) bool { return c.attribute == read.attribute }); i >= 0 {
		read.qualifier = s.columns[i].qualifier
	} else if i := slices.IndexFunc(s.hidden, func(c named) bool { return c.attribute == read.attribute }); i >= 0 {
		read.qualifier = s.hidden[i].qualifier
	} else {
		isColumn = false // of an outer query, or an alias
	}
	if isColumn && it.names == nil && groupBy == nil {
		return output{x: it.x, columns: []named{read}}
	}
	if groupBy == nil {
		seeded, hidden := s.withSeeds(it.x)
		if hidden && it.names == nil {
			it.names = s.namesOf(it.x)
		}
		it.x = s.of.unnestWindows(seeded)
	}
	x := selecting(it.x)
	x.GroupBy = groupBy
	if len(it.names) > 1 {
		x.Items[0].X = &syntax.Aliased{X: it.x, Names: syntax.NewName(it.names...)}
	} else if it.names != nil {
		x.Items[0].Alias = ident("value")
	}
	o := output{x: it.x, tree: must(s.probe(x))}
	for i, f := range fieldsOf(o.tree) {
		f.Name = cmp.Or(s.inheritedName(it.x), f.Name)
		if it.names != nil {
			f.Name = it.names[i]
		}
		c := s.newColumn(f)
		switch {
		case it.metadata != "":
			check(json.Unmarshal([]byte(it.metadata), &c.Metadata))
		case isColumn && it.names == nil:
			c.succeed(read)
		case isColumn:
			c.Metadata = read.Metadata
		}
		o.columns = append(o.columns, c)
	}
	return o
}

// inheritedName returns the name that a column, a field or a cast of one has without an alias, and otherwise nothing.
func (s *scope) inheritedName(x syntax.Expr) string {
	converted, ok := x.(*syntax.Cast)
	if !ok {
		return s.lastName(x)
	}
	operand := converted
	for ok {
		x = operand.X
		operand, ok = x.(*syntax.Cast)
	}
	c, fields, _ := s.referenced(x)
	if len(fields) == 0 {
		return c.name
	}
	if x != converted.X {
		return ""
	}
	shown := *converted
	shown.X = text(c.name + "." + fields.String())
	return s.resolver().Scope.ColumnName(&shown, nil)
}

// outputs resolves a list, in which an item may read the aliases before it.
func (s *scope) outputs(list []*wire.Expression, groupBy []syntax.Expr) (all []output) {
	own := *s
	own.fallbacks = [][]named{nil}
	for _, m := range list {
		for _, it := range own.items(m) {
			o := own.output(it, groupBy)
			if it.names != nil {
				own.fallbacks[0] = append(own.fallbacks[0], o.columns...)
			}
			all = append(all, o)
		}
	}
	return all
}

// add computes outputs without showing them. Generators come first, so that the others are computed for each new row.
func (d *dataset) add(outputs ...output) {
	var repeating []output
	for i, o := range outputs {
		if !o.repeats() {
			continue
		}
		if i > 0 && slices.ContainsFunc(d.reads(o.x), named.isAlias) {
			d.add(outputs[:i]...)
			d.add(outputs[i:]...)
			return
		}
		repeating = append(repeating, o)
	}
	if repeating != nil {
		if d.block.computes {
			d.wrap()
		}
		d.close(repeating)
		if d.isSorted() && !d.streaming { // The elements of an array keep their order.
			d.order = append(slices.Clip(d.order), d.arrival())
		}
	}
	for _, o := range outputs {
		if o.tree == nil || o.repeats() {
			continue
		}
		o.x = replaceWindows(o.x, nil, d.breakTies)
		if slices.ContainsFunc(o.tree.Windows, numbersInput) {
			d.number(o)
		} else {
			d.define(o)
		}
	}
}

// define makes the block the home of an output with one value for each row.
func (d *dataset) define(o output) {
	d.prepare(o.x)
	o.columns[0].home, o.columns[0].value = d.block, o.x
	d.block.computes, d.block.windows = true, d.block.windows || o.tree.Windows != nil
}

// close lists outputs in the block whether or not they are read, and wraps it.
func (d *dataset) close(outputs []output) {
	for _, o := range outputs {
		d.block.export(d.place(o.x), o.columns...)
		for _, c := range o.columns {
			c.home = d.block
		}
	}
	d.wrap()
}

// compute adds a column without showing it.
func (d *dataset) compute(it item) named {
	o := d.scope().output(it, nil)
	if o.aggregates() {
		mistake("MISSING_GROUP_BY", "an aggregate function is not allowed here: compute it with agg or over a window")
	}
	d.add(o)
	return o.columns[0]
}

// project shows outputs. An aggregate function among them makes one group of all rows.
func (d *dataset) project(outputs []output) {
	if !slices.ContainsFunc(outputs, output.aggregates) {
		d.add(outputs...)
		d.followWindows(outputs)
		d.show(columnsIn(outputs))
		return
	}
	for _, o := range outputs {
		if !o.aggregates() {
			d.scope().output(item{x: o.x}, oneGroup()) // fails unless it is a constant
		}
	}
	d.group(oneGroup(), outputs)
}

func (d *dataset) withColumns(m *wire.WithColumns) {
	var list []*wire.Expression
	for _, alias := range m.Aliases {
		require(len(alias.Name) == 1, "the name of a column")
		list = append(list, &wire.Expression{Alias: alias})
	}
	outputs := d.scope().outputs(list, nil)
	added := columnsIn(outputs)
	checkDistinctNames(added)
	if slices.ContainsFunc(outputs, output.aggregates) {
		mistake("MISSING_GROUP_BY", "withColumn cannot take an aggregate function: add over(Window.partitionBy(..))")
	}
	d.add(outputs...)
	d.followWindows(outputs)
	columns := slices.Clone(d.columns)
	for k, c := range added {
		replaced := false
		for i, old := range d.columns {
			if !strings.EqualFold(old.name, c.name) {
				continue
			}
			if replaced { // The name stays ambiguous, and a generator repeats the rows again.
				c = d.compute(as(outputs[k].x, c.name))
			}
			columns[i], replaced = c, true
		}
		if !replaced {
			columns = append(columns, c)
		}
	}
	d.show(columns)
}

func checkDistinctNames(columns []named) {
	for i, c := range columns {
		if slices.ContainsFunc(columns[:i], hasName(c.name)) {
			mistake("COLUMN_ALREADY_EXISTS", "there are two columns %s: rename one", c.name)
		}
	}
}

func (d *dataset) rename(m *wire.WithColumnsRenamed) {
	columns := slices.Clone(d.columns)
	for i, c := range columns {
		name, renamed := c.name, false
		for _, r := range m.Renames {
			if strings.EqualFold(name, r.ColName) {
				name, renamed = r.NewColName, true
			}
		}
		if renamed {
			columns[i] = d.compute(as(c.ref(), name))
		}
	}
	d.show(columns)
}

func (d *dataset) toDF(names []string) {
	if len(names) != len(d.columns) {
		mistake("ASSIGNMENT_ARITY_MISMATCH", "toDF has %d names for %d columns", len(names), len(d.columns))
	}
	columns := make([]named, len(names))
	for i, c := range d.columns {
		columns[i] = d.compute(as(c.ref(), names[i]))
	}
	d.show(columns)
}

// drop ignores what is no column, as Spark does.
func (d *dataset) drop(m *wire.Drop) {
	s, columns := d.scope(), slices.Clone(d.columns)
	for _, x := range m.Columns {
		var found *match
		if a := x.UnresolvedAttribute; a != nil {
			if a.PlanID != nil && d.plans[*a.PlanID] == nil {
				s.lookup(a.UnparsedIdentifier, a.PlanID) // fails: that DataFrame may share the column or not
			}
			found = s.find(nameParts(a.UnparsedIdentifier), a.PlanID)
		} else if c, fields, ok := s.referenced(s.expr(x)); ok && x.Alias == nil {
			found = &match{c, fields.Parts()}
		}
		if found != nil && len(found.fields) == 0 {
			columns = slices.DeleteFunc(columns, found.sameAs)
		}
	}
	for _, name := range m.ColumnNames {
		columns = slices.DeleteFunc(columns, hasName(name))
	}
	d.show(columns)
}

func (d *dataset) alias(qualifier []string) {
	columns := slices.Clone(d.columns)
	for i := range columns {
		columns[i].qualifier = qualifier
	}
	d.showOnly(columns)
}
