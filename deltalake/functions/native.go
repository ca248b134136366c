package functions

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// native adapts the functions of arrays and objects to columns of the types array, map and struct. Their results have
// the types of the argument's parts, and the common ones have kernels. The others see the argument as a variant.
func (s set) native() {
	same := func(t *column.Type, _ []*expr.Expr) *column.Type { return t }
	element := func(t *column.Type, _ []*expr.Expr) *column.Type { return t.Elem }
	s.typed("array_distinct sort_array array_compact array_remove slice", same, column.KindList)
	s.typed("array_min array_max", element, column.KindList)
	s.typed("element_at try_element_at", element, column.KindList, column.KindMap)
	s.typed("array_append", appendedType, column.KindList)
	s.typed("map_keys", func(t *column.Type, _ []*expr.Expr) *column.Type { return column.ListOf(t.Key) }, column.KindMap)
	s.typed("map_values", func(t *column.Type, _ []*expr.Expr) *column.Type { return column.ListOf(t.Elem) }, column.KindMap)

	size := func(c *expr.Call) error {
		v, row := c.Nested(0)
		return c.SetInt(int64(v.Offsets[row+1] - v.Offsets[row]))
	}
	s.direct("size cardinality", func([]*column.Type) *expr.Kernel { return asIs(size) }, column.KindList, column.KindMap)
	s.direct("array_size", func([]*column.Type) *expr.Kernel { return asIs(size) }, column.KindList)
	s.direct("element_at", func(t []*column.Type) *expr.Kernel { return elementKernel(t[0], false) }, column.KindList, column.KindMap)
	s.direct("try_element_at", func(t []*column.Type) *expr.Kernel { return elementKernel(t[0], true) }, column.KindList, column.KindMap)
	s.direct("array_position", search(func(c *expr.Call, at int) error { return c.SetInt(int64(at + 1)) }), column.KindList)
	s.direct("array_contains", search(func(c *expr.Call, at int) error {
		v, row := c.Nested(0)
		if valid := v.Children[0].Valid; at < 0 && valid != nil && slices.Contains(valid[v.Offsets[row]:v.Offsets[row+1]], false) {
			return c.SetNull() // it may be that one
		}
		return c.SetBool(at >= 0)
	}), column.KindList)
	s.direct("map_contains_key", search(func(c *expr.Call, at int) error { return c.SetBool(at >= 0) }), column.KindMap)
	s.direct("to_json", func([]*column.Type) *expr.Kernel {
		return asIs(func(c *expr.Call) error {
			v, row := c.Nested(0)
			if err := appendJSON(c, v, row); err != nil {
				return err
			}
			return c.SetText(nil)
		})
	}, column.KindList, column.KindMap, column.KindStruct)
}

func isNative(t *column.Type, kinds []column.Kind) bool {
	return t != nil && !t.IsVariant() && slices.Contains(kinds, t.Kind)
}

// typed gives functions a type of their own where the first argument is of one of the kinds.
func (s set) typed(names string, of func(first *column.Type, args []*expr.Expr) *column.Type, kinds ...column.Kind) {
	for _, name := range strings.Fields(names) {
		s[name].Type, s[name].TypeOf = nil, func(args []*expr.Expr) *column.Type {
			if t := args[0].Type(); isNative(t, kinds) {
				return of(t, args)
			}
			return variant
		}
	}
}

// direct gives functions a kernel where the first argument is of one of the kinds.
func (s set) direct(names string, choose func(args []*column.Type) *expr.Kernel, kinds ...column.Kind) {
	s.alsoKernels(names, func(args []*column.Type, _ *column.Type) *expr.Kernel {
		if !isNative(args[0], kinds) {
			return nil
		}
		return choose(args)
	})
}

func asIs(row func(*expr.Call) error) *expr.Kernel {
	return &expr.Kernel{Takes: []*column.Type{nil}, Row: row}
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
		if x == nil || !x.Primitive() || !in.Primitive() || isText(x) != isText(in) {
			return nil
		}
		return asIs(func(c *expr.Call) error {
			v, row := c.Nested(0)
			return found(c, c.Find(1, v, row))
		})
	}
}

func isText(t *column.Type) bool { return t.Kind == column.KindString || t.Kind == column.KindBinary }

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
	return &expr.Kernel{Takes: []*column.Type{nil, long}, Convert: convert, Row: func(c *expr.Call) error {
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

// position returns the index of element n of an array, counted from 1 or from -1 at its end. With try it is -1 where
// there is none.
func position(n int64, size int, try bool) (int, error) {
	i := n - 1
	if n < 0 {
		i = n + int64(size)
	}
	switch {
	case n == 0:
		return 0, errors.New("elements count from 1, or from -1 at the end")
	case i >= 0 && i < int64(size):
		return int(i), nil
	case try:
		return -1, nil
	}
	return 0, fmt.Errorf("there is no element %d of %d; try_element_at is null there", n, size)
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
