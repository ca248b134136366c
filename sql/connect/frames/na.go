package frames

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
)

// isKindOf reports whether fillna and replace apply a value of one type to a column of another.
func isKindOf(value, of *column.Type) bool { return isNumber(value) && isNumber(of) || value.Equal(of) }

func nanAsNull(x syntax.Expr, t *column.Type) syntax.Expr {
	if t.Kind == column.KindFloat || t.Kind == column.KindDouble {
		return call("nanvl", x, cast(null(), t))
	}
	return x
}

// changeColumns replaces the named columns, or all without names. change gets the position of the name, and returns nil
// to keep the column. The name of a field changes nothing, as in Spark.
func (d *dataset) changeColumns(names []string, change func(c named, name int) syntax.Expr) {
	var chosen []*match
	for _, name := range names {
		chosen = append(chosen, d.scope().lookup(name, nil))
	}
	columns := slices.Clone(d.columns)
	for i, c := range columns {
		at := slices.IndexFunc(chosen, func(m *match) bool { return m.sameAs(c) && len(m.fields) == 0 })
		if at < 0 && names != nil {
			continue
		}
		if x := change(c, at); x != nil {
			columns[i] = d.compute(as(x, c.name))
		}
	}
	d.show(columns)
}

func (d *dataset) fillNA(m *wire.NAFill) {
	require(len(m.Values) == 1 || m.Values != nil && len(m.Values) == len(m.Cols), "a value for each column")
	first := d.fieldOf(literal(m.Values[0])).Type
	d.changeColumns(m.Cols, func(c named, i int) syntax.Expr {
		if len(m.Values) == 1 {
			i = 0
			if !isKindOf(first, c.Type) {
				return nil
			}
		}
		return call("coalesce", nanAsNull(c.ref(), c.Type), cast(literal(m.Values[i]), c.Type))
	})
}

// values returns the columns or fields with some names, or all columns without names.
func (d *dataset) values(names ...string) (all []syntax.Expr) {
	if names == nil {
		return refs(d.columns)
	}
	for _, name := range names {
		m := d.scope().lookup(name, nil)
		all = append(all, m.ref(m.fields...))
	}
	return all
}

func (d *dataset) dropNA(m *wire.NADrop) {
	all, count := boolean(true), integer(0)
	for _, x := range d.values(m.Cols...) {
		present := notNull(nanAsNull(x, d.fieldOf(x).Type))
		all, count = infix(all, "AND", present), infix(count, "+", cast(present, column.Of(column.KindInteger)))
	}
	if m.MinNonNulls != nil {
		all = infix(count, ">=", integer(*m.MinNonNulls))
	}
	d.where(all)
}

func (d *dataset) replace(m *wire.NAReplace) {
	if m.Replacements == nil {
		return
	}
	for _, name := range m.Cols {
		if len(d.scope().lookup(name, nil).fields) > 0 {
			mistake("UNSUPPORTED_FEATURE.REPLACE_NESTED_COLUMN", "replace cannot change the field %s: use withField", name)
		}
	}
	old := d.fieldOf(literal(m.Replacements[0].OldValue)).Type
	d.changeColumns(m.Cols, func(c named, _ int) syntax.Expr {
		if !isKindOf(old, c.Type) {
			return nil
		}
		x := &syntax.Case{Operand: c.ref(), Else: c.ref()}
		for _, r := range m.Replacements {
			x.Whens = append(x.Whens, &syntax.When{If: literal(r.OldValue), Then: cast(literal(r.NewValue), c.Type)})
		}
		return x
	})
}
