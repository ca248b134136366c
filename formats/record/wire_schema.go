package record

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"sync"

	"github.com/weirstream/weir/deltalake/column"
)

// Each batch between processes carries its schema as JSON. Writing and parsing that would cost more than the values of
// a hundred rows, so a process remembers the schemas that it has met.
var schemas struct {
	sync.RWMutex
	byText   map[string]*column.Schema
	byFields map[fieldsID]writtenSchema
}

// maxSchemas is the number from which a map of schemas starts from scratch.
const maxSchemas = 1024

// A fieldsID finds a schema without reading all of it. Many schemas are equal copies that share their types.
type fieldsID struct {
	fields      int
	first, last *column.Type
}

type writtenSchema struct {
	fields []column.Field
	text   []byte
}

// schemaText returns the JSON of a schema, which must not be changed.
func schemaText(s *column.Schema) ([]byte, error) {
	id := fieldsID{fields: len(s.Fields)}
	if id.fields > 0 {
		id.first, id.last = s.Fields[0].Type, s.Fields[id.fields-1].Type
	}
	schemas.RLock()
	known, ok := schemas.byFields[id]
	schemas.RUnlock()
	if ok && slices.EqualFunc(known.fields, s.Fields, sameField) {
		return known.text, nil
	}
	text, err := s.MarshalJSON()
	if err == nil {
		remember(&schemas.byFields, id, writtenSchema{slices.Clone(s.Fields), text})
	}
	return text, err
}

func sameField(a, b column.Field) bool {
	return a.Name == b.Name && a.Type == b.Type && a.Nullable == b.Nullable &&
		maps.EqualFunc(a.Metadata, b.Metadata, slices.Equal)
}

// knownSchema is readSchema with a result that is shared, and so must not be changed.
func knownSchema(text []byte) (*column.Schema, error) {
	schemas.RLock()
	s := schemas.byText[string(text)]
	schemas.RUnlock()
	if s != nil {
		return s, nil
	}
	s = new(column.Schema)
	err := readSchema(text, s)
	if err == nil {
		remember(&schemas.byText, string(text), s)
	}
	return s, err
}

func remember[K comparable, V any](in *map[K]V, key K, value V) {
	schemas.Lock()
	defer schemas.Unlock()
	if *in == nil || len(*in) >= maxSchemas {
		*in = map[K]V{}
	}
	(*in)[key] = value
}

// intervalMember matches the type of a field, an element, a key or a value that is an interval.
var intervalMember = regexp.MustCompile(`("(?:type|elementType|keyType|valueType)":)"interval [a-z ]+"`)

// readSchema reads the schema of rows. Unlike that of a Delta table, it may have intervals.
func readSchema(text []byte, to *column.Schema) error {
	if json.Unmarshal(text, to) == nil {
		return nil
	}
	if err := json.Unmarshal(intervalMember.ReplaceAll(text, []byte(`$1"long"`)), to); err != nil {
		return err
	}
	var written any
	err := json.Unmarshal(text, &written)
	restoreIntervals(to.Struct(), written)
	return err
}

// restoreIntervals gives a type the intervals that its JSON value has.
func restoreIntervals(t *column.Type, written any) {
	if t == nil {
		return
	}
	switch written := written.(type) {
	case string:
		for first := column.Years; first <= column.Seconds && t.Kind == column.KindLong; first++ {
			for last := first; last <= column.Seconds; last++ {
				if interval := column.IntervalOf(first, last); interval != nil && interval.String() == written {
					*t = *interval
				}
			}
		}
	case map[string]any:
		restoreIntervals(t.Key, written["keyType"])
		restoreIntervals(t.Elem, written["valueType"])
		restoreIntervals(t.Elem, written["elementType"])
		fields, _ := written["fields"].([]any)
		for i := range min(len(fields), len(t.Fields)) {
			field, _ := fields[i].(map[string]any)
			restoreIntervals(t.Fields[i].Type, field["type"])
		}
	}
}
