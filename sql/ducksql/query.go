package ducksql

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// A selection is a printed query whose columns have no names yet.
type selection struct {
	head    string // up to the first column
	columns []named
	tail    string // after the last

	// ranked says that the rows are those of one ranking, of which only the lowest numbers were kept.
	ranked bool
}

// text returns the query. Without names, its columns are c1, c2 and so on.
func (s selection) text(names []string) string {
	items := make([]string, len(s.columns))
	for i, c := range s.columns {
		name := columnName(i)
		if names != nil {
			name = quote(names[i])
		}
		items[i] = c.text + " AS " + name
	}
	return s.head + strings.Join(items, ", ") + s.tail
}

func columnName(i int) string { return fmt.Sprint("c", i+1) }

// relationOver returns the relation of an item of FROM whose columns are c1, c2 and so on.
func (p *printer) relationOver(item string, columns []named) relation {
	alias := p.alias()
	r := relation{from: item + " " + alias}
	for i, c := range columns {
		c.value = value{text: alias + "." + columnName(i), typ: c.typ, traits: c.traits & ofColumn, origin: c.origin}
		if c.origin == nil {
			c.origin = &origin{name: c.name}
		}
		r.columns = append(r.columns, c)
	}
	return r
}

// subselect returns a query as an item of FROM.
func (p *printer) subselect(at syntax.Node, s selection) relation {
	r := p.relationOver("("+s.text(nil)+")", s.columns)
	p.count(at, r.from)
	r.ranked = s.ranked
	return r
}

// all returns the query that selects the columns of a relation.
func (r relation) all() selection {
	return selection{head: "SELECT ", columns: slices.Clone(r.columns), tail: " FROM " + r.from, ranked: r.ranked}
}

func (p *printer) query(q *syntax.Query, outer *scope) selection {
	defer func(before []*cte) { p.ctes = before }(p.ctes)
	with := p.with(q.With, outer)
	var s selection
	if body, ok := q.Body.(*syntax.Select); ok {
		s = p.selectBlock(body, q, p.tables(body.From, outer), outer)
	} else {
		star := &syntax.Select{Span: q.Span, Items: []*syntax.SelectItem{{Span: q.Span, X: &syntax.Star{Span: q.Span}}}}
		s = p.selectBlock(star, q, p.body(q.Body, outer), outer)
	}
	s.head = with + s.head
	return s
}

func (p *printer) body(x syntax.QueryBody, outer *scope) relation {
	switch x := x.(type) {
	case *syntax.Query:
		return p.subselect(x, p.query(x, outer))
	case *syntax.Values:
		return p.values(x, outer)
	case *syntax.SetOp:
		return p.setOperation(x, outer)
	default:
		p.unsupported(x, "%.60s is not supported as a query", syntax.Print(x, syntax.Spark))
		return relation{}
	}
}

// A cte is a common table expression.
type cte struct {
	*syntax.CTE
	text    string // its name for DuckDB
	columns []named
	ranked  bool
	scope   []*cte // those that it sees
}

func (p *printer) with(w *syntax.With, outer *scope) string {
	if w == nil {
		return ""
	}
	var all []string
	keyword := "WITH "
	for i, x := range w.CTEs {
		if slices.ContainsFunc(w.CTEs[:i], func(other *syntax.CTE) bool { return strings.EqualFold(other.Name.Name, x.Name.Name) }) {
			p.invalid(x, "WITH defines %s twice: rename one", x.Name.Name)
		}
		c := &cte{CTE: x, text: p.alias(), scope: p.ctes}
		var text string
		if w.Recursive && readsItself(x) {
			text, keyword = p.recursive(c, outer), "WITH RECURSIVE "
		} else {
			s := p.query(x.Query, outer)
			text, c.columns, c.ranked = s.text(nil), p.renamed(x, s.columns, x.Columns), s.ranked
		}
		all = append(all, c.text+" AS ("+text+")")
		p.ctes = append(slices.Clip(c.scope), c)
	}
	return clause(keyword, all, ", ") + " "
}

func readsItself(x *syntax.CTE) (found bool) {
	syntax.Walk(x.Query, func(n syntax.Node) bool {
		t, ok := n.(*syntax.TableName)
		found = found || ok && len(t.Name) == 1 && strings.EqualFold(t.Name[0].Name, x.Name.Name)
		return !found
	})
	return found
}

