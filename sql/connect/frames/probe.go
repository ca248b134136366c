package frames

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/resolve"
)

// This file asks the resolver about a part of a plan, over stub tables in place of the part's inputs.

type stubs map[string][]column.Field

func (s stubs) add(fields []column.Field) syntax.Table {
	name := fmt.Sprint("weir: input ", len(s))
	s[name] = fields
	return &syntax.TableName{Name: syntax.NewName(name)}
}

func (t *Translator) options(tables stubs) resolve.Options {
	o := t.resolver()
	lookup := o.Table
	o.Table = func(x syntax.Table) (*resolve.Table, error) {
		if name, ok := x.(*syntax.TableName); ok {
			if fields, ok := tables[name.Name.String()]; ok {
				return &resolve.Table{Columns: fields}, nil
			}
		}
		return lookup(x)
	}
	return o
}

// probe resolves a SELECT that has references and no FROM. The names in its items and errors have no suffixes.
func (t *Translator) probe(x syntax.Select) (*resolve.Select, error) {
	var input, aliases []named
	for _, c := range t.reads(&x) {
		if c.isAlias() { // which GROUP BY need not have
			aliases = append(aliases, c)
		} else {
			input = append(input, c)
		}
	}
	tables := stubs{}
	x.From = append([]syntax.Table{tables.add(innerFields(input))}, x.From...)
	o := t.options(tables)
	o.Rows = []resolve.Row{{Columns: innerFields(aliases)}}
	tree, err := resolve.Query(&syntax.Query{Body: &x}, o)
	visible := withoutSuffixes(append(input, aliases...))
	if e, ok := errors.AsType[*syntax.Error](err); ok {
		e.Message = visible.Replace(e.Message)
	}
	if err != nil {
		return nil, err
	}
	for _, c := range tree.Items {
		c.Name = visible.Replace(c.Name)
	}
	return tree, nil
}

// innerFields returns a field for each attribute, with its name in SQL.
func innerFields(columns []named) (fields []column.Field) {
	seen := map[*attribute]bool{}
	for _, c := range columns {
		if !seen[c.attribute] {
			f := c.Field
			f.Name = c.inner().Name
			fields, seen[c.attribute] = append(fields, f), true
		}
	}
	return fields
}

// withoutSuffixes also names the doubles for which SQL has no literal as Spark names their literals.
func withoutSuffixes(columns []named) *strings.Replacer {
	slices.SortFunc(columns, func(a, b named) int { return len(b.name+b.suffix) - len(a.name+a.suffix) })
	var pairs []string
	for _, name := range []string{"NaN", "Infinity", "-Infinity"} {
		pairs = append(pairs, "CAST("+name+" AS DOUBLE)", name)
	}
	for _, c := range columns {
		pairs = append(pairs, c.name+c.suffix, c.name)
	}
	return strings.NewReplacer(pairs...)
}

// fieldOf returns the name, the type and the nullability of an expression.
func (t *Translator) fieldOf(x syntax.Expr) column.Field {
	return must(t.probe(selecting(x))).Items[0].Field()
}

func (t *Translator) checkCondition(x syntax.Expr) {
	must(t.probe(syntax.Select{Items: noColumns(), Where: x}))
}

func fieldsOf(tree *resolve.Select) []column.Field {
	fields := make([]column.Field, len(tree.Items))
	for i, c := range tree.Items {
		fields[i] = c.Field()
	}
	return fields
}
