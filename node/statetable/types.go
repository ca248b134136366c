package statetable

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/codec"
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
func parseSchema(text string) (t *valueType, err error) {
	parsed, err := codec.ParseAvro(text)
	if err == nil {
		t, err = (&typeConverter{records: map[*codec.AvroType]*valueType{}}).convert(parsed)
	}
	if err != nil {
		return nil, fmt.Errorf("its schema cannot be read: %w", err)
	}
	return t, nil
}

// leafKinds has Avro's primitive types, and the named types in which package codec stores one value.
var leafKinds = map[string]kind{
	"boolean": kindBool, "float": kindFloat32, "double": kindFloat64, "string": kindString, "bytes": kindBytes,
	"weir_time": kindTime, "weir_decimal": kindDecimal, "weir_uint64": kindUint64,
}

// A typeConverter turns Avro types into value types.
type typeConverter struct {
	records map[*codec.AvroType]*valueType
	open    []*valueType // the records whose fields are being converted, outermost first
}

func (c *typeConverter) convert(a *codec.AvroType) (*valueType, error) {
	switch k, isLeaf := leafKinds[cmp.Or(a.Name, a.Kind)]; {
	case isLeaf:
		return simple(k), nil
	case a.Kind == "int":
		return integer(math.MinInt32, math.MaxInt32), nil
	case a.Kind == "long":
		return integer(math.MinInt64, math.MaxInt64), nil
	case a.Kind == "fixed":
		return &valueType{kind: kindBytes, name: a.Name, length: a.Size}, nil
	case a.Kind == "union" && len(a.Children) == 2 && a.Children[0].Kind == "null":
		elem, err := c.convert(a.Children[1])
		return optional(elem), err
	case a.Kind == "array":
		return c.array(a)
	case a.Kind == "record":
		return c.record(a)
	}
	return nil, fmt.Errorf("%s is no type of a state", a.Kind)
}

// array also converts a Go map, which package codec stores as an array of entries.
func (c *typeConverter) array(a *codec.AvroType) (*valueType, error) {
	elem, err := c.convert(a.Children[0])
	switch {
	case err != nil:
		return nil, err
	case a.Attributes["length"] != nil:
		return arrayOf(elem, a.Int("length")), nil
	case strings.Contains(elem.name, "_entry") && len(elem.fields) == 2 &&
		elem.fields[0].name == "key" && elem.fields[1].name == "value":
		return mapOf(elem.fields[0].typ, elem.fields[1].typ), nil
	}
	return arrayOf(elem, unbounded), nil
}

func (c *typeConverter) record(a *codec.AvroType) (*valueType, error) {
	if t := c.records[a]; t != nil {
		for i := slices.Index(c.open, t); i >= 0 && i < len(c.open); i++ {
			c.open[i].recursive = true
		}
		return t, nil
	}
	t := &valueType{kind: kindRecord, name: a.Name}
	c.records[a], c.open = t, append(c.open, t)
	defer func() { c.open = c.open[:len(c.open)-1] }()
	var fields []field
	for i, name := range a.Names {
		typ, err := c.convert(a.Children[i])
		if err != nil {
			return nil, err
		}
		was := strings.Join(codec.AvroAliases(a.FieldAttributes(i)), "") // there is at most one alias
		fields = append(fields, field{name: name, was: was, typ: typ})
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
