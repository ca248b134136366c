package dialect

import (
	"fmt"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

func nestedFunctions(f functionTable) {
	f.add("array", "?x+", func(c *call) value {
		elements, t := c.unify("an array", c.args...)
		return apply("make_array", column.ListOf(t), elements...)
	})
	f.add("map", "?x+", (*call).makeMap)
	f.add("row struct", "x+", func(c *call) value { return c.row(c.x, c.args) })
	f.add("named_struct", "sx+", func(c *call) value {
		var names []string
		fields := c.alternate()[1]
		for i := range fields {
			names = append(names, c.word(2*i))
		}
		return c.makeStruct(c.x, names, fields)
	})
	f.plain("size cardinality", "l", integer)
	f.plain("array_size", "a", integer)
	f.add("array_join", "as?s", func(c *call) value {
		c.args[0] = c.cast(c.args[0], column.ListOf(text), false)
		return apply(c.name, text, c.args...)
	})
	for names, takes := range map[string]string{"array_distinct array_compact": "a", "sort_array": "a?B", "slice": "aii"} {
		f.add(names, takes, func(c *call) value {
			if c.batch && (c.name == "array_distinct" || c.name == "sort_array") {
				c.ordered(c.args[0])
			}
			return apply(c.name, c.args[0].t, c.args...)
		})
	}
	f.add("array_min array_max", "a", func(c *call) value { return apply(c.name, c.args[0].t.Elem, c.ordered(c.args[0])) })
	f.add("map_keys", "m", func(c *call) value { return apply(c.name, column.ListOf(c.args[0].t.Key), c.args...) })
	f.add("map_values", "m", func(c *call) value { return apply(c.name, column.ListOf(c.args[0].t.Elem), c.args...) })
	f.add("map_contains_key", "mx", func(c *call) value {
		return apply(c.name, boolean, c.args[0], c.sought(c.args[0].t.Key))
	})
	f.add("element_at try_element_at", "lx", func(c *call) value {
		t := c.args[0].t
		if t.Kind == column.KindMap {
			return c.member(c.x, c.args[0], c.cast(c.sought(t.Key), t.Key, true), false)
		}
		return apply(c.name, t.Elem, c.args[0], c.argument(c.name, c.args[1], 'i'))
	})
	f.add("array_position", "ax", func(c *call) value {
		if c.dialect == Flink {
			return apply(c.name, integer, c.args[0], c.sought(c.args[0].t.Elem))
		}
		return apply(c.name, bigint, c.args[0], c.sought(c.args[0].t.Elem))
	})
	f.add("array_contains", "ax", func(c *call) value {
		if !c.asFlink(c.x, containsNull) {
			return apply(c.name, boolean, c.args[0], c.sought(c.args[0].t.Elem))
		}
		rest := c.withElement("flink_array_remove")
		return condition("<", apply("size", integer, rest), apply("size", integer, c.args[0]))
	})
	f.add("array_append", "ax", func(c *call) value { return c.withElement(c.name) })
	f.add("array_remove", "ax", func(c *call) value {
		if c.args[1].mayBeNull() && c.asFlink(c.x, removeNull) {
			return c.withElement("flink_array_remove")
		}
		return c.withElement(c.name)
	})
}

// sought returns the second argument, which is compared with values of a type.
func (c *call) sought(among *column.Type) value {
	v := c.beside(c.args[1], among)
	if c.dialect.CommonType(among, v.t) == nil {
		c.fail(c.x, TypeMismatch, "%s and %s cannot be compared: cast one of them", typeName(among), typeName(v.t))
	}
	if c.name != "array_append" && c.name != "array_prepend" {
		c.comparedAs(c.x, null(among), v)
	}
	return v
}

// withElement calls a function that makes an array of an array and an element.
func (c *call) withElement(name string) value {
	v := c.sought(c.args[0].t.Elem)
	t := c.dialect.CommonType(c.args[0].t.Elem, v.t)
	return apply(name, column.ListOf(t), c.cast(c.args[0], column.ListOf(t), false), c.cast(v, t, false))
}

// alternate returns the keys and the values of arguments that have them by turns.
func (c *call) alternate() (halves [2][]value) {
	if len(c.args)%2 == 1 {
		c.fail(c.x, expr.WrongArguments, "%s takes keys and values by turns, and its last key has no value", c.name)
	}
	for i, a := range c.args {
		halves[i%2] = append(halves[i%2], a)
	}
	return halves
}

func (c *call) makeMap() value {
	halves := c.alternate()
	keys, key := c.unify("the keys of a map", halves[0]...)
	values, t := c.unify("the values of a map", halves[1]...)
	if !key.Primitive() || key.IsVoid() && len(keys) > 0 {
		c.fail(c.x, expr.Unsupported, "the keys of a map cannot be of type %s", typeName(key))
	}
	for i := range keys {
		c.args[2*i], c.args[2*i+1] = keys[i], values[i]
	}
	if c.dialect == Flink {
		return apply("flink_make_map", column.MapOf(key, t), c.args...)
	}
	return apply("make_map", column.MapOf(key, t), c.args...)
}

// row makes a struct whose fields have the names that the dialect gives them.
func (b *binder) row(at syntax.Node, fields []value) value {
	names := make([]string, len(fields))
	for i, f := range fields {
		name := FieldName(f.at)
		_, aliased := f.at.(*syntax.Aliased)
		_, isField := f.at.(*syntax.Field)
		switch {
		case aliased:
		case b.dialect == Flink:
			name = fmt.Sprint("EXPR$", i)
		case name == "" || isField || column.ContainsFold(names[:i], name):
			name = fmt.Sprint("col", i+1)
		}
		names[i] = name
	}
	v := b.makeStruct(at, names, fields)
	v.fields = fields
	return v
}

func (b *binder) makeStruct(at syntax.Node, names []string, fields []value) value {
	if len(fields) == 0 {
		b.unsupported(at)
	}
	t, seen := column.StructOf(), map[string]bool{}
	var args []value
	for i, f := range fields {
		if seen[strings.ToLower(names[i])] {
			b.fail(at, syntax.Duplicate, "the struct has two fields named %s: rename one", names[i])
		}
		seen[strings.ToLower(names[i])] = true
		t.Fields, args = append(t.Fields, column.Col(names[i], f.t)), append(args, textLiteral(names[i]), f)
	}
	return apply("named_struct", t, args...)
}

// tuple makes a struct for internal use.
func (b *binder) tuple(at syntax.Node, fields ...value) value {
	names := make([]string, len(fields))
	for i := range names {
		names[i] = fmt.Sprint("_", i+1)
	}
	return b.makeStruct(at, names, fields)
}
