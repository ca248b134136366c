package deltalake

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/internal/plainjson"
)

// A ColumnChange says what becomes of a column. What is zero stays as it is.
type ColumnChange struct {
	Type     *Type   // a wider one, where delta.enableTypeWidening is on, or a struct with more fields
	Comment  *string // "" takes it away
	Nullable bool    // rows may lack it from now on
	First    bool    // it stands before all others
	After    string  // it stands behind this one
	Default  *string // an expression in Spark's SQL, for new rows that lack the column; "" takes it away
}

// ChangeColumn changes a top-level column. Data files are not touched.
func (t *Table) ChangeColumn(ctx context.Context, name string, c ColumnChange) (*Snapshot, error) {
	return t.ChangeField(ctx, nil, name, c)
}

// ChangeField is ChangeColumn for a field of the struct at a path.
func (t *Table) ChangeField(ctx context.Context, within []string, name string, c ColumnChange) (*Snapshot, error) {
	params := map[string]string{"column": plainjson.Text(strings.Join(append(slices.Clone(within), name), "."))}
	if c.Type != nil {
		params["type"] = plainjson.Text(c.Type.String())
	}
	return t.changeMetadata(ctx, "CHANGE COLUMN", params, func(m *Metadata) (*Metadata, error) { return c.of(m, within, name) })
}

// of returns the metadata with the change, m itself where there is none.
func (c *ColumnChange) of(m *Metadata, within []string, name string) (*Metadata, error) {
	before := m.SchemaString
	s, fields, err := m.fieldsAt(within)
	if err != nil {
		return nil, err
	}
	i := column.FieldIndex(*fields, name)
	if i < 0 {
		return nil, fmt.Errorf("deltalake: column %q is not in the table", name)
	}
	if c.Type != nil {
		was := (*fields)[i].Type
		(*fields)[i].Type = c.Type
		if m, err = MergeSchema(m, s); err != nil {
			return nil, err
		}
		if s, fields, err = m.fieldsAt(within); err != nil {
			return nil, err
		}
		if !(*fields)[i].Type.Equal(c.Type) {
			return nil, fmt.Errorf("deltalake: column %q is %s and cannot become %s: values that are there may not fit", name, was, c.Type)
		}
	}
	f := &(*fields)[i]
	f.Nullable = f.Nullable || c.Nullable
	if c.Comment != nil {
		setMetadata(f, "comment", json.RawMessage(plainjson.Text(*c.Comment)))
	}
	if c.Default != nil {
		if len(within) > 0 || isIdentity(f) || f.Metadata["delta.generationExpression"] != nil {
			return nil, fmt.Errorf("deltalake: %q is generated or a field of a struct, and cannot have a default", name)
		}
		setMetadata(f, "CURRENT_DEFAULT", json.RawMessage(plainjson.Text(*c.Default)))
	}
	if c.First || c.After != "" {
		moved := *f
		*fields = slices.Delete(*fields, i, i+1)
		to := 0
		if c.After != "" {
			if to = column.FieldIndex(*fields, c.After) + 1; to == 0 {
				return nil, fmt.Errorf("deltalake: there is no other column %q that %q could stand behind", c.After, name)
			}
		}
		*fields = slices.Insert(*fields, to, moved)
	}
	n := m.clone()
	if err := n.setSchema(s, 0); err != nil {
		return nil, err
	}
	if n.SchemaString == before {
		return m, nil
	}
	return n, nil
}
