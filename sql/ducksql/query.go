package ducksql

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/resolve"
)

// A selection is a printed query whose columns have no names yet.
type selection struct {
	head    string // up to the first column
	columns []value
	tail    string // after the last

	// ranked says that the rows are those of one ranking, of which only the lowest numbers were kept.
	ranked bool
	// versions has the values of versionColumns, if the rows still have them.
	versions []value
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

// A relation is a printed item of FROM. Its scope has the values of its columns.
type relation struct {
	from    string // empty for the one row of a SELECT without FROM
	columns []resolve.ColumnID
	joined  bool // from needs parentheses on the right of a join
	ranked  bool // see selection
}

func (r relation) clause() string {
	if r.from == "" {
		return ""
	}
	return " FROM " + r.from
}

func (r relation) operand() string {
	if r.joined {
		return "(" + r.from + ")"
	}
	return r.from
}

func idsOf(columns []*resolve.Column) (ids []resolve.ColumnID) {
	for _, c := range columns {
		ids = append(ids, c.ID)
	}
	return ids
}

func (s *scope) valuesOf(ids []resolve.ColumnID) (values []value) {
	for _, id := range ids {
		values = append(values, s.values[id])
	}
	return values
}

// add gives a relation a further column.
func (s *scope) add(r *relation, id resolve.ColumnID, v value) {
	r.columns, s.values[id] = append(r.columns, id), v
}

// relationOver returns the relation of an item of FROM that has the columns of a selection as c1, c2 and so on.
func (s *scope) relationOver(item string, of selection, ids []resolve.ColumnID) relation {
	alias := s.alias()
	r := relation{from: item + " " + alias, ranked: of.ranked}
	for i, c := range of.columns {
		if c.origin == nil {
			c.origin = new(origin)
		}
		s.add(&r, ids[i], value{text: alias + "." + columnName(i), typ: c.typ, traits: c.traits & ofColumn, origin: c.origin})
	}
	return r
}

// subselect returns a query as an item of FROM.
func (s *scope) subselect(at syntax.Node, q selection, ids []resolve.ColumnID) relation {
	r := s.relationOver("("+q.text(nil)+")", q, ids)
	s.count(at, r.from)
	return r
}

// all returns the query that selects the columns of a relation.
func (s *scope) all(r relation) selection {
	return selection{head: "SELECT ", columns: s.valuesOf(r.columns), tail: r.clause(), ranked: r.ranked}
}

// wrap moves a relation into a subquery with further clauses, which computes its columns. Earlier texts over them
// become invalid.
func (s *scope) wrap(at syntax.Node, r relation, clauses string) relation {
	q := s.all(r)
	q.tail, q.ranked = q.tail+clauses, false
	clear(s.computed)
	return s.subselect(at, q, r.columns)
}

// step is wrap that also computes some texts. It returns those that read them, until the next wrap.
func (s *scope) step(at syntax.Node, r *relation, clauses string, added ...string) []string {
	kept := len(r.columns)
	for _, text := range added {
		s.add(r, s.newID(), value{text: text})
	}
	*r = s.wrap(at, *r, clauses)
	added, r.columns = texts(s.valuesOf(r.columns[kept:])), r.columns[:kept]
	return added
}

// A cte is a printed common table expression.
type cte struct {
	name string
	selection
}

func (s *scope) with(ctes []*resolve.CTE) string {
	var all []string
	keyword := "WITH "
	for _, c := range ctes {
		name := s.alias()
		if c.Recursive {
			s.ctes[c], keyword = cte{name, shapeOf(c.Body)}, "WITH RECURSIVE "
			all = append(all, name+" AS ("+s.setOperation(c.Body.(*resolve.SetOperation))+") ")
		} else {
			s.ctes[c] = cte{name, s.body(c.Body)}
			all = append(all, name+" AS ("+s.ctes[c].text(nil)+") ")
		}
	}
	return clause(keyword, all, ", ")
}

// shapeOf returns a selection that has only the types of its columns.
func shapeOf(b resolve.Body) (shape selection) {
	for _, c := range b.Result() {
		shape.columns = append(shape.columns, value{typ: c.Type})
	}
	return shape
}

func (s *scope) body(b resolve.Body) selection {
	if q, ok := b.(*resolve.Select); ok {
		return s.query(q)
	}
	return s.all(s.relation(b))
}

func (s *scope) setOperation(x *resolve.SetOperation) string {
	sides := make([]string, len(x.Inputs))
	for i, in := range x.Inputs {
		unchanged := slices.EqualFunc(x.Casts[i], in.Result(),
			func(e *resolve.Expr, c *resolve.Column) bool { return e.Column == c })
		if link, ok := in.(*resolve.SetOperation); ok && i == 0 && unchanged && link.Syntax.Op == x.Syntax.Op {
			sides[i] = s.setOperation(link) // a long chain is printed without nesting
			continue
		}
		q := s.body(in)
		if !unchanged {
			own := s.scope(s)
			q = own.all(own.subselect(x.Syntax, q, idsOf(in.Result())))
			q.columns = own.exprs(x.Casts[i])
		}
		sides[i] = "(" + q.text(nil) + ")"
	}
	if x.Syntax.All {
		return strings.Join(sides, " "+x.Syntax.Op+" ALL ")
	}
	return strings.Join(sides, " "+x.Syntax.Op+" ")
}

func (s *scope) inlineTable(x *resolve.Values) relation {
	var names, rows []string
	for i := range x.Columns {
		names = append(names, columnName(i))
	}
	for _, row := range x.Rows {
		rows = append(rows, "("+joinValues(s.exprs(row), ", ")+")")
	}
	r := s.relationOver("(VALUES "+strings.Join(rows, ", ")+")", shapeOf(x), idsOf(x.Columns))
	r.from += "(" + strings.Join(names, ", ") + ")"
	return r
}
