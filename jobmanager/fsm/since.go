package fsm

import (
	"reflect"
	"strconv"
)

// Since returns the version of Weir that the log must be at for c: that of the newest field
// which is set in it, however deep. A field's tag since:"3" has its version, without one it
// was always there. What a field does never changes: another one does the new thing.
func (c Command) Since() int { return requiredVersion(reflect.ValueOf(c)) }

func requiredVersion(v reflect.Value) int {
	version := 1
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			version = requiredVersion(v.Elem())
		}
	case reflect.Slice:
		for i := range v.Len() {
			version = max(version, requiredVersion(v.Index(i)))
		}
	case reflect.Map:
		for of := v.MapRange(); of.Next(); {
			version = max(version, requiredVersion(of.Value()))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			f := v.Field(i)
			if !f.IsZero() {
				version = max(version, fieldVersion(v.Type().Field(i)), requiredVersion(f))
			}
		}
	}
	return version
}

func fieldVersion(f reflect.StructField) int {
	if n, err := strconv.Atoi(f.Tag.Get("since")); err == nil {
		return n
	}
	return 1
}
