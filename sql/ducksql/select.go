package ducksql

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/resolve"
)

// A block is one SELECT while it is printed. With GROUP BY it becomes two: one computes the keys and the aggregates,
// and the other everything that follows.
type block struct {
	*scope
	*resolve.Select
	rows  relation
	where []string // conditions on rows that are not printed yet
	// drawn has the columns of rows that hold the random keys of windows.
	drawn map[*resolve.Expr]resolve.ColumnID

	fixed   []string // the values by which the block's ranking partitions and sorts
	ranking bool     // it has one
	overs   int      // window functions
}

// query prints a query that may read the columns of the scope.
func (s *scope) query(q *resolve.Select) selection {
	b := &block{scope: s.scope(s), Select: q, drawn: map[*resolve.Expr]resolve.ColumnID{}}
	b.block = b
	with := b.with(q.With)
	tables, generators := splitGenerators(q.From)
	b.rows = b.relation(tables)
	from, where := b.rows.from, q.Where
	if generators != nil {
		where = b.filterEarly()
		b.generate(generators)
	}
	conditions := b.conjuncts(where)
	b.where = filter(conditions)
	if q.Group == nil {
		b.generate(q.Generators)
	}
	if q.TimeWindow != nil {
		b.rows, b.where = b.assignWindows(b.rows, b.where, q.TimeWindow), nil
	}
	if q.Group != nil {
		b.group()
		b.where = filter(b.conjuncts(q.Having))
		b.generate(q.Generators)
	}
	b.drawOnce()
	out, qualify := b.selectItems()
	out.head = with + out.head
	b.markTies(&out, b.rows.from == from && !q.Distinct, conditions, qualify)
	if slices.Contains(b.rows.columns, sequenceID) && !q.Distinct {
		out.versions = b.valuesOf(versionColumns)
	}
	return out
}

// drawOnce computes random values in a subquery where DuckDB would draw them several times: items that are also read
// by their alias, and the keys of windows.
func (b *block) drawOnce() {
	varies := func(e *resolve.Expr) bool { return e.Bound.Volatile() || b.callsPySpark(e.Bound) }
	draw := func(id resolve.ColumnID, e *resolve.Expr) {
		b.add(&b.rows, id, b.expr(e))
		b.rows, b.where, b.overs = b.wrap(e.Syntax, b.rows, clause(" WHERE ", b.where, " AND ")), nil, 0
	}
	for _, c := range b.Items {
		if e := c.Def.(*resolve.Expr); varies(e) && b.rereads(c) {
			draw(c.ID, e)
		}
	}
	for _, c := range b.Windows {
		w := c.Def.(*resolve.WindowCall)
		keys := slices.Clone(w.Partition)
		for _, k := range w.OrderBy {
			keys = append(keys, k.Value)
		}
		for _, e := range keys {
			if varies(e) {
				b.drawn[e] = b.newID()
				draw(b.drawn[e], e)
			}
		}
	}
}

// rereads reports whether an expression of the block reads one of its items.
func (b *block) rereads(item *resolve.Column) bool {
	var reads []*resolve.Column
	for _, c := range slices.Concat(b.Items, b.Windows) {
		reads = append(reads, c.From...)
	}
	for _, c := range b.Qualify {
		reads = append(reads, c.Reads...)
	}
	for _, k := range b.OrderBy {
		reads = append(reads, k.Value.Reads...)
	}
	return slices.Contains(reads, item)
}

// selectItems prints the SELECT list and the clauses that follow it. It returns the conjuncts of QUALIFY too.
func (b *block) selectItems() (selection, []conjunct) {
	var guards []string
	b.guards = &guards
	out := selection{head: "SELECT "}
	if b.Distinct {
		out.head = "SELECT DISTINCT "
	}
	for _, c := range b.Items {
		out.columns = append(out.columns, b.column(c))
	}
	late := b.conjuncts(b.Qualify)
	where, qualify, order := b.where, filter(late), b.orderBy(out.columns)
	limit := b.limit(order, &qualify)
	if b.overs > 0 {
		qualify = append(qualify, guards...)
	} else {
		where, qualify = slices.Concat(where, qualify, guards), nil
	}
	out.tail = b.rows.clause() + clause(" WHERE ", where, " AND ") + clause(" QUALIFY ", qualify, " AND ") +
		clause(" ORDER BY ", sortTexts(order), ", ") + limit
	return out, late
}

// A sortKey is an item of ORDER BY.
type sortKey struct {
	value
	column.Order
	position int // in the SELECT list, from 1; 0 if the key is printed as its value
}

func sortTexts(keys []sortKey) (texts []string) {
	for _, k := range keys {
		direction, nulls := " ASC", " NULLS FIRST"
		if k.Descending {
			direction = " DESC"
		}
		if k.NullsLast {
			nulls = " NULLS LAST"
		}
		if k.position > 0 {
			k.text = strconv.Itoa(k.position)
		}
		texts = append(texts, k.text+direction+nulls)
	}
	return texts
}

func (b *block) orderBy(selected []value) (keys []sortKey) {
	for _, k := range b.OrderBy {
		var v value
		at := slices.Index(b.Items, k.Value.Column)
		if at >= 0 {
			v = selected[at]
		} else {
			v = b.expr(k.Value)
			at = slices.Index(texts(selected), v.text)
		}
		if !v.typ.Primitive() || v.typ.IsInterval() { // The result may have the text of an interval.
			at = -1
		}
		keys = append(keys, sortKey{b.sortable(v), k.Order, at + 1})
	}
	return keys
}

// limit prints LIMIT and OFFSET, or adds the condition that stands for them if ties are explored.
func (b *block) limit(order []sortKey, qualify *[]string) (offset string) {
	if b.Offset > 0 {
		offset = fmt.Sprint(" OFFSET ", b.Offset)
	}
	if b.Limit == resolve.NoLimit {
		return offset
	}
	if b.Distinct || b.Offset > 0 || b.overs > 0 {
		return b.breakTies(b.identifying(), order) + fmt.Sprint(" LIMIT ", b.Limit) + offset
	}
	if number := b.rank(nil, order); b.Replay.Ties != AnyOrder {
		b.overs++
		*qualify = append(*qualify, fmt.Sprint(number.text, " <= ", b.Limit))
		return ""
	}
	return fmt.Sprint(" LIMIT ", b.Limit)
}
