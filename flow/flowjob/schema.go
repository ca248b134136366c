package flowjob

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/weirstream/weir/connectors/spec"
)

type object = map[string]any

// Schema returns the JSON Schema of flows, by which editors complete and check them.
func Schema(connectors *spec.Registry) ([]byte, error) {
	sources, sinks, steps := object{}, object{}, object{"name": object{"type": "string", "description": "by which what the step keeps is found again"}}
	for _, s := range connectors.Sources() {
		sources[s.Name] = settingsSchema(s.Doc, SourceSettings(s))
	}
	for _, s := range connectors.Sinks() {
		sinks[s.Name] = settingsSchema(s.Doc, s.Offered())
	}
	for _, s := range Steps() {
		if s.Settings != nil {
			steps[s.Name] = settingsSchema(s.Doc, s.Settings)
		} else {
			steps[s.Name] = settingSchema(Setting{Type: s.Type, Doc: s.Doc})
		}
	}
	one := func(of object) object {
		most := 1
		if of[failoverKey] != nil {
			most = 3 // with steps
		}
		return object{"anyOf": []any{object{"type": "object", "properties": of, "additionalProperties": false, "minProperties": 1, "maxProperties": most}, object{"const": "console"}}}
	}
	many := func(of object) object { return object{"type": "object", "additionalProperties": of} }
	refused := object{"anyOf": []any{object{"enum": []string{"fail", "drop"}}, one(maps.Clone(sinks))}}
	sinks[failoverKey] = object{"$ref": "#/$defs/sink", "description": "the sink that takes the rows while the other refuses them, which may have a failover, too"}
	sinks[stepsKey] = object{"$ref": "#/properties/steps", "description": "the steps that only the rows of this sink pass"}
	sink := object{"$ref": "#/$defs/sink"}
	return json.MarshalIndent(object{
		"$schema": "https://json-schema.org/draft/2020-12/schema", "title": "Weir flow", "type": "object",
		"required": []string{"flow"}, "additionalProperties": false, "$defs": object{"sink": one(sinks)},
		"properties": object{
			"flow": object{"type": "string", "description": "name of the pipeline"}, "description": object{"type": "string"},
			"origin":     object{"const": "full", "description": "keep a sample of what each step makes, for weir origin"},
			dialectKey:   object{"enum": slices.Sorted(maps.Keys(dialects)), "description": "of expressions and queries"},
			ansiKey:      object{"type": "boolean", "description": "false makes invalid casts null, as in Spark 3"},
			zoneKey:      object{"type": "string", "description": "of expressions and windows, such as Europe/Oslo"},
			"parameters": object{"type": "object", "description": "names with their defaults"},
			"source":     one(sources), "sources": many(one(sources)), "sink": sink, "sinks": many(sink),
			"steps":  object{"type": "array", "items": object{"type": "object", "properties": steps, "additionalProperties": false}},
			"errors": object{"anyOf": []any{refused, object{"type": "object", "additionalProperties": false, "properties": object{"retry": settingsSchema("tries before a record is refused", retrySettings), "then": refused}}}},
			"tests":  object{"type": "array", "items": settingsSchema("a test of the flow", caseSettings)},
		},
	}, "", "  ")
}

func settingsSchema(doc string, known []Setting) object {
	properties, required := object{}, []string{}
	for _, s := range known {
		properties[s.Name] = settingSchema(s)
		if s.Required && s.Unless == "" {
			required = append(required, s.Name)
		}
	}
	types := []string{"object", "null"}
	if len(needed(known)) == 1 {
		types = []string{"object", "string", "number", "array"} // that one alone
	}
	return object{"description": doc, "type": types, "properties": properties, "required": required, "additionalProperties": false}
}

func settingSchema(s Setting) object {
	out := object{"description": s.Doc}
	if s.Default != "" {
		out["description"] = s.Doc + " The default is " + s.Default + "."
	}
	switch t := s.Type; {
	case t == Block && s.Options != nil:
		return settingsSchema(s.Doc, s.Options)
	case t == Block: // whoever has the setting reads it
	case t == Whole || t == spec.Size:
		out["type"] = []string{"integer", "string"} // "${name}"
	case t == spec.Boolean:
		out["type"] = []string{"boolean", "string"}
	case t == spec.Choice:
		out["enum"] = s.Choices
	case t.IsList():
		out["type"] = []string{"string", "array"}
	case t.IsMap():
		out["type"] = "object"
	case t == Columns:
		out["type"] = []string{"object", "array", "string"}
	case t == Fields:
		out["type"] = []string{"object", "array"}
	default:
		out["type"] = []string{"string", "number", "boolean", "object"}
	}
	return out
}
