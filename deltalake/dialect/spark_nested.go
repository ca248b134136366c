package dialect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

func sparkNested(f functionTable) {
	f.add("get", "ai", func(c *call) value { return c.member(c.x, c.args[0], c.args[1], true) })
	f.add("array_prepend", "ax", func(c *call) value { return c.withElement(c.name) })
	f.add("array_insert", "aIx", func(c *call) value {
		both, t := c.unify(c.name, null(c.args[0].t.Elem), c.args[2])
		return apply(c.name, column.ListOf(t), c.cast(c.args[0], column.ListOf(t), false), cast(c.args[1], integer), both[1])
	})
	f.add("array_repeat", "xi", func(c *call) value { return apply(c.name, column.ListOf(c.args[0].t), c.args...) })
	f.add("array_union array_intersect array_except arrays_overlap", "aa", func(c *call) value {
		args, t := c.unify(c.name, c.ordered(c.args[0]), c.ordered(c.args[1]))
		if c.name == "arrays_overlap" {
			t = boolean
		}
		return apply(c.name, t, args...)
	})
	f.add("flatten", "a", func(c *call) value {
		if c.args[0].t.Elem.Kind != column.KindList {
			c.fail(c.x, TypeMismatch, "flatten needs an array of arrays, not an %s", typeName(c.args[0].t))
		}
		return apply(c.name, c.args[0].t.Elem, c.args...)
	})
	f.add("arrays_zip", "a+", func(c *call) value {
		var names []string
		for i, x := range c.x.Args {
			names = append(names, cmp.Or(FieldName(x), fmt.Sprint(i)))
		}
		return c.zip(names)
	})
	f.add("sequence", "xx?x", (*call).sequence)
	f.add("map_entries", "m", func(c *call) value {
		t := c.args[0].t
		return apply(c.name, column.ListOf(column.StructOf(column.Col("key", t.Key), column.Col("value", t.Elem))), c.args...)
	})
	f.add("map_from_arrays", "aa", func(c *call) value { return apply(c.name, c.mapType(c.args[0].t.Elem, c.args[1].t.Elem), c.args...) })
	f.add("map_from_entries", "a", func(c *call) value {
		entry := c.args[0].t.Elem
		if len(entry.Fields) != 2 || entry.IsVariant() {
			c.fail(c.x, TypeMismatch, "map_from_entries needs structs of a key and a value, not values of type %s", typeName(entry))
		}
		return apply(c.name, c.mapType(entry.Fields[0].Type, entry.Fields[1].Type), c.args...)
	})
	f.add("map_concat", "m+", func(c *call) value {
		args, t := c.unify(c.name, c.args...)
		return apply(c.name, t, args...)
	})
}

// FieldName returns the name that an argument of struct or arrays_zip gives its field, or nothing.
func FieldName(x syntax.Node) string {
	switch x := x.(type) {
	case *syntax.Column:
		name, _, _ := strings.Cut(x.Name[len(x.Name)-1].Name, "#") // without what tells equal names of a plan apart
		return name
	case *syntax.Variable:
		return x.Name[len(x.Name)-1].Name
	case *syntax.Field:
		return x.Name.Name
	case *syntax.VariantPath:
		return x.Last
	case *syntax.Aliased:
		return x.Names[0].Name
	}
	return ""
}

// ordered refuses an array whose elements cannot be compared.
func (c *call) ordered(array value) value {
	c.comparedAs(array.at, array, array)
	return array
}

func (c *call) mapType(key, t *column.Type) *column.Type {
	if !key.Primitive() {
		c.fail(c.x, expr.Unsupported, "the keys of a map cannot be of type %s", typeName(key))
	}
	return column.MapOf(key, t)
}

func mapKeys(m value) value { return apply("map_keys", column.ListOf(m.t.Key), m) }

func (c *call) zip(names []string) value {
	var fields []value
	for _, array := range c.args {
		fields = append(fields, null(array.t.Elem))
	}
	return apply("arrays_zip", column.ListOf(c.makeStruct(c.x, names, fields).t), c.args...)
}

func (c *call) sequence() value {
	bounds, t := c.unify(c.name, c.args[:2]...)
	switch step := c.args[2:]; {
	case isInteger(t) && (len(step) == 0 || isInteger(step[0].t)):
		args, t := c.unify(c.name, c.args...)
		return apply(c.name, column.ListOf(t), args...)
	case !isMoment(t) || len(step) == 1 && !step[0].t.IsInterval():
		c.fail(c.x, TypeMismatch, "sequence takes integers, or dates or timestamps with an interval")
	}
	c.args[0], c.args[1] = asTimestamp(bounds[0]), asTimestamp(bounds[1])
	return apply(c.name, column.ListOf(t), c.args...)
}

// concat joins arrays, binary values or strings. join makes the operation for strings.
func (b *binder) concat(what string, args []value, join func([]value) value) value {
	if slices.ContainsFunc(args, func(v value) bool { return v.t.Kind == column.KindList }) {
		args, t := b.unify(what, args...)
		return apply("array_concat", t, args...)
	}
	if b.batch && !slices.ContainsFunc(args, func(v value) bool { return v.t.Kind != column.KindBinary }) {
		return apply("concat", binary, args...)
	}
	for i, v := range args {
		args[i] = b.argument(what, v, 'c')
	}
	return join(args)
}
