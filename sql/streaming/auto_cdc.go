package streaming

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
	"github.com/weirstream/weir/sql/scd"
)

// meetsWhere is the column of the changes with the value of their flow's WHERE.
const meetsWhere = "__cdc_meets_where"

// validity are the columns that a dimension of type 2 adds.
var validity = []string{scd.Start, scd.End}

// A dimension is a streaming table that AUTO CDC writes, while it is bound.
type dimension struct {
	*compiler
	view  *syntax.CreateMaterialized
	flows []*flow
	first *syntax.AutoCDC // of the first flow, with which the others must agree
}

// applyChanges returns the rows of a table that AUTO CDC writes, and gives s a query with these rows:
//
//	WITH changes AS (SELECT * FROM (flow UNION ALL flow ..) WHERE the constraints hold)
//	SELECT the table's columns FROM (the query of package scd)
//
// In place of that WHERE, the plan has nodes that also count and reject changes.
func (c *compiler) applyChanges(s *syntax.CreateMaterialized, flows []*flow) *relation {
	d := &dimension{c, s, flows, flows[0].Changes}
	for _, f := range flows {
		d.checkFlow(f)
	}
	names := c.tableColumns(s, flows)
	constraints, checked := d.takeConstraints()
	changes := unionAll(mapped(flows, func(f *flow) *syntax.Query { return d.changesOf(f, names, checked) }))
	n := c.result(changes, c.bind(changes))
	d.checkTypes(n)
	n, accepted := d.constrain(n, constraints)

	q, err := syntax.ParseQuery(d.describe(n, names).Query(), syntax.Spark)
	c.check(d.first, err)
	syntax.Relocate(q, d.first.Span)
	d.describeState()
	q = selectFrom(derivedTable(q), d.selectList(names)...)

	at := changes.Span
	kept := &syntax.Select{Span: at, From: []syntax.Table{derivedTable(changes)}, Where: accepted}
	kept.Items = []*syntax.SelectItem{{Span: at, X: &syntax.Star{Span: at}}}
	cte := &syntax.CTE{Span: at, Name: syntax.Ident{Span: at, Name: scd.Changes}}
	cte.Query = &syntax.Query{Span: at, Body: kept}
	s.Query = &syntax.Query{Span: q.Span, With: &syntax.With{Span: at, CTEs: []*syntax.CTE{cte}}, Body: q.Body}

	defer func(tables func(*syntax.TableName) *relation) { c.table = tables }(c.table)
	c.table = func(*syntax.TableName) *relation { return relationOf(n) }
	return c.query(q)
}

func (d *dimension) describeState() {
	keeps := "a row for each key, also after a delete"
	if d.first.Type == 2 {
		keeps = "every change"
	}
	if d.job.Dimensions == nil {
		d.job.Dimensions = map[int]string{}
	}
	d.job.Dimensions[d.first.From] = "the state of " + d.view.View.String() + " keeps " + keeps
}

// checkFlow checks the clauses of a flow, and sets the columns that it writes.
func (d *dimension) checkFlow(f *flow) {
	x := f.Changes
	isKey := func(name syntax.Ident) bool { return d.isKey(name.Name) }
	switch {
	case x.Type != d.first.Type, len(x.Keys) != len(d.first.Keys), slices.Contains(mapped(x.Keys, isKey), false):
		d.fail(x, resolve.Invalid, "all flows into %s must have the same KEYS and the same SCD TYPE", d.view.View)
	case x.Truncate != nil && x.Type == 2:
		d.refuse(x.Truncate, "APPLY AS TRUNCATE is only for SCD TYPE 1: remove it, and filter out those changes")
	case x.Track != nil && x.Type == 1:
		d.fail(x.Track, resolve.Invalid, "a dimension of type 1 has no history: add STORED AS SCD TYPE 2")
	case x.ToUpdate != nil && x.IgnoreNulls != nil:
		d.fail(x.ToUpdate, resolve.Invalid, "COLUMNS TO UPDATE and IGNORE NULL UPDATES exclude each other: remove one")
	}
	named := x.Keys
	for _, set := range []*syntax.ColumnSet{x.IgnoreNulls, x.Columns, x.Track} {
		if set != nil {
			named = slices.Concat(named, set.Columns)
		}
	}
	for _, name := range named {
		if !column.ContainsFold(f.columns, name.Name) {
			d.fail(&name, expr.UnknownColumn, "the changes have no column %s: %s",
				name.Name, suggestion(name.Name, f.columns))
		}
	}
	for _, name := range f.columns {
		switch stored := includes(x.Columns, name); {
		case !stored && d.isKey(name):
			d.fail(x.Columns, resolve.Invalid, "the table must have its key: include %s in COLUMNS", name)
		case stored && d.isValidity(name):
			d.fail(x, syntax.Duplicate, "SCD TYPE 2 adds a column %s: write COLUMNS * EXCEPT (%[1]s)", name)
		case stored:
			f.written = append(f.written, name)
		}
	}
	if x.Columns != nil && !x.Columns.Except { // in the order of the list
		f.written = syntax.Names(x.Columns.Columns)
	}
}

