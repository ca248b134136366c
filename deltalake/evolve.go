package deltalake

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/internal/plainjson"
)

// MergeSchema returns the metadata m changed so that rows of schema s can be
// written: columns that m lacks are added at the end as nullable, and where
// delta.enableTypeWidening is on, narrower types become wider. Columns that s
// lacks stay and read as null. Columns of s that hold nothing but null, so that
// their writer knew no type, add nothing. The result is m itself when nothing
// changes. An error names the column that cannot be brought together.
func MergeSchema(m *Metadata, s *Schema) (*Metadata, error) {
	old, err := m.parseSchema()
	if err != nil {
		return nil, err
	}
	mg := merger{widen: strings.EqualFold(m.Configuration["delta.enableTypeWidening"], "true"), mapped: mappingMode(m) != "none"}
	if mg.mapped {
		if mg.next, err = m.lastColumnID(); err != nil {
			return nil, err
		}
	}
	fields := mg.fields(old.Fields, s.Fields, "")
	for _, f := range s.Fields {
		if i := old.Index(f.Name); i >= 0 && column.ContainsFold(m.PartitionColumns, f.Name) && !f.Type.Equal(old.Fields[i].Type) {
			mg.errs = append(mg.errs, fmt.Errorf("partition column %q is %s and cannot become %s", f.Name, old.Fields[i].Type, f.Type))
		}
	}
	if err := errors.Join(mg.errs...); err != nil {
		return nil, fmt.Errorf("deltalake: merge schema: %w", err)
	}
	if !mg.changed {
		return m, nil
	}
	c := m.clone()
	return c, c.setSchema(&Schema{Fields: fields}, mg.next)
}

type merger struct {
	widen, mapped, changed bool
	next                   int32
	errs                   []error
}

func (mg *merger) fields(old, add []Field, prefix string) []Field {
	out := append([]Field{}, old...)
	for _, f := range add {
		i := column.FieldIndex(out, f.Name)
		if i < 0 {
			if f.Type = f.Type.Known(); f.Type == nil {
				continue
			}
			mg.changed = true
			if isIdentity(&f) || hasIdentity(f.Type) {
				mg.errs = append(mg.errs, fmt.Errorf("identity column %q cannot be added to a table; create the table with it", prefix+f.Name))
			}
			n := []Field{{Name: f.Name, Type: f.Type, Nullable: true, Metadata: f.Metadata}}
			if mg.mapped {
				n = mapFields(n, nil, &mg.next)
			} else {
				n = unmapped(n)
			}
			out = append(out, n...)
			continue
		}
		typ, widened := mg.types(out[i].Type, f.Type, prefix+out[i].Name)
		if widened != nil && isIdentity(&out[i]) {
			mg.errs = append(mg.errs, fmt.Errorf("identity column %q is long and stays it", prefix+out[i].Name))
		}
		if widened != nil {
			meta := map[string]json.RawMessage{}
			maps.Copy(meta, out[i].Metadata)
			var changes []map[string]string
			if raw, ok := meta["delta.typeChanges"]; ok {
				if err := json.Unmarshal(raw, &changes); err != nil {
					mg.errs = append(mg.errs, fmt.Errorf("column %q has damaged type changes: %w", prefix+f.Name, err))
				}
			}
			changes = append(changes, widened...)
			meta["delta.typeChanges"] = json.RawMessage(plainjson.Text(changes))
			out[i].Metadata = meta
		}
		out[i].Type = typ
	}
	return out
}

// types brings two types together; widened has the entries for delta.typeChanges of the field that has them.
func (mg *merger) types(old, add *Type, name string) (t *Type, widened []map[string]string) {
	switch {
	case add.IsVoid():
		return old, nil
	case old.Kind == KindStruct && add.Kind == KindStruct && !old.IsVariant() && !add.IsVariant():
		c := *old
		c.Fields = mg.fields(old.Fields, add.Fields, name+".")
		return &c, nil
	case old.Kind == KindList && add.Kind == KindList:
		c := *old
		c.Elem, widened = mg.inner(old.Elem, add.Elem, name, "element", nil)
		return &c, widened
	case old.Kind == KindMap && add.Kind == KindMap:
		c := *old
		c.Key, widened = mg.inner(old.Key, add.Key, name, "key", nil)
		c.Elem, widened = mg.inner(old.Elem, add.Elem, name, "value", widened)
		return &c, widened
	case old.Equal(add), old.Primitive() && add.Primitive() && column.Widens(add, old):
		return old, nil // narrower values are cast when written
	case mg.widen && old.Primitive() && add.Primitive() && column.Widens(old, add):
		mg.changed = true
		return add, []map[string]string{{"fromType": old.String(), "toType": add.String()}}
	}
	hint := ""
	if column.Widens(old, add) {
		hint = "; set delta.enableTypeWidening to allow it"
	}
	mg.errs = append(mg.errs, fmt.Errorf("column %q is %s and cannot become %s%s", name, old, add, hint))
	return old, nil
}

// inner is types for a part of a list or a map. It appends to the changes so far.
func (mg *merger) inner(old, add *Type, name, part string, changes []map[string]string) (*Type, []map[string]string) {
	t, widened := mg.types(old, add, name+"."+part)
	for _, change := range widened {
		change["fieldPath"] = strings.TrimSuffix(part+"."+change["fieldPath"], ".")
	}
	return t, append(changes, widened...)
}

// EvolveSchema makes the table accept rows of schema s (see MergeSchema) with a
// commit of its own, and returns the newest snapshot. Nothing is committed when
// the table accepts them already.
func (t *Table) EvolveSchema(ctx context.Context, s *Schema) (*Snapshot, error) {
	return t.changeMetadata(ctx, "ADD COLUMNS", map[string]string{"columns": plainjson.Text(s)}, func(m *Metadata) (*Metadata, error) {
		return MergeSchema(m, s)
	})
}

// recommit commits what change makes of the newest snapshot, again when it lost a race,
// at most so many times. Without a Commit the table stays as it is.
func (t *Table) recommit(ctx context.Context, times int, change func(*Snapshot) (*Commit, error)) (*Snapshot, error) {
	for try := 0; ; try++ {
		s, err := t.Refresh(ctx)
		if err != nil {
			return nil, err
		}
		c, err := change(s)
		if err != nil || c == nil {
			return s, err
		}
		c.Base = s
		r, err := t.Commit(ctx, *c)
		if err == nil {
			return r.Snapshot, nil
		}
		if !errors.As(err, new(*ConflictError)) || try >= times {
			return nil, err
		}
	}
}

// changeMetadata commits what change makes of the metadata.
func (t *Table) changeMetadata(ctx context.Context, op string, params map[string]string, change func(*Metadata) (*Metadata, error)) (*Snapshot, error) {
	return t.recommit(ctx, t.opts.Attempts, func(s *Snapshot) (*Commit, error) {
		m, err := change(s.metadata)
		if err != nil || m == s.metadata {
			return nil, err
		}
		schema, err := m.parseSchema()
		if err != nil {
			return nil, err
		}
		p, err := s.raised(schema, m.Configuration)
		if err != nil {
			return nil, err
		}
		m = m.clone()
		m.dropProtocolProperties()
		c := &Commit{Operation: op, Parameters: params, Metadata: m, Protocol: p}
		return c, s.trackRows(c)
	})
}
