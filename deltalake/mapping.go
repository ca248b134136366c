package deltalake

import (
	"encoding/json"
	"errors"
	"maps"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/internal/parquet"
	"github.com/weirstream/weir/deltalake/internal/plainjson"
)

// lastIDProperty is the table's property that holds the last field id; it only grows.
const lastIDProperty = column.MapPrefix + "maxColumnId"

// fileNames says how data files of the table call its columns.
func (s *FileSpec) fileNames() parquet.FileNames {
	return parquet.FileNames{Mapped: s.mapped, ByID: s.meta.Configuration["delta.columnMapping.mode"] == "id"}
}

func mappingMode(m *Metadata) string {
	if mode := m.Configuration["delta.columnMapping.mode"]; mode != "" {
		return mode
	}
	return "none"
}

// lastColumnID returns the highest id that a column of the table ever had.
func (m *Metadata) lastColumnID() (int32, error) {
	id, err := strconv.ParseInt(m.Configuration[lastIDProperty], 10, 32)
	if err != nil {
		return 0, errors.New("deltalake: column mapping is on but " + lastIDProperty + " is not a number")
	}
	return int32(id), nil
}

// mapFields gives every field, nested ones too, an id and a name in files. As with Spark
// a field that old has at the same place with the same type keeps what it has there, so
// that readers who know the old schema find it; next counts the others.
func mapFields(fields, old []Field, next *int32) []Field {
	return annotated(fields, old, func(f, was *Field) (id, name json.RawMessage) {
		if was != nil && was.Type.Equal(f.Type) && was.Metadata[column.MapIDKey] != nil {
			return was.Metadata[column.MapIDKey], was.Metadata[column.MapNameKey]
		}
		*next++
		return json.RawMessage(strconv.Itoa(int(*next))), json.RawMessage(strconv.Quote("col-" + uuid.NewString()))
	})
}

// mapExisting turns column mapping on for a table that has files: physical names
// are the names so far.
func mapExisting(m *Metadata) error {
	s, err := m.parseSchema()
	if err != nil {
		return err
	}
	next := int32(0)
	fields := mapByName(s.Fields, &next)
	return m.setSchema(&Schema{Fields: fields}, next)
}

// mapByName is mapFields for fields that keep their names in files.
func mapByName(fields []Field, next *int32) []Field {
	return annotated(fields, nil, func(f, _ *Field) (id, name json.RawMessage) {
		*next++
		return json.RawMessage(strconv.Itoa(int(*next))), json.RawMessage(plainjson.Text(f.Name))
	})
}

// unmapped returns fields without the annotations of column mapping.
func unmapped(fields []Field) []Field {
	return annotated(fields, nil, func(_, _ *Field) (id, name json.RawMessage) { return nil, nil })
}

// annotated returns fields, and those below them, with the id and the name in files that
// place says. It sees the field of old at the same place, nil without one.
func annotated(fields, old []Field, place func(f, was *Field) (id, name json.RawMessage)) []Field {
	out := make([]Field, len(fields))
	for i := range fields {
		f := &fields[i]
		var was *Field
		var below *Type
		if k := column.FieldIndex(old, f.Name); k >= 0 {
			was, below = &old[k], old[k].Type
		}
		meta := maps.Clone(f.Metadata)
		maps.DeleteFunc(meta, func(k string, _ json.RawMessage) bool { return strings.HasPrefix(k, column.MapPrefix) })
		if id, name := place(f, was); id != nil {
			if meta == nil {
				meta = map[string]json.RawMessage{}
			}
			meta[column.MapIDKey], meta[column.MapNameKey] = id, name
		}
		out[i] = Field{Name: f.Name, Type: annotatedType(f.Type, below, place), Nullable: f.Nullable, Metadata: meta}
	}
	return out
}

func annotatedType(t, old *Type, place func(f, was *Field) (id, name json.RawMessage)) *Type {
	if t == nil || t.Primitive() || t.IsVariant() {
		return t
	}
	if old == nil || old.Kind != t.Kind {
		old = &Type{}
	}
	c := *t
	c.Fields = annotated(t.Fields, old.Fields, place)
	c.Elem, c.Key = annotatedType(t.Elem, old.Elem, place), annotatedType(t.Key, old.Key, place)
	return &c
}