// includes reports whether a set has a column. A clause that is left out has all.
func includes(set *syntax.ColumnSet, name string) bool {
	return set == nil || column.ContainsFold(syntax.Names(set.Columns), name) != set.Except
}

func (d *dimension) isKey(name string) bool {
	return column.ContainsFold(syntax.Names(d.first.Keys), name)
}

func (d *dimension) isValidity(name string) bool {
	return d.first.Type == 2 && column.ContainsFold(validity, name)
}

func (d *dimension) isWritten(name string) bool {
	return slices.ContainsFunc(d.flows, func(f *flow) bool { return column.ContainsFold(f.written, name) })
}

// takeConstraints returns the constraints that check the changes, and the names that they read. The view keeps those
// that read the validity of a version. Deletes and truncations need no values, so they meet all constraints.
func (d *dimension) takeConstraints() (taken []*syntax.Expectation, reads []string) {
	all := d.view.Expectations
	d.view.Expectations = nil
	for _, e := range all {
		var names []string
		syntax.Walk(e.Condition, func(n syntax.Node) bool {
			if col, ok := n.(*syntax.Column); ok {
				names = append(names, col.Name[0].Name)
			}
			return true
		})
		if slices.ContainsFunc(names, d.isValidity) {
			d.view.Expectations = append(d.view.Expectations, e)
			continue
		}
		ofChange := *e
		for _, exempt := range []string{scd.Deletes, scd.Truncates} {
			ofChange.Condition = &syntax.Binary{Span: e.Span, Op: "OR", Left: columnAt(e, exempt), Right: ofChange.Condition}
		}
		taken, reads = append(taken, &ofChange), append(reads, names...)
	}
	return taken, reads
}

// changesOf returns the query for the changes of one flow. They have the columns of the table, those that constraints
// check, and those that package scd defines.
func (d *dimension) changesOf(f *flow, stored, checked []string) *syntax.Query {
	names := slices.DeleteFunc(slices.Clone(stored), d.isValidity)
	for _, name := range checked {
		has := func(f *flow) bool { return column.ContainsFold(f.columns, name) }
		if !column.ContainsFold(names, name) && slices.ContainsFunc(d.flows, has) {
			names = append(names, name)
		}
	}
	var items []*syntax.SelectItem
	add := func(name string, value syntax.Expr) { items = append(items, asColumn(d.view, value, name)) }
	for _, name := range names {
		if column.ContainsFold(f.columns, name) {
			add(name, columnAt(f, name))
		} else {
			add(name, nullAt(f))
		}
	}
	holds := func(condition syntax.Expr, otherwise string) syntax.Expr {
		if condition == nil {
			return &syntax.Literal{Span: f.Span, Kind: syntax.Bool, Value: otherwise}
		}
		return &syntax.Is{Span: condition.Pos(), X: condition, What: "TRUE"}
	}
	x := f.Changes
	add(scd.Sequence, x.Sequence)
	add(scd.Deletes, holds(x.Delete, "FALSE"))
	add(scd.Truncates, holds(x.Truncate, "FALSE"))
	add(meetsWhere, holds(x.Where, "TRUE"))
	add(scd.Flow, &syntax.Literal{Span: f.Span, Kind: syntax.Number, Value: strconv.Itoa(slices.Index(d.flows, f))})
	add(scd.Listed, cmp.Or(x.ToUpdate, nullAt(f)))
	return selectFrom(f.from, items...)
}

