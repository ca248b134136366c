package statetable

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"strings"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
)

// This file reads the state of an operator into Go structs, for code that knows the operator but runs no job.

// Scan calls each for every key of an operator whose keys are strings. The fields of S are named like its states, in
// any letter case. It holds the state of one key at a time.
func Scan[S any](
	ctx context.Context, from *checkpoint.Source, name dataflow.OperatorID, each func(key string, states *S) error,
) error {
	s, err := openSource(from, name)
	if err != nil {
		return err
	}
	defer s.close()
	return s.scanAll(ctx, func(row []any, _ int) error {
		key, isString := row[keyColumn].(string)
		if !isString {
			return errKeyType
		}
		states := new(S)
		if err := assign(reflect.ValueOf(states).Elem(), s.row, row); err != nil {
			return err
		}
		return each(key, states)
	})
}

// assign sets a zero Go value to a stored one. It skips the fields that a struct does not have.
func assign(to reflect.Value, t *valueType, v any) (err error) {
	if t.kind == kindOptional {
		t = t.elem
	}
	switch parts, isList := v.([]any); {
	case v == nil:
	case isList && to.Kind() == reflect.Struct && t.kind == kindRecord:
		for i := 0; err == nil && i < len(parts); i++ {
			f := to.FieldByNameFunc(func(name string) bool { return strings.EqualFold(name, t.fields[i].name) })
			if f.CanSet() {
				err = assign(f, t.fields[i].typ, parts[i])
			}
		}
	case isList && to.Kind() == reflect.Slice:
		to.Set(reflect.MakeSlice(to.Type(), len(parts), len(parts)))
		for i := 0; err == nil && i < len(parts); i++ {
			err = assign(to.Index(i), t.elem, parts[i])
		}
	case t.kind == kindMap && to.Kind() == reflect.Map:
		to.Set(reflect.MakeMap(to.Type()))
		for _, e := range v.([]entry) {
			key, value := reflect.New(to.Type().Key()).Elem(), reflect.New(to.Type().Elem()).Elem()
			if err := cmp.Or(assign(key, t.key, e.key), assign(value, t.elem, e.value)); err != nil {
				return err
			}
			to.SetMapIndex(key, value)
		}
	case reflect.TypeOf(v).ConvertibleTo(to.Type()):
		to.Set(reflect.ValueOf(v).Convert(to.Type()))
	default:
		err = fmt.Errorf("a stored %s does not fit a %s", t, to.Type())
	}
	return err
}
