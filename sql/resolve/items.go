package resolve

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// listItems lists the columns of a SELECT list, with those that stars stand for.
func (s *scope) listItems(written []*syntax.SelectItem) (items []*item) {
	for _, it := range written {
		switch star, isStar := it.X.(*syntax.Star); {
		case isStar:
			items = append(items, s.expandStar(star)...)
		case it.Alias.Name != "":
			items = append(items, &item{x: it.X, name: it.Alias.Name, aliased: true})
		default:
			items = append(items, &item{x: it.X, name: s.resultName(it.X)})
		}
	}
	return items
}

// resultName returns the name of an item without an alias.
func (s *scope) resultName(x syntax.Expr) string {
	name := ""
	switch x := x.(type) {
	case *syntax.Column:
		return x.Name[len(x.Name)-1].Name
	case *syntax.Field:
		return x.Name.Name
	case *syntax.Cast:
		if !s.DuckDB {
			name = dialect.FieldName(x.X)
		}
	case *syntax.VariantPath:
		name = x.Last
	case *syntax.Call:
		if _, property := groupWindowOf(x); property == "STRUCT" {
			return nameOf(x)
		}
		if parts := s.identifier(x); parts != nil {
			return parts[len(parts)-1].Name
		}
		if s.DuckDB && nameOf(x) == "columns" { // it chooses columns by a pattern
			return OpenName
		}
	}
	if s.DuckDB {
		return syntax.Print(x, syntax.DuckDB)
	}
	if s.SparkNames && name == "" {
		return s.Scope.ColumnName(s.withoutStars(x), s.unqualified)
	}
	return cmp.Or(name, textOf(x))
}

// withoutStars puts columns in place of the stars among arguments, as Spark does before it names hash(*).
func (s *scope) withoutStars(x syntax.Expr) syntax.Expr {
	return syntax.Replace(x, func(n syntax.Node) syntax.Node {
		if is[*syntax.Query](n) {
			return n
		}
		call, ok := n.(*syntax.Call)
		if !ok || !slices.ContainsFunc(call.Args, isStar) || nameOf(call) == "count" && !call.Distinct {
			return nil
		}
		expanded := *call
		expanded.Args = s.expandArguments(callOf(call, "", call.Args...)).Args
		return &expanded
	})
}

// unqualified returns the name of a column without its table, and its type, for dialect.Scope.ColumnName.
func (s *scope) unqualified(x *syntax.Column) (syntax.Name, *column.Type) {
	c, fields := s.find(x)
	if c == nil {
		return nil, nil
	}
	return x.Name[len(x.Name)-len(fields)-1:], c.Type
}

// expandStar returns the columns or the fields that a star stands for.
func (s *scope) expandStar(star *syntax.Star) (items []*item) {
	for _, c := range s.names.of(star.Table.Parts()) {
		items = append(items, &item{x: c.pin(star), name: c.name})
	}
	for at := s.outer; at != nil && items == nil && star.Table != nil && !s.hasColumn(star.Table); at = at.outer {
		for _, c := range at.names.of(star.Table.Parts()) {
			items = append(items, &item{x: c.pin(star), name: c.name})
		}
	}
	if items == nil && star.Table != nil {
		whole := &syntax.Column{Span: star.Span, Name: star.Table}
		if s.Partial != nil {
			return []*item{{x: whole, name: OpenName}}
		}
		if c, fields := s.find(whole); c != nil {
			items = s.fieldItems(c.pin(star, fields...))
		}
	}
	items = s.replaceItems(s.exclude(star, items), star.Replace)
	if items == nil && s.Partial == nil {
		fail(star, UnknownTable, "%s stands for no columns here: check the name of the table", textOf(star))
	}
	return items
}

func (s *scope) hasColumn(name syntax.Name) bool {
	c, _ := s.find(&syntax.Column{Span: name[0].Span, Name: name})
	return c != nil
}

// fieldItems returns an item for each field of a pinned name, if that is a struct.
func (r *resolver) fieldItems(x *syntax.Column) (items []*item) {
	t := r.bind(x, x).Type
	for i := 0; isStruct(t) && i < len(t.Fields); i++ {
		name := t.Fields[i].Name
		field := &syntax.Column{Span: x.Span, Name: slices.Concat(x.Name, syntax.NewName(name))}
		items = append(items, &item{x: field, name: name})
	}
	return items
}

// exclude applies the EXCEPT of a star.
func (s *scope) exclude(star *syntax.Star, items []*item) []*item {
	var paths []string
	for _, x := range star.Exclude {
		c, fields := s.find(&syntax.Column{Span: x.Span, Name: slices.Concat(star.Table, x.Name)})
		if c == nil {
			c, fields = s.find(x)
		}
		if c != nil {
			s.read(x, c.Column, syntax.Names(fields)...) // checks the fields
			paths = append(paths, pathOf(c.Column, fields))
		} else if s.Partial == nil {
			fail(x, expr.UnknownColumn, "there is no column %s to leave out", x.Name)
		}
	}
	return s.withoutPaths(items, paths)
}

// withoutPaths removes items, and builds a struct again if it loses fields.
func (r *resolver) withoutPaths(items []*item, paths []string) (kept []*item) {
	for _, it := range items {
		x := it.x.(*syntax.Column)
		own := pathOf(r.pinned(x), x.Name[1:])
		if slices.Contains(paths, own) {
			continue
		}
		if r.Partial == nil && slices.ContainsFunc(paths, func(p string) bool { return strings.HasPrefix(p, own+"\x00") }) {
			rest := callOf(x, "named_struct")
			for _, field := range r.withoutPaths(r.fieldItems(x), paths) {
				rest.Args = append(rest.Args, stringOf(x, field.name), field.x)
			}
			it.x = rest
		}
		kept = append(kept, it)
	}
	return kept
}

// replaceItems applies the REPLACE of a star.
func (r *resolver) replaceItems(items []*item, replacements []*syntax.SelectItem) []*item {
	for _, x := range replacements {
		switch i := slices.IndexFunc(items, func(it *item) bool { return strings.EqualFold(it.name, x.Alias.Name) }); {
		case i >= 0:
			items[i].x = x.X
		case r.Partial != nil:
			items = append(items, &item{x: x.X, name: x.Alias.Name})
		default:
			fail(x, expr.UnknownColumn, "there is no column %s to replace: write REPLACE (value AS column)", x.Alias.Name)
		}
	}
	return items
}

// expandArguments returns a call with columns in place of stars, and with the names of the fields that it makes, which
// the dialect cannot see once the arguments are resolved.
func (s *scope) expandArguments(x *syntax.Call) *syntax.Call {
	call, name := *x, nameOf(x)
	call.Args = nil
	add := func(arg syntax.Expr, field string) {
		if (name == "struct" || name == "arrays_zip") && !is[*syntax.Aliased](arg) {
			unnamed := fmt.Sprint(len(call.Args))
			if name == "struct" {
				unnamed = fmt.Sprint("col", len(call.Args)+1)
			}
			arg = &syntax.Aliased{Span: arg.Pos(), X: arg, Names: syntax.NewName(cmp.Or(field, unnamed))}
		}
		call.Args = append(call.Args, arg)
	}
	for _, arg := range x.Args {
		star, ok := arg.(*syntax.Star)
		if !ok || name == "count" && !x.Distinct && star.Exclude == nil {
			add(arg, dialect.FieldName(arg))
			continue
		}
		for _, it := range s.expandStar(star) {
			add(it.x, it.name)
		}
	}
	return &call
}
