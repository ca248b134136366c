package frames

import (
	"slices"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/resolve"
)

// Spark's limits on the columns that are made of values.
const maxPivoted, maxTransposed = 10_000, 500

func (d *dataset) needBatch(method string) {
	if d.streaming {
		mistake("", "%s needs all rows, and this is a stream: call it in foreachBatch", method)
	}
}

// headings runs a query for a column of strings, and returns them as literals and as names.
func (t *Translator) headings(q *syntax.Query, limit int) (items []item) {
	q.Limit = integer(limit + 1)
	rows := must(t.env.Collect(q))
	if rows.Len > limit {
		mistake("", "more than %d values would each become a column: choose those that you need", limit)
	}
	for i := range rows.Len {
		if v := rows.Columns[0]; v.Null(i) {
			items = append(items, as(null(), "null"))
		} else {
			items = append(items, as(text(v.StringAt(i)), v.StringAt(i)))
		}
	}
	return items
}

// pivotValues returns the column that PIVOT compares, and the values for it. Unless those are given, it reads them as
// strings, which values of all types have.
func (d *dataset) pivotValues(x syntax.Expr, given []*wire.Literal) (on named, values []item) {
	on = d.compute(as(x, "pivot"))
	for _, m := range given {
		name := "null"
		if m.Null == nil {
			name = d.fieldOf(literal(m)).Name
		}
		values = append(values, as(literal(m), name))
	}
	if given != nil {
		return on, values
	}
	d.needBatch("pivot without a list of values")
	q := must(syntax.ParseQuery("SELECT CAST(`pivot` AS string) AS v GROUP BY 1 ORDER BY min(`pivot`)", syntax.Spark))
	q.Body.(*syntax.Select).From = []syntax.Table{&syntax.DerivedTable{Query: d.queryOf([]named{on})}}
	return d.compute(as(cast(on.ref(), stringType), "pivot")), d.headings(q, maxPivoted)
}

// pivot writes a PIVOT clause. That groups by the columns which it does not name, so each key gets a column of its own.
func (d *dataset) pivot(keys, aggregates []item, x syntax.Expr, given []*wire.Literal) {
	on, values := d.pivotValues(x, given)
	if values == nil {
		d.groupBy(keys)
		return
	}
	require(aggregates != nil, "an aggregate")
	var shown, inputs []named
	for _, key := range keys {
		c := d.compute(key)
		shown, inputs = append(shown, c), append(inputs, d.compute(as(c.ref(), "key")))
	}
	clause := &syntax.Pivot{For: []syntax.Expr{on.ref()}}
	var suffixes, names []string
	for _, a := range aggregates {
		suffixes = append(suffixes, "_"+d.scope().output(a, oneGroup()).columns[0].name)
		if literalText(a.x, syntax.Number) != "" || literalText(a.x, syntax.Bool) != "" { // it marks the values that occur
			a.x = call("max", a.x)
		}
		clause.Aggregates = append(clause.Aggregates, &syntax.SelectItem{X: d.inOrder(a.x)})
	}
	if len(suffixes) == 1 {
		suffixes[0] = ""
	}
	for _, c := range shown {
		names = append(names, c.name)
	}
	for _, v := range values {
		clause.In = append(clause.In, &syntax.SelectItem{X: v.x})
		for _, suffix := range suffixes {
			names = append(names, v.names[0]+suffix)
		}
	}
	tables := stubs{}
	clause.Table = tables.add(innerFields(slices.Concat(inputs, d.reads(clause))))
	fields := fieldsOf(must(resolve.Query(sqltext.SelectAll(clause), d.options(tables))))
	for i := range fields {
		fields[i].Name = names[i]
	}
	d.wrap()
	d.place(&syntax.Row{Items: refs(inputs)})
	clause = placeIn(d.Translator, d.block, clause)
	clause.Table, d.columns = d.block.From[0], shown
	*d = *d.successor(clause, fields)
}

// stack adds columns, and repeats each row for each list of values for them.
func (d *dataset) stack(names []string, rows [][]syntax.Expr) []named {
	all := call("stack", append([]syntax.Expr{integer(len(rows))}, slices.Concat(rows...)...)...)
	o := d.scope().output(item{x: all, names: names}, nil)
	d.add(o)
	return o.columns
}

// melt adds the position, the name and the value of each of some columns, in a row for each.
func (d *dataset) melt(columns []named, nameAs, valueAs string) (position, name, value named) {
	if len(columns) == 0 {
		mistake("UNPIVOT_REQUIRES_VALUE_COLUMNS", "no column is left for the values: add one")
	}
	var rows [][]syntax.Expr
	for i, c := range columns {
		if first := columns[0]; isText(c.Type) != isText(first.Type) && !c.Type.IsVoid() && !first.Type.IsVoid() {
			mistake("UNPIVOT_VALUE_DATA_TYPE_MISMATCH", "%s and %s have no common type: cast one", first.name, c.name)
		}
		rows = append(rows, []syntax.Expr{integer(i), text(c.name), c.ref()})
	}
	added := d.stack([]string{"position", nameAs, valueAs}, rows)
	added[1].Nullable = false
	added[2].Nullable = slices.ContainsFunc(columns, func(c named) bool { return c.Nullable })
	return added[0], added[1], added[2]
}

func (d *dataset) computeAll(list []*wire.Expression) (all []named) {
	for _, it := range d.scope().items(list...) {
		all = append(all, d.compute(it))
	}
	return all
}

func (d *dataset) unpivot(m *wire.Unpivot) {
	ids := d.computeAll(m.IDs)
	values := without(d.columns, ids)
	if m.Values != nil {
		values = d.computeAll(m.Values.Values)
	}
	_, name, value := d.melt(values, m.VariableColumnName, m.ValueColumnName)
	d.showOnly(append(ids, name, value))
}

// transpose makes a column of each row, in the order of an index, and a row of each other column.
func (d *dataset) transpose(m *wire.Transpose) {
	d.needBatch("transpose")
	candidates := append(d.computeAll(m.IndexColumns), d.columns...)
	if len(m.IndexColumns) > 1 || len(candidates) == 0 || !candidates[0].Type.Primitive() {
		mistake("TRANSPOSE_INVALID_INDEX_COLUMN", "transpose needs one index column, of a type without parts")
	}
	index := candidates[0]
	d.where(notNull(index.ref()))
	d.sortBy(index)
	heading := d.compute(as(cast(index.ref(), stringType), "heading"))
	cells, row := d.headings(d.queryOf([]named{heading}), maxTransposed), d.rowNumber(nil)
	others := without(d.columns, candidates[:1])
	if cells == nil { // Each column still becomes a row.
		var nulls []item
		for _, c := range others {
			nulls = append(nulls, as(call("first", c.ref()), c.name))
		}
		d.groupBy(nil, nulls...)
		others = d.columns
	}
	position, name, value := d.melt(others, "key", "value")
	for i := range cells {
		cell := call("any_value", value.ref())
		cell.Filter, cells[i].x = infix(row.ref(), "=", integer(i+1)), cell
	}
	d.groupBy([]item{as(position.ref(), "position"), as(name.ref(), "key")}, cells...)
	d.sortBy(d.columns[0])
	d.showOnly(d.columns[1:])
}
