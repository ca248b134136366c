package dialect

import (
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

func jsonFunctions() []*function {
	return []*function{{
		names: "get_json_object", args: "json string, path string", returns: text,
		doc: "Returns the value at a path as text.", example: `get_json_object('{"a": [1]}', '$.a[0]')`,
		bind: func(c *call) value {
			c.tryConstant(c.args[1], apply(c.name, text, textLiteral(""), c.args[1]))
			return apply(c.name, text, c.args...)
		},
		kernel: perRow("ss", text, getJSONObjectRow),
	}, {
		names: "json_array_length", args: "json string", returns: integer,
		doc: "Counts the elements of a JSON array.", example: "json_array_length('[1, 2]')",
		kernel: ofMembers("x", '[', func(out *column.Vector, _ []string, values [][]byte, _ []cell) error {
			return putScalar(out, ofInt(int64(len(values))))
		}),
	}, {
		names: "json_object_keys", args: "json string", returns: texts,
		doc: "Returns the keys of a JSON object.", example: `json_object_keys('{"a": 1}')`,
		kernel: ofMembers("x", '{', func(out *column.Vector, keys []string, _ [][]byte, _ []cell) error {
			for _, key := range keys {
				out.Children[0].AppendString(key)
			}
			return putBuilt(out)
		}),
	}, {
		names: "json_value", args: "json string, path path", returns: text,
		doc: "Returns the scalar at a path.", example: `json_value('{"a": 1}', '$.a')`,
		keywords: "RETURNING,NULL ON EMPTY,NULL ON ERROR,DEFAULT ON EMPTY,DEFAULT ON ERROR",
		bind:     (*call).jsonValue,
		kernel: atPath(text, func(c *expr.Call, value []byte) error {
			if value == nil || isContainer(value) {
				return c.SetNull()
			}
			return setJSON(c, value, appendBigDecimal)
		}),
		notInSpark: "json_value",
	}, {
		names: "json_query", args: "json string, path path", returns: text,
		doc: "Returns the array or object at a path.", example: `json_query('{"a": [1]}', '$.a')`,
		keywords: "WITHOUT WRAPPER,NULL ON EMPTY,NULL ON ERROR",
		kernel: atPath(text, func(c *expr.Call, value []byte) error {
			if value == nil || !isContainer(value) {
				return c.SetNull()
			}
			return setJSON(c, value, appendBigDecimal)
		}),
		notInSpark: "json_query",
	}, {
		names: "json_exists", args: "json string, path path", returns: boolean,
		doc: "Tests whether a path leads to a value.", example: `json_exists('{"a": 1}', '$.b')`,
		keywords:   "FALSE ON ERROR",
		kernel:     atPath(boolean, func(c *expr.Call, value []byte) error { return c.SetBool(value != nil) }),
		notInSpark: "json_exists",
	}, {
		names: "json_string", args: "x any", returns: text,
		doc: "Writes a scalar as JSON.", example: "json_string('a')",
		bind: func(c *call) value { return c.asJSON(c.args[0]) },
		kernels: kernels{
			"json_quote": perRow("s", text, func(c *expr.Call) error {
				c.Out = appendJSONString(c.Out, string(c.Text(0)))
				return c.SetText(nil)
			}),
		},
		notInSpark: "json_string",
	}, {
		names: "json_array", args: "[element any...]", returns: text, nulls: neverNull,
		doc: "Writes a JSON array.", example: "json_array(1, 'a')",
		keywords: "NULL ON NULL,ABSENT ON NULL",
		bind: func(c *call) value {
			members := make([]value, len(c.args))
			for i, a := range c.args {
				members[i] = c.jsonMember(a, c.keywords["NULL ON NULL"] != nil)
			}
			return enclosed("[", members, "]")
		},
		notInSpark: "json_array",
	}, {
		names: "json_object", args: "[key_or_value any...]", returns: text, nulls: neverNull,
		doc: "Writes a JSON object.", example: "json_object('a' VALUE 1)",
		keywords:   "NULL ON NULL,ABSENT ON NULL",
		bind:       (*call).jsonObject,
		notInSpark: "json_object",
	}}
}

// jsonValue binds JSON_VALUE. Where a path leads to no scalar, a lax one is empty and a strict one is an error.
func (c *call) jsonValue() value {
	v := apply(c.name, text, c.args...)
	if returning := c.keywords["RETURNING"]; returning != nil {
		t, err := c.dialect.Type(returning.Type)
		c.check(returning, expr.UnknownType, err)
		v = c.spark().cast(v, t, false)
	}
	clause := "DEFAULT ON ERROR"
	if (c.keywords[clause] != nil || c.keywords["DEFAULT ON EMPTY"] != nil) &&
		strings.HasPrefix(strings.ToLower(strings.TrimSpace(c.word(1))), "lax") {
		clause = "DEFAULT ON EMPTY"
	}
	if c.keywords[clause] == nil {
		return v
	}
	fallback := c.cast(c.bind(c.keywords[clause].Value), v.t, false)
	return nullWhere(isNull(c.args[0]), apply("coalesce", v.t, v, fallback))
}

// asJSON returns the JSON text of a value. That of a call which makes JSON is its result.
func (c *call) asJSON(v value) value {
	if x, ok := v.at.(*syntax.Call); ok &&
		slices.Contains([]string{"json_object", "json_array"}, strings.ToLower(x.Name.String())) {
		return v
	}
	switch {
	case isText(v.t) || isDate(v.t):
		return apply("json_quote", text, cast(v, text))
	case isFloating(v.t): // as a decimal, and null if it is not finite
		return apply("json_value", text, apply("float_text", text, v), textLiteral("$"))
	case !isNumber(v.t) && v.t.Kind != column.KindBoolean:
		c.fail(v.at, expr.Unsupported, "%s takes strings, numbers, booleans and dates, not a value of type %s: cast it",
			c.name, typeName(v.t))
	}
	return c.spark().cast(v, text, false)
}

// jsonMember is asJSON, but with keepNull the text of a null is "null".
func (c *call) jsonMember(v value, keepNull bool) value {
	if keepNull {
		return apply("coalesce", text, c.asJSON(v), textLiteral("null"))
	}
	return c.asJSON(v)
}

// jsonObject binds JSON_OBJECT. Flink sorts the keys, and keeps the last value of each.
func (c *call) jsonObject() value {
	members := map[string]value{}
	for i, v := range c.alternate()[1] {
		key := operation("||", text, apply("json_quote", text, textLiteral(c.word(2*i))), textLiteral(":"))
		members[c.word(2*i)] = operation("||", text, key, c.jsonMember(v, c.keywords["ABSENT ON NULL"] == nil))
	}
	var sorted []value
	for _, key := range slices.Sorted(maps.Keys(members)) {
		sorted = append(sorted, members[key])
	}
	return enclosed("{", sorted, "}")
}

// enclosed joins the members that are not null with commas.
func enclosed(start string, members []value, end string) value {
	joined := apply("concat_ws", text, append([]value{textLiteral(",")}, members...)...)
	return apply("concat", text, textLiteral(start), joined, textLiteral(end))
}
