package dialect

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

func variantFunctions() []*function {
	return []*function{{
		names: "parse_json", args: "json text", returns: variant, nulls: nullIfAny,
		doc: "Parses JSON into a variant.", example: `parse_json('{"a": [1]}')`,
		bind: func(c *call) value { return apply(c.variantKernel(c.name), variant, c.args...) },
		kernel: ofScalars("s", variant, func(a []column.Scalar) (column.Scalar, error) {
			v, err := parseVariant(a[0].Str)
			if err != nil {
				return a[0], err
			}
			return v.Scalar()
		}),
		kernels: kernels{"exact_parse_json": parseVariantKernel(false)},
		flow:    ofScalars("s", variant, flowParseJSON),
	}, {
		names: "try_parse_json", args: "json text", returns: variant,
		doc: "Is parse_json, but null where that fails.", example: "try_parse_json('{')",
		bind: func(c *call) value {
			if c.plainVariants {
				return c.tried()
			}
			return apply(c.name, variant, c.args...)
		},
		kernel: parseVariantKernel(true),
	}, {
		names: "variant_get", args: "variant any, path path, [type string]", result: "variant or that type",
		label: showing(2),
		doc:   "Returns the value at a path, cast to a type.", example: "variant_get(parse_json('[7]'), '$[0]', 'int')",
		bind:   (*call).variantGet,
		kernel: ofCells("xx", variantGetRow),
		kernels: kernels{
			"exact_variant_get": ofVariants("xx", variantGetRow),
			"exact_variant":     ofVariants("x", func(out *column.Vector, a []cell) error { return putCell(out, a[0]) }),
			"cast_variant":      ofVariants("xxx", castVariant),
		},
	}, {
		names: "try_variant_get", args: "variant any, path path, [type string]", result: "variant or that type",
		label: showing(2),
		doc:   "Is variant_get, but null where that fails.", example: "try_variant_get(parse_json('[7]'), '$', 'int')",
		bind: (*call).variantGet,
	}, {
		names: "to_variant_object", args: "x any", returns: variant, nulls: nullIfFirst,
		doc: "Converts an array, a map or a struct to a variant.", example: "to_variant_object(map('a', 1))",
		bind: func(c *call) value {
			if t := c.args[0].t; t.Primitive() || t.IsVariant() || !fitsVariant(t) || anyPart(t, (*column.Type).IsVoid) {
				c.fail(c.x, TypeMismatch,
					"%s needs an ARRAY, a STRUCT or a MAP with string keys, "+
						"without intervals and untyped NULLs, not %s", c.name, typeName(t))
			}
			return apply(c.name, variant, c.args...)
		},
		kernel: ofVariants("x", putVariant),
	}, {
		names: "is_variant_null", args: "v variant", returns: boolean, nulls: neverNull,
		doc: "Tests whether a variant is JSON's null.", example: "is_variant_null(parse_json('null'))",
		bind: (*call).isVariantNull,
		kernel: ofVariants("o", func(out *column.Vector, a []cell) error {
			return putScalar(out, column.BoolOf(!a[0].null() && bytes.HasPrefix(a[0].variant().Value, []byte{0})))
		}),
	}, {
		names: "is_valid_variant", args: "v variant", returns: boolean, nulls: nullIfAny,
		doc: "Tests whether the bytes of a variant are well-formed.", example: "is_valid_variant(parse_json('1'))",
		kernel: ofVariants("x", func(out *column.Vector, a []cell) error {
			_, err := a[0].decoded()
			return putScalar(out, column.BoolOf(err == nil))
		}),
	}, {
		names: "schema_of_variant", args: "v variant", returns: text, nulls: nullIfAny,
		doc: "Returns the type of a variant's value.", example: `schema_of_variant(parse_json('{"a": 1}'))`,
		kernel: ofVariants("x", func(out *column.Vector, a []cell) error {
			v, err := a[0].decoded()
			out.AppendString(schemaText(variantSchema(v), "OBJECT"))
			return err
		}),
	}}
}

