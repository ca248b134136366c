package dialect

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// The kernels of this file see arrays and objects as variants, as dynamic trees do. Some also have faster code for
// typed columns.

// ofArray is a kernel whose first argument is an array.
func ofArray(takes string, returns *column.Type, fn func(all, more []column.Scalar) (column.Scalar, error)) kernel {
	return ofScalars(takes, returns, func(a []column.Scalar) (column.Scalar, error) {
		all, err := elements(a[0])
		if err != nil {
			return a[0], err
		}
		return fn(all, a[1:])
	})
}

// ofObject is a kernel whose first argument is an object.
func ofObject(
	takes string, returns *column.Type, fn func(names []string, values, more []column.Scalar) column.Scalar,
) kernel {
	return ofScalars(takes, returns, func(a []column.Scalar) (column.Scalar, error) {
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

// typed gives the result a type where the first argument is of one of the kinds. Otherwise it is a variant.
func (k kernel) typed(of func(first *column.Type, args []*expr.Expr) *column.Type, kinds ...column.Kind) kernel {
	return k.typedBy(func(args []*expr.Expr) *column.Type {
		if t := args[0].Type(); isNative(t, kinds) {
			return of(t, args)
		}
		return variant
	})
}

func (k kernel) keepingType() kernel {
	return k.typed(func(t *column.Type, _ []*expr.Expr) *column.Type { return t }, column.KindList)
}

func elementType(t *column.Type, _ []*expr.Expr) *column.Type { return t.Elem }
func keysType(t *column.Type, _ []*expr.Expr) *column.Type    { return column.ListOf(t.Key) }
func valuesType(t *column.Type, _ []*expr.Expr) *column.Type  { return column.ListOf(t.Elem) }

// direct adds faster code for a first argument of one of the kinds.
func (k kernel) direct(choose func(args []*column.Type) *expr.Kernel, kinds ...column.Kind) kernel {
	return k.specialized(func(args []*column.Type, _ *column.Type) *expr.Kernel {
		if !isNative(args[0], kinds) {
			return nil
		}
		return choose(args)
	})
}

func sizeKernel([]*column.Type) *expr.Kernel {
	return asIs(func(c *expr.Call) error {
		v, row := c.Nested(0)
		return c.SetInt(int64(v.Offsets[row+1] - v.Offsets[row]))
	})
}

func elementAtKernel(try bool) kernel {
	row := func(a []column.Scalar) (column.Scalar, error) { return elementAt(a[0], a[1], try) }
	return ofScalars("jx", variant, row).typed(elementType, column.KindList, column.KindMap).
		direct(func(t []*column.Type) *expr.Kernel { return elementKernel(t[0], try) }, column.KindList, column.KindMap)
}

func setContained(c *expr.Call, at int) error {
	v, row := c.Nested(0)
	if valid := v.Children[0].Valid; at < 0 && valid != nil &&
		slices.Contains(valid[v.Offsets[row]:v.Offsets[row+1]], false) {
		return c.SetNull() // it may be that one
	}
	return c.SetBool(at >= 0)
}

func flowJSONKernel([]*column.Type) *expr.Kernel {
	return asIs(func(c *expr.Call) error {
		v, row := c.Nested(0)
		if err := appendJSON(c, v, row); err != nil {
			return err
		}
		return c.SetText(nil)
	})
}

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
	if x.Kind == column.OtherScalar || y.Kind == column.OtherScalar ||
		(x.Kind == column.TextScalar) != (y.Kind == column.TextScalar) {
		return x.Kind == y.Kind && x.Text() == y.Text()
	}
	c, ok := x.Compare(y)
	return x.Kind == y.Kind && x.Kind == column.NullScalar || ok && c == 0
}

func isNullScalar(x column.Scalar) bool { return x.Kind == column.NullScalar }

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
		case isNullScalar(x) && isNullScalar(y):
		case isNullScalar(x):
			c = -1
		case isNullScalar(y):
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

func isNative(t *column.Type, kinds []column.Kind) bool {
	return t != nil && !t.IsVariant() && slices.Contains(kinds, t.Kind)
}

// appendedType is the type of array_append: an array of the wider type, or a variant if neither is.
func appendedType(list *column.Type, args []*expr.Expr) *column.Type {
	switch t := args[1].Type(); {
	case t == nil:
	case t.IsVoid() || column.Widens(t, list.Elem):
		return column.ListOf(list.Elem)
	case column.Widens(list.Elem, t):
		return column.ListOf(t)
	}
	return variant
}

// search chooses a kernel that looks for the second argument among the elements or keys of the first.
func search(found func(c *expr.Call, at int) error) func([]*column.Type) *expr.Kernel {
	return func(args []*column.Type) *expr.Kernel {
		in, x := args[0].Elem, args[1]
		if args[0].Key != nil {
			in = args[0].Key
		}
		if x == nil || !x.Primitive() || !in.Primitive() || isBytes(x) != isBytes(in) {
			return nil
		}
		return asIs(func(c *expr.Call) error {
			v, row := c.Nested(0)
			return found(c, c.Find(1, v, row))
		})
	}
}

func elementKernel(of *column.Type, try bool) *expr.Kernel {
	if of.Kind == column.KindMap && !of.Key.Primitive() {
		return nil
	}
	if of.Kind == column.KindMap {
		return &expr.Kernel{Takes: []*column.Type{nil, of.Key}, Convert: convert, Row: func(c *expr.Call) error {
			v, row := c.Nested(0)
			at := c.Find(1, v, row)
			if at < 0 {
				return c.SetNull()
			}
			return c.SetFrom(v.Children[1], int(v.Offsets[row])+at)
		}}
	}
	return &expr.Kernel{Takes: []*column.Type{nil, bigint}, Convert: convert, Row: func(c *expr.Call) error {
		v, row := c.Nested(0)
		at, err := position(c.Int(1), int(v.Offsets[row+1]-v.Offsets[row]), try)
		switch {
		case err != nil:
			return err
		case at < 0:
			return c.SetNull()
		}
		return c.SetFrom(v.Children[0], int(v.Offsets[row])+at)
	}}
}

// appendJSON writes a row as Spark's to_json does: fields and keys keep their order, and null fields are left out.
func appendJSON(c *expr.Call, v *column.Vector, row int) error {
	if v.Null(row) || v.Type.Primitive() || v.Type.IsVariant() {
		x, err := v.NestedAt(row)
		if err != nil {
			return err
		}
		if x.Kind != column.FloatScalar || math.IsNaN(x.Real) || math.IsInf(x.Real, 0) {
			return appendValue(c, x)
		}
		bits := 64
		if v.Type.Kind == column.KindFloat {
			bits = 32
		}
		c.Out = append(c.Out, column.FormatFloat(x.Real, bits)...)
		return nil
	}
	brackets, from, to := "{}", 0, len(v.Children)
	if v.Type.Kind != column.KindStruct {
		from, to = int(v.Offsets[row]), int(v.Offsets[row+1])
	}
	if v.Type.Kind == column.KindList {
		brackets = "[]"
	}
	c.Out = append(c.Out, brackets[0])
	for k, start := from, len(c.Out); k < to; k++ {
		child, at, name := v.Children[len(v.Children)-1], k, ""
		switch v.Type.Kind {
		case column.KindStruct:
			child, at, name = v.Children[k], row, v.Type.Fields[k].Name
			if child.Null(row) {
				continue
			}
		case column.KindMap:
			name = column.ScalarAt(v.Children[0], k).Text()
		}
		if len(c.Out) > start {
			c.Out = append(c.Out, ',')
		}
		if v.Type.Kind != column.KindList {
			if err := appendValue(c, column.TextOf(name)); err != nil {
				return err
			}
			c.Out = append(c.Out, ':')
		}
		if err := appendJSON(c, child, at); err != nil {
			return err
		}
	}
	c.Out = append(c.Out, brackets[1])
	return nil
}

func appendValue(c *expr.Call, x column.Scalar) error {
	t, err := jsonOf(x)
	c.Out = append(c.Out, t...)
	return err
}

func jsonOf(x column.Scalar) ([]byte, error) {
	v, ok := x.Variant()
	if !ok {
		return nil, fmt.Errorf("%s is no value of JSON", x.Text())
	}
	return v.MarshalJSON()
}

func flowSlice(all, more []column.Scalar) (column.Scalar, error) {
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
}

func arrayContainsRow(all, more []column.Scalar) (column.Scalar, error) {
	if slices.ContainsFunc(all, func(x column.Scalar) bool { return alike(x, more[0]) }) {
		return column.BoolOf(true), nil
	}
	if slices.ContainsFunc(all, isNullScalar) {
		return column.Scalar{}, nil // it may be that one
	}
	return column.BoolOf(false), nil
}

func arrayJoinRow(all, more []column.Scalar) (column.Scalar, error) {
	var parts []string
	for _, x := range all {
		if !isNullScalar(x) {
			parts = append(parts, x.Text())
		} else if len(more) == 2 {
			parts = append(parts, more[1].Str)
		}
	}
	return column.TextOf(strings.Join(parts, more[0].Str)), nil
}

func flowArrayAppend(a []column.Scalar) (column.Scalar, error) {
	if isNullScalar(a[0]) {
		return a[0], nil
	}
	all, err := elements(a[0])
	return arrayOf(append(all, a[1])), err
}

func flowArrayDistinct(all, _ []column.Scalar) (column.Scalar, error) {
	var kept []column.Scalar
	for _, x := range all {
		if !slices.ContainsFunc(kept, func(y column.Scalar) bool { return alike(x, y) }) {
			kept = append(kept, x)
		}
	}
	return arrayOf(kept), nil
}

func flowMap(a []column.Scalar) (column.Scalar, error) {
	if len(a)%2 == 1 {
		return column.Scalar{}, fmt.Errorf("map: %s has no value: want names and values by turns", a[len(a)-1].Text())
	}
	names, values := []string{}, []column.Scalar(nil)
	for i := 0; i < len(a); i += 2 {
		name := a[i].Text()
		if isNullScalar(a[i]) || slices.Contains(names, name) {
			return column.Scalar{}, fmt.Errorf("map: the name %s is null or comes twice", name)
		}
		names, values = append(names, name), append(values, a[i+1])
	}
	return column.Nest(names, values), nil
}
