package dialect

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

// A nullRule returns the nulls of a call whose result has a type. It sees the arguments as bind got them.
type nullRule func(c *call, t *column.Type) nulls

// resultNulls applies the rule of the function. Flink's functions are null in more cases than Spark's.
func (c *call) resultNulls(given []value, t *column.Type) nulls {
	if c.f.nulls == nil || c.flinkValues || t.IsVariant() && c.plainVariants {
		return nulls{}
	}
	c.args = given
	return c.f.nulls(c, t)
}

func neverNull(*call, *column.Type) nulls { return nulls{never: true} }

// nullIfAny is for a function that is null only if an argument is. A string that bind casts counts as nullable.
func nullIfAny(c *call, t *column.Type) nulls {
	for i, v := range c.args {
		if isText(v.t) && !isText(t) && c.f.params[min(i, len(c.f.params)-1)].letter == 'x' && c.args[0].t.Primitive() {
			return nulls{}
		}
	}
	return nulls{never: noneNull(c.args)}
}

// nullOnError is for a function that is also null where it fails in ANSI mode.
func nullOnError(c *call, _ *column.Type) nulls { return nulls{never: noneNull(c.args) && !c.NonANSI} }

func nullIfFirst(c *call, _ *column.Type) nulls { return nulls{never: c.args[0].nulls.never} }

func nullIfFirstTwo(c *call, _ *column.Type) nulls { return nulls{never: noneNull(c.args[:2])} }

func nullIfAll(c *call, t *column.Type) nulls {
	return nulls{slices.ContainsFunc(c.args, func(v value) bool { return v.nullsAs(t).never }), oneOf(t, c.args).parts}
}

// nullIfElements is for a function that can also be null if an element of an array is.
func nullIfElements(c *call, _ *column.Type) nulls {
	hasNulls := func(v value) bool { return v.t.Kind == column.KindList && !v.element().never }
	return nulls{never: noneNull(c.args) && !slices.ContainsFunc(c.args, hasNulls)}
}

// nullableFirst is for a function that returns its first argument or null.
func nullableFirst(c *call, t *column.Type) nulls { return c.args[0].nullsAs(t).onlyIf(false) }

// keepsParts is nullIfAny for a result whose parts are those of the arguments of its kind.
func keepsParts(c *call, t *column.Type) nulls {
	alike := slices.DeleteFunc(slices.Clone(c.args), func(v value) bool { return v.t.Kind != t.Kind })
	return oneOf(t, alike).onlyIf(noneNull(c.args))
}

func keepsPartsOfFirst(c *call, t *column.Type) nulls {
	return c.args[0].nullsAs(t).onlyIf(noneNull(c.args))
}

func withoutNullElements(c *call, _ *column.Type) nulls {
	return nulls{noneNull(c.args), []nulls{{true, c.args[0].element().parts}}}
}

func nullsOfBranches(c *call, t *column.Type) nulls { return oneOf(t, c.args[1:]) }

func nullsOfCast(c *call, t *column.Type) nulls { return c.args[0].nullsAs(t) }

func nullsOfElement(c *call, _ *column.Type) nulls { return c.args[0].element().onlyIf(false) }

// nullsOfArray appends the nulls of each element as further parts, for indexedNulls.
func nullsOfArray(c *call, t *column.Type) nulls {
	n := nulls{true, []nulls{oneOf(t.Elem, c.args)}}
	for _, v := range c.args {
		n.parts = append(n.parts, v.nullsAs(t.Elem))
	}
	return n
}

func nullsOfMap(c *call, t *column.Type) nulls {
	return nulls{true, []nulls{{never: true}, oneOf(t.Elem, c.alternate()[1])}}
}

func nullsOfStruct(c *call, _ *column.Type) nulls { return structOf(c.args) }

func nullsOfNamedStruct(c *call, _ *column.Type) nulls { return structOf(c.alternate()[1]) }

func nullsOfIntersection(c *call, t *column.Type) nulls {
	n := keepsParts(c, t)
	n.parts[0].never = c.args[0].nullsAs(t).part(0).never || c.args[1].nullsAs(t).part(0).never
	return n
}

func nullsOfRepetition(c *call, _ *column.Type) nulls {
	return nulls{c.args[1].nulls.never, []nulls{c.args[0].nulls}}
}

func nullsOfFlattened(c *call, _ *column.Type) nulls {
	return c.args[0].element().onlyIf(c.args[0].nulls.never)
}

func nullsOfZipped(c *call, _ *column.Type) nulls {
	pair := nulls{never: true}
	for _, array := range c.args {
		pair.parts = append(pair.parts, array.element().onlyIf(false))
	}
	return nulls{noneNull(c.args), []nulls{pair}}
}

func nullsOfEntries(c *call, _ *column.Type) nulls {
	return nulls{noneNull(c.args), []nulls{{true, []nulls{{never: true}, c.args[0].element()}}}}
}

func nullsOfPairedArrays(c *call, _ *column.Type) nulls {
	return nulls{noneNull(c.args), []nulls{{never: true}, c.args[1].element()}}
}

// nullsOfTransformed is for an array or a map of the results of a lambda.
func nullsOfTransformed(c *call, t *column.Type) nulls {
	n := noNulls(t).onlyIf(noneNull(c.args))
	n.parts[len(n.parts)-1] = c.bodies[0].nulls
	return n
}

func nullsOfQuantifier(c *call, _ *column.Type) nulls {
	return nulls{never: noneNull(c.args) && noneNull(c.bodies)}
}

func nullsOfCollected(c *call, _ *column.Type) nulls {
	return nulls{true, []nulls{{true, c.args[0].nulls.parts}}}
}

func nullsOfPercentiles(_ *call, t *column.Type) nulls { return noNulls(t).onlyIf(false) }

func nullsOfIndexed(c *call, _ *column.Type) nulls {
	return indexedNulls(c.args[0], c.args[1], c.name != "get", c.name == "element_at" && !c.NonANSI)
}

// nullIfAnyOrBinary is for a function whose form for binary values is always nullable.
func nullIfAnyOrBinary(c *call, _ *column.Type) nulls {
	written := (*c.operands)[len(*c.operands)-len(c.args):]
	return nulls{never: noneNull(c.args) && slices.ContainsFunc(written, func(v value) bool {
		return v.t.Kind != column.KindBinary
	})}
}

func nullsOfDecoded(c *call, t *column.Type) nulls {
	if len(c.args) == 2 || len(c.args)%2 == 1 {
		return nulls{}
	}
	results := []value{c.args[len(c.args)-1]}
	for i := 2; i < len(c.args); i += 2 {
		results = append(results, c.args[i])
	}
	return oneOf(t, results)
}

// nullsOfFormatted is for to_char, which casts a string or a double to a decimal, and decodes UTF-8.
func nullsOfFormatted(c *call, _ *column.Type) nulls {
	t := c.args[0].t
	return nulls{never: noneNull(c.args) && !isText(t) && !isFloating(t) && (!isBytes(t) || c.binaryEncoding() != "")}
}

func nullsOfSequence(c *call, t *column.Type) nulls {
	return noNulls(t).onlyIf(noneNull(c.args) && countTexts(c.args) == 0)
}
