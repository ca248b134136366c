package dialect

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

func arrayFunctions() []*function {
	return []*function{{
		names: "array", args: "[element any...]", result: "array", nulls: nullsOfArray,
		doc: "Builds an array.", example: "array(1, 2)",
		bind: func(c *call) value {
			elements, t := c.unify("an array", c.args...)
			return apply("make_array", column.ListOf(t), elements...)
		},
		kernels: kernels{
			"make_array": byTypes(0, maxParts, always(asIs(func(c *expr.Call) error {
				for k := range c.Len() {
					c.AppendArgument(k, c.Building().Children[0])
				}
				return c.SetBuilt()
			}))).constructing(),
		},
		flow: withNulls(0, 64, variant, func(a []column.Scalar) (column.Scalar, error) { return arrayOf(a), nil }),
	}, {
		names: "size cardinality", args: "x collection", returns: integer,
		nulls: func(c *call, _ *column.Type) nulls { return nulls{never: c.NonANSI || noneNull(c.args)} },
		bind:  (*call).size,
		doc:   "Counts the elements of an array or the entries of a map.", example: "size(array(1, 2))",
		kernel: ofScalars("j", bigint, func(a []column.Scalar) (column.Scalar, error) {
			_, all, err := a[0].Parts()
			return ofInt(int64(len(all))), err
		}).direct(sizeKernel, column.KindList, column.KindMap),
	}, {
		names: "array_size", args: "array array", returns: integer, nulls: nullIfAny,
		doc: "Counts the elements.", example: "array_size(array(1, 2))",
		kernel: ofArray("j", bigint, func(all, _ []column.Scalar) (column.Scalar, error) {
			return ofInt(int64(len(all))), nil
		}).direct(sizeKernel, column.KindList),
	}, {
		names: "element_at", args: "x collection, index_or_key any", result: "element", nulls: nullsOfIndexed,
		doc:     "Returns the element at a position from 1, or from -1 at the end, or the value of a key.",
		example: "element_at(array(3, 1), -1)",
		bind:    (*call).elementAt,
		kernel:  elementAtKernel(false),
	}, {
		names: "try_element_at", args: "x collection, index_or_key any", result: "element", nulls: nullsOfIndexed,
		doc: "Is element_at, but null where that fails.", example: "try_element_at(array(3, 1), 5)",
		bind:   (*call).elementAt,
		kernel: elementAtKernel(true),
	}, {
		names: "get", args: "array array, index int", result: "element", nulls: nullsOfIndexed,
		doc: "Returns the element at an index from 0, or null.", example: "get(array(3, 1), 0)",
		bind: func(c *call) value { return c.member(c.x, c.args[0], c.args[1], true) },
	}, {
		names: "slice", args: "array array, start int, length int", result: "array", nulls: keepsParts,
		doc: "Returns the elements from a position.", example: "slice(array(3, 1, 2), 2, 2)",
		bind:   (*call).sameType,
		kernel: ofCells("xxx", sliceRow),
		flow:   ofArray("jii", variant, flowSlice).keepingType(),
	}, {
		names: "array_contains", args: "array array, x any", returns: boolean, nulls: nullIfElements,
		doc: "Tests whether an array has a value.", example: "array_contains(array(3, 1), 1)",
		bind: func(c *call) value {
			if !c.asFlink(c.x, containsNull) {
				return apply(c.name, boolean, c.args[0], c.sought(c.args[0].t.Elem))
			}
			rest := c.withElement("flink_array_remove")
			return condition("<", apply("size", integer, rest), apply("size", integer, c.args[0]))
		},
		kernel: ofArray("jj", boolean, arrayContainsRow).direct(search(setContained), column.KindList),
	}, {
		names: "array_position", args: "array array, x any", returns: bigint, nulls: nullIfAny,
		doc: "Returns the first position of a value from 1, or 0.", example: "array_position(array(3, 1), 1)",
		bind: func(c *call) value {
			if c.flinkTypes {
				return apply(c.name, integer, c.args[0], c.sought(c.args[0].t.Elem))
			}
			return apply(c.name, bigint, c.args[0], c.sought(c.args[0].t.Elem))
		},
		kernel: ofArray("jj", bigint, func(all, more []column.Scalar) (column.Scalar, error) {
			return ofInt(int64(slices.IndexFunc(all, func(x column.Scalar) bool { return alike(x, more[0]) }) + 1)), nil
		}).direct(search(func(c *expr.Call, at int) error { return c.SetInt(int64(at + 1)) }), column.KindList),
	}, {
		names: "arrays_overlap", args: "a array, b array", returns: boolean, nulls: nullIfElements,
		doc: "Tests whether two arrays share an element.", example: "arrays_overlap(array(1, 2), array(2))",
		bind:   (*call).ofTwoArrays,
		kernel: ofCells("xx", arraysOverlapRow),
	}, {
		names: "array_min", args: "array array", result: "element", nulls: nullsOfElement,
		doc: "Returns the smallest element that is not null.", example: "array_min(array(3, 1))",
		bind:   (*call).extremeElement,
		kernel: firstInOrder(false),
		flow: ofArray("j", variant, func(all, _ []column.Scalar) (column.Scalar, error) {
			return most(all, -1)
		}).typed(elementType, column.KindList),
	}, {
		names: "array_max", args: "array array", result: "element", nulls: nullsOfElement,
		doc: "Returns the largest element that is not null.", example: "array_max(array(3, 1))",
		bind:   (*call).extremeElement,
		kernel: firstInOrder(true),
		flow: ofArray("j", variant, func(all, _ []column.Scalar) (column.Scalar, error) {
			return most(all, 1)
		}).typed(elementType, column.KindList),
	}, {
		names: "array_join", args: "array array, separator string, [nullReplacement string]", returns: text, nulls: nullIfAny,
		doc:     "Joins the elements, and skips nulls unless they have a replacement.",
		example: "array_join(array('a', 'b'), '-')",
		bind: func(c *call) value {
			c.args[0] = c.cast(c.args[0], column.ListOf(text), false)
			return apply(c.name, text, c.args...)
		},
		kernel: ofArray("js?s", text, arrayJoinRow),
	}, {
		names: "array_append", args: "array array, x any", result: "array", nulls: nullIfFirst,
		doc: "Adds an element at the end.", example: "array_append(array(1), 2)",
		bind:   func(c *call) value { return c.withElement(c.name) },
		kernel: selecting("xo", func(all, a []cell) []cell { return append(all, a[1]) }),
		flow:   withNulls(2, 2, variant, flowArrayAppend).typed(appendedType, column.KindList),
	}, {
		names: "array_prepend", args: "array array, x any", result: "array", nulls: nullIfFirst,
		doc: "Adds an element at the start.", example: "array_prepend(array(1), 2)",
		needsFirst: 1,
		bind:       func(c *call) value { return c.withElement(c.name) },
		kernel:     selecting("xo", func(all, a []cell) []cell { return slices.Insert(all, 0, a[1]) }),
	}, {
		names: "array_insert", args: "array array, pos integral, x any", result: "array", nulls: nullIfFirstTwo,
		doc: "Inserts an element at a position, and pads with nulls.", example: "array_insert(array(1, 3), 2, 2)",
		needsFirst: 2,
		bind: func(c *call) value {
			element := null(c.args[0].t.Elem)
			element.at = c.x
			both, t := c.unify(c.name, element, c.args[2])
			return apply(c.name, column.ListOf(t), c.cast(c.args[0], column.ListOf(t), false), cast(c.args[1], integer), both[1])
		},
		kernel: ofCells("xxo", arrayInsert),
	}, {
		names: "array_remove", args: "array array, x any", result: "array", nulls: keepsPartsOfFirst,
		doc: "Removes the elements that equal a value.", example: "array_remove(array(3, 1), 1)",
		bind: func(c *call) value {
			if c.args[1].mayBeNull() && c.asFlink(c.x, removeNull) {
				return c.withElement("flink_array_remove")
			}
			return c.withElement(c.name)
		},
		kernel:  selecting("xx", func(all, a []cell) []cell { return among(all, a[1:], false) }),
		kernels: kernels{"flink_array_remove": byTypes(2, 2, always(asIs(flinkArrayRemove))).takingNulls()},
		flow: ofArray("jj", variant, func(all, more []column.Scalar) (column.Scalar, error) {
			return arrayOf(slices.DeleteFunc(all, func(x column.Scalar) bool { return alike(x, more[0]) })), nil
		}).keepingType(),
	}, {
		names: "array_compact", args: "array array", result: "array", nulls: withoutNullElements,
		doc: "Removes the nulls.", example: "array_compact(array(1, null))",
		bind:   (*call).sameType,
		kernel: selecting("x", func(all, _ []cell) []cell { return slices.DeleteFunc(all, cell.null) }),
		flow: ofArray("j", variant, func(all, _ []column.Scalar) (column.Scalar, error) {
			return arrayOf(slices.DeleteFunc(all, isNullScalar)), nil
		}).keepingType(),
	}, {
		names: "array_distinct", args: "array array", result: "array", nulls: keepsParts,
		doc: "Removes repeated elements.", example: "array_distinct(array(3, 1, 3))",
		bind:   (*call).comparingElements,
		kernel: selecting("x", func(all, _ []cell) []cell { return distinct(all) }),
		flow:   ofArray("j", variant, flowArrayDistinct).keepingType(),
	}, {
		names: "sort_array", args: "array array, [ascending boolean = true]", result: "array", nulls: keepsParts,
		doc: "Sorts the elements, with null as the smallest.", example: "sort_array(array(3, 1))",
		bind: (*call).comparingElements,
		kernel: selecting("x?x", func(all, a []cell) []cell {
			descending := len(a) == 2 && !a[1].isTrue()
			return inOrder(all, column.Order{Descending: descending, NullsLast: descending})
		}),
		flow: ofArray("j?x", variant, func(all, more []column.Scalar) (column.Scalar, error) {
			return sorted(all, len(more) == 1 && more[0].Int == 0)
		}).keepingType(),
	}, {
		names: "array_union", args: "a array, b array", result: "array", nulls: keepsParts,
		doc: "Returns the distinct elements of both arrays.", example: "array_union(array(1, 2), array(2, 3))",
		bind:   (*call).ofTwoArrays,
		kernel: selecting("xx", func(_, a []cell) []cell { return distinct(flattened(a)) }),
	}, {
		names: "array_intersect", args: "a array, b array", result: "array", nulls: nullsOfIntersection,
		doc: "Returns the distinct elements that both arrays have.", example: "array_intersect(array(1, 2), array(2))",
		bind:   (*call).ofTwoArrays,
		kernel: selecting("xx", func(all, a []cell) []cell { return distinct(among(all, a[1].elements(), true)) }),
	}, {
		names: "array_except", args: "a array, b array", result: "array", nulls: keepsPartsOfFirst,
		doc: "Returns the distinct elements of a that b lacks.", example: "array_except(array(1, 2), array(2))",
		bind:   (*call).ofTwoArrays,
		kernel: selecting("xx", func(all, a []cell) []cell { return distinct(among(all, a[1].elements(), false)) }),
	}, {
		names: "array_repeat", args: "x any, n int", result: "array", nulls: nullsOfRepetition,
		doc: "Returns an array that has a value n times.", example: "array_repeat('a', 2)",
		bind: func(c *call) value { return apply(c.name, column.ListOf(c.args[0].t), c.args...) },
		kernel: ofCells("ox", func(out *column.Vector, a []cell) error {
			if !fits(out, a[1].int()) {
				return errElements
			}
			return putArray(out, slices.Repeat(a[:1], int(max(a[1].int(), 0))))
		}),
	}, {
		names: "flatten", args: "arrays array", result: "array", nulls: nullsOfFlattened,
		doc: "Concatenates an array of arrays.", example: "flatten(array(array(1), array(2)))",
		bind: func(c *call) value {
			if c.args[0].t.Elem.Kind != column.KindList {
				c.fail(c.x, TypeMismatch, "flatten needs an array of arrays, not an %s", typeName(c.args[0].t))
			}
			return apply(c.name, c.args[0].t.Elem, c.args...)
		},
		kernel: ofCells("x", func(out *column.Vector, a []cell) error {
			if hasNull(a[0].elements()) {
				return putNull(out)
			}
			return putArray(out, flattened(a[0].elements()))
		}),
	}, {
		names: "arrays_zip", args: "array array...", result: "array of structs", nulls: nullsOfZipped,
		doc: "Pairs the elements at equal positions.", example: "arrays_zip(array(1), array('a'))",
		bind: func(c *call) value {
			var names []string
			for i, x := range c.x.Args {
				names = append(names, cmp.Or(FieldName(x), fmt.Sprint(i)))
			}
			return c.zip(names)
		},
		kernel: ofCells("x+", arraysZipRow),
	}, {
		names: "sequence", args: "start any, stop any, [step any]", result: "array", nulls: nullsOfSequence,
		doc: "Returns the integers, dates or timestamps from start to stop.", example: "sequence(1, 5, 2)",
		bind:    (*call).sequence,
		kernel:  ofCells("xx?x", makeSequence),
		kernels: kernels{"time_sequence": ofCells("xxx?xxx", makeTimeSequence)},
		rewrite: withoutCalendarStep,
	}}
}

