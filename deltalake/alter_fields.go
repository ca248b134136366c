package deltalake

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/internal/plainjson"
)

// This file changes columns and the fields within them. A path names a column and then fields; "element", "key" and
// "value" lead into arrays and maps. No change touches a data file.

// A NewField is a column, or a field of a struct, that AddFields adds. It comes last, unless First or After is set.
type NewField struct {
	Within []string // the path of the struct; nil for a column
	Field  Field
	First  bool
	After  string
}

// AddFields adds columns and fields in one commit. They are null in the existing rows.
func (t *Table) AddFields(ctx context.Context, added ...NewField) (*Snapshot, error) {
	listed := NewSchema()
	for _, a := range added {
		a.Field.Name = strings.Join(append(slices.Clone(a.Within), a.Field.Name), ".")
		listed.Fields = append(listed.Fields, a.Field)
	}
	return t.changeMetadata(ctx, "ADD COLUMNS", map[string]string{"columns": plainjson.Text(listed)}, func(m *Metadata) (_ *Metadata, err error) {
		for _, a := range added {
			if m, err = a.addTo(m); err != nil {
				return nil, err
			}
		}
		return m, nil
	})
}

func (a *NewField) addTo(m *Metadata) (*Metadata, error) {
	s, fields, err := m.fieldsAt(a.Within)
	if err != nil {
		return nil, err
	}
	if column.FieldIndex(*fields, a.Field.Name) >= 0 {
		return nil, fmt.Errorf("deltalake: there is a column %s already", a.Field.Name)
	}
	*fields = append(*fields, a.Field)
	if m, err = MergeSchema(m, s); err != nil {
		return nil, err
	}
	return (&ColumnChange{First: a.First, After: a.After}).of(m, a.Within, a.Field.Name)
}

// fieldsAt returns a copy of the schema, and the fields of the struct at a path within that copy.
func (m *Metadata) fieldsAt(path []string) (*Schema, *[]Field, error) {
	s, err := m.parseSchema()
	if err != nil {
		return nil, nil, err
	}
	if len(path) == 0 {
		return s, &s.Fields, nil
	}
	t := s.Struct()
	for n, name := range path {
		switch i, word := column.FieldIndex(t.Fields, name), strings.ToLower(name); {
		case i >= 0 && !t.IsVariant():
			t = t.Fields[i].Type
		case t.Kind == KindList && word == "element", t.Kind == KindMap && word == "value":
			t = t.Elem
		case t.Kind == KindMap && word == "key":
			t = t.Key
		default:
			return nil, nil, fmt.Errorf("deltalake: the table has no column %s", strings.Join(path[:n+1], "."))
		}
	}
	if t.Kind != KindStruct || t.IsVariant() {
		return nil, nil, fmt.Errorf("deltalake: column %s is %s and has no fields", strings.Join(path, "."), t)
	}
	return s, &t.Fields, nil
}

// RenameField is RenameColumn for a path.
func (t *Table) RenameField(ctx context.Context, path []string, to string) (*Snapshot, error) {
	if len(path) < 2 {
		return t.RenameColumn(ctx, strings.Join(path, "."), to)
	}
	params := map[string]string{"oldColumnPath": strings.Join(path, "."), "newColumnPath": strings.Join(path[:len(path)-1], ".") + "." + to}
	return t.changeMetadata(ctx, "RENAME COLUMN", params, func(m *Metadata) (*Metadata, error) {
		return t.editField(m, path, "renamed", func(fields []Field, i int) []Field {
			fields[i].Name = to
			return fields
		})
	})
}

// DropFields is DropColumns for paths.
func (t *Table) DropFields(ctx context.Context, paths ...[]string) (*Snapshot, error) {
	var names []string
	for _, path := range paths {
		names = append(names, strings.Join(path, "."))
	}
	return t.changeMetadata(ctx, "DROP COLUMNS", map[string]string{"columns": plainjson.Text(names)}, func(m *Metadata) (_ *Metadata, err error) {
		for k, path := range paths {
			if len(path) < 2 {
				m, err = t.withoutColumn(m, names[k])
			} else {
				m, err = t.editField(m, path, "dropped", func(fields []Field, i int) []Field { return slices.Delete(fields, i, i+1) })
			}
			if err != nil {
				return nil, err
			}
		}
		return m, nil
	})
}

