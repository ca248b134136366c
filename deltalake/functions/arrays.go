package functions

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
)

// elements returns those of an array.
func elements(x column.Scalar) ([]column.Scalar, error) {
	names, all, err := x.Parts()
	if err == nil && names != nil {
		err = fmt.Errorf("%s is an object, not an array", x.Text())
	}
	return all, err
}

func arrayOf(x []column.Scalar) column.Scalar { return column.Nest(nil, x) }

// alike tells whether two values are the same one; null is like null.
func alike(x, y column.Scalar) bool {
	if x.Kind == column.OtherScalar || y.Kind == column.OtherScalar || (x.Kind == column.TextScalar) != (y.Kind == column.TextScalar) {
		return x.Kind == y.Kind && x.Text() == y.Text()
	}
	c, ok := x.Compare(y)
	return x.Kind == y.Kind && x.Kind == column.NullScalar || ok && c == 0
}

func isNull(x column.Scalar) bool { return x.Kind == column.NullScalar }

// ofArray adds a function of an array, which is its first argument.
func (s set) ofArray(names, takes string, returns *column.Type, fn func(all, more []column.Scalar) (column.Scalar, error)) {
	s.add(names, takes, returns, func(a []column.Scalar) (column.Scalar, error) {
		all, err := elements(a[0])
		if err != nil {
			return a[0], err
		}
		return fn(all, a[1:])
	})
}

func (s set) arrays() {
	s.withNulls("array", 0, 64, variant, func(a []column.Scalar) (column.Scalar, error) { return arrayOf(a), nil })
	s.add("size cardinality", "j", long, func(a []column.Scalar) (column.Scalar, error) {
		_, all, err := a[0].Parts()
		return ofInt(int64(len(all))), err
	})
	s.ofArray("array_size", "j", long, func(all, _ []column.Scalar) (column.Scalar, error) { return ofInt(int64(len(all))), nil })
	s.add("element_at", "jx", variant, func(a []column.Scalar) (column.Scalar, error) { return elementAt(a[0], a[1], false) })
	s.add("try_element_at", "jx", variant, func(a []column.Scalar) (column.Scalar, error) { return elementAt(a[0], a[1], true) })
	s.ofArray("array_contains", "jj", boolean, func(all, more []column.Scalar) (column.Scalar, error) {
		if slices.ContainsFunc(all, func(x column.Scalar) bool { return alike(x, more[0]) }) {
			return column.BoolOf(true), nil
		}
		if slices.ContainsFunc(all, isNull) {
			return column.Scalar{}, nil // it may be that one
		}
		return column.BoolOf(false), nil
	})
	s.ofArray("array_position", "jj", long, func(all, more []column.Scalar) (column.Scalar, error) {
		return ofInt(int64(slices.IndexFunc(all, func(x column.Scalar) bool { return alike(x, more[0]) }) + 1)), nil
	})
	s.ofArray("array_join", "js?s", text, func(all, more []column.Scalar) (column.Scalar, error) {
		var parts []string
		for _, x := range all {
			if !isNull(x) {
				parts = append(parts, x.Text())
			} else if len(more) == 2 {
				parts = append(parts, more[1].Str)
			}
		}
		return column.TextOf(strings.Join(parts, more[0].Str)), nil
	})
	s.ofArray("array_distinct", "j", variant, func(all, _ []column.Scalar) (column.Scalar, error) {
		var kept []column.Scalar
		for _, x := range all {
			if !slices.ContainsFunc(kept, func(y column.Scalar) bool { return alike(x, y) }) {
				kept = append(kept, x)
			}
		}
		return arrayOf(kept), nil
	})
	s.ofArray("array_min", "j", variant, func(all, _ []column.Scalar) (column.Scalar, error) { return most(all, -1) })
	s.ofArray("array_max", "j", variant, func(all, _ []column.Scalar) (column.Scalar, error) { return most(all, 1) })
	s.ofArray("sort_array", "j?x", variant, func(all, more []column.Scalar) (column.Scalar, error) {
		return sorted(all, len(more) == 1 && more[0].Int == 0)
	})
	s.ofArray("array_compact", "j", variant, func(all, _ []column.Scalar) (column.Scalar, error) {
		return arrayOf(slices.DeleteFunc(all, isNull)), nil
	})
	s.ofArray("array_remove", "jj", variant, func(all, more []column.Scalar) (column.Scalar, error) {
		return arrayOf(slices.DeleteFunc(all, func(x column.Scalar) bool { return alike(x, more[0]) })), nil
	})
	s.withNulls("array_append", 2, 2, variant, func(a []column.Scalar) (column.Scalar, error) {
		if isNull(a[0]) {
			return a[0], nil
		}
		all, err := elements(a[0])
		return arrayOf(append(all, a[1])), err
	})
	s.ofArray("slice", "jii", variant, func(all, more []column.Scalar) (column.Scalar, error) {
		from, n := more[0].Int-1, more[1].Int
		if from < 0 {
			from += int64(len(all)) + 1
		}
		switch {
		case more[0].Int == 0:
			return more[0], errors.New("elements count from 1, or from -1 at the end")
		case n < 0:
			return more[1], fmt.Errorf("%d is no number of elements", n)
		case from < 0 || from >= int64(len(all)):
			return arrayOf(nil), nil
		}
		return arrayOf(all[from : from+min(n, int64(len(all))-from)]), nil
	})
	s.add("split", "ss?i", variant, func(a []column.Scalar) (column.Scalar, error) {
		r, err := pattern(a[1].Str)
		if err != nil {
			return a[0], err
		}
		n := -1
		if len(a) == 3 && a[2].Int > 0 {
			n = int(min(a[2].Int, maxText))
		}
		var parts []column.Scalar
		for _, t := range r.Split(a[0].Str, n) {
			parts = append(parts, column.TextOf(t))
		}
		return arrayOf(parts), nil
	})
}

// elementAt returns an element of an array, counted from 1 or from -1 at its end, or the
// member of an object that has the name; null where there is none of the name.
func elementAt(of, at column.Scalar, try bool) (column.Scalar, error) {
	names, all, err := of.Parts()
	if err != nil {
		return of, err
	}
	if names != nil {
		if i := slices.Index(names, at.Text()); i >= 0 {
			return all[i], nil
		}
		return column.Scalar{}, nil
	}
	n, err := argument(at, 'i')
	if err != nil {
		return at, err
	}
	i, err := position(n.Int, len(all), try)
	if err != nil || i < 0 {
		return column.Scalar{}, err
	}
	return all[i], nil
}

// sorted puts values in order. Nulls are first, or last where it falls.
func sorted(all []column.Scalar, falls bool) (column.Scalar, error) {
	var wrong error
	slices.SortStableFunc(all, func(x, y column.Scalar) int {
		c, ok := 0, true
		switch {
		case isNull(x) && isNull(y):
		case isNull(x):
			c = -1
		case isNull(y):
			c = 1
		default:
			if c, ok = x.Compare(y); !ok {
				wrong = fmt.Errorf("%s and %s have no order", x.Text(), y.Text())
			}
		}
		if falls {
			c = -c
		}
		return c
	})
	return arrayOf(all), wrong
}
