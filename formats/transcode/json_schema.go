package transcode

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/internal/logical"
)

type object = map[string]any

type jsonDecoder struct{ event *Event }

func (d jsonDecoder) AppendJSON(dst, value []byte) ([]byte, *Event, error) {
	return append(dst, value...), d.event, nil
}

// JSONSchema returns the decoder of values that have a JSON Schema. It does not validate them. The event lacks the fields
// for which the schema does not name one type.
func JSONSchema(text string, references []Reference) (Decoder, error) {
	x := &jsonTypes{documents: map[string]any{}, open: map[string]bool{"#": true}}
	for _, r := range append([]Reference{{"", text}}, references...) {
		var document any
		if err := json.Unmarshal([]byte(r.Text), &document); err != nil {
			return nil, fmt.Errorf("the JSON Schema is not valid JSON: %w", err)
		}
		x.documents[r.Name] = document
	}
	root, _ := x.documents[""].(object)
	title, _ := root["title"].(string)
	return jsonDecoder{newEvent(title, x.typeOf("", root))}, nil
}

type jsonTypes struct {
	documents map[string]any
	open      map[string]bool // references that are being followed
	followed  int
}

// typeOf returns the type of a schema within a document, or nil if only the values can tell.
func (x *jsonTypes) typeOf(document string, schema any) *column.Type {
	s, _ := schema.(object)
	var all []*column.Type
	if ref, ok := s["$ref"].(string); ok {
		all = append(all, x.follow(document, ref))
	}
	names, ok := s["type"].([]any)
	if !ok {
		names = []any{s["type"]}
	}
	for _, name := range names {
		all = append(all, x.named(document, name, s))
	}
	for _, keyword := range []string{"allOf", "oneOf", "anyOf"} {
		parts, _ := s[keyword].([]any)
		for _, part := range parts {
			all = append(all, x.typeOf(document, part))
		}
	}
	return unite(all)
}

func (x *jsonTypes) follow(document, ref string) *column.Type {
	other, pointer, _ := strings.Cut(ref, "#")
	document = cmp.Or(other, document)
	id := document + "#" + pointer
	x.followed++
	if x.open[id] || x.followed > logical.MaxTypes {
		return column.VariantType()
	}
	if pointer != "" && pointer[0] != '/' { // an anchor
		return nil
	}
	x.open[id] = true
	defer delete(x.open, id)
	at := x.documents[document]
	for _, step := range strings.Split(pointer, "/")[1:] {
		parent, _ := at.(object)
		at = parent[strings.ReplaceAll(strings.ReplaceAll(step, "~1", "/"), "~0", "~")]
	}
	return x.typeOf(document, at)
}

func (x *jsonTypes) named(document string, name any, s object) *column.Type {
	switch name {
	case "boolean":
		return column.Of(column.KindBoolean)
	case "integer":
		return column.Of(column.KindLong)
	case "number":
		return column.Of(column.KindDouble)
	case "string":
		switch s["format"] {
		case "date-time":
			return column.Of(column.KindTimestamp)
		case "date":
			return column.Of(column.KindDate)
		}
		return column.Of(column.KindString)
	case "array":
		if elem := x.typeOf(document, s["items"]); elem != nil {
			return column.ListOf(elem)
		}
	case "object", nil:
		return x.object(document, s)
	}
	return nil
}

func (x *jsonTypes) object(document string, s object) *column.Type {
	properties, _ := s["properties"].(object)
	var fields []column.Field
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		if t := x.typeOf(document, properties[name]); t != nil {
			fields = append(fields, column.Col(name, t))
		}
	}
	if fields != nil {
		return column.StructOf(fields...)
	}
	if others, ok := s["additionalProperties"].(object); ok {
		if elem := x.typeOf(document, others); elem != nil {
			return column.MapOf(column.Of(column.KindString), elem)
		}
	}
	return nil
}

// unite returns a type for the values of several: a struct with the fields of all, or a variant if they differ otherwise.
func unite(all []*column.Type) *column.Type {
	all = slices.CompactFunc(slices.DeleteFunc(all, func(t *column.Type) bool { return t == nil }), (*column.Type).Equal)
	switch len(all) {
	case 0:
		return nil
	case 1:
		return all[0]
	}
	byName := map[string][]*column.Type{}
	for _, t := range all {
		if t.Kind != column.KindStruct || t.IsVariant() {
			return column.VariantType()
		}
		for _, f := range t.Fields {
			byName[f.Name] = append(byName[f.Name], f.Type)
		}
	}
	var fields []column.Field
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		fields = append(fields, column.Col(name, unite(byName[name])))
	}
	return column.StructOf(fields...)
}