// editField renames or drops a nested field. Nothing may depend on the column that holds it.
func (t *Table) editField(m *Metadata, path []string, what string, edit func(fields []Field, i int) []Field) (*Metadata, error) {
	if _, _, err := mappedColumn(m, path[0], what); err != nil {
		return nil, err
	}
	name, last := strings.Join(path, "."), len(path)-1
	s, fields, err := m.fieldsAt(path[:last])
	if err != nil {
		return nil, err
	}
	use := usesColumn(m, s, path[0])
	for _, c := range t.Latest().spec.clustered {
		if top, _, _ := strings.Cut(c, "."); strings.EqualFold(top, path[0]) {
			use = "the clustering"
		}
	}
	if use != "" {
		return nil, fmt.Errorf("deltalake: field %q cannot be %s: %s uses %s", name, what, use, path[0])
	}
	i := column.FieldIndex(*fields, path[last])
	if i < 0 {
		return nil, fmt.Errorf("deltalake: field %q is not in the table", name)
	}
	*fields = edit(*fields, i)
	if len(*fields) == 0 {
		return nil, fmt.Errorf("deltalake: field %q cannot be %s: it is the last one", name, what)
	}
	c := m.clone()
	return c, errors.Join(s.Validate(), c.setSchema(s, 0))
}

// ReplaceColumns gives the table the columns and fields of a schema, with its order and comments. The schema must have
// all that the table has, with the same types, and may add others.
func (t *Table) ReplaceColumns(ctx context.Context, to *Schema) (*Snapshot, error) {
	if err := to.Validate(); err != nil {
		return nil, err
	}
	return t.changeMetadata(ctx, "REPLACE COLUMNS", map[string]string{"columns": plainjson.Text(to)}, func(m *Metadata) (*Metadata, error) {
		m, err := MergeSchema(m, to)
		if err != nil {
			return nil, err
		}
		s, err := m.parseSchema()
		if err != nil {
			return nil, err
		}
		if err := arrange(s.Struct(), to.Struct()); err != nil {
			return nil, err
		}
		c := m.clone()
		return c, c.setSchema(s, 0)
	})
}

// arrange gives the fields within t the order, comments and nullability of those in like, which has no others.
func arrange(t, like *Type) error {
	switch {
	case t.Primitive() || t.IsVariant():
		if !t.Equal(like) {
			return fmt.Errorf("deltalake: %s cannot become %s", t, like)
		}
		return nil
	case t.Key != nil:
		return errors.Join(arrange(t.Key, like.Key), arrange(t.Elem, like.Elem))
	case t.Elem != nil:
		return arrange(t.Elem, like.Elem)
	}
	for _, f := range slices.Clone(t.Fields) {
		i := column.FieldIndex(like.Fields, f.Name)
		if i < 0 {
			return fmt.Errorf("deltalake: the new columns lack %q: list it, or drop it first", f.Name)
		}
		if f.Nullable && !like.Fields[i].Nullable {
			return fmt.Errorf("deltalake: column %q may hold nulls and cannot become NOT NULL", f.Name)
		}
		if err := arrange(f.Type, like.Fields[i].Type); err != nil {
			return fmt.Errorf("%w in column %q", err, f.Name)
		}
		f.Nullable = like.Fields[i].Nullable
		setMetadata(&f, "comment", like.Fields[i].Metadata["comment"])
		t.Fields[i] = f
	}
	return nil
}

// setMetadata sets a key of a field's metadata. An absent value or an empty string removes it.
func setMetadata(f *Field, key string, value json.RawMessage) {
	meta := map[string]json.RawMessage{}
	maps.Copy(meta, f.Metadata)
	meta[key] = value
	if value == nil || string(value) == `""` {
		delete(meta, key)
	}
	f.Metadata = meta
}

// SetDescription sets the comment of the table.
func (t *Table) SetDescription(ctx context.Context, text string) (*Snapshot, error) {
	params := map[string]string{"properties": plainjson.Text(map[string]string{"comment": text})}
	return t.changeMetadata(ctx, "SET TBLPROPERTIES", params, func(m *Metadata) (*Metadata, error) {
		if m.Description != text {
			m = m.clone()
			m.Description = text
		}
		return m, nil
	})
}
