package dialect

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

func mapFunctions() []*function {
	return []*function{{
		names: "map", args: "[key_or_value any...]", result: "map", nulls: nullsOfMap,
		doc: "Builds a map of keys and values in turn.", example: "map('a', 1)",
		bind: (*call).makeMap,
		kernels: kernels{
			"make_map": byTypes(0, maxParts, always(asIs(func(c *expr.Call) error {
				return makeMap(c, false)
			}))).constructing(),
			"flink_make_map": byTypes(0, maxParts, always(asIs(func(c *expr.Call) error {
				return makeMap(c, true)
			}))).constructing(),
		},
		flow: withNulls(0, 64, variant, flowMap),
	}, {
		names: "map_keys", args: "map map", result: "array", nulls: nullIfAny,
		doc: "Returns the keys.", example: "map_keys(map('a', 1))",
		bind:   func(c *call) value { return apply(c.name, column.ListOf(c.args[0].t.Key), c.args...) },
		kernel: selecting("x", func(all, _ []cell) []cell { return all }),
		flow:   ofObject("j", variant, flowMapKeys).typed(keysType, column.KindMap),
	}, {
		names: "map_values", args: "map map", result: "array", nulls: nullIfAny,
		doc: "Returns the values.", example: "map_values(map('a', 1))",
		bind:   func(c *call) value { return apply(c.name, column.ListOf(c.args[0].t.Elem), c.args...) },
		kernel: selecting("x", func(_, a []cell) []cell { return a[0].values() }),
		flow: ofObject("j", variant, func(_ []string, values, _ []column.Scalar) column.Scalar {
			return arrayOf(values)
		}).typed(valuesType, column.KindMap),
	}, {
		names: "map_entries", args: "map map", result: "array of structs", nulls: nullsOfEntries,
		doc: "Returns the keys with their values.", example: "map_entries(map('a', 1))",
		bind: func(c *call) value {
			t := c.args[0].t
			return apply(c.name, column.ListOf(column.StructOf(column.Col("key", t.Key), column.Col("value", t.Elem))),
				c.args...)
		},
		kernel: ofCells("x", func(out *column.Vector, a []cell) error {
			return putZipped(out, a[0].elements(), a[0].values())
		}),
	}, {
		names: "map_contains_key", args: "map map, key any", returns: boolean,
		doc: "Tests whether a map has a key.", example: "map_contains_key(map('a', 1), 'b')",
		bind: func(c *call) value {
			return apply(c.name, boolean, c.args[0], c.sought(c.args[0].t.Key))
		},
		kernel: ofObject("js", boolean, func(names []string, _, more []column.Scalar) column.Scalar {
			return column.BoolOf(slices.Contains(names, more[0].Str))
		}).direct(search(func(c *expr.Call, at int) error { return c.SetBool(at >= 0) }), column.KindMap),
	}, {
		names: "map_from_arrays", args: "keys array, values array", result: "map", nulls: nullsOfPairedArrays,
		doc: "Builds a map of two arrays.", example: "map_from_arrays(array('a'), array(1))",
		bind: func(c *call) value { return apply(c.name, c.mapType(c.args[0].t.Elem, c.args[1].t.Elem), c.args...) },
		kernel: ofCells("xx", func(out *column.Vector, a []cell) error {
			return putMap(out, a[0].elements(), a[1].elements())
		}),
	}, {
		names: "map_from_entries", args: "entries array", result: "map", nulls: nullsOfFlattened,
		doc: "Builds a map of structs with a key and a value.", example: "map_from_entries(array(('a', 1)))",
		bind: func(c *call) value {
			entry := c.args[0].t.Elem
			if len(entry.Fields) != 2 || entry.IsVariant() {
				c.fail(c.x, TypeMismatch, "map_from_entries needs structs of a key and a value, not values of type %s",
					typeName(entry))
			}
			return apply(c.name, c.mapType(entry.Fields[0].Type, entry.Fields[1].Type), c.args...)
		},
		kernel: ofCells("x", mapFromEntriesRow),
	}, {
		names: "map_concat", args: "map map...", result: "map", nulls: keepsParts,
		doc: "Merges maps whose keys differ.", example: "map_concat(map('a', 1), map('b', 2))",
		bind: func(c *call) value {
			args, t := c.unify(c.name, c.args...)
			return apply(c.name, t, args...)
		},
		kernel: ofCells("x+", mapConcatRow),
	}, {
		names: "struct row", args: "field any...", result: "struct", nulls: nullsOfStruct,
		doc: "Builds a struct.", example: "struct(1 AS a, 'x')",
		bind:       func(c *call) value { return c.row(c.x, c.args) },
		notInSpark: "row",
	}, {
		names: "named_struct", args: "name string, value_or_name any...", result: "struct", nulls: nullsOfNamedStruct,
		doc: "Builds a struct of names and values in turn.", example: "named_struct('a', 1)",
		bind: func(c *call) value {
			var names []string
			fields := c.alternate()[1]
			for i := range fields {
				names = append(names, c.word(2*i))
			}
			return c.makeStruct(c.x, names, fields)
		},
		kernel: byTypes(2, maxParts, always(asIs(func(c *expr.Call) error {
			for k, field := range c.Building().Children {
				c.AppendArgument(2*k+1, field)
			}
			return c.SetBuilt()
		}))).constructing(),
	}}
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
	if c.flinkValues {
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
		switch {
		case aliased:
		case b.flinkTypes:
			name = fmt.Sprint("EXPR$", i)
		case name == "" || column.ContainsFold(names[:i], name):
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

func (c *call) mapType(key, t *column.Type) *column.Type {
	if !key.Primitive() {
		c.fail(c.x, expr.Unsupported, "the keys of a map cannot be of type %s", typeName(key))
	}
	return column.MapOf(key, t)
}

func mapKeys(m value) value { return apply("map_keys", column.ListOf(m.t.Key), m) }

func makeMap(c *expr.Call, lastWins bool) error {
	out := c.Building()
	for k := 0; k < c.Len(); k += 2 {
		if c.Null(k) {
			return errors.New("the key of a map is null")
		}
		repeated := false
		for later := k + 2; later < c.Len() && !repeated; later += 2 {
			repeated = !c.Null(later) && c.Compare(k, later) == 0
		}
		switch {
		case !repeated:
			c.AppendArgument(k, out.Children[0])
			c.AppendArgument(k+1, out.Children[1])
		case !lastWins:
			return fmt.Errorf("key %d of a map is given twice", k/2+1)
		}
	}
	return c.SetBuilt()
}

func flowMapKeys(names []string, _, _ []column.Scalar) column.Scalar {
	var all []column.Scalar
	for _, n := range names {
		all = append(all, column.TextOf(n))
	}
	return arrayOf(all)
}

func mapFromEntriesRow(out *column.Vector, a []cell) error {
	var keys, values []cell
	for _, entry := range a[0].elements() {
		if entry.null() {
			return putNull(out)
		}
		keys, values = append(keys, entry.field(0)), append(values, entry.field(1))
	}
	return putMap(out, keys, values)
}

func mapConcatRow(out *column.Vector, a []cell) error {
	var values []cell
	for _, m := range a {
		values = append(values, m.values()...)
	}
	return putMap(out, flattened(a), values)
}
