package expr

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
)

// column compiles the reading of a column, or of a field of structs, which is null where one of them is.
func (c *compiler) column(e *Expr) *node {
	n := c.node(e.Field)
	if n.kind == mixed {
		n.run = readVariant(e, c.mode, column.Variant.Scalar)
		return n
	}
	n.safe = true
	n.run = func(f *frame, s *step, pick []int32) (*vec, error) {
		src := f.batch.Columns[e.Path[0]]
		var present []bool
		for _, p := range e.Path[1:] {
			if src.Valid != nil {
				valid := selected(src.Valid[f.lo:f.lo+f.n], pick, &s.masks[1])
				if present == nil {
					present = valid
				}
				present = and(room(&s.masks[0], len(valid)), present, valid)
			}
			src = src.Children[p]
		}
		s.out.load(src, f.lo, f.n, pick)
		s.out.restrict(present)
		return &s.out, nil
	}
	return n
}

// readVariant reads what a variant column holds, or what lies within it. By the rules of tables a variant is opaque.
func readVariant(
	e *Expr, mode Mode, scalar func(column.Variant) (column.Scalar, error),
) func(*frame, *step, []int32) (*vec, error) {
	read := func(src *column.Vector, i int) (column.Scalar, error) {
		for _, p := range e.Path[1:] {
			if src.Null(i) {
				return column.Scalar{}, nil
			}
			src = src.Children[p]
		}
		if src.Null(i) || mode == TableRules {
			return column.ScalarAt(src, i), nil
		}
		x, ok, err := src.VariantAt(i, e.Into...)
		switch {
		case err != nil:
			return column.Scalar{}, err
		case !ok && !e.Maybe:
			return column.Scalar{}, fmt.Errorf("deltalake: there is no %s", pathText(e.Name))
		case !ok:
			return column.Scalar{}, nil
		}
		return scalar(x)
	}
	return func(f *frame, s *step, pick []int32) (*vec, error) {
		s.n = f.rows(pick)
		s.out.reset(s.n)
		for i, r := range rowsOr(pick, s.n) {
			x, err := read(f.batch.Columns[e.Path[0]], f.lo+int(r))
			if err != nil {
				return nil, err
			}
			s.out.scalars[i] = x
			if x.Kind == column.NullScalar {
				s.out.setNull(i, s.n)
			}
		}
		return &s.out, nil
	}
}

func pathText(names []string) string { return strings.ReplaceAll(strings.Join(names, "."), ".[", "[") }

// within returns the bound expression that reads on from a bound list or map column, as in items[0].sku.
func (e *Expr) within(names []string) (*Expr, error) {
	for _, step := range stepsOf(names) {
		key := &Expr{Op: "lit", Val: column.TextOf(step.Name)}
		if step.Name == "" {
			key.Val = integer(step.Index)
		}
		e = &Expr{Op: "index", Args: []*Expr{e, key}, Maybe: e.Maybe, Text: e.Text, Pos: e.Pos, mode: e.mode, cast: e.cast}
		if err := e.check(); err != nil {
			return nil, err
		}
	}
	return e, nil
}

// subscriptType returns the type of an element of a list, a value of a map, or a field of a struct.
func subscriptType(of *column.Type, key *Expr) (*column.Type, error) {
	switch {
	case of == nil || of.IsVariant():
		return column.VariantType(), nil
	case of.IsVoid():
		return of, nil
	case of.Kind == column.KindMap && of.Key.Primitive():
		return of.Elem, nil
	case of.Kind == column.KindList:
		kind, _ := kindOf(key.Type())
		if kind != column.IntScalar && kind != column.NullScalar && kind != mixed {
			return nil, fmt.Errorf("the subscript of an %s must be an integer, as in [0], not a %s", of, key.Type())
		}
		return of.Elem, nil
	case of.Kind == column.KindStruct && key.Op == "lit" && key.Val.Kind == column.TextScalar:
		i := column.FieldIndex(of.Fields, key.Val.Str)
		if i < 0 {
			return nil, fmt.Errorf("%s has no field %q", of, key.Val.Str)
		}
		return of.Fields[i].Type, nil
	}
	return nil, fmt.Errorf("a value of type %s has no such element or field", of)
}

// subscript compiles a[k]. An element that a list lacks has no result, and a key that a map lacks gives null.
func (c *compiler) subscript(e *Expr, args []*node) *node {
	if args[0].kind != column.OtherScalar {
		return c.rowwise(e, nil, args)
	}
	of, mode := args[0].typ, c.mode
	k := &Kernel{Takes: []*column.Type{nil, of.Key}}
	switch of.Kind {
	case column.KindStruct:
		field := column.FieldIndex(of.Fields, e.Args[1].Val.Str)
		k.Row = func(c *Call) error {
			v, row := c.Nested(0)
			return c.SetFrom(v.Children[field], row)
		}
	case column.KindMap:
		k.Row = func(c *Call) error {
			v, row := c.Nested(0)
			at := c.Find(1, v, row)
			if at < 0 {
				return c.SetNull()
			}
			return c.SetFrom(v.Children[1], int(v.Offsets[row])+at)
		}
	default:
		k.Takes[1] = long
		k.Row = func(c *Call) error {
			v, row := c.Nested(0)
			i, size := c.Int(1), int64(v.Offsets[row+1]-v.Offsets[row])
			switch {
			case i >= 0 && i < size:
				return c.SetFrom(v.Children[0], int(v.Offsets[row])+int(i))
			case e.Maybe || mode == TableRules:
				return c.SetNull()
			}
			return fmt.Errorf("there is no element [%d] in an array of %d; try_element_at is null there", i, size)
		}
	}
	return c.invoke("deltalake", k, false, e.Type(), args)
}

// member is the row form of a subscript, for arrays and objects of variants.
func (e *Expr) member(of, key column.Scalar, mode Mode) (column.Scalar, error) {
	var names []string
	var values []column.Scalar
	if of.Kind == column.OtherScalar {
		var err error
		names, values, err = of.Parts()
		if err != nil {
			return of, err
		}
	}
	at := int64(slices.Index(names, key.Text()))
	if names == nil && key.Kind == column.IntScalar {
		at = key.Int
	}
	switch {
	case at >= 0 && at < int64(len(values)):
		return values[at], nil
	case e.Maybe:
		return column.Scalar{}, nil
	}
	return column.Scalar{}, mode.without("there is no [%s] in %.100s", key.Text(), of.Text())
}
