package from

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/formats/codec"
)

// A schemaField is a top-level field of an Avro schema.
type schemaField struct {
	name, kind string   // kind is a type of flows
	fallback   string   // the default as an expression, or ""
	symbols    []string // of an enum, as expressions
	required   bool
}

// schema returns the fields of a reader or a writer. It returns nil if the service has one of the strategies that take
// the schema from the data, of which the first is the default.
func (n *nifi) schema(s *processor, w *way, fromData ...string) []schemaField {
	name := s.has("schema-access-strategy", "Schema Access Strategy")
	text := ""
	switch strategy := s.text(fromData[0], name); {
	case slices.Contains(fromData, strategy):
		return nil
	case strategy == "schema-text-property":
		text = s.fixed(w, "${avro.schema}", "schema-text", "Schema Text")
	case strategy == "schema-name":
		registry := n.services[s.text("", "schema-registry", "Schema Registry")]
		if registry == nil || registry.kind != "AvroSchemaRegistry" {
			s.fault(name, "a schema is found by name only in an AvroSchemaRegistry of this file")
			return nil
		}
		text = registry.text("", s.fixed(w, "${schema.name}", "schema-name", "Schema Name"))
	default:
		s.fault(name, "%s cannot be translated: give the schema as text", strategy)
		return nil
	}
	fields, err := avroFields(text)
	if err != nil {
		s.fault(name, "%v", err)
	}
	return fields
}

var (
	// plainTypes have the same names in Avro and in flows.
	plainTypes = strings.Fields("string int long float double boolean")
	// stringOrComment finds the comments that Avro's parser allows in a schema.
	stringOrComment = regexp.MustCompile(`("(?:[^"\\]|\\.)*")|//.*|/\*(?s:.*?)\*/`)
	defaultOrAlias  = regexp.MustCompile(`"default"\s*:\s*[^\sn]|"aliases"\s*:`)
)

// avroFields reads the schema of a record.
func avroFields(text string) (fields []schemaField, err error) {
	var record struct {
		Fields []struct {
			Type, Default json.RawMessage
			Aliases       []string
		}
	}
	text = stringOrComment.ReplaceAllString(text, "$1")
	root, err := codec.ParseAvro(text)
	if err != nil || json.Unmarshal([]byte(text), &record) != nil || len(root.Names) == 0 || len(root.Names) != len(record.Fields) {
		return nil, errors.New("the schema is missing, or is not that of an Avro record")
	}
	budget := maxSchemaTypes
	for i, raw := range record.Fields {
		f, t := schemaField{name: root.Names[i]}, withoutNull(root.Children[i])
		f.required = len(root.Children[i].Children) < 2 || t == root.Children[i]
		f.kind, err = fieldType(t, &budget)
		for _, symbol := range t.Symbols {
			f.symbols = append(f.symbols, sqlText(symbol))
		}
		if value := cmp.Or(string(raw.Default), "null"); value != "null" {
			_ = json.Unmarshal(raw.Default, &value) // a number or a boolean stays as it is written
			f.fallback = "cast(" + sqlText(value) + " as " + f.kind + ")"
		}
		if len(raw.Aliases) > 0 || defaultOrAlias.Match(raw.Type) || f.fallback != "" && !slices.Contains(plainTypes, f.kind) {
			err = errors.New("want no aliases, and a default only for a top-level string, number or boolean")
		}
		if err != nil {
			return nil, fmt.Errorf("the field %s cannot be translated: %w", f.name, err)
		}
		fields = append(fields, f)
	}
	return fields, nil
}

func withoutNull(t *codec.AvroType) *codec.AvroType {
	others := slices.DeleteFunc(slices.Clone(t.Children), func(b *codec.AvroType) bool { return b.Kind == "null" })
	if t.Kind == "union" && len(others) == 1 {
		return others[0]
	}
	return t
}

const maxSchemaTypes = 2000

// fieldType returns the type of a top-level field.
func fieldType(t *codec.AvroType, budget *int) (string, error) {
	switch logical := t.Attributes["logicalType"]; {
	case t.Kind == "enum":
		return "string", nil
	case logical == "date" && t.Kind == "int":
		return "date", nil
	case logical == "timestamp-millis" && t.Kind == "long":
		return "timestamp", nil
	}
	return nestedType(t, budget)
}

// nestedType returns a type to which a cast converts values as NiFi does.
func nestedType(t *codec.AvroType, budget *int) (string, error) {
	*budget--
	if *budget < 0 {
		return "", fmt.Errorf("the schema is recursive, or has more than %d types", maxSchemaTypes)
	}
	var parts []string
	for i, child := range t.Children {
		part, err := nestedType(withoutNull(child), budget)
		if err != nil && t.Kind != "union" {
			return "", err
		}
		if t.Kind == "record" {
			part = sqlName(t.Names[i]) + ": " + part
		}
		parts = append(parts, part)
	}
	logical, _ := t.Attributes["logicalType"].(string)
	switch {
	case logical == "decimal" && t.Kind == "bytes":
		return fmt.Sprintf("decimal(%v,%v)", t.Attributes["precision"], cmp.Or[any](t.Attributes["scale"], 0)), nil
	case logical != "":
	case slices.Contains(plainTypes, t.Kind):
		return t.Kind, nil
	case t.Kind == "record":
		return "struct<" + strings.Join(parts, ", ") + ">", nil
	case t.Kind == "array":
		return "array<" + parts[0] + ">", nil
	case t.Kind == "map":
		return "map<string, " + parts[0] + ">", nil
	}
	return "", fmt.Errorf("a flow has no %s in this position: declare it as a string", cmp.Or(logical, t.Kind))
}

// conform gives the rows the fields of a service's schema, if it has one. valueOf returns a field as it is now.
func (w *way) conform(p, s *processor, schema []schemaField, valueOf func(...string) string) {
	if schema == nil {
		return
	}
	var values, times []field
	for _, f := range schema {
		value := valueOf(f.name)
		was := slices.ContainsFunc(w.times, func(t field) bool { return t.name == f.name })
		switch is := timeFormats[f.kind] != ""; {
		case is && !was && w.timesKnown:
			value = s.parseTime(f.kind, value)
		case was && !is:
			s.fault("", "its schema changes the date or timestamp %s to a %s: give it the reader's type", f.name, f.kind)
		}
		if timeFormats[f.kind] != "" {
			times = append(times, field{f.name, f.kind})
		}
		if w.columns != nil && strings.Contains(f.kind, "struct<") { // a struct is cast by position, and a variant by name
			value = "parse_json(to_json(" + value + "))"
		}
		value = "cast(" + value + " as " + f.kind + ")"
		if f.symbols != nil {
			value = fmt.Sprintf("if(assert_true(coalesce(%s in (%s), true), %s) is null, %[1]s, null)", value, strings.Join(f.symbols, ", "), sqlText(f.name+" is not a symbol of its enum"))
		}
		if f.fallback != "" {
			value = "coalesce(" + value + ", " + f.fallback + ")"
		}
		values = append(values, field{f.name, value})
	}
	w.project(p, values)
	w.times, w.timesKnown = times, true
}

// fieldValue returns the expression for a field, or for one within it, which is null where a record lacks it.
func (w *way) fieldValue(path ...string) string {
	if w.columns != nil && !slices.Contains(w.columns, path[0]) {
		return "null"
	}
	var names []string
	for _, name := range path {
		names = append(names, sqlName(name))
	}
	return "optional(" + strings.Join(names, ".") + ")"
}

func sqlName(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }
