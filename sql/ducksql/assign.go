package ducksql

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/resolve"
)

// A Matching says how the fields of a struct find those of the struct that it is stored in.
type Matching uint8

// The matchings.
const (
	ByPosition Matching = iota // as in INSERT
	ByName                     // as in UPDATE and MERGE; both have the same fields
	Evolving                   // by name; the value may lack fields
	Projecting                 // by name; either may lack fields
)

// An Assignment stores a value in a column, as Spark does in a Delta table: by the casts of ANSI mode.
type Assignment struct {
	Value    syntax.Expr
	Column   column.Field
	Matching Matching
	Old      syntax.Expr // of the column's type; has the fields that Value lacks. nil: they are null
}

// Assign prints the value of an assignment in the type of its column.
func (st *Statement) Assign(a Assignment, o Options) (text string, err error) {
	err = st.run(o, func(p *printer) {
		var old *value
		if a.Old != nil {
			old = new(p.value(a.Old))
		}
		v := p.value(a.Value)
		p.Scope.NonANSI = false
		text = p.padTo(assigner{p, a}.convert(v, a.Column.Type, old), resolve.CharWidth(a.Column))
	})
	return text, err
}

type assigner struct {
	p *printer
	Assignment
}

func (a assigner) convert(v value, to *column.Type, old *value) value {
	switch from := v.typ; {
	case isNumber(from) && to.Kind == column.KindTimestampNTZ, from.Kind == column.KindTimestampNTZ && isNumber(to):
		a.p.invalid(a.Value, "there is no cast from %s to %s: cast the value to TIMESTAMP first", from, to)
	case from.Equal(to), from.Kind != to.Kind, to.Primitive(), from.IsVariant(), to.IsVariant():
		return a.p.cast(a.Value, v, to)
	case to.Kind == column.KindList:
		return derived(a.elements(v.text, from.Elem, to.Elem), to, v)
	case v.has(isRandom): // the conversion would compute it several times
		return derived(a.elements("["+v.text+"]", from, to)+"[1]", to, v)
	case to.Kind == column.KindMap:
		keys, values := a.elements("map_keys("+v.text+")", from.Key, to.Key), a.elements("map_values("+v.text+")", from.Elem, to.Elem)
		return derived(castText("map("+keys+", "+values+")", to), to, v)
	}
	return a.fields(v, to, old)
}

func (a assigner) elements(list string, from, to *column.Type) string {
	element := value{text: a.p.alias(), typ: from}
	return castText(fmt.Sprintf("list_transform(%s, lambda %s: %s)", list, element.text, a.convert(element, to, nil).text), column.ListOf(to))
}

func (a assigner) fields(v value, to *column.Type, old *value) value {
	members, found, isNull := make([]string, len(to.Fields)), 0, v.text+" IS NULL"
	for i, f := range to.Fields {
		text, at := castText("NULL", f.Type), i
		var before *value
		if old != nil {
			before = new(field(*old, i))
			text = before.text
		}
		if a.Matching != ByPosition {
			at = column.FieldIndex(v.typ.Fields, f.Name)
		}
		if at >= 0 && at < len(v.typ.Fields) {
			text = a.convert(field(v, at), f.Type, before).text
			found++
		}
		members[i] = quote(f.Name) + " := " + text
	}
	if found < len(v.typ.Fields) && a.Matching != Projecting || found < len(to.Fields) && a.Matching < Evolving {
		a.p.invalid(a.Value, "%s does not fit the %s of column %s: give it the same fields", v.typ, to, a.Column.Name)
	}
	if old != nil && lacksField(v.typ, to) {
		isNull += " AND " + old.text + " IS NULL"
	}
	return derived(fmt.Sprintf("CASE WHEN NOT (%s) THEN struct_pack(%s) END", isNull, strings.Join(members, ", ")), to, v)
}

// lacksField reports whether a struct, or one directly within it, lacks a field of another.
func lacksField(t, other *column.Type) bool {
	return slices.ContainsFunc(other.Fields, func(f column.Field) bool {
		i := column.FieldIndex(t.Fields, f.Name)
		return i < 0 || lacksField(t.Fields[i].Type, f.Type)
	})
}
