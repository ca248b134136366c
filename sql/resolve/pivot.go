package resolve

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
)

// rewriteTable resolves a clause after a table as a query. write fills in the query, and returns its FROM.
func (r *resolver) rewriteTable(
	at, table syntax.Table, outer *scope, write func(rows source, q *syntax.Query, x *syntax.Select) source,
) source {
	x := &syntax.Select{Span: at.Pos()}
	q := &syntax.Query{Span: at.Pos(), Body: x}
	return r.derive(at, r.selectFrom(q, x, outer, func() source { return write(r.table(table, outer), q, x) }))
}

// unread returns an item for each column that a node does not name.
func (s *scope) unread(by syntax.Node) (items []*syntax.SelectItem) {
	read := map[*Column]bool{}
	for _, x := range search(is[*syntax.Column], by) {
		if c, _ := s.find(x.(*syntax.Column)); c != nil {
			read[c.Column] = true
		}
	}
	for _, c := range s.names.of(nil) {
		if !read[c.Column] {
			items = append(items, itemOf(c.pin(by), ""))
		}
	}
	return items
}

// pivot groups by the columns that the clause does not name, and computes each aggregate for each value.
//
//	t PIVOT (max(v) FOR k IN (1, 2))
//	=> SELECT rest, max(v) FILTER (k <=> 1), max(v) FILTER (k <=> 2) FROM t GROUP BY rest
func (r *resolver) pivot(p *syntax.Pivot, outer *scope) source {
	return r.rewriteTable(p, p.Table, outer, func(rows source, _ *syntax.Query, x *syntax.Select) source {
		s := r.scope(rows.names, outer)
		x.Items = s.unread(&syntax.Pivot{Span: p.Span, Aggregates: p.Aggregates, For: p.For})
		for _, it := range x.Items {
			x.GroupBy = append(x.GroupBy, it.X)
		}
		nullWithoutRows := s.pivotsNumbers(p)
		for _, in := range p.In {
			value, condition := s.pivotValue(p, in)
			present := callOf(in, "bool_or", condition)
			for _, a := range p.Aggregates {
				name, cell := value, r.filterAggregates(a.X, condition)
				if len(p.Aggregates) > 1 {
					name += "_" + cmp.Or(a.Alias.Name, textOf(a.X))
				}
				if nullWithoutRows {
					cell = &syntax.Case{Span: a.Span, Whens: []*syntax.When{{Span: a.Span, If: present, Then: cell}}}
				}
				x.Items = append(x.Items, itemOf(cell, name))
			}
		}
		return rows
	})
}

// pivotsNumbers reports whether all aggregates are numbers or booleans. Spark then has null for a value without rows,
// also as a count.
func (s *scope) pivotsNumbers(p *syntax.Pivot) bool {
	trial := *s
	trial.block = &block{Select: &Select{Syntax: new(syntax.Select)}, calls: map[*syntax.Call]*Column{}}
	above, numbers := trial.group(nil), true
	for _, a := range p.Aggregates {
		if !contains(a.X, s.isAggregate) {
			invalid(a, "PIVOT needs an aggregate function here")
		}
		t := above.value(a.X).Type
		numbers = numbers && (isNumber(t) || t.Kind == column.KindBoolean)
	}
	return numbers
}

// pivotValue returns the name of the columns for a value of IN, and the condition of its rows.
func (s *scope) pivotValue(p *syntax.Pivot, in *syntax.SelectItem) (name string, condition syntax.Expr) {
	values := itemsOf(in.X)
	if len(values) != len(p.For) {
		invalid(in, "FOR names %d columns, and this has %d values", len(p.For), len(values))
	}
	var texts []string
	for i, v := range values {
		written := "null"
		if c := s.constant(v); c.Kind != column.NullScalar {
			written = c.Text()
		}
		if s.Partial == nil { // Spark casts the value to the type of the column.
			v = s.inline(written, s.cast(s.value(v), s.value(p.For[i]).Type)).pin(v)
		}
		texts, condition = append(texts, written), infix(condition, "AND", infix(p.For[i], "IS NOT DISTINCT FROM", v))
	}
	if len(texts) > 1 {
		texts[0] = "{" + strings.Join(texts, ", ") + "}"
	}
	return cmp.Or(in.Alias.Name, texts[0]), condition
}

// filterAggregates adds a condition to each aggregate of an expression.
func (r *resolver) filterAggregates(x, condition syntax.Expr) syntax.Expr {
	return syntax.Replace(x, func(n syntax.Node) syntax.Node {
		if is[*syntax.Query](n) {
			return n
		}
		if !r.isAggregate(n) {
			return nil
		}
		call := *n.(*syntax.Call)
		call.Filter = infix(call.Filter, "AND", condition)
		return &call
	})
}

// unpivot makes a row of each item of IN.
//
//	t UNPIVOT (v FOR k IN (a, b))
//	=> SELECT rest, k, v FROM t LATERAL VIEW stack(2, 'a', a, 'b', b) AS k, v WHERE v IS NOT NULL
func (r *resolver) unpivot(u *syntax.Unpivot, outer *scope) source {
	return r.rewriteTable(u, u.Table, outer, func(rows source, _ *syntax.Query, x *syntax.Select) source {
		s := r.scope(rows.names, outer)
		var stacked [][]*Expr
		for _, in := range u.In {
			var parts []string
			for _, item := range itemsOf(in.X) {
				parts = append(parts, dialect.FieldName(item))
			}
			if len(parts) != len(u.Values) || slices.Contains(parts, "") {
				invalid(in, "UNPIVOT needs the names of %d columns here", len(u.Values))
			}
			label := stringOf(in, cmp.Or(in.Alias.Name, strings.Join(parts, "_")))
			stacked = append(stacked, s.row(append([]syntax.Expr{label}, itemsOf(in.X)...)))
		}
		g := r.generateRows(u, stacked, "col")
		x.Items = append(s.unread(&syntax.Unpivot{Span: u.Span, In: u.In}), itemOf(g.Columns[0].pin(u), u.For.Name))
		for i, c := range g.Columns[1:] {
			x.Items = append(x.Items, itemOf(c.pin(u), u.Values[i].Name))
			if !u.IncludeNulls {
				x.Where = infix(x.Where, "OR", &syntax.Is{Span: u.Span, X: c.pin(u), Not: true, What: "NULL"})
			}
		}
		return attach(u, rows, source{Relation: g})
	})
}

// sample keeps the first rows of a table, or each row with a probability.
func (r *resolver) sample(t *syntax.Sample, outer *scope) source {
	var inner names
	out := r.rewriteTable(t, t.Table, outer, func(rows source, q *syntax.Query, x *syntax.Select) source {
		inner = rows.names
		for _, c := range inner {
			x.Items = append(x.Items, itemOf(c.pin(t), ""))
		}
		switch size, n := r.constantExpr(t.Size).Type, r.constant(t.Size).Float(); {
		case t.Unit == "ROWS" && isInteger(size) && n >= 0:
			q.Limit = t.Size
		case t.Unit == "PERCENT" && isNumber(size) && n >= 0 && n <= 100:
			x.Where = infix(callOf(t, "rand"), "<", literalOf(t, syntax.Number, strconv.FormatFloat(n/100, 'e', -1, 64)))
		default:
			invalid(t.Size, "TABLESAMPLE takes a number of rows, or a percentage from 0 to 100")
		}
		return rows
	})
	for i, c := range inner {
		out.names[i].table, out.names[i].hidden = c.table, c.hidden
	}
	return out
}
