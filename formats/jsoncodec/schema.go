package jsoncodec

import (
	"encoding/json"
	"reflect"

	"github.com/weirstream/weir/formats/internal/shape"
)

// Schema returns the JSON Schema, of draft 7, of what the JSON codec of t writes. Objects have
// no other properties, so that a field can be added: who reads an open one could not tell a new
// field from an old one of another type.
func Schema(t reflect.Type) (string, error) {
	c, err := New(t)
	if err != nil {
		return "", err
	}
	j := c.(*jsonCodec)
	w := jsonSchemas{defs: map[string]any{}}
	s := w.node(j.root).(map[string]any)
	s["$schema"], s["title"] = "http://json-schema.org/draft-07/schema#", j.typ.Name()
	if len(w.defs) > 0 {
		s["definitions"] = w.defs
	}
	b, err := json.Marshal(s) // names in order: equal types have equal schemas
	return string(b), err
}

// jsonSchemas gathers the structs within the first one.
type jsonSchemas struct {
	defs map[string]any
	root *shape.Shape
}

func typed(name string) map[string]any { return map[string]any{"type": name} }

func (w *jsonSchemas) node(n *jsonNode) any {
	switch {
	case n.modeTo == shape.JSONValue:
		return map[string]any{} // whatever its method writes
	case n.modeTo == shape.JSONText || n.quoted:
		return typed("string")
	case n.modeTo == shape.JSONNumber || n.kind == shape.Decimal || n.kind == shape.Float32 || n.kind == shape.Float64:
		return typed("number")
	}
	switch n.kind {
	case shape.Bool:
		return typed("boolean")
	case shape.String:
		return typed("string")
	case shape.Time:
		if n.epoch != shape.EpochNone {
			return typed("integer")
		}
		return map[string]any{"type": "string", "format": "date-time"}
	case shape.Bytes:
		return orNull(map[string]any{"type": "string", "contentEncoding": "base64"})
	case shape.Fixed:
		return map[string]any{"type": "array", "items": typed("integer")}
	case shape.Array:
		return map[string]any{"type": "array", "items": w.node(n.elem)}
	case shape.Slice:
		return orNull(map[string]any{"type": "array", "items": w.node(n.elem)})
	case shape.Map:
		return orNull(map[string]any{"type": "object", "additionalProperties": w.node(n.elem)})
	case shape.Ptr:
		return orNull(w.node(n.elem))
	case shape.Struct:
		return w.object(n)
	}
	return typed("integer")
}

func orNull(s any) any { return map[string]any{"oneOf": []any{typed("null"), s}} }

// object defines a struct once; the first one is the schema itself.
func (w *jsonSchemas) object(n *jsonNode) any {
	first := w.root == nil
	if first {
		w.root = n.shape
	}
	ref := map[string]any{"$ref": "#/definitions/" + n.shape.Name}
	if _, ok := w.defs[n.shape.Name]; ok {
		return ref
	}
	if !first && n.shape == w.root {
		return map[string]any{"$ref": "#"}
	}
	properties := map[string]any{}
	s := map[string]any{"type": "object", "properties": properties, "additionalProperties": false}
	if !first {
		w.defs[n.shape.Name] = s
	}
	for i := range n.fields {
		properties[n.fields[i].name] = w.node(n.fields[i].node)
	}
	if first {
		return s
	}
	return ref
}