// recursive prints a common table expression that reads itself. Its types widen until they hold the values of a step.
func (p *printer) recursive(c *cte, outer *scope) string {
	q := c.Query
	union, ok := q.Body.(*syntax.SetOp)
	if !ok || union.Op != "UNION" || union.ByName || q.With != nil || q.OrderBy != nil || q.Limit != nil || q.Offset != nil {
		p.unsupported(q, "a recursive query must have the form: first rows UNION ALL next rows")
	}
	first := p.operand(union.Left, outer)
	p.ctes = append(slices.Clip(c.scope), c)
	c.columns = p.renamed(c, first.columns, c.Columns)
	for range 4 {
		sides := []selection{first, p.operand(union.Right, outer)}
		stable := true
		for i, t := range p.align(union, sides) {
			stable, c.columns[i].typ = stable && t.Equal(c.columns[i].typ), t
		}
		if stable {
			return setText(union, sides)
		}
	}
	p.invalid(q, "the types of %s grow with each step: cast its columns", c.Name.Name)
	return ""
}

// renamed returns columns under the names of an alias, if it has any.
func (p *printer) renamed(at syntax.Node, columns []named, names []syntax.Ident) []named {
	if names != nil && len(names) != len(columns) {
		p.invalid(at, "the alias names %d columns, but there are %d", len(names), len(columns))
	}
	columns = slices.Clone(columns)
	for i, name := range names {
		columns[i].name = name.Name
	}
	return columns
}

func (p *printer) operand(x syntax.QueryBody, outer *scope) selection {
	q, ok := x.(*syntax.Query)
	if !ok {
		q = &syntax.Query{Span: x.Pos(), Body: x}
	}
	return p.query(q, outer)
}

func (p *printer) setOperation(x *syntax.SetOp, outer *scope) relation {
	var sides []selection
	for link := x; ; { // a long chain is printed without nesting
		if link.ByName {
			p.unsupported(link, "%s BY NAME is not supported: list the columns in the same order", x.Op)
		}
		sides = append(sides, p.operand(link.Right, outer))
		next, ok := link.Left.(*syntax.SetOp)
		if !ok || next.Op != x.Op || next.All != x.All {
			sides = append(sides, p.operand(link.Left, outer))
			break
		}
		link = next
	}
	slices.Reverse(sides)
	var columns []named
	for i, t := range p.align(x, sides) {
		columns = append(columns, named{name: sides[0].columns[i].name, value: value{typ: t}})
		if !x.All || x.Op != "UNION" {
			p.comparable(x, columns[i].value)
		}
	}
	return p.relationOver("("+setText(x, sides)+")", columns)
}

func setText(x *syntax.SetOp, sides []selection) string {
	texts := make([]string, len(sides))
	for i, s := range sides {
		texts[i] = "(" + s.text(nil) + ")"
	}
	if x.All {
		return strings.Join(texts, " "+x.Op+" ALL ")
	}
	return strings.Join(texts, " "+x.Op+" ")
}

// align casts the columns of queries to their common types, and returns those.
func (p *printer) align(at syntax.Node, sides []selection) []*column.Type {
	types := slices.Repeat([]*column.Type{column.VoidType()}, len(sides[0].columns))
	for _, s := range sides {
		if len(s.columns) != len(types) {
			p.invalid(at, "one side has %d columns and the other %d", len(types), len(s.columns))
		}
		for i, c := range s.columns {
			if _, inline := at.(*syntax.Values); inline && !types[i].IsVoid() && !c.typ.IsVoid() && types[i].Equal(varchar) != c.typ.Equal(varchar) {
				p.invalid(at, "a column of VALUES cannot hold both %s and %s: cast one of them", types[i], c.typ) // unlike one of a UNION
			}
			types[i] = p.commonType(at, types[i], c.typ)
		}
	}
	for k, s := range sides {
		if slices.EqualFunc(s.columns, types, func(c named, t *column.Type) bool { return c.typ.Equal(t) }) {
			continue
		}
		if s.tail != "" { // it may sort or deduplicate by the values as they are
			s = p.subselect(at, s).all()
		}
		s.columns = slices.Clone(s.columns)
		for i, t := range types {
			s.columns[i].value = p.cast(at, s.columns[i].value, t)
		}
		sides[k] = s
	}
	return types
}

func (p *printer) values(x *syntax.Values, outer *scope) relation {
	s := p.scope(relation{}, outer)
	rows := make([]selection, len(x.Rows))
	for i, row := range x.Rows {
		rows[i] = s.row(row.Items)
	}
	var columns []named
	var names, texts []string
	for i, t := range p.align(x, rows) {
		columns, names = append(columns, named{name: fmt.Sprint("col", i+1), value: value{typ: t}}), append(names, columnName(i))
	}
	for _, row := range rows {
		cells := make([]string, len(row.columns))
		for i, c := range row.columns {
			cells[i] = c.text
		}
		texts = append(texts, "("+strings.Join(cells, ", ")+")")
	}
	r := p.relationOver("(VALUES "+strings.Join(texts, ", ")+")", columns)
	r.from += "(" + strings.Join(names, ", ") + ")"
	return r
}
