package dialect

import (
	"math"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/deltalake/functions"
	"github.com/weirstream/weir/internal/syntax"
)

var tinyint = column.Of(column.KindByte)

func sparkConditions(f functionTable) {
	f.add("equal_null", "xx", func(c *call) value { return c.compare(c.x, "<=>", c.args[0], c.args[1]) })
	f.add("nullifzero", "x", func(c *call) value { return c.as("nullif", c.args[0], integerLiteral(0)) })
	f.add("zeroifnull", "x", func(c *call) value { return c.as("coalesce", c.args[0], integerLiteral(0)) })
	f.add("isnan", "n", func(c *call) value { return isNaN(c.args[0]) })
	f.add("nanvl", "nn", func(c *call) value {
		if c.args[0].t.Kind != column.KindFloat {
			c.args[0] = cast(c.args[0], double)
		}
		return c.choose(c.name, []value{isNaN(c.repeatable(c.args[0]))}, []value{c.args[1], c.args[0]})
	})
	f.add("decode", "xx+", (*call).decode)
	f.add("typeof", "x", func(c *call) value { return textLiteral(sparkTypeName(c.args[0].t)) })
	f.add("raise_error", "s", func(c *call) value { return apply(c.name, column.VoidType(), c.args...) })
	f.add("assert_true", "B?s", func(c *call) value {
		c.orElse(1, textLiteral(syntax.Print(c.x.Args[0], syntax.Spark)+" is not true"))
		return nullWhere(c.args[0], c.as("raise_error", c.args[1]))
	})
	f.add("boolean tinyint smallint int bigint float double decimal string binary timestamp", "x", func(c *call) value {
		t, err := Spark.Type(&syntax.Type{Name: c.name})
		c.check(c.x, expr.UnknownType, err)
		return c.to(c.args[0], t)
	})
}

func isZero(v value) value { return condition("=", v, integerLiteral(0)) }

func isNaN(v value) value { return condition("<=>", cast(v, double), cast(textLiteral("NaN"), double)) }

// as binds the call as one of another function, with arguments that are checked already.
func (c *call) as(name string, args ...value) value {
	for i := range args {
		if args[i].at == nil {
			args[i].at = c.x
		}
	}
	return c.functions[name].bind(&call{binder: c.spark(), x: c.x, name: name, args: args})
}

// tries defines the variants of functions that start with try_, which are null where those fail.
func (f functionTable) tries(names, takes string) {
	for _, name := range strings.Fields(names) {
		f.add("try_"+name, takes, func(c *call) value {
			return c.orNull(func(args []value) value { return c.as(name, args...) }, c.args...)
		})
	}
}

// decode reads bytes in a character set, or with more arguments is a CASE in which null equals null.
func (c *call) decode() value {
	if len(c.args) == 2 {
		return apply(c.name, text, c.argument(c.name, c.args[0], 'b'), c.argument(c.name, c.args[1], 's'))
	}
	var tests, results []value
	rest := c.args[1:]
	for ; len(rest) > 1; rest = rest[2:] {
		tests, results = append(tests, c.compare(c.x, "<=>", c.repeatable(c.args[0]), rest[0])), append(results, rest[1])
	}
	return c.choose(c.name, tests, append(results, append(rest, c.as("string", null(text)))[0]))
}

// sparkTypeName returns the name of a type as typeof has it.
func sparkTypeName(t *column.Type) string {
	switch {
	case t.IsVoid():
		return "void"
	case t.Primitive() || t.IsVariant():
		return strings.ToLower(typeName(t))
	}
	var parts []string
	for i, part := range partsOf(t) {
		parts = append(parts, sparkTypeName(part))
		if t.Fields != nil {
			parts[i] = t.Fields[i].Name + ":" + parts[i]
		}
	}
	return map[column.Kind]string{column.KindList: "array<", column.KindMap: "map<", column.KindStruct: "struct<"}[t.Kind] + strings.Join(parts, ",") + ">"
}

