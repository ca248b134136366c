package frames

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
)

// This file builds structs again, with other fields or in another order.

func member(x syntax.Expr, name string) syntax.Expr { return &syntax.Index{X: x, Index: text(name)} }

// extract is getItem and getField. Of an array, a name takes that field of each element.
func (s *scope) extract(m *wire.ExtractValue) syntax.Expr {
	x, key := s.expr(m.Child), s.expr(m.Extraction)
	if name, ok := key.(*syntax.Literal); ok && name.Kind == syntax.String {
		if f, err := s.fieldWithin(x); err == nil && f.Type.Kind == column.KindList && isStruct(f.Type.Elem) {
			return &syntax.Field{X: x, Name: ident(name.Value)}
		}
	}
	return &syntax.Index{X: x, Index: key}
}

// A draft is a value whose fields withField and dropFields change. A chain of those builds each struct once.
type draft struct {
	column.Field
	x      syntax.Expr
	fields []*draft // nil while it is unchanged
}

func (s *scope) draft(m *wire.Expression) *draft {
	require(m != nil, "a struct")
	change := m.UpdateFields
	if change == nil {
		x := s.expr(m)
		return &draft{Field: must(s.fieldWithin(x)), x: x}
	}
	whole, step := s.draft(change.StructExpression), "dropfield()"
	var value *draft
	if change.ValueExpression != nil {
		value = s.draft(change.ValueExpression)
		step = "WithField(" + value.Name + ")"
	}
	whole.set(nameParts(change.FieldName), value)
	whole.Name = "update_fields(" + whole.Name + ", " + step + ")"
	return whole
}

// set replaces or adds a field, or drops it if value is nil.
func (d *draft) set(path []string, value *draft) {
	if !isStruct(d.Type) {
		mistake("DATATYPE_MISMATCH.UNEXPECTED_INPUT_TYPE", "%s is a %s, and only a struct has fields", d.Name, d.Type)
	}
	if d.fields == nil {
		for _, f := range d.Type.Fields {
			d.fields = append(d.fields, &draft{Field: f, x: member(d.x, f.Name)})
		}
	}
	isNamed := func(f *draft) bool { return strings.EqualFold(f.Name, path[0]) }
	switch i := slices.IndexFunc(d.fields, isNamed); {
	case len(path) > 1 && i < 0:
		mistake("FIELD_NOT_FOUND", "%s has no field %s", d.Name, path[0])
	case len(path) > 1:
		d.fields[i].set(path[1:], value)
	case value == nil:
		d.fields = slices.DeleteFunc(d.fields, isNamed)
		if len(d.fields) == 0 {
			mistake("DATATYPE_MISMATCH.CANNOT_DROP_ALL_FIELDS", "a struct must keep a field: drop the struct itself")
		}
	case i < 0:
		value.Name, d.fields = path[0], append(d.fields, value)
	default:
		value.Name, d.fields[i] = path[0], value
	}
}

func (d *draft) build() syntax.Expr {
	if d.fields == nil {
		return d.x
	}
	all := call("named_struct")
	for _, f := range d.fields {
		all.Args = append(all.Args, text(f.Name), f.build())
	}
	if d.Nullable {
		return when(notNull(d.x), all)
	}
	return all
}

// reshape gives the structs within a value the fields of another type, by name. A missing field is null.
// It casts nothing, and returns x itself if that has the shape already.
func reshape(x syntax.Expr, from column.Field, to *column.Type, depth int) syntax.Expr {
	t := from.Type
	if isStruct(t) && isStruct(to) {
		whole, same := &draft{Field: from, x: x}, len(t.Fields) == len(to.Fields)
		for place, f := range to.Fields {
			own, value := member(x, f.Name), cast(null(), f.Type)
			i := column.FieldIndex(t.Fields, f.Name)
			if i >= 0 {
				value = reshape(own, t.Fields[i], f.Type, depth)
			}
			whole.fields, same = append(whole.fields, &draft{Field: f, x: value}), same && i == place && value == own
		}
		if !same {
			return whole.build()
		}
	}
	if t.Kind != to.Kind || t.Elem == nil {
		return x
	}
	params := syntax.NewName(fmt.Sprint("key", depth), fmt.Sprint("value", depth))
	apply := func(function string, params, changed syntax.Name, from column.Field, to *column.Type) {
		var v syntax.Expr = &syntax.Variable{Name: changed}
		if body := reshape(v, from, to, depth+1); body != v {
			x = call(function, x, &syntax.Lambda{Params: params, Body: body})
		}
	}
	if t.Kind == column.KindList {
		apply("transform", params[1:], params[1:], elementOf(t), to.Elem)
	} else {
		apply("transform_keys", params, params[:1], column.Field{Type: t.Key}, to.Key)
		apply("transform_values", params, params[1:], elementOf(t), to.Elem)
	}
	return x
}

func elementOf(t *column.Type) column.Field {
	return column.Field{Name: "element", Type: t.Elem, Nullable: t.ContainsNull}
}

// columnLike returns the column with the name of a field, in its shape, or else a column of nulls.
func (d *dataset) columnLike(f column.Field) named {
	m := matchName(d.columns, []string{f.Name}, 0)
	if m == nil {
		return d.compute(as(cast(null(), f.Type), f.Name))
	}
	var own syntax.Expr = m.ref()
	if x := reshape(own, m.Field, f.Type, 0); x != own {
		return d.compute(as(x, f.Name))
	}
	return m.named
}

// toSchema is DataFrame.to.
func (d *dataset) toSchema(schema *column.Type) {
	require(isStruct(schema), "a schema")
	checkFits(column.Field{Type: column.StructOf(d.fields()...)}, column.Field{Type: schema})
	columns := make([]named, len(schema.Fields))
	for i, f := range schema.Fields {
		c, metadata := d.columnLike(f), map[string]json.RawMessage{}
		maps.Copy(metadata, c.Metadata)
		maps.Copy(metadata, f.Metadata)
		if !c.Type.Equal(f.Type) {
			c = d.compute(as(cast(c.ref(), f.Type), f.Name))
		}
		c.Metadata, columns[i] = metadata, c
	}
	d.show(columns)
}

// checkFits refuses what a cast allows and DataFrame.to does not.
func checkFits(from, to column.Field) {
	switch a, b := from.Type, to.Type; {
	case from.Nullable && !to.Nullable:
		mistake("NULLABLE_COLUMN_OR_FIELD", "%s may be null or missing, which the schema forbids: use coalesce", to.Name)
	case isStruct(a) && isStruct(b):
		for _, f := range b.Fields {
			own := column.Col(f.Name, column.VoidType())
			if i := column.FieldIndex(a.Fields, f.Name); i >= 0 {
				own = a.Fields[i]
			}
			checkFits(own, f)
		}
	case a.Kind == b.Kind && a.Elem != nil:
		checkFits(elementOf(a), elementOf(b))
	case !a.IsVoid() && !isText(b) && (isText(a) || isNumber(a) != isNumber(b)):
		mistake("INVALID_COLUMN_OR_FIELD_DATA_TYPE", "%s is a %s, and the schema has %s: cast it", to.Name, a, b)
	}
}
