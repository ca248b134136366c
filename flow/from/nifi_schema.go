package from

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// schema returns the fields and types of a reader or a writer. It returns nil if the service has one of the strategies
// that take the schema from the data, of which the first is the default.
func (n *nifi) schema(s *processor, w *way, fromData ...string) []field {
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
)

// avroFields reads the schema of a flat record.
func avroFields(text string) (fields []field, err error) {
	var record struct {
		Fields []struct {
			Name          string
			Type, Default any
			Aliases       []string
		}
	}
	if json.Unmarshal([]byte(stringOrComment.ReplaceAllString(text, "$1")), &record) != nil || len(record.Fields) == 0 {
		return nil, errors.New("the schema is missing, or is not that of an Avro record")
	}
	for _, f := range record.Fields {
		union, _ := f.Type.([]any)
		if others := slices.DeleteFunc(union, func(t any) bool { return t == "null" }); len(others) == 1 {
			f.Type = others[0]
		}
		name, _ := f.Type.(string)
		if !slices.Contains(plainTypes, name) || f.Default != nil || f.Aliases != nil {
			return nil, fmt.Errorf("the field %s cannot be translated: want one of %s, without a default or aliases", f.Name, strings.Join(plainTypes, ", "))
		}
		fields = append(fields, field{f.Name, name})
	}
	return fields, nil
}

// conform gives the rows the fields of a schema, if there is one.
func (w *way) conform(p *processor, schema []field) {
	var values []field
	for _, f := range schema {
		values = append(values, field{f.name, "cast(" + w.fieldValue(f.name) + " as " + f.value + ")"})
	}
	if values != nil {
		w.project(p, values)
	}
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
