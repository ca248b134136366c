package dialect

import "github.com/weirstream/weir/deltalake/column"

func variantFunctions() []*function {
	return []*function{{
		names: "parse_json", args: "json string", returns: variant, nulls: nullIfAny,
		doc: "Parses JSON into a variant.", example: `parse_json('{"a": [1]}')`,
		kernel: ofScalars("s", variant, parseJSONRow),
	}, {
		names: "try_parse_json", args: "json string", returns: variant,
		doc: "Is parse_json, but null where that fails.", example: "try_parse_json('{')",
		bind: (*call).tried,
	}, {
		names: "variant_get", args: "variant any, path path, [type string]", result: "variant or that type",
		doc: "Returns the value at a path, cast to a type.", example: "variant_get(parse_json('[7]'), '$[0]', 'int')",
		bind:   (*call).variantGet,
		kernel: ofCells("xx", variantGetRow),
	}, {
		names: "try_variant_get", args: "variant any, path path, [type string]", result: "variant or that type",
		doc: "Is variant_get, but null where that fails.", example: "try_variant_get(parse_json('[7]'), '$', 'int')",
		bind: (*call).variantGet,
	}}
}

func parseJSONRow(a []column.Scalar) (column.Scalar, error) {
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
	case !t.IsVariant():
		c.fail(c.args[0].at, TypeMismatch, "%s needs a VARIANT, not a value of type %s: use parse_json", c.name, typeName(t))
	}
	v := apply("variant_get", column.VariantType(), c.args[:2]...)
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
