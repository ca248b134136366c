package dialect

import (
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

func jsonFunctions(f functionTable) {
	f.add("get_json_object", "ss", func(c *call) value {
		c.tryConstant(c.args[1], apply(c.name, text, textLiteral(""), c.args[1]))
		return apply(c.name, text, c.args...)
	})
	f.plain("parse_json", "s", column.VariantType())
	f.add("to_json", "x?m", func(c *call) value {
		if c.args[0].t.Primitive() {
			c.fail(c.args[0].at, TypeMismatch, "to_json needs an ARRAY, a MAP or a STRUCT, not a value of type %s", typeName(c.args[0].t))
		}
		return apply(c.name, text, c.withOptions(1, "ignoreNullFields")...)
	})
	f.add("json_value", "sp", (*call).jsonValue).keywords = "RETURNING,NULL ON EMPTY,NULL ON ERROR,DEFAULT ON EMPTY,DEFAULT ON ERROR"
	f.add("json_query", "sp", func(c *call) value { return apply(c.name, text, c.args...) }).keywords = "WITHOUT WRAPPER,NULL ON EMPTY,NULL ON ERROR"
	f.add("json_exists", "sp", func(c *call) value { return apply(c.name, boolean, c.args...) }).keywords = "FALSE ON ERROR"
	f.add("json_string", "x", func(c *call) value { return c.asJSON(c.args[0]) })
	f.add("json_array", "?x+", func(c *call) value {
		members := make([]value, len(c.args))
		for i, a := range c.args {
			members[i] = c.jsonMember(a, c.keywords["NULL ON NULL"] != nil)
		}
		return enclosed("[", members, "]")
	}).keywords = "NULL ON NULL,ABSENT ON NULL"
	f.add("json_object", "?x+", (*call).jsonObject).keywords = "NULL ON NULL,ABSENT ON NULL"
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
	if (c.keywords[clause] != nil || c.keywords["DEFAULT ON EMPTY"] != nil) && strings.HasPrefix(strings.ToLower(strings.TrimSpace(c.word(1))), "lax") {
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
	if x, ok := v.at.(*syntax.Call); ok && slices.Contains([]string{"json_object", "json_array"}, strings.ToLower(x.Name.String())) {
		return v
	}
	switch {
	case isText(v.t) || isDate(v.t):
		return apply("json_quote", text, cast(v, text))
	case isFloating(v.t): // as a decimal, and null if it is not finite
		return apply("json_value", text, apply("float_text", text, v), textLiteral("$"))
	case !isNumber(v.t) && v.t.Kind != column.KindBoolean:
		c.fail(v.at, expr.Unsupported, "%s takes strings, numbers, booleans and dates, not a value of type %s: cast it", c.name, typeName(v.t))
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
