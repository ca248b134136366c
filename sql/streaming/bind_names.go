package streaming

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// in reports whether a qualifier, which may be empty, selects the column.
func (c namedColumn) in(table []string) bool {
	if len(table) == 0 {
		return !c.qualified
	}
	return len(table) <= len(c.table) && slices.EqualFunc(table, c.table[len(c.table)-len(table):], strings.EqualFold)
}

// ref returns the syntax that reads the column.
func (c namedColumn) ref(at syntax.Node, within ...syntax.Ident) syntax.Expr {
	if c.untyped {
		return &syntax.Literal{Span: at.Pos()}
	}
	return fieldRef(at, c.field, within...)
}

// find returns the positions of the columns with a name.
func (r *relation) find(table []string, name string) (found []int) {
	for i, c := range r.columns {
		if strings.EqualFold(c.name, name) && c.in(table) {
			found = append(found, i)
		}
	}
	return found
}

// own finds a name in the block's FROM clause, and returns the parts of it that are fields within the column.
func (s *block) own(x *syntax.Column) (c namedColumn, within []syntax.Ident, ok bool) {
	if c, ok := s.starred[x]; ok {
		return c, x.Name[1:], true
	}
	parts := x.Name.Parts()
	for n := len(parts) - 1; n >= 0; n-- {
		switch found := s.find(parts[:n], parts[n]); len(found) {
		case 0:
		case 1:
			return s.columns[found[0]], x.Name[n+1:], true
		default:
			s.fail(x, Ambiguous, "%d columns are named %s: put the name of its table before it, or give it an alias", len(found), x.Name[:n+1])
		}
	}
	return c, nil, false
}

// lookup is own, and else finds a column of an outer block that this one has imported.
func (s *block) lookup(x *syntax.Column) (c namedColumn, within []syntax.Ident, ok bool) {
	if c, within, ok = s.own(x); ok || s.outer == nil {
		return c, within, ok
	}
	c, within, ok = s.outer.lookup(x)
	c.field = s.imported[c.field]
	return c, within, ok && c.field != ""
}

// sees reports whether the name is that of a column of this block or one around it. s may be nil.
func (s *block) sees(x *syntax.Column) bool {
	if s == nil {
		return false
	}
	_, _, ok := s.own(x)
	return ok || s.outer.sees(x)
}

// aliasOf returns the visible item of the SELECT list that a name stands for, or nil.
func (s *block) aliasOf(x *syntax.Column) (found *item) {
	for i, it := range s.items[:s.aliases] {
		if len(x.Name) != 1 || !it.aliased || !strings.EqualFold(it.name, x.Name[0].Name) {
			continue
		}
		if found != nil {
			s.fail(x, Ambiguous, "two columns of the SELECT list are named %s: rename one", it.name)
		}
		found = &s.items[i]
	}
	return found
}

// withoutParentheses are the functions that SQL calls by their name alone.
var withoutParentheses = []string{"current_date", "current_time", "current_timestamp", "localtime", "localtimestamp"}

// column resolves a name.
func (s *block) column(x *syntax.Column) syntax.Expr {
	c, within, ok := s.lookup(x)
	alias := s.aliasOf(x)
	switch {
	case ok && (c.untyped || s.node.Schema.Index(c.field) >= 0 && (s.groups == nil || s.groups.keeps[c.field])):
		return c.ref(x, within...)
	case alias != nil:
		return s.itemRef(alias)
	case ok:
		s.fail(x, Invalid, "%s is not in GROUP BY: add it there, or put it into an aggregate function", x.Name)
	case len(x.Name) == 1 && !x.Name[0].Quoted && column.ContainsFold(withoutParentheses, x.Name[0].Name):
		return &syntax.Call{Span: x.Span, Name: x.Name}
	case s.outer.sees(x):
		s.refuse(x, "%s is a column of an outer query, which a subquery cannot read in FROM, WITH, VALUES or a set operation: move the condition to its WHERE", x.Name)
	}
	var known []string
	for _, c := range s.columns {
		if len(x.Name) > 1 && c.table != nil {
			c.name = c.table[len(c.table)-1] + "." + c.name
		}
		known = append(known, c.name)
	}
	if near := dataflow.Nearest(x.Name.String(), known); near != "" {
		s.fail(x, expr.UnknownColumn, "there is no column %s here: did you mean %s?", x.Name, near)
	}
	if known == nil {
		s.fail(x, expr.UnknownColumn, "there is no column %s here, because there is no table", x.Name)
	}
	s.fail(x, expr.UnknownColumn, "there is no column %s here, only %.300s", x.Name, strings.Join(unique(known), ", "))
	return nil
}

// An item is a column of the SELECT list.
type item struct {
	x       syntax.Expr
	name    string
	aliased bool
	index   int
	bound   *namedColumn // once it is a column of the node
}

// expandItems lists the columns of the SELECT list, with those that stars stand for.
func (s *block) expandItems() {
	s.starred = map[syntax.Node]namedColumn{}
	for _, it := range s.Items {
		star, ok := it.X.(*syntax.Star)
		if ok {
			s.expandStar(star)
			continue
		}
		name := it.Alias.Name
		switch x := it.X.(type) {
		case *syntax.Column:
			name = cmp.Or(name, x.Name[len(x.Name)-1].Name)
		case *syntax.Field:
			name = cmp.Or(name, x.Name.Name)
		default:
			name = cmp.Or(name, syntax.Print(x, syntax.Spark))
		}
		s.items = append(s.items, item{x: it.X, name: name, aliased: it.Alias.Name != "", index: len(s.items)})
	}
}

func (s *block) expandStar(star *syntax.Star) {
	if star.Replace != nil {
		s.refuse(star, "* REPLACE is not supported: list the columns")
	}
	var excluded []namedColumn
	for _, x := range star.Exclude {
		c, within, ok := s.own(x)
		if !ok || len(within) > 0 {
			s.fail(x, expr.UnknownColumn, "there is no column %s to leave out", x.Name)
		}
		excluded = append(excluded, c)
	}
	add := func(c namedColumn, name string, within ...syntax.Ident) {
		x := &syntax.Column{Span: star.Span, Name: append(syntax.NewName(c.name), within...)}
		s.starred[x] = c
		s.items = append(s.items, item{x: x, name: name, index: len(s.items)})
	}
	before := len(s.items)
	for _, c := range s.columns {
		if c.in(star.Table.Parts()) && !slices.ContainsFunc(excluded, func(e namedColumn) bool { return e.field == c.field && e.name == c.name }) {
			add(c, c.name)
		}
	}
	if len(s.items) == before && star.Table != nil {
		if c, within, ok := s.own(&syntax.Column{Span: star.Span, Name: star.Table}); ok && len(within) == 0 && !s.typeOfField(c.field).IsVariant() {
			for _, f := range s.typeOfField(c.field).Fields {
				add(c, f.Name, syntax.Ident{Name: f.Name, Quoted: true})
			}
		}
	}
	if len(s.items) == before {
		s.fail(star, UnknownTable, "%s stands for no columns here: check the name of the table", syntax.Print(star, syntax.Spark))
	}
}
