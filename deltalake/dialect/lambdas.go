package dialect

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

func higherOrderFunctions() []*function {
	return []*function{{
		names: "transform", args: "array array, f lambda", result: "array", nulls: nullsOfTransformed,
		doc: "Applies f to each element, and optionally its index.", example: "transform(array(1, 2), x -> x + 1)",
		bind: func(c *call) value {
			l := c.overElements('x')
			return apply(c.name, column.ListOf(l.t), c.args[0], l)
		},
		kernel: overElements(func(out *column.Vector, _ cell, results []cell) error { return putArray(out, results) }),
	}, {
		names: "transform_keys", args: "map map, f lambda", result: "map", nulls: keepsParts,
		doc: "Replaces each key by f of the key and its value.", example: "transform_keys(map(1, 2), (k, v) -> k + v)",
		bind: func(c *call) value {
			l := c.overElements('x')
			return apply(c.name, c.mapType(l.t, c.args[0].t.Elem), c.args[0], l)
		},
		kernel: overElements(func(out *column.Vector, of cell, results []cell) error {
			return putMap(out, results, of.values())
		}),
	}, {
		names: "transform_values", args: "map map, f lambda", result: "map", nulls: nullsOfTransformed,
		doc: "Replaces each value by f of its key and the value.", example: "transform_values(map(1, 2), (k, v) -> k + v)",
		bind: func(c *call) value {
			l := c.overElements('x')
			return apply(c.name, column.MapOf(c.args[0].t.Key, l.t), c.args[0], l)
		},
		kernel: overElements(func(out *column.Vector, of cell, results []cell) error {
			return putMap(out, of.elements(), results)
		}),
	}, {
		names: "filter", args: "array array, f lambda", result: "array", nulls: keepsParts,
		doc: "Keeps the elements for which f is true.", example: "filter(array(1, 2), x -> x > 1)",
		bind:   (*call).filter,
		kernel: overElements(putFiltered),
	}, {
		names: "map_filter", args: "map map, f lambda", result: "map", nulls: keepsParts,
		doc: "Keeps the entries for which f is true.", example: "map_filter(map(1, 2), (k, v) -> v > k)",
		bind: (*call).filter,
	}, {
		names: "exists", args: "array array, f lambda", returns: boolean, nulls: nullsOfQuantifier,
		doc: "Tests whether f is true for some element.", example: "exists(array(1, 2), x -> x > 1)",
		bind:    (*call).quantify,
		kernels: kernels{"find_element": ofColumns(3, 3, findElement)},
	}, {
		names: "forall", args: "array array, f lambda", returns: boolean, nulls: nullsOfQuantifier,
		doc: "Tests whether f is true for all elements.", example: "forall(array(1, 2), x -> x > 1)",
		bind: (*call).quantify,
	}, {
		names: "aggregate reduce", args: "array array, start any, merge lambda, [finish lambda]",
		label:  completed(3, lambdaLabel("#, #")),
		result: "type of start or finish",
		doc:    "Merges the elements into one value.", example: "aggregate(array(1, 2), 0, (t, x) -> t + x)",
		bind:   (*call).reduce,
		kernel: ofColumns(3, 3, foldElements),
	}, {
		names: "zip_with", args: "a array, b array, f lambda", result: "array", nulls: nullsOfTransformed,
		doc: "Applies f to the elements at equal positions.", example: "zip_with(array(1), array(2), (x, y) -> x + y)",
		needsFirst: 1,
		bind: func(c *call) value {
			return c.each(c.zip([]string{"a", "b"}), func(pair value) value {
				return c.body(0, 2, c.field(c.x, pair, "a"), c.field(c.x, pair, "b"))
			})
		},
	}, {
		names: "map_zip_with", args: "a map, b map, f lambda", result: "map", nulls: nullsOfTransformed,
		doc: "Applies f to each key and its two values.", example: "map_zip_with(map(1, 2), map(1, 3), (k, x, y) -> x + y)",
		needsFirst: 1,
		bind: func(c *call) value {
			return c.with("with", c.args, func(m []value) value {
				both, t := c.unify(c.name, mapKeys(m[0]), mapKeys(m[1]))
				keys := apply("array_union", t, both...)
				values := c.each(keys, func(key value) value {
					return c.body(0, 3, key, c.valueAt(c.x, m[0], key), c.valueAt(c.x, m[1], key))
				})
				return apply("map_from_arrays", c.mapType(t.Elem, values.t.Elem), keys, values)
			})
		},
	}, {
		names: "array_sort", args: "array array, [compare lambda]", result: "array", nulls: keepsParts,
		label: completed(1, lambdaLabel(defaultComparator)),
		doc:   "Sorts the elements by a comparator, or with nulls last.", example: "array_sort(array(3, null, 1))",
		bind: func(c *call) value {
			t := c.args[0].t
			if c.lambdas == nil {
				return apply(c.name, t, c.ordered(c.args[0]))
			}
			return apply("array_sort_by", t, c.args[0], c.lambda([]*column.Type{t.Elem, t.Elem}, func(p []value) value {
				return c.exactly(c.body(0, 2, p...), integer)
			}))
		},
		kernel:  selecting("x", func(all, _ []cell) []cell { return inOrder(all, column.Order{NullsLast: true}) }),
		kernels: kernels{"array_sort_by": ofColumns(2, 2, sortByComparator)},
	}}
}

func (c *call) filter() value { return apply("filter", c.args[0].t, c.args[0], c.overElements('B')) }

