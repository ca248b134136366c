package plan

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// Fingerprint returns a text that is the same for two operators exactly if their fields are, wherever their
// expressions were written. Fields with a zero value are left out, so that a new field does not change it.
//
// The text is a stored format (docs/internals/format/sql-job.md): its hash is in the names of state and in the tables of views.
func Fingerprint(op Op) string {
	return FingerprintWith(op, func(_ string, value any) any { return value })
}

// FingerprintWith is Fingerprint with other values in place of the operator's expressions and scalars.
func FingerprintWith(op Op, replace func(path string, value any) any) string {
	text := []byte(StoredName(op))
	visitFields(reflect.ValueOf(op), func(path []byte, value any) {
		text = append(append(text, ' '), path...)
		text = strconv.AppendQuote(append(text, '='), leafText(replace(string(path), value)))
	}, make([]byte, 0, usualPath))
	return string(text)
}

// leafText returns a value as a fingerprint has it. An enumeration without a signature is a number, even if it has a
// String method.
func leafText(value any) string {
	switch x := value.(type) {
	case *expr.Expr:
		return x.Format()
	case Signed:
		return x.Signature()
	case time.Duration:
		return x.String()
	case map[string]json.RawMessage:
		// Released fingerprints have the bytes as numbers. Since Go 1.27, a RawMessage prints as text.
		plain := map[string][]byte{}
		for key, raw := range x {
			plain[key] = raw
		}
		return fmt.Sprint(plain)
	}
	if v := reflect.ValueOf(value); v.CanInt() || v.CanUint() {
		return fmt.Sprintf("%d", value)
	}
	return fmt.Sprint(value)
}

// Exprs returns all expressions of an operator, or of a part of one such as a Call.
func Exprs(of any) (all []*expr.Expr) {
	visitFields(reflect.ValueOf(of), func(_ []byte, value any) {
		if e, ok := value.(*expr.Expr); ok {
			all = append(all, e)
		}
	}, make([]byte, 0, usualPath))
	return all
}

// usualPath is a length that the paths of most fields stay below.
const usualPath = 64

// visitFields calls leaf for each expression, type, map and scalar within v that is not zero. It finds them by
// reflection, so that no field of a new operator can be forgotten. A path is valid only during the call of leaf.
func visitFields(v reflect.Value, leaf func(path []byte, value any), path []byte) {
	if v.IsZero() {
		return
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		switch value := v.Interface(); value.(type) {
		case *expr.Expr, *column.Type:
			leaf(path, value)
			return
		}
		leaf(path, storedNames[v.Elem().Type()])
		visitFields(v.Elem(), leaf, path)
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			indexed := strconv.AppendInt(append(path, '['), int64(i), 10)
			visitFields(v.Index(i), leaf, append(indexed, ']'))
		}
		if v.Len() > 0 {
			leaf(path, v.Len())
		}
	case reflect.Struct:
		for i, name := range fieldNames(v.Type()) {
			if f := v.Field(i); f.CanInterface() {
				visitFields(f, leaf, append(append(path, '.'), name...))
			}
		}
	default:
		leaf(path, v.Interface())
	}
}