func sparkNumbers(f functionTable) {
	f.plain("acosh asinh atanh expm1 rint", "n", double)
	f.plain("hypot", "nn", double)
	f.plain("factorial", "i", bigint)
	f.plain("width_bucket", "nnni", bigint)
	f.alias("getbit bit_get", "getbit", "Ii", tinyint)
	f.add("shiftrightunsigned", "Ii", func(c *call) value { return shift(c.name, c.args[0], c.args[1]) })
	f.add("log1p", "n", func(c *call) value {
		return nullWhere(condition("<=", c.repeatable(c.args[0]), integerLiteral(-1)), apply(c.name, double, c.args...))
	})
	for name, of := range map[string]string{"cot": "tan", "sec": "cos", "csc": "sin"} {
		f.add(name, "n", func(c *call) value {
			return apply("flink_divide", double, doubleLiteral(1), apply(of, double, c.args...))
		})
	}
	f.add("positive", "n", func(c *call) value { return c.args[0] })
	f.add("negative", "n", func(c *call) value { return c.negated(c.args[0]) })
	f.add("bround", "n?i", func(c *call) value { return c.roundAt(c.name, c.args[0]) })
	f.add("randn", "", func(c *call) value { // by the Box-Muller transform
		times := func(a, b value) value { return operation("*", double, a, b) }
		radius := c.as("sqrt", times(doubleLiteral(-2), c.as("ln", operation("-", double, doubleLiteral(1), c.as("rand")))))
		return times(radius, c.as("cos", times(doubleLiteral(2*math.Pi), c.as("rand"))))
	})
	for name, op := range map[string]string{"try_add": "+", "try_subtract": "-", "try_multiply": "*", "try_divide": "/", "try_mod": "%"} {
		f.add(name, "xx", func(c *call) value {
			compute := func(a []value) value { return c.spark().arithmetic(c.x, op, a[0], a[1]) }
			if divisor := c.args[1]; op == "/" && isNumber(c.args[0].t) && isNumber(divisor.t) && !divisor.random && isFloating(compute(c.args).t) {
				return nullWhere(isZero(divisor), compute(c.args))
			}
			return c.orNull(compute, c.args...)
		})
	}
}

// roundAt calls a function that rounds to the constant digits of the second argument.
func (c *call) roundAt(name string, v value) value {
	t, places := v.t, c.places()
	if isDecimal(t) {
		t = c.roundedType(t, places)
	}
	return apply(name, t, v, integerLiteral(int64(places)))
}

// asDecimal is the implicit cast of a number to a parameter of any decimal type.
func (b *binder) asDecimal(v value) value {
	switch v.t.Kind {
	case column.KindFloat:
		return b.to(v, column.DecimalOf(14, 7))
	case column.KindDouble:
		return b.to(v, column.DecimalOf(30, 15))
	default:
		return cast(v, Spark.asDecimal(v.t))
	}
}

