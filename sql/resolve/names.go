package resolve

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// A named is a column as a query sees it. After USING, a column has two such names.
type named struct {
	*Column
	table  []string // the qualifier, of which the last parts suffice
	name   string
	hidden bool // only a qualified name or star finds it
}

// names are the columns of a FROM clause, or of a part of it.
type names []named

func namesOf(columns []*Column) names {
	all := make(names, len(columns))
	for i, c := range columns {
		all[i] = named{Column: c, name: c.Name}
	}
	return all
}

func (all names) columns() []*Column {
	columns := make([]*Column, len(all))
	for i, c := range all {
		columns[i] = c.Column
	}
	return columns
}

// within reports whether a qualifier, which may be empty, selects the column.
func (c named) within(table []string) bool {
	if len(table) == 0 {
		return !c.hidden
	}
	skipped := len(c.table) - len(table)
	return skipped >= 0 && slices.EqualFunc(c.table[skipped:], table, strings.EqualFold)
}

// of returns the columns that a qualifier selects.
func (all names) of(table []string) names {
	return slices.DeleteFunc(slices.Clone(all), func(c named) bool { return !c.within(table) })
}

// qualify returns the columns under another qualifier.
func (all names) qualify(table []string) names {
	all = slices.Clone(all)
	for i := range all {
		all[i].table, all[i].hidden = table, false
	}
	return all
}

// positions returns those of the columns with a name.
func (all names) positions(table []string, name string) (found []int) {
	for i, c := range all {
		if strings.EqualFold(c.name, name) && c.within(table) {
			found = append(found, i)
		}
	}
	return found
}

// find returns the column that the first parts of a name stand for, or nil, and the fields that follow.
func (s *scope) find(x *syntax.Column) (*named, []syntax.Ident) {
	if c := s.pinned(x); c != nil {
		return &named{Column: c, name: x.Name[0].Name}, x.Name[1:]
	}
	parts := x.Name.Parts()
	for n := len(parts); n > 0; n-- {
		found := s.names.positions(parts[:n-1], parts[n-1])
		if found == nil && x.Name[n-1].Quoted {
			found = s.withSparkName(parts[:n-1], parts[n-1])
		}
		if found == nil {
			continue
		}
		c := &s.names[found[0]]
		differs := func(i int) bool { return !sameItem(s.names[i].Column, c.Column) }
		if s.Partial == nil && slices.ContainsFunc(found, differs) {
			fail(x, Ambiguous, "%d columns are named %s: write it as TABLE.COLUMN, or rename one with AS",
				len(found), x.Name[:n])
		}
		return c, x.Name[n:]
	}
	return nil, nil
}

// withSparkName returns the positions of the computed columns that Spark would give a name, such as count(1).
func (s *scope) withSparkName(table []string, name string) (found []int) {
	for i, c := range s.names {
		if c.unnamed != nil && c.name == c.Name && c.within(table) && strings.Contains(name, "(") &&
			strings.EqualFold(c.unnamed(), name) {
			found = append(found, i)
		}
	}
	return found
}

// sameItem reports whether two columns are one, or come from a query that selects one column twice, as SELECT a, *
// does. Their name is not ambiguous.
func sameItem(a, b *Column) bool { return cmp.Or(a.twin, a) == cmp.Or(b.twin, b) }

func copyTwins(copies, originals []*Column) {
	for i, c := range originals {
		if c.twin != nil {
			copies[i].twin = copies[slices.Index(originals, c.twin)]
		}
	}
}

// rename returns columns under the names of an alias, if it has any.
func (r *resolver) rename(at syntax.Node, all names, alias []syntax.Ident) names {
	switch {
	case alias == nil:
		return all
	case r.Partial != nil:
		return r.renameFirst(all, alias)
	case len(alias) != len(all):
		invalid(at, "the alias names %d columns, but there are %d", len(alias), len(all))
	}
	all = slices.Clone(all)
	for i, name := range alias {
		all[i].name = name.Name
	}
	return all
}

// pin returns the syntax that reads exactly this column, and fields within it, whatever else has its name.
//
// The first identifier has the negated id in place of its position. No text can produce that, and it survives the
// copies that syntax.Replace makes.
func (c named) pin(at syntax.Node, fields ...syntax.Ident) *syntax.Column {
	id := syntax.Ident{Span: syntax.Span{From: -int(c.ID)}, Name: c.name, Quoted: true}
	return &syntax.Column{Span: at.Pos(), Name: append(syntax.Name{id}, fields...)}
}

func (c *Column) pin(at syntax.Node, fields ...syntax.Ident) *syntax.Column {
	return named{Column: c, name: c.Name}.pin(at, fields...)
}

// pinned returns the column of a name that pin has made, and otherwise nil.
func (r *resolver) pinned(x *syntax.Column) *Column {
	if id := -x.Name[0].From; id > 0 {
		return r.columns[id-1]
	}
	return nil
}

// pathOf identifies a column with fields within it.
func pathOf(c *Column, fields []syntax.Ident) string {
	return strings.ToLower(strings.Join(append([]string{c.ID.String()}, syntax.Names(fields)...), "\x00"))
}

// identifier returns the name that IDENTIFIER('name') stands for, or nil for another call.
func (r *resolver) identifier(x *syntax.Call) syntax.Name {
	if !r.isBuiltin(x, "identifier") || len(x.Args) != 1 || r.Partial != nil && !is[*syntax.Literal](x.Args[0]) {
		return nil
	}
	written := r.constant(x.Args[0]).Str
	parsed, err := syntax.ParseExpr(written, syntax.Spark)
	name, ok := parsed.(*syntax.Column)
	if err != nil || !ok {
		invalid(x, "IDENTIFIER needs the name of a table or a column, and %q is none", written)
	}
	return name.Name
}
