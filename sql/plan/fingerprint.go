package plan

import (
	"fmt"
	"reflect"
	"strings"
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
	var b strings.Builder
	b.WriteString(StoredName(op))
	visitFields(reflect.ValueOf(op), func(path string, value any) {
		fmt.Fprintf(&b, " %s=%q", path, leafText(replace(path, value)))
	}, "")
	return b.String()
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
	}
	if v := reflect.ValueOf(value); v.CanInt() || v.CanUint() {
		return fmt.Sprintf("%d", value)
	}
	return fmt.Sprint(value)
}

// Exprs returns all expressions of an operator, or of a part of one such as a Call.
func Exprs(of any) (all []*expr.Expr) {
	visitFields(reflect.ValueOf(of), func(_ string, value any) {
		if e, ok := value.(*expr.Expr); ok {
			all = append(all, e)
		}
	}, "")
	return all
}

// visitFields calls leaf for each expression, type, map and scalar within v that is not zero. It finds them by
// reflection, so that no field of a new operator can be forgotten.
func visitFields(v reflect.Value, leaf func(path string, value any), path string) {
	if v.IsZero() {
		return
	}
	switch value := v.Interface(); value.(type) {
	case *expr.Expr, *column.Type:
		leaf(path, value)
		return
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		leaf(path, storedNames[v.Elem().Type()])
		visitFields(v.Elem(), leaf, path)
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			visitFields(v.Index(i), leaf, fmt.Sprint(path, "[", i, "]"))
		}
		if v.Len() > 0 {
			leaf(path, v.Len())
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() {
				visitFields(v.Field(i), leaf, path+"."+fieldName(f))
			}
		}
	default:
		leaf(path, v.Interface())
	}
}