// ofVariants is ofCells for a function to which JSON's null is a value.
func ofVariants(takes string, row func(out *column.Vector, a []cell) error) kernel {
	return ofCells(takes, row).changed(func(f *expr.Function) { f.ExactVariants = true })
}

func (b *binder) variantKernel(name string) string {
	if b.plainVariants {
		return name
	}
	return "exact_" + name
}

// exactVariant keeps JSON's null in a column of variants, which the evaluator otherwise reads as NULL.
func (b *binder) exactVariant(v value) value {
	if b.plainVariants || b.records != nil || !v.t.IsVariant() || v.e.Op != "col" || v.e.Maybe {
		return v
	}
	return apply("exact_variant", variant, v)
}

// isVariantNull sees JSON's null in every dialect, or it could never be true.
func (c *call) isVariantNull() value {
	v := c.args[0]
	if x, ok := v.at.(syntax.Expr); ok && c.plainVariants {
		exact, rules := *c.binder, *c.Rules
		rules.plainVariants, exact.Rules = false, &rules
		v = cast(exact.bind(x), v.t)
	}
	return apply(c.name, boolean, v)
}

// variantCast is Spark's cast from or to a variant.
func (b *binder) variantCast(v value, t *column.Type, try bool) value {
	if t.IsVariant() {
		return apply("to_variant_object", t, v)
	}
	return apply("cast_variant", t, v, literal(column.BoolOf(try)), textLiteral(b.ZoneName()))
}

// fitsVariant reports whether Spark converts between a type and variants.
func fitsVariant(t *column.Type) bool {
	return !anyPart(t, func(t *column.Type) bool { return t.IsInterval() || t.Key != nil && !isText(t.Key) })
}

// anyPart reports whether a type, or one within it, passes a test.
func anyPart(t *column.Type, test func(*column.Type) bool) bool {
	return test(t) || slices.ContainsFunc(partsOf(t), func(part *column.Type) bool { return anyPart(part, test) })
}

// parseVariant reads the first value of a text. A number must end at a blank, so 0815 is not 0.
func parseVariant(text string) (v column.Variant, err error) {
	first := firstJSON([]byte(text))
	if first == nil {
		return v, fmt.Errorf("%.80q is not JSON; try_parse_json is null there", text)
	}
	err = v.UnmarshalJSON(first)
	return v, err
}

func parseVariantKernel(try bool) kernel {
	return ofVariants("x", func(out *column.Vector, a []cell) error {
		v, err := parseVariant(a[0].text())
		if err != nil && try {
			return putNull(out)
		}
		out.AppendVariant(v)
		return err
	})
}

func flowParseJSON(a []column.Scalar) (column.Scalar, error) {
	var v column.Variant
	if err := v.UnmarshalJSON([]byte(a[0].Str)); err != nil {
		return a[0], err
	}
	return v.Scalar()
}

func (c *call) variantGet() value {
	switch t := c.args[0].t; {
	case isText(t) && len(c.args) == 2: // Databricks' text:path
		return apply("get_json_object", text, c.args...)
	case !t.IsVariant() && !t.IsVoid():
		c.fail(c.args[0].at, TypeMismatch, "%s needs a VARIANT, not a value of type %s: use parse_json", c.name, typeName(t))
	}
	v := apply(c.variantKernel("variant_get"), variant, cast(c.args[0], variant), c.args[1])
	if len(c.args) == 2 {
		return v
	}
	return c.cast(v, c.schema(2), c.name == "try_variant_get")
}

func variantGetRow(out *column.Vector, a []cell) error {
	path, err := jsonPaths(a[1].text())
	if err != nil {
		return err
	}
	found, ok, err := a[0].v.VariantAt(a[0].i, path...)
	if ok {
		out.AppendVariant(found)
	} else {
		out.AppendNull()
	}
	return err
}