// A variable is what a parameter of an enclosing lambda stands for.
type variable struct {
	name string
	value
}

func (b *binder) variable(x *syntax.Variable) value {
	for _, v := range slices.Backward(b.variables) {
		if strings.EqualFold(v.name, x.Name[0].Name) {
			for _, field := range x.Name[1:] {
				inner := v.within(field.Name).nulls
				v.value = b.field(x, v.value, field.Name)
				v.nulls = inner
			}
			return v.value
		}
	}
	b.fail(x, expr.Unsupported,
		"the lambda variable %s cannot be passed to a subquery, an aggregate or an SQL function: explode the array", x.Name)
	return value{}
}

// lambda makes a lambda with parameters of some types. Its own type is that of its body. Parameters are named by their
// depth, so that lambdas which differ only in names are equal.
func (b *binder) lambda(types []*column.Type, body func(parameters []value) value) value {
	names, parameters := make([]string, len(types)), make([]value, len(types))
	for i, t := range types {
		names[i] = fmt.Sprint(b.parameters + i + 1)
		parameters[i] = value{e: expr.Variable(names[i], t), t: t, size: 1, varies: true}
	}
	b.parameters += len(types)
	v := body(parameters)
	b.parameters -= len(types)
	return made(expr.Lambda(names, v.e), nil, []value{v}).as(v.t)
}

// with calls "with" or "try_with", which compute each operand once, and then an operation on the results.
func (b *binder) with(function string, operands []value, operation func(operands []value) value) value {
	var types []*column.Type
	for _, v := range operands {
		types = append(types, v.t)
	}
	l := b.lambda(types, func(parameters []value) value {
		for i, v := range operands {
			parameters[i].at = v.at
			if v.uncast().Op == "lit" && !isText(v.t) ||
				i > 0 && isText(v.t) && !v.mayBeNull() { // a literal may decide the type
				parameters[i] = v
			}
		}
		return operation(parameters)
	})
	return apply(function, l.t, append(slices.Clip(operands), l)...)
}

// orNull is null in the rows for which an operation fails. An operand that fails is still an error.
func (b *binder) orNull(operation func(operands []value) value, operands ...value) value {
	return b.with("try_with", operands, operation)
}

// body binds the body of the k-th lambda of a call, which must name at least some of the values.
func (c *call) body(k, least int, values ...value) value {
	x, outer := c.lambdas[k], c.variables
	if x.Params != nil && len(x.Params) < least || len(x.Params) > len(values) {
		c.fail(x, expr.WrongArguments, "this lambda of %s takes %d parameters, not %d", c.name, len(values), len(x.Params))
	}
	for i, p := range x.Params {
		c.variables = append(slices.Clip(c.variables), variable{p.Name, values[i]})
	}
	v := c.bind(x.Body)
	c.variables, c.bodies = outer, append(c.bodies, v)
	if v.random {
		c.fail(x, expr.Unsupported, "a lambda cannot draw random values: explode the array")
	}
	return v
}

// overElements binds a lambda of each element and its index, or of each key and its value.
func (c *call) overElements(result byte) value {
	t := c.args[0].t
	return c.lambda(append(partsOf(t), integer)[:2], func(p []value) value {
		p[0].nulls, p[1].nulls = nulls{never: true}, nulls{never: true} // a key or an index
		p[len(partsOf(t))-1].nulls = c.args[0].element()
		return c.argument(c.name, c.body(0, len(partsOf(t)), p...), result)
	})
}

// exactly refuses the result of a lambda unless it has a type, apart from the names of fields.
func (c *call) exactly(v value, t *column.Type) value {
	if c.isUntyped(v) {
		return c.untypedAs(v, t)
	}
	var alike func(a, b *column.Type) bool
	alike = func(a, b *column.Type) bool {
		return a.Equal(b) || !a.Primitive() && a.Kind == b.Kind && slices.EqualFunc(partsOf(a), partsOf(b), alike)
	}
	if !alike(v.t, t) {
		c.fail(v.at, TypeMismatch, "the lambda of %s must return a value of type %s, not %s: cast it", c.name, typeName(t),
			typeName(v.t))
	}
	return c.cast(v, t, false)
}

func (c *call) reduce() value {
	array, start := c.repeatable(c.args[0]), c.args[1]
	merge := c.lambda([]*column.Type{start.t, array.t.Elem}, func(p []value) value {
		return c.exactly(c.body(0, 2, p...), start.t)
	})
	v := apply("aggregate", start.t, array, start, merge)
	if len(c.lambdas) == 2 {
		v = c.with("with", []value{v}, func(p []value) value { return c.body(1, 1, p...) })
	}
	return nullWhere(isNull(array), v)
}

// quantify binds exists and forall, which look for an element that decides the result.
func (c *call) quantify() value {
	decisive := literal(column.BoolOf(c.name == "exists"))
	test := func(element value) value { return c.argument(c.name, c.body(0, 1, element), 'B') }
	return negateIf(c.name == "forall", apply("find_element", boolean, c.args[0], decisive, c.ofElement(c.args[0], test)))
}

// ofElement makes a lambda of an element of an array.
func (b *binder) ofElement(array value, operation func(element value) value) value {
	return b.lambda(partsOf(array.t), func(p []value) value {
		p[0].nulls = array.element()
		return operation(p[0])
	})
}

// each returns the array of what an operation makes of each element.
func (b *binder) each(array value, operation func(element value) value) value {
	l := b.ofElement(array, operation)
	return apply("transform", column.ListOf(l.t), array, l)
}
