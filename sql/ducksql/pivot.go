package ducksql

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
)

func callOf(at syntax.Node, name string, args ...syntax.Expr) *syntax.Call {
	return &syntax.Call{Span: at.Pos(), Name: syntax.Name{{Name: name}}, Args: args}
}

// itemsOf returns the items of a row, or any other expression alone.
func itemsOf(x syntax.Expr) []syntax.Expr {
	if row, ok := x.(*syntax.Row); ok {
		return row.Items
	}
	return []syntax.Expr{x}
}

// unread returns the columns that a node does not name.
func (s *scope) unread(by syntax.Node) (rest []named) {
	read := map[*named]bool{}
	contains(by, func(n syntax.Node) bool {
		if x, ok := n.(*syntax.Column); ok {
			c, _ := s.find(x)
			read[c] = true
		}
		return false
	})
	for i, c := range s.columns {
		if !read[&s.columns[i]] && !c.qualified {
			rest = append(rest, c)
		}
	}
	return rest
}

// pivot groups by the columns that the clause does not name, and computes each aggregate for each value.
func (p *printer) pivot(x *syntax.Pivot, outer *scope) relation {
	below := p.scope(p.table(x.Table, outer), outer)
	below.block = &block{Select: new(syntax.Select)}
	above, out := below.group(nil), selection{head: "SELECT "}
	for _, c := range below.unread(&syntax.Pivot{Aggregates: x.Aggregates, For: x.For}) {
		above.groups.by = append(above.groups.by, p.comparable(x, c.value).text)
		c.value = above.groups.output(c.value)
		out.columns = append(out.columns, c)
	}
	for _, in := range x.In {
		name, condition := below.pivotValue(x, in)
		var cells []named
		for _, a := range x.Aggregates {
			cell := named{name: name, value: above.value(p.filtered(a.X, condition))}
			if len(x.Aggregates) > 1 {
				cell.name += "_" + cmp.Or(a.Alias.Name, syntax.Print(a.X, syntax.Spark))
			}
			cells = append(cells, cell)
		}
		// If all results are numbers or booleans, Spark has null for a value without rows, also as a count.
		if !slices.ContainsFunc(cells, func(c named) bool { return !isNumber(c.typ) && c.typ.Kind != column.KindBoolean }) {
			present := above.value(callOf(in, "bool_or", condition))
			for i, c := range cells {
				cells[i].text = "CASE WHEN " + present.text + " THEN " + c.text + " END"
			}
		}
		out.columns = append(out.columns, cells...)
	}
	out.tail = " FROM " + above.groups.from()
	return p.subselect(x, out)
}

// pivotValue returns the name of the columns for a value of IN, and the condition of its rows.
func (s *scope) pivotValue(x *syntax.Pivot, in *syntax.SelectItem) (name string, condition syntax.Expr) {
	values := itemsOf(in.X)
	if len(values) != len(x.For) {
		s.invalid(in, "FOR names %d columns, and this has %d values", len(x.For), len(values))
	}
	var texts []string
	for i, v := range values {
		text := "null"
		if c := s.constant(v).constant; c.Kind != column.NullScalar {
			text = c.Text()
		}
		if s.value(x.For[i]).typ.Kind == column.KindString {
			v = callOf(v, "string", v)
		}
		texts, condition = append(texts, text), both(condition, &syntax.Binary{Span: in.Span, Op: "IS NOT DISTINCT FROM", Left: x.For[i], Right: v})
	}
	if len(texts) > 1 {
		texts[0] = "{" + strings.Join(texts, ", ") + "}"
	}
	return cmp.Or(in.Alias.Name, texts[0]), condition
}

// both returns a AND b. a may be nil.
func both(a, b syntax.Expr) syntax.Expr {
	if a == nil {
		return b
	}
	return &syntax.Binary{Span: b.Pos(), Op: "AND", Left: a, Right: b}
}

// filtered adds a condition to each aggregate of an expression.
func (p *printer) filtered(x, condition syntax.Expr) syntax.Expr {
	if !contains(x, p.isAggregate) {
		p.invalid(x, "PIVOT needs an aggregate function here")
	}
	return syntax.Replace(x, func(n syntax.Node) syntax.Node {
		if !p.isAggregate(n) {
			return nil
		}
		call := *n.(*syntax.Call)
		call.Filter = both(call.Filter, condition)
		return &call
	})
}

// unpivot makes a row of each item of IN.
func (p *printer) unpivot(x *syntax.Unpivot, outer *scope) relation {
	s := p.scope(p.table(x.Table, outer), outer)
	var rows []selection
	for _, in := range x.In {
		var names []string
		for _, item := range itemsOf(in.X) {
			names = append(names, dialect.FieldName(item))
		}
		if len(names) != len(x.Values) || slices.Contains(names, "") {
			p.invalid(in, "UNPIVOT needs the names of %d columns here", len(x.Values))
		}
		label := &syntax.Literal{Span: in.Span, Kind: syntax.String, Value: cmp.Or(in.Alias.Name, strings.Join(names, "_"))}
		rows = append(rows, s.row(append([]syntax.Expr{label}, itemsOf(in.X)...)))
	}
	made := s.stacked(x, rows, "col")
	out := p.attach(s.relation, made, false).all()
	out.columns = append(s.unread(&syntax.Unpivot{In: x.In}), p.renamed(x, made.columns, append([]syntax.Ident{x.For}, x.Values...))...)
	var present []string
	for _, c := range made.columns[1:] {
		present = append(present, c.text+" IS NOT NULL")
	}
	if !x.IncludeNulls {
		out.tail += clause(" WHERE ", present, " OR ")
	}
	return p.subselect(x, out)
}

// sample keeps the first rows of a table, or each row with a probability.
func (p *printer) sample(x *syntax.Sample, outer *scope) relation {
	out, size := p.table(x.Table, outer).all(), p.constant(x.Size)
	switch n := size.constant.Float(); {
	case x.Unit == "ROWS" && isInteger(size.typ) && n >= 0:
		out.tail += fmt.Sprint(" LIMIT ", size.constant.Int)
	case x.Unit == "PERCENT" && isNumber(size.typ) && n >= 0 && n <= 100:
		out.tail += fmt.Sprint(" WHERE random() < ", n/100)
	default:
		p.invalid(x.Size, "TABLESAMPLE takes a number of rows, or a percentage from 0 to 100")
	}
	p.volatile = "TABLESAMPLE"
	return p.subselect(x, out)
}
