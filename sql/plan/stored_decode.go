package plan

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// A decoder is the inverse of encode. It reads what package json makes of a stored plan.
type decoder struct{ functions expr.Functions }

func mismatch(value any, to reflect.Type) error {
	return fmt.Errorf("%.80s is not a value of the type %s", fmt.Sprint(value), to)
}

// decode sets to, which is zero.
func (d decoder) decode(value any, to reflect.Value) (err error) {
	if value == nil {
		return nil
	}
	switch p := to.Addr().Interface().(type) {
	case *Op:
		*p, err = d.op(value)
	case **expr.Expr:
		*p, err = d.expr(value)
	case **column.Type:
		*p, err = d.columnType(value)
	case *column.Scalar:
		*p, err = decodeScalar(value)
	case *time.Duration:
		*p, err = time.ParseDuration(fmt.Sprint(value))
	case *json.RawMessage, *[]byte:
		var text string
		text, err = decodeText(value)
		to.SetBytes([]byte(text))
	default:
		err = d.byKind(value, to)
	}
	return err
}

func (d decoder) byKind(value any, to reflect.Value) error {
	members, isObject := value.(map[string]any)
	elements, isList := value.([]any)
	switch kind := to.Kind(); {
	case kind == reflect.Pointer:
		to.Set(reflect.New(to.Type().Elem()))
		return d.decode(value, to.Elem())
	case kind == reflect.Struct && isObject:
		return d.fields(members, to)
	case kind == reflect.Map && isObject:
		return d.entries(members, to)
	case kind == reflect.Slice && isList:
		to.Set(reflect.MakeSlice(to.Type(), len(elements), len(elements)))
		return d.elements(elements, to)
	case kind == reflect.Array && isList && len(elements) == to.Len():
		return d.elements(elements, to)
	case kind == reflect.String:
		text, err := decodeText(value)
		to.SetString(text)
		return err
	case isObject || isList || !setNumber(fmt.Sprint(value), to):
		return mismatch(value, to.Type())
	}
	return nil
}

// setNumber sets a number or a boolean, and reports whether the text is one.
func setNumber(text string, to reflect.Value) bool {
	switch {
	case to.Kind() == reflect.Bool:
		to.SetBool(text == "true")
		return text == "true" || text == "false"
	case to.CanInt():
		n, err := strconv.ParseInt(text, 10, to.Type().Bits())
		to.SetInt(n)
		return err == nil
	case to.CanUint():
		n, err := strconv.ParseUint(text, 10, to.Type().Bits())
		to.SetUint(n)
		return err == nil
	case to.CanFloat():
		x, err := strconv.ParseFloat(text, 64)
		to.SetFloat(x)
		return err == nil
	default:
		return false
	}
}

func (d decoder) fields(members map[string]any, to reflect.Value) error {
	for _, name := range slices.Sorted(maps.Keys(members)) {
		i := fieldIndex(to.Type(), name)
		if i < 0 {
			return fmt.Errorf("the field %q of %s is unknown", name, to.Type().Name())
		}
		if err := d.decode(members[name], to.Field(i)); err != nil {
			return err
		}
	}
	return nil
}

func (d decoder) entries(members map[string]any, to reflect.Value) error {
	to.Set(reflect.MakeMap(to.Type()))
	for name, value := range members {
		entry := reflect.New(to.Type().Elem()).Elem()
		if err := d.decode(value, entry); err != nil {
			return err
		}
		to.SetMapIndex(reflect.ValueOf(name).Convert(to.Type().Key()), entry)
	}
	return nil
}

func (d decoder) elements(all []any, to reflect.Value) error {
	for i, value := range all {
		if err := d.decode(value, to.Index(i)); err != nil {
			return err
		}
	}
	return nil
}

// onlyMember returns the member of an object that has exactly one. Otherwise the name is empty.
func onlyMember(value any) (name string, inner any) {
	if members, _ := value.(map[string]any); len(members) == 1 {
		for name, inner = range members {
		}
	}
	return name, inner
}

func (d decoder) op(value any) (Op, error) {
	name, fields := onlyMember(value)
	if storedOps[name] == nil {
		return nil, fmt.Errorf("the operator %q is unknown", name)
	}
	op := reflect.New(storedOps[name]).Elem()
	err := d.decode(fields, op)
	return op.Interface().(Op), err
}

func (d decoder) expr(value any) (*expr.Expr, error) {
	var t expr.Tree
	if err := d.decode(value, reflect.ValueOf(&t).Elem()); err != nil {
		return nil, err
	}
	e, err := d.functions.FromTree(t)
	if err != nil {
		return nil, err
	}
	return Formatted(e), nil
}

func (d decoder) columnType(value any) (*column.Type, error) {
	if name, ok := value.(string); ok {
		if t := intervalNamed(name); t != nil {
			return t, nil
		}
		return column.ParsePrimitive(name)
	}
	var parts nestedType
	err := d.decode(value, reflect.ValueOf(&parts).Elem())
	t := &column.Type{Kind: column.KindStruct, Fields: parts.Fields, Key: parts.Key, Elem: parts.Elem, ContainsNull: parts.ContainsNull}
	switch {
	case parts.Key != nil:
		t.Kind = column.KindMap
	case parts.Elem != nil:
		t.Kind = column.KindList
	}
	return t, err
}

// intervalNamed returns the interval type with a name, or nil.
func intervalNamed(name string) *column.Type {
	if !strings.HasPrefix(name, "interval ") {
		return nil
	}
	for first := column.Years; first <= column.Seconds; first++ {
		for last := first; last <= column.Seconds; last++ {
			if t := column.IntervalOf(first, last); t != nil && t.String() == name {
				return t
			}
		}
	}
	return nil
}

func decodeText(value any) (string, error) {
	if text, ok := value.(string); ok {
		return text, nil
	}
	name, encoded := onlyMember(value)
	if name != "base64" {
		return "", mismatch(value, reflect.TypeFor[string]())
	}
	raw, err := base64.StdEncoding.DecodeString(fmt.Sprint(encoded))
	return string(raw), err
}

func decodeScalar(value any) (x column.Scalar, err error) {
	name, inner := onlyMember(value)
	if t := intervalNamed(name); t != nil {
		x = t.Interval(0)
	}
	for kind, known := range scalarKinds {
		if known == name {
			x.Kind = kind
		}
	}
	switch text := fmt.Sprint(inner); x.Kind {
	case column.NullScalar:
		err = fmt.Errorf("the kind of constant %q is unknown", name)
	case column.TextScalar:
		x.Str, err = decodeText(inner)
	case column.FloatScalar:
		x.Real, err = strconv.ParseFloat(text, 64)
	case column.DecimalScalar:
		_, fraction, _ := strings.Cut(text, ".")
		x.Scale = min(len(fraction), column.MaxPrecision)
		x.Decimal, err = column.ParseDecimal(text, column.MaxPrecision, x.Scale)
	default:
		x.Int, err = strconv.ParseInt(text, 10, 64)
	}
	return x, err
}
