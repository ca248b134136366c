package statetable

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/weirstream/weir/dataflow"
)

type kind uint8

// The kinds of values, each with the Go type that holds them.
const (
	kindBool     kind = iota // bool
	kindInt                  // int64
	kindUint64               // uint64
	kindFloat32              // float32
	kindFloat64              // float64
	kindString               // string
	kindBytes                // []byte
	kindTime                 // time.Time
	kindDate                 // time.Time at midnight UTC
	kindDecimal              // dataflow.Decimal
	kindRecord               // []any, one for each field
	kindOptional             // nil, or what elem is
	kindArray                // []any
	kindMap                  // []entry
)

type entry struct{ key, value any }

// A valueType is the type of a key, a state, or a part of them. A recursive type is a cycle.
type valueType struct {
	kind     kind
	name     string // of a record or a fixed type in its schema
	min, max int64  // of an integer
	length   int    // of an array or of bytes; unbounded: any
	elem     *valueType
	key      *valueType // of a map
	fields   []field

	recursive bool // a record that contains itself
	sparse    bool // a record whose optional fields may be left out
	untyped   bool // the record that stands for a flow's column without a type
	anyScale  bool // a decimal whose scale means nothing
}

const unbounded = -1

type field struct {
	name string
	was  string // its name in older schemas, if it had another
	typ  *valueType
}

func simple(k kind) *valueType             { return &valueType{kind: k, length: unbounded} }
func integer(least, most int64) *valueType { return &valueType{kind: kindInt, min: least, max: most} }
func optional(t *valueType) *valueType     { return &valueType{kind: kindOptional, elem: t} }
func mapOf(k, v *valueType) *valueType     { return &valueType{kind: kindMap, key: k, elem: v} }
func recordOf(fields ...field) *valueType  { return &valueType{kind: kindRecord, fields: fields} }

func arrayOf(t *valueType, length int) *valueType {
	return &valueType{kind: kindArray, elem: t, length: length}
}

// String describes the type for people.
func (t *valueType) String() string { return t.describe(map[*valueType]bool{}) }

func (t *valueType) describe(open map[*valueType]bool) string {
	switch t.kind {
	case kindInt:
		if t.max <= math.MaxInt32 {
			return "int"
		}
		return "long"
	case kindOptional:
		return t.elem.describe(open)
	case kindArray:
		return "array<" + t.elem.describe(open) + ">"
	case kindMap:
		return "map<" + t.key.describe(open) + ", " + t.elem.describe(open) + ">"
	case kindRecord:
		if open[t] {
			return t.name
		}
		open[t] = true
		defer delete(open, t)
		var fields []string
		for _, f := range t.fields {
			fields = append(fields, f.name+": "+f.typ.describe(open))
		}
		return "struct<" + strings.Join(fields, ", ") + ">"
	}
	return map[kind]string{kindBool: "boolean", kindUint64: "uint64", kindFloat32: "float", kindFloat64: "double", kindString: "string",
		kindBytes: "binary", kindTime: "timestamp", kindDate: "date", kindDecimal: "decimal"}[t.kind]
}

// zero returns the value that Go's zero value of the type has.
func (t *valueType) zero() any {
	switch t.kind {
	case kindRecord:
		values := make([]any, len(t.fields))
		for i, f := range t.fields {
			values[i] = f.typ.zero()
		}
		return values
	case kindArray:
		values := make([]any, max(t.length, 0))
		for i := range values {
			values[i] = t.elem.zero()
		}
		return values
	case kindBytes:
		return make([]byte, max(t.length, 0))
	}
	return map[kind]any{kindBool: false, kindInt: int64(0), kindUint64: uint64(0), kindFloat32: float32(0), kindFloat64: 0.0,
		kindString: "", kindTime: time.Time{}, kindDecimal: dataflow.Decimal{}, kindMap: []entry{}}[t.kind]
}

