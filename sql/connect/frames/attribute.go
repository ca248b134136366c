package frames

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// An attribute is a value that each row has, whether or not a name still finds it.
type attribute struct {
	column.Field
	id     int
	suffix string     // makes its name unique in SQL, as in price#2
	origin *attribute // itself, or the one that Spark takes it for, as a union's column is that of its first input

	home   *block      // in which it first exists; nil while its SELECT list is translated
	value  syntax.Expr // by which home computes it, not placed; nil if FROM has it
	stored bool        // FROM has it as table.name, without the suffix
	table  string
}

// A named is a column: an attribute as a script names it. The name differs from the attribute's only in case.
type named struct {
	*attribute
	name      string
	qualifier []string
}

// newColumn returns a column without a home.
func (t *Translator) newColumn(f column.Field) named {
	key := strings.ToLower(f.Name)
	t.namesakes[key]++
	a := &attribute{Field: f, id: len(t.attributes) + 1, suffix: fmt.Sprint("#", t.namesakes[key])}
	a.origin, t.attributes = a, append(t.attributes, a)
	return named{attribute: a, name: f.Name}
}

// succeed makes a new column stand for another one.
func (c *named) succeed(old named) {
	c.origin, c.qualifier, c.Metadata = old.origin, old.qualifier, old.Metadata
}

func (c named) field() column.Field {
	f := c.Field
	f.Name = c.name
	return f
}

// isAlias reports whether the column is an earlier item of the list that is being translated.
func (c named) isAlias() bool { return c.home == nil }

func (c named) sameAs(other named) bool { return c.origin == other.origin }

func without(columns, others []named) []named {
	return slices.DeleteFunc(slices.Clone(columns), func(c named) bool { return slices.ContainsFunc(others, c.sameAs) })
}

func (c named) inner() syntax.Ident { return ident(c.name + c.suffix) }

// ref returns a reference to the column, or to fields within it. It is SQL only after dataset.place.
//
// Its first identifier ends at the negated id. No text can produce that, and it survives copies of the tree.
func (c named) ref(fields ...string) *syntax.Column {
	first := c.inner()
	first.To = -c.id
	return &syntax.Column{Name: append(syntax.Name{first}, syntax.NewName(fields...)...)}
}

func refs(columns []named) (all []syntax.Expr) {
	for _, c := range columns {
		all = append(all, c.ref())
	}
	return all
}

// referenced returns the column and the fields of a node that ref has made.
func (t *Translator) referenced(n syntax.Node) (c named, fields syntax.Name, ok bool) {
	x, ok := n.(*syntax.Column)
	if !ok || x.Name[0].To >= 0 {
		return named{}, nil, false
	}
	a := t.attributes[-x.Name[0].To-1]
	return named{attribute: a, name: strings.TrimSuffix(x.Name[0].Name, a.suffix)}, x.Name[1:], true
}

// lastName returns the name of the column or the field that a reference reads, or nothing for another expression.
// The resolver would cut a name such as "order #" at what it takes for a suffix.
func (t *Translator) lastName(x syntax.Expr) string {
	c, fields, _ := t.referenced(x)
	if len(fields) > 0 {
		return fields[len(fields)-1].Name
	}
	return c.name
}

// reads returns the column of each reference in a tree.
func (t *Translator) reads(root syntax.Node) (all []named) {
	syntax.Walk(root, func(n syntax.Node) bool {
		if c, _, ok := t.referenced(n); ok {
			all = append(all, c)
		}
		return true
	})
	return all
}
