package fsm

import (
	"reflect"
	"strconv"
)

// Since returns the version of Weir that the log must be at for c: that of the newest field
// which is set in it, however deep. A field's tag since:"3" has its version, without one it
// was always there. What a field does never changes: another one does the new thing.
func (c Command) Since() int { return newest(reflect.ValueOf(c)) }

func newest(v reflect.Value) int {
	version := 1
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			version = newest(v.Elem())
		}
	case reflect.Slice:
		for i := range v.Len() {
			version = max(version, newest(v.Index(i)))
		}
	case reflect.Map:
		for of := v.MapRange(); of.Next(); {
			version = max(version, newest(of.Value()))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			f := v.Field(i)
			if !f.IsZero() {
				version = max(version, since(v.Type().Field(i)), newest(f))
			}
		}
	}
	return version
}

func since(f reflect.StructField) int {
	if n, err := strconv.Atoi(f.Tag.Get("since")); err == nil {
		return n
	}
	return 1
}
