package functions

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

// ofObject adds a function of an object, which is its first argument.
func (s set) ofObject(name, takes string, returns *column.Type, fn func(names []string, values, more []column.Scalar) column.Scalar) {
	s.add(name, takes, returns, func(a []column.Scalar) (column.Scalar, error) {
		names, values, err := a[0].Parts()
		if err == nil && names == nil {
			err = fmt.Errorf("%s is an array, not an object", a[0].Text())
		}
		if err != nil {
			return a[0], err
		}
		return fn(names, values, a[1:]), nil
	})
}

func jsonOf(x column.Scalar) ([]byte, error) {
	v, ok := x.Variant()
	if !ok {
		return nil, fmt.Errorf("%s is no value of JSON", x.Text())
	}
	return v.MarshalJSON()
}

func (s set) objects() {
	s.withNulls("map", 0, 64, variant, func(a []column.Scalar) (column.Scalar, error) {
		if len(a)%2 == 1 {
			return column.Scalar{}, fmt.Errorf("map: %s has no value: want names and values by turns", a[len(a)-1].Text())
		}
		names, values := []string{}, []column.Scalar(nil)
		for i := 0; i < len(a); i += 2 {
			name := a[i].Text()
			if isNull(a[i]) || slices.Contains(names, name) {
				return column.Scalar{}, fmt.Errorf("map: the name %s is null or comes twice", name)
			}
			names, values = append(names, name), append(values, a[i+1])
		}
		return column.Nest(names, values), nil
	})
	s.ofObject("map_keys", "j", variant, func(names []string, _, _ []column.Scalar) column.Scalar {
		var all []column.Scalar
		for _, n := range names {
			all = append(all, column.TextOf(n))
		}
		return arrayOf(all)
	})
	s.ofObject("map_values", "j", variant, func(_ []string, values, _ []column.Scalar) column.Scalar { return arrayOf(values) })
	s.ofObject("map_contains_key", "js", boolean, func(names []string, _, more []column.Scalar) column.Scalar {
		return column.BoolOf(slices.Contains(names, more[0].Str))
	})
	s.add("to_json", "j", text, func(a []column.Scalar) (column.Scalar, error) {
		t, err := jsonOf(a[0])
		return column.TextOf(string(t)), err
	})
	s.add("parse_json", "s", variant, func(a []column.Scalar) (column.Scalar, error) {
		var v column.Variant
		if err := v.UnmarshalJSON([]byte(a[0].Str)); err != nil {
			return a[0], err
		}
		return v.Scalar()
	})
}