func (d *dimension) checkTypes(changes *plan.Node) {
	if t := fieldType(changes, scd.Sequence); !t.Ordered() {
		d.fail(d.first.Sequence, resolve.Invalid, "SEQUENCE BY needs values that can be sorted, and this is a %s", t)
	}
	t := fieldType(changes, scd.Listed)
	for _, f := range d.flows {
		if x := f.Changes.ToUpdate; x != nil && (t.Kind != column.KindList || t.Elem.Kind != column.KindString) {
			d.fail(x, resolve.Invalid, "COLUMNS TO UPDATE needs an ARRAY<STRING> of column names, and this is a %s", t)
		}
	}
}

// constrain returns the changes that are applied, and the condition that they meet.
func (d *dimension) constrain(n *plan.Node, constraints []*syntax.Expectation) (*plan.Node, syntax.Expr) {
	var conditions []syntax.Expr
	for _, e := range constraints {
		if violations[e.OnViolation] == plan.DropRow {
			conditions = append(conditions, e.Condition)
		}
	}
	name := d.view.View.String()
	n = d.expectations(name, constraints, n)
	require := func(condition syntax.Expr, otherwise string) {
		op := plan.Expect{Name: "a change of " + name + " " + otherwise, OnViolation: plan.RejectRow}
		op.Condition = d.rowValue(condition, n.Schema)
		n, conditions = d.add(condition, op, n), append(conditions, condition)
	}
	at := d.first
	require(&syntax.Is{Span: at.Span, X: columnAt(at, scd.Sequence), Not: true, What: "NULL"}, "has a null SEQUENCE BY")
	if slices.ContainsFunc(d.flows, func(f *flow) bool { return f.Changes.Where != nil }) {
		require(columnAt(at, meetsWhere), "does not meet the WHERE of its flow")
	}
	all := conditions[0]
	for _, condition := range conditions[1:] {
		all = &syntax.Binary{Span: at.Span, Op: "AND", Left: all, Right: condition}
	}
	return n, all
}

// describe returns the dimension with those of the named columns that flows write.
func (d *dimension) describe(changes *plan.Node, names []string) *scd.Dimension {
	out := &scd.Dimension{Keys: syntax.Names(d.first.Keys), History: d.first.Type == 2}
	out.Truncated = slices.ContainsFunc(d.flows, func(f *flow) bool { return f.Changes.Truncate != nil })
	for _, name := range names {
		if d.isKey(name) || !d.isWritten(name) {
			continue
		}
		col, known := scd.Column{Name: name, Type: fieldType(changes, name)}, false
		for _, f := range d.flows {
			update, tracked := f.updateOf(name), includes(f.Changes.Track, name)
			col.Updates = append(col.Updates, update)
			if update == scd.Never {
				continue
			}
			if known && tracked != col.Tracked {
				d.fail(f, resolve.Invalid, "only some flows into %s track the history of %s: "+
					"give them the same TRACK HISTORY ON", d.view.View, name)
			}
			col.Tracked, known = tracked, true
		}
		out.Columns = append(out.Columns, col)
	}
	return out
}

func (f *flow) updateOf(name string) scd.Update {
	switch x := f.Changes; {
	case !column.ContainsFold(f.written, name):
		return scd.Never
	case x.ToUpdate != nil:
		return scd.IfListed
	case x.IgnoreNulls != nil && includes(x.IgnoreNulls, name):
		return scd.UnlessNull
	}
	return scd.Always
}

// selectList returns the columns of the table. A declared one that no flow writes is null.
func (d *dimension) selectList(names []string) []*syntax.SelectItem {
	for _, name := range validity {
		if !d.isValidity(name) || column.ContainsFold(names, name) {
			continue
		}
		if d.view.Columns != nil {
			d.fail(d.view.Columns[0], resolve.Invalid,
				"a dimension of type 2 has the columns %s and %s: declare them with the type of SEQUENCE BY",
				scd.Start, scd.End)
		}
		names = append(slices.Clip(names), name)
	}
	return mapped(names, func(name string) *syntax.SelectItem {
		if d.isWritten(name) || d.isValidity(name) {
			return asColumn(d.view, columnAt(d.first, name), name)
		}
		return asColumn(d.view, nullAt(d.first), name)
	})
}
