package driver

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/formats/rowtype"
)

// columnsOf returns the columns of a row type, or those that the declaration tells of rows
// that bring theirs.
func columnsOf(elem reflect.Type, cfg *config) ([]rowtype.Column, error) {
	if !codec.IsRow(elem) {
		return rowtype.Columns(elem)
	}
	s := new(deltalake.Schema)
	if err := json.Unmarshal([]byte(cfg.columns), s); err != nil {
		return nil, fmt.Errorf("option \"columns\": %w", err)
	}
	return rowtype.RowColumns(s), nil
}

// keepDoubles declares the decimal columns of a flow's rows as doubles where the table has doubles, so that they are
// rounded when they are written. Older versions computed averages and quotients of decimals as doubles.
func keepDoubles(cols []rowtype.Column, table *deltalake.Schema) {
	for _, f := range table.Fields {
		c := columnFor(cols, f.Name)
		if c != nil && c.Type == rowtype.ColVector && c.Of.Kind == deltalake.KindDecimal && f.Type.Kind == deltalake.KindDouble {
			c.Of = f.Type
		}
	}
}

// accepts tells whether values of type from can be stored as type to without
// loss.
func accepts(to, from *deltalake.Type) bool {
	switch {
	case to.Kind == deltalake.KindLong && from.Kind == deltalake.KindInteger,
		to.Kind == deltalake.KindDouble && from.Kind == deltalake.KindFloat:
		return true
	case to.Kind == deltalake.KindDecimal && from.Kind == deltalake.KindDecimal:
		return to.Scale >= from.Scale && to.Precision-to.Scale >= from.Precision-from.Scale
	case to.Kind != from.Kind:
		return false
	case to.Kind == deltalake.KindList:
		return accepts(to.Elem, from.Elem)
	case to.Kind == deltalake.KindMap:
		return accepts(to.Key, from.Key) && accepts(to.Elem, from.Elem)
	case to.Kind == deltalake.KindStruct:
		return len(mismatches(to.Fields, from.Fields, "")) == 0
	}
	return true
}

// mismatches lists in words why rows of the fields from cannot be stored in a
// table of the fields to.
func mismatches(to, from []deltalake.Field, prefix string) (out []string) {
	find := func(fields []deltalake.Field, name string) *deltalake.Field {
		i := slices.IndexFunc(fields, func(f deltalake.Field) bool { return strings.EqualFold(f.Name, name) })
		if i < 0 {
			return nil
		}
		return &fields[i]
	}
	for i := range from {
		f := &from[i]
		t := find(to, f.Name)
		switch {
		case t == nil:
			out = append(out, fmt.Sprintf("column %q (%s) is not in the table", prefix+f.Name, f.Type))
		case t.Type.Kind == deltalake.KindStruct && f.Type.Kind == deltalake.KindStruct:
			out = append(out, mismatches(t.Type.Fields, f.Type.Fields, prefix+f.Name+".")...)
		case !accepts(t.Type, f.Type):
			out = append(out, fmt.Sprintf("column %q is %s in the table and %s in the rows", prefix+f.Name, t.Type, f.Type))
		}
	}
	for i := range to {
		if !to[i].Nullable && find(from, to[i].Name) == nil && !(prefix == "" && makes(&to[i])) {
			out = append(out, fmt.Sprintf("column %q of the table must not be null and is not in the rows", prefix+to[i].Name))
		}
	}
	return out
}

// makes tells whether the table gives rows that lack the column a value other than
// null.
func makes(f *deltalake.Field) bool {
	for _, key := range []string{"delta.identity.start", "delta.generationExpression", "CURRENT_DEFAULT"} {
		if _, ok := f.Metadata[key]; ok {
			return true
		}
	}
	return false
}

// overruled lists in words the columns that rows of the fields from bring, though the
// table makes all of their values.
func overruled(to, from []deltalake.Field) (out []string) {
	for i := range from {
		k := slices.IndexFunc(to, func(f deltalake.Field) bool { return strings.EqualFold(f.Name, from[i].Name) })
		if k >= 0 && string(to[k].Metadata["delta.identity.allowExplicitInsert"]) == "false" {
			out = append(out, fmt.Sprintf("column %q is generated always as identity and takes no values: leave it out of the rows", to[k].Name))
		}
	}
	return out
}

// lacksColumns reports whether the rows have a column, or a member of a struct, that the table does not have.
func lacksColumns(table, rows []deltalake.Field) bool {
	return slices.ContainsFunc(rows, func(f deltalake.Field) bool {
		i := slices.IndexFunc(table, func(t deltalake.Field) bool { return strings.EqualFold(t.Name, f.Name) })
		return i < 0 || table[i].Type.Kind == deltalake.KindStruct && lacksColumns(table[i].Type.Fields, f.Type.Fields)
	})
}