func sparkText(f functionTable) {
	f.add("len", "b", func(c *call) value { return c.as("length", c.args...) })
	f.add("bit_length", "b", func(c *call) value { return c.arithmetic(c.x, "*", c.as("octet_length", c.args...), integerLiteral(8)) })
	f.add("space", "i", func(c *call) value { return apply("repeat", text, textLiteral(" "), c.args[0]) })
	f.add("quote", "s", func(c *call) value {
		return apply("concat", text, textLiteral("'"), apply("replace", text, c.args[0], textLiteral("'"), textLiteral(`\'`)), textLiteral("'"))
	})
	f.add("like ilike", "ss", func(c *call) value {
		return c.spark().matches(&syntax.Like{Span: c.x.Span, Op: strings.ToUpper(c.name)}, c.args[0], c.args[1])
	})
	f.add("elt", "is+", func(c *call) value {
		return c.member(c.x, c.as("array", c.args[1:]...), operation("-", bigint, c.args[0], integerLiteral(1)), false)
	})
	f.plain("soundex", "s", text)
	f.plain("luhn_check is_valid_utf8", "s", boolean)
	f.plain("levenshtein", "ss?i", integer)
	f.plain("find_in_set", "ss", integer)
	f.plain("regexp_instr", "sr?i", integer)
	f.plain("bin", "i", text)
	f.plain("conv", "cii", text)
	f.plain("encode", "ss", binary)
	f.plain("parse_url", "ss?s", text)
	f.add("hash", "x+", func(c *call) value { return c.hash(integer) })
	f.add("mask", "s?ssss", func(c *call) value {
		c.orElse(1, textLiteral("X"), textLiteral("x"), textLiteral("n"), null(text))
		return apply(c.name, text, c.args...)
	})
	f.add("format_string printf", "s?x+", func(c *call) value {
		for _, v := range c.args {
			if !isNumber(v.t) && !isText(v.t) && v.t.Kind != column.KindBoolean {
				c.fail(v.at, expr.Unsupported, "%s does not take a value of type %s, of which Spark prints its internal form: cast it to STRING", c.name, typeName(v.t))
			}
		}
		return apply("format_string", text, c.args...)
	})
	f.add("format_number", "nx", func(c *call) value {
		if !isText(c.args[1].t) {
			c.args[1] = c.argument(c.name, c.args[1], 'I')
		}
		return apply(c.name, text, c.args...)
	})
	f.add("to_char to_varchar", "xs", (*call).toChar)
	f.add("to_number", "ss", func(c *call) value { return apply(c.name, c.numberFormat(), c.args...) })
	f.add("to_binary", "s?s", func(c *call) value {
		c.orElse(1, textLiteral("hex"))
		if encoding := c.binaryEncoding(); encoding != "" {
			return apply(map[string]string{"hex": "unhex", "base64": "checked_unbase64"}[encoding], binary, c.args[0])
		}
		return cast(c.args[0], binary)
	})
	f.tries("to_number", "ss")
	f.tries("to_binary", "s?s")
	f.tries("url_decode", "s")
	f.tries("parse_url", "ss?s")
}

func (c *call) hash(t *column.Type) value {
	for _, v := range c.args {
		if !v.t.Ordered() {
			c.fail(v.at, TypeMismatch, "%s does not take maps and variants, because equal ones can have different hashes", c.name)
		}
	}
	return apply(c.name, t, c.args...)
}

func (c *call) numberFormat() *column.Type {
	t, err := functions.NumberFormatType(c.word(1))
	c.check(c.args[1].at, InvalidConstant, err)
	return t
}

// binaryEncoding returns the function that the second argument names, or nothing for UTF-8.
func (c *call) binaryEncoding() string {
	function, ok := map[string]string{"hex": "hex", "base64": "base64", "utf-8": "", "utf8": ""}[strings.ToLower(c.word(1))]
	if !ok {
		c.fail(c.args[1].at, InvalidConstant, "the format of binary values is 'hex', 'base64' or 'utf-8'")
	}
	return function
}

func (c *call) toChar() value {
	switch v := c.args[0]; {
	case isMoment(v.t):
		return c.as("date_format", c.args...)
	case v.t.Kind != column.KindBinary:
		c.numberFormat()
		return apply("to_char", text, c.asDecimal(c.argument(c.name, v, 'n')), c.args[1])
	case c.binaryEncoding() == "":
		return c.as("decode", v, textLiteral("UTF-8"))
	default:
		return apply(c.binaryEncoding(), text, v)
	}
}

// bytewise applies a function of characters to the bytes of binary arguments.
func (c *call) bytewise(f func(*call) value) value {
	latin := textLiteral("ISO-8859-1")
	for i, v := range c.args {
		if v.t.Kind == column.KindBinary {
			c.args[i] = apply("decode", text, v, latin)
		}
	}
	if strings.HasSuffix(c.name, "pad") {
		c.orElse(2, textLiteral("\x00"))
	}
	return apply("encode", binary, f(c), latin)
}