// comparingElements is sameType for a function that compares the elements of an array.
func (c *call) comparingElements() value {
	c.ordered(c.args[0])
	return c.sameType()
}

// sought returns the second argument, which is compared with values of a type.
func (c *call) sought(among *column.Type) value {
	v := c.beside(c.args[1], among)
	if c.widerType(among, v.t) == nil {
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
	t := c.widerType(c.args[0].t.Elem, v.t)
	return apply(name, column.ListOf(t), c.cast(c.args[0], column.ListOf(t), false), c.cast(v, t, false))
}

// ordered refuses an array whose elements cannot be compared.
func (c *call) ordered(array value) value {
	c.comparedAs(array.at, array, array)
	return array
}

func (c *call) zip(names []string) value {
	var fields []value
	for _, array := range c.args {
		fields = append(fields, null(array.t.Elem))
	}
	return apply("arrays_zip", column.ListOf(c.makeStruct(c.x, names, fields).t), c.args...)
}

func (c *call) sequence() value {
	if c.args[0].t.IsVoid() && c.args[1].t.IsVoid() || len(c.args) == 3 && (c.args[2].t.IsVoid() || isText(c.args[2].t)) {
		c.args, _ = c.unify(c.name, c.args...)
	}
	bounds, t := c.unify(c.name, c.args[:2]...)
	switch step := c.args[2:]; {
	case isInteger(t) && len(c.x.Args) == len(c.args) && (len(step) == 0 || isInteger(step[0].t)):
		args, t := c.unify(c.name, c.args...)
		return apply(c.name, column.ListOf(t), args...)
	case !isMoment(t) || len(step) == 1 && !step[0].t.IsInterval():
		c.fail(c.x, TypeMismatch, "sequence takes integers, or dates or timestamps with an interval")
	}
	return c.timeSequence(bounds)
}

func (c *call) elementAt() value {
	t := c.args[0].t
	if t.Kind == column.KindMap {
		return c.member(c.x, c.args[0], c.cast(c.sought(t.Key), t.Key, true), false)
	}
	if c.NonANSI {
		c.name = "try_element_at"
	}
	return apply(c.name, t.Elem, c.args[0], c.argument(c.name, c.args[1], 'i'))
}

func (c *call) ofTwoArrays() value {
	args, t := c.unify(c.name, c.ordered(c.args[0]), c.ordered(c.args[1]))
	if a, b := c.args[0].t, c.args[1].t; c.dialect.CommonType(a, b) == nil &&
		!slices.ContainsFunc(c.args, c.holdsUntyped) {
		c.sparkRefuses(c.x, "%s cannot compare %s and %s: cast one of them", c.name, typeName(a), typeName(b))
	}
	if c.name == "arrays_overlap" {
		t = boolean
	}
	return apply(c.name, t, args...)
}

func (c *call) extremeElement() value { return apply(c.name, c.args[0].t.Elem, c.ordered(c.args[0])) }