// parseSchema reads a schema that package codec wrote for a state.
func parseSchema(text string) (*valueType, error) {
	p := schemaParser{named: map[string]*valueType{}}
	t, err := p.parse(json.RawMessage(text))
	if err != nil {
		return nil, fmt.Errorf("its schema cannot be read: %w", err)
	}
	return t, nil
}

type schemaParser struct {
	named map[string]*valueType
	open  []*valueType // the records whose fields are being read, outermost first
}

// A schemaNode is a type of an Avro schema that is written as an object.
type schemaNode struct {
	Type, Name string
	Size       int
	Length     *int
	Items      json.RawMessage
	Fields     []struct {
		Name    string
		Type    json.RawMessage
		Aliases []string
	}
}

func (p *schemaParser) parse(text json.RawMessage) (*valueType, error) {
	var name string
	var union []json.RawMessage
	var node schemaNode
	switch {
	case json.Unmarshal(text, &name) == nil:
		return p.reference(name)
	case json.Unmarshal(text, &union) == nil && len(union) == 2 && string(union[0]) == `"null"`:
		elem, err := p.parse(union[1])
		return optional(elem), err
	case json.Unmarshal(text, &node) != nil:
		return nil, fmt.Errorf("%.80s is no type of a state", text)
	case node.Type == "array":
		return p.array(node)
	case node.Type != "fixed" && node.Type != "record" || node.Size < 0:
		return nil, fmt.Errorf("%.80s is no type of a state", text)
	}
	if t, err := p.reference(node.Name); err == nil { // one of codec's own types
		return t, nil
	}
	if node.Type == "fixed" {
		p.named[node.Name] = &valueType{kind: kindBytes, name: node.Name, length: node.Size}
		return p.named[node.Name], nil
	}
	return p.record(node)
}

func (p *schemaParser) reference(name string) (*valueType, error) {
	if t := p.named[name]; t != nil {
		for i := len(p.open) - 1; i >= 0; i-- {
			if p.open[i] == t {
				for _, within := range p.open[i:] {
					within.recursive = true
				}
			}
		}
		return t, nil
	}
	switch name {
	case "int":
		return integer(math.MinInt32, math.MaxInt32), nil
	case "long":
		return integer(math.MinInt64, math.MaxInt64), nil
	}
	k, known := map[string]kind{"boolean": kindBool, "float": kindFloat32, "double": kindFloat64, "string": kindString, "bytes": kindBytes,
		"weir_time": kindTime, "weir_decimal": kindDecimal, "weir_uint64": kindUint64}[name]
	if !known {
		return nil, fmt.Errorf("the type %q is unknown", name)
	}
	return simple(k), nil
}

func (p *schemaParser) array(node schemaNode) (*valueType, error) {
	elem, err := p.parse(node.Items)
	switch {
	case err != nil:
		return nil, err
	case node.Length != nil:
		return arrayOf(elem, *node.Length), nil
	case strings.Contains(elem.name, "_entry") && len(elem.fields) == 2 && elem.fields[0].name == "key" && elem.fields[1].name == "value":
		return mapOf(elem.fields[0].typ, elem.fields[1].typ), nil
	}
	return arrayOf(elem, unbounded), nil
}

func (p *schemaParser) record(node schemaNode) (*valueType, error) {
	t := &valueType{kind: kindRecord, name: node.Name}
	p.named[node.Name], p.open = t, append(p.open, t)
	defer func() { p.open = p.open[:len(p.open)-1] }()
	var fields []field
	for _, f := range node.Fields {
		typ, err := p.parse(f.Type)
		if err != nil {
			return nil, err
		}
		fields = append(fields, field{name: f.Name, was: strings.Join(f.Aliases, ""), typ: typ}) // there is at most one alias
	}
	t.fields = fields
	return t, nil
}

// boxed returns what a record holds that only wraps the target of a pointer to a nullable type, and otherwise nil.
func (t *valueType) boxed() *valueType {
	if strings.Contains(t.name, "_box") && len(t.fields) == 1 && t.fields[0].name == "value" && t.fields[0].typ.kind == kindOptional {
		return t.fields[0].typ
	}
	return nil
}
