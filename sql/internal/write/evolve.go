package write

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/internal/coldef"
)

// evolved returns what schema evolution adds to a table for incoming columns, and the table's schema with that. Values
// of other types than their columns are converted, unless the table allows type widening.
func evolved(m *deltalake.Metadata, have, incoming []deltalake.Field) (adds, after *deltalake.Schema, err error) {
	widens := strings.EqualFold(m.Configuration["delta.enableTypeWidening"], "true")
	incoming = slices.DeleteFunc(slices.Clone(incoming), func(c deltalake.Field) bool { return column.ContainsFold(m.PartitionColumns, c.Name) })
	adds = deltalake.NewSchema(evolvedType(deltalake.StructOf(have...), deltalake.StructOf(incoming...), widens).Fields...)
	if err := coldef.Storable(adds.Fields); err != nil {
		return nil, nil, err
	}
	if m, err = deltalake.MergeSchema(m, adds); err != nil {
		return nil, nil, err
	}
	spec, err := deltalake.NewFileSpec(m)
	if err != nil {
		return nil, nil, err
	}
	return adds, spec.Schema(), nil
}

// evolvedType returns an incoming type with the table's types wherever those stay.
func evolvedType(old, incoming *deltalake.Type, widens bool) *deltalake.Type {
	switch {
	case old == nil:
		return nil
	case widens && old.Primitive() && column.Widens(old, incoming):
		return incoming
	case old.Primitive() || old.Kind != incoming.Kind || old.IsVariant() || incoming.IsVariant():
		return old
	}
	t := *incoming
	t.Key, t.Elem, t.Fields = evolvedType(old.Key, t.Key, widens), evolvedType(old.Elem, t.Elem, widens), slices.Clone(t.Fields)
	for i, f := range t.Fields {
		if k := column.FieldIndex(old.Fields, f.Name); k >= 0 {
			t.Fields[i].Type = evolvedType(old.Fields[k].Type, f.Type, widens)
		}
	}
	return &t
}

// namedLike returns a type whose fields have the names of those at the same positions in another.
func namedLike(t, like *deltalake.Type) *deltalake.Type {
	if t == nil || t.Kind != like.Kind || t.IsVariant() {
		return t
	}
	c := *t
	c.Key, c.Elem, c.Fields = namedLike(t.Key, like.Key), namedLike(t.Elem, like.Elem), slices.Clone(t.Fields)
	for i := range min(len(c.Fields), len(like.Fields)) {
		c.Fields[i] = deltalake.Col(like.Fields[i].Name, namedLike(c.Fields[i].Type, like.Fields[i].Type))
	}
	return &c
}
