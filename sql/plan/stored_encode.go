package plan

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// An object is a JSON object whose members keep their order.
type object []member

type member struct {
	name  string
	value any
}

// encode returns a part of a plan as values that writeJSON writes. It finds the fields by reflection, so that none can
// be forgotten, and leaves out those with a zero value.
func encode(v reflect.Value) (any, error) {
	if kind := v.Kind(); (kind == reflect.Pointer || kind == reflect.Interface || kind == reflect.Slice || kind == reflect.Map) && v.IsNil() {
		return nil, nil
	}
	if v.Kind() == reflect.Interface {
		return encodeOp(v.Elem())
	}
	switch x := v.Interface().(type) {
	case *expr.Expr:
		return encode(reflect.ValueOf(x.Tree()))
	case *column.Type:
		return encodeType(x)
	case column.Scalar:
		return encodeScalar(x)
	case time.Duration:
		return x.String(), nil
	case json.RawMessage:
		return encodeText(string(x)), nil
	case []byte:
		return encodeText(string(x)), nil
	}
	switch {
	case v.Kind() == reflect.Pointer:
		return encode(v.Elem())
	case v.Kind() == reflect.Struct:
		return encodeStruct(v)
	case v.Kind() == reflect.Slice || v.Kind() == reflect.Array:
		return encodeList(v)
	case v.Kind() == reflect.Map && v.Type().Key().Kind() == reflect.String:
		return encodeMap(v)
	case v.Kind() == reflect.String:
		return encodeText(v.String()), nil
	case v.Kind() == reflect.Bool:
		return v.Bool(), nil
	case v.CanInt():
		return v.Int(), nil
	case v.CanUint():
		return v.Uint(), nil
	case v.CanFloat():
		return strconv.FormatFloat(v.Float(), 'g', -1, 64), nil // JSON has no NaN
	default:
		return nil, fmt.Errorf("a value of the type %s has no stored form", v.Type())
	}
}

func encodeOp(op reflect.Value) (any, error) {
	name := storedNames[op.Type()]
	if storedOps[name] != op.Type() {
		return nil, fmt.Errorf("the operator %s has no stored form", op.Type())
	}
	fields, err := encodeStruct(op)
	return object{{name, fields}}, err
}

func encodeStruct(v reflect.Value) (any, error) {
	out := object{}
	for i, name := range fieldNames(v.Type()) {
		if v.Field(i).IsZero() {
			continue
		}
		if name == "" {
			return nil, fmt.Errorf("the field %s of %s has no stored form", v.Type().Field(i).Name, v.Type())
		}
		value, err := encode(v.Field(i))
		if err != nil {
			return nil, err
		}
		out = append(out, member{name, value})
	}
	return out, nil
}

func encodeList(v reflect.Value) (_ any, err error) {
	out := make([]any, v.Len())
	for i := 0; i < len(out) && err == nil; i++ {
		out[i], err = encode(v.Index(i))
	}
	return out, err
}

func encodeMap(v reflect.Value) (any, error) {
	out := object{}
	for entry := v.MapRange(); entry.Next(); {
		name := entry.Key().String()
		if !utf8.ValidString(name) {
			return nil, fmt.Errorf("the name %q is not valid UTF-8", name)
		}
		value, err := encode(entry.Value())
		if err != nil {
			return nil, err
		}
		out = append(out, member{name, value})
	}
	slices.SortFunc(out, func(a, b member) int { return strings.Compare(a.name, b.name) })
	return out, nil
}

func encodeText(text string) any {
	if utf8.ValidString(text) {
		return text
	}
	return object{{"base64", base64.StdEncoding.EncodeToString([]byte(text))}}
}

// encodeType returns the name of a type without parts, and otherwise its parts. Delta's JSON has no intervals.
func encodeType(t *column.Type) (any, error) {
	if t.Primitive() || t.IsVariant() {
		return t.String(), nil
	}
	return encodeStruct(reflect.ValueOf(nestedType{t.Fields, t.Key, t.Elem, t.ContainsNull}))
}

// A nestedType is a map if it has a Key, a list if it has only an Elem, and otherwise a struct.
type nestedType struct {
	Fields       []column.Field `plan:"Fields"`
	Key          *column.Type   `plan:"Key"`
	Elem         *column.Type   `plan:"Elem"`
	ContainsNull bool           `plan:"ContainsNull"`
}

// scalarKinds names the kinds of constants. An interval is named after its type.
var scalarKinds = map[column.ScalarKind]string{
	column.BoolScalar: "boolean", column.IntScalar: "integer", column.DateScalar: "days", column.TimeScalar: "microseconds",
	column.FloatScalar: "float", column.DecimalScalar: "decimal", column.TextScalar: "text",
}

func encodeScalar(x column.Scalar) (any, error) {
	name := scalarKinds[x.Kind]
	switch x.Kind {
	case column.NullScalar:
		return nil, nil
	case column.BoolScalar, column.IntScalar, column.DateScalar, column.TimeScalar:
		return object{{name, x.Int}}, nil
	case column.IntervalScalar:
		return object{{x.IntervalType().String(), x.Int}}, nil
	case column.FloatScalar:
		return object{{name, strconv.FormatFloat(x.Real, 'g', -1, 64)}}, nil
	case column.DecimalScalar:
		return object{{name, x.Decimal.Text(x.Scale)}}, nil
	case column.TextScalar:
		return object{{name, encodeText(x.Str)}}, nil
	default:
		return nil, fmt.Errorf("the constant %s has no stored form", x.Text())
	}
}

// lineDepth is the depth from which values are written on one line: each field of an operator has its own.
const lineDepth = 5

// writeJSON writes what encode returns.
func writeJSON(out *bytes.Buffer, value any, depth int) error {
	var parts object
	open, end := "{", "}"
	switch value := value.(type) {
	case object:
		parts = value
	case []any:
		open, end = "[", "]"
		for _, element := range value {
			parts = append(parts, member{value: element})
		}
	default:
		w := json.NewEncoder(out)
		w.SetEscapeHTML(false)
		if err := w.Encode(value); err != nil {
			return err
		}
		out.Truncate(out.Len() - len("\n"))
		return nil
	}
	before, last := " ", ""
	if depth < lineDepth && slices.ContainsFunc(parts, isNested) {
		last = "\n" + strings.Repeat("  ", depth)
		before = last + "  "
	}
	out.WriteString(open)
	for i, part := range parts {
		if i > 0 {
			out.WriteByte(',')
		}
		if i > 0 || last != "" {
			out.WriteString(before)
		}
		if open == "{" {
			if err := writeJSON(out, part.name, depth); err != nil {
				return err
			}
			out.WriteString(": ")
		}
		if err := writeJSON(out, part.value, depth+1); err != nil {
			return err
		}
	}
	out.WriteString(last + end)
	return nil
}

func isNested(m member) bool {
	switch m.value.(type) {
	case object, []any:
		return true
	}
	return false
}
