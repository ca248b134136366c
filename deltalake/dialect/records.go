package dialect

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

func recordFunctions() []*function {
	return []*function{{
		names: "from_json", args: "json string, schema string, [options map]", result: "type of the schema",
		doc: "Parses JSON.", example: `from_json('{"a": 1}', 'a INT')`,
		bind: func(c *call) value {
			t := c.schema(1)
			if t.Primitive() || !hasTextKeys(t) {
				c.fail(c.args[1].at, TypeMismatch, "from_json makes a STRUCT, an ARRAY or a MAP, and the keys of maps are strings")
			}
			return apply(c.name, t, c.withOptions(2, "mode")...)
		},
		kernel: ofCells("xx?x+", fromJSON),
	}, {
		names: "to_json", args: "x any, [options map]", returns: text,
		doc: "Writes an array, a map, a struct or a variant as JSON.", example: "to_json(map('a', 1))",
		bind: func(c *call) value {
			if c.args[0].t.Primitive() {
				c.fail(c.args[0].at, TypeMismatch, "to_json needs an ARRAY, a MAP or a STRUCT, not a value of type %s",
					typeName(c.args[0].t))
			}
			return apply(c.name, text, c.withOptions(1, "ignoreNullFields")...)
		},
		kernel: ofCells("x?x+", func(out *column.Vector, a []cell) error {
			text, err := recordOptions(a[1:]).appendJSON(nil, a[0])
			out.AppendBytes(text)
			return err
		}),
		flow: ofScalars("j", text, func(a []column.Scalar) (column.Scalar, error) {
			t, err := jsonOf(a[0])
			return column.TextOf(string(t)), err
		}).direct(flowJSONKernel, column.KindList, column.KindMap, column.KindStruct),
	}, {
		names: "schema_of_json", args: "json string", returns: text, nulls: neverNull,
		doc: "Returns the schema of a constant JSON text.", example: "schema_of_json('[1]')",
		bind: func(c *call) value {
			var sample any
			d := json.NewDecoder(bytes.NewBufferString(c.word(0)))
			d.UseNumber()
			c.check(c.x, InvalidConstant, d.Decode(&sample))
			return textLiteral(schemaOf([]any{sample}))
		},
	}, {
		names: "from_csv", args: "csv string, schema string, [options map]", result: "struct", nulls: nullIfAny,
		doc: "Parses a line of CSV.", example: "from_csv('1,x', 'a INT, b STRING')",
		bind: func(c *call) value {
			return apply(c.name, c.flatStruct(c.schema(1)), c.withOptions(2, "mode", "sep", "delimiter", "nullValue")...)
		},
		kernel: ofCells("xx?x+", fromCSVRow),
	}, {
		names: "to_csv", args: "struct any, [options map]", returns: text,
		doc: "Writes a struct as a line of CSV.", example: "to_csv(struct(1, 'x'))",
		bind: func(c *call) value {
			c.flatStruct(c.args[0].t)
			return apply(c.name, text, c.withOptions(1, "sep", "delimiter", "nullValue")...)
		},
		kernel: ofCells("x?x+", toCSVRow),
	}}
}

func hasTextKeys(t *column.Type) bool {
	return (t.Key == nil || isText(t.Key)) && !slices.ContainsFunc(partsOf(t), func(part *column.Type) bool {
		return !hasTextKeys(part)
	})
}

func (c *call) flatStruct(t *column.Type) *column.Type {
	if t.Fields == nil || slices.ContainsFunc(partsOf(t),
		func(part *column.Type) bool { return !part.Primitive() || part.Kind == column.KindBinary }) {
		c.fail(c.x, expr.Unsupported, "%s needs a STRUCT without nested and binary fields, not %s", c.name, typeName(t))
	}
	return t
}

// schema returns the type in a constant argument, which may be a list of columns.
func (c *call) schema(i int) *column.Type {
	written, err := syntax.ParseType(c.word(i), syntax.Spark)
	if err != nil {
		written = &syntax.Type{Name: "struct"}
		written.Fields, err = syntax.ParseColumns(c.word(i), syntax.Spark)
	}
	c.check(c.args[i].at, InvalidConstant, err)
	t, err := Spark.Type(written)
	c.check(c.args[i].at, expr.UnknownType, err)
	if column.FieldIndex(t.Fields, "_corrupt_record") >= 0 {
		c.fail(c.args[i].at, expr.Unsupported,
			"the field _corrupt_record is not supported: keep the text in a column of its own")
	}
	return t
}

// withOptions returns the arguments, with names and values in place of the constant map at a position.
func (c *call) withOptions(at int, known ...string) []value {
	if len(c.args) == at {
		return c.args
	}
	args, where := slices.Clone(c.args[:at]), c.args[at].at
	options, ok := c.args[at].constant()
	if !ok {
		c.fail(where, expr.WrongArguments, "the options of %s must be a constant map", c.name)
	}
	names, values, err := options.Parts()
	c.check(where, InvalidConstant, err)
	known = append(known, "dateFormat", "timestampFormat", "timestampNTZFormat")
	for i, name := range names {
		key, v := strings.ToLower(name), textLiteral(values[i].Text())
		v.at = where
		switch {
		case !column.ContainsFold(known, name):
			c.fail(where, expr.Unsupported, "%s does not support the option %s: it has %s", c.name, name,
				strings.Join(known, ", "))
		case key == "mode" && !column.ContainsFold([]string{"PERMISSIVE", "FAILFAST"}, values[i].Text()):
			c.fail(where, InvalidConstant, "the mode of %s is PERMISSIVE or FAILFAST", c.name)
		case strings.HasSuffix(key, "format"):
			c.argument(c.name, v, 'f')
		}
		args = append(args, textLiteral(key), v)
	}
	return args
}

// schemaOf returns the type that Spark infers for decoded values of JSON.
func schemaOf(samples []any) string {
	kinds, fields := map[string]bool{}, map[string][]any{}
	var elements []any
	for _, sample := range samples {
		switch x := sample.(type) {
		case bool:
			kinds["BOOLEAN"] = true
		case string:
			kinds["STRING"] = true
		case json.Number:
			if _, err := x.Int64(); err == nil {
				kinds["BIGINT"] = true
			} else {
				kinds["DOUBLE"] = true
			}
		case []any:
			kinds["ARRAY"], elements = true, append(elements, x...)
		case map[string]any:
			kinds["STRUCT"] = true
			for name, member := range x {
				fields[name] = append(fields[name], member)
			}
		}
	}
	switch kind := strings.Join(slices.Sorted(maps.Keys(kinds)), " "); kind {
	case "BOOLEAN", "BIGINT", "DOUBLE", "BIGINT DOUBLE":
		return strings.TrimPrefix(kind, "BIGINT ")
	case "ARRAY":
		return "ARRAY<" + schemaOf(elements) + ">"
	case "STRUCT":
		var parts []string
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			written := name
			word := syntax.Lex(name, syntax.Spark)[0]
			if word.Kind != syntax.WordToken || word.Text != name || name[0] >= '0' && name[0] <= '9' {
				written = syntax.QuoteName(name, syntax.Spark)
			}
			parts = append(parts, written+": "+schemaOf(fields[name]))
		}
		return "STRUCT<" + strings.Join(parts, ", ") + ">"
	}
	return "STRING"
}
